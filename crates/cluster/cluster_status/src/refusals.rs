//! What the doctor says about series that ingesters refuse for lack of memory.
//!
//! The problems name the metrics of all tenants, so only users with access to the whole cluster may see them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use model::{METRIC_NAME, MatchOp, Matcher, Selector, TenantId};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use proto::health::Check;
use proto::pressure::{Culprit, RefusedSeries};
use ring::SiteLabel;

use crate::{ClusterStatus, NodeState, Problem};

/// How many sites the problem of a culprit names. It counts the other sites.
const SITES_OF_CULPRIT: usize = 3;
/// How many sites get a problem of their own while the heads are full. One more problem counts the other sites.
const SITES_WITH_PROBLEM: usize = 20;
/// The characters that are escaped in the parameter of a URL.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

impl ClusterStatus {
    /// The series that the ingesters are refusing for lack of memory. An ingester that does not answer
    /// is left out, because meta keeps its last report for ever.
    pub fn refused_series(&self) -> impl Iterator<Item = &RefusedSeries> {
        let answering = self.nodes.iter().filter(|node| node.state != NodeState::Gone && !node.is_silent);
        answering.flat_map(|node| &node.refused_series).filter(|refused| refused.series_count > 0)
    }

    /// The label explosions of a tenant, the largest first. With a site, only the series of that site count.
    pub fn label_explosions(&self, tenant: &TenantId, site: Option<&str>) -> Vec<LabelExplosion> {
        let is_wanted =
            |report: &&RefusedSeries| report.tenant == tenant.as_str() && site.is_none_or(|site| report.site == site);
        let site_label = SiteLabel::new(&self.site_label);
        let describe = |explosion: Explosion<'_>| LabelExplosion {
            text: explosion.text(),
            selector: explosion.selector(&site_label),
            label: explosion.culprit.label.clone(),
            command: explosion.drop_command(&site_label),
        };
        explosions_of(self.refused_series().filter(is_wanted)).into_iter().map(describe).collect()
    }
}

/// A label explosion, for the users of its tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LabelExplosion {
    /// What explodes, and where.
    pub text: String,
    /// What the refused series have in common.
    pub selector: Selector,
    /// The label with the most new values; empty if there is none.
    pub label: String,
    /// The command that drops the series; `None` if it would hit healthy metrics.
    pub command: Option<String>,
}

/// One problem for each culprit, and one for the other refused series of each site. The largest come first.
pub(crate) fn problems_of(status: &ClusterStatus) -> Vec<Problem> {
    let mut others: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    for report in status.refused_series().filter(|report| report.culprit.is_none()) {
        *others.entry((&report.tenant, &report.site)).or_default() += report.series_count;
    }
    let site_label = SiteLabel::new(&status.site_label);
    let explosions = explosions_of(status.refused_series());
    explosions.iter().map(|explosion| explosion.problem(&site_label)).chain(problems_of_full_heads(others)).collect()
}

/// Groups the reports that have a culprit. The largest explosion comes first.
fn explosions_of<'a>(reports: impl Iterator<Item = &'a RefusedSeries>) -> Vec<Explosion<'a>> {
    let mut reports: Vec<&RefusedSeries> = reports.collect();
    reports.sort_by_key(|report| Reverse(report.series_count));
    let mut explosions: Vec<Explosion<'_>> = Vec::new();
    for report in reports {
        let Some(culprit) = &report.culprit else { continue };
        match explosions.iter_mut().find(|known| is_same_explosion(known.culprit, culprit)) {
            Some(known) => *known.series_by_site.entry(&report.site).or_default() += report.series_count,
            None => {
                explosions.push(Explosion { culprit, series_by_site: [(&*report.site, report.series_count)].into() });
            }
        }
    }
    explosions.sort_by_key(|explosion| Reverse(explosion.series_count()));
    explosions
}

/// The reports of all ingesters about one culprit.
struct Explosion<'a> {
    /// The culprit as the report with the most refused series describes it.
    culprit: &'a Culprit,
    /// The number of refused series. The site is empty for series without the label of sites.
    series_by_site: BTreeMap<&'a str, u64>,
}

impl Explosion<'_> {
    fn series_count(&self) -> u64 {
        self.series_by_site.values().sum()
    }

    /// The site that has all refused series; empty if there is none.
    fn only_site(&self) -> &str {
        self.series_by_site.keys().next().filter(|_| self.series_by_site.len() == 1).copied().unwrap_or_default()
    }

    fn problem(&self, site_label: &SiteLabel) -> Problem {
        let problem =
            Problem { remedy: self.drop_command(site_label), ..Problem::new(Check::SeriesExploding, self.text()) };
        leading_to_cardinality(problem, &self.culprit.tenant, self.only_site())
    }

    fn text(&self) -> String {
        let Culprit { tenant, job, metric, largest_metric, label, .. } = self.culprit;
        let sites: Vec<&str> = largest_first(&self.series_by_site).into_iter().map(|(site, _)| site).collect();
        let job = job.as_ref().filter(|job| !job.is_empty()).map_or_else(String::new, |job| format!(" of job {job:?}"));
        let place = format!("{job}{}{}", at_sites(&sites), in_tenant(tenant));
        let what = match metric {
            Some(metric) => format!("The metric {metric:?}{place} fills the heads"),
            None => format!("Many metrics{place} fill the heads, such as {largest_metric:?}"),
        };
        let cause = match label.as_str() {
            "" => String::new(),
            METRIC_NAME => ", with ever new metric names".to_owned(),
            label => format!(", with new values of the label {label:?}"),
        };
        let count = self.series_count();
        format!("{what}{cause}: about {count} of these series are being refused.")
    }

    /// The site, the job and the metric of the refused series, as far as they have these in common.
    fn selector(&self, site_label: &SiteLabel) -> Selector {
        let Culprit { job, metric, largest_metric, .. } = self.culprit;
        let of_metric = metric.as_ref().map(|family| {
            if family == largest_metric || !model::is_legacy_metric_name(family) {
                return Matcher::equal(METRIC_NAME, largest_metric);
            }
            // The series of a histogram or a summary explode together.
            Matcher::new(MatchOp::Regex, METRIC_NAME, &format!("{family}(_bucket|_sum|_count|_created)?"))
                .unwrap_or_else(|_| Matcher::equal(METRIC_NAME, largest_metric))
        });
        let place = [(site_label.as_str(), self.only_site()), ("job", job.as_deref().unwrap_or_default())];
        let of_place = place.into_iter().filter(|(_, value)| !value.is_empty());
        Selector::from(of_place.map(|(name, value)| Matcher::equal(name, value)).chain(of_metric).collect::<Vec<_>>())
    }

    /// The command that drops the exploding series for a day.
    ///
    /// There is no command unless one metric has the series, and its targets are not new: a drop would then hit healthy metrics.
    fn drop_command(&self, site_label: &SiteLabel) -> Option<String> {
        let Culprit { tenant, metric, largest_metric, label, .. } = self.culprit;
        // By convention, only the names of recorded series have a colon.
        if metric.is_none() || largest_metric.contains(':') || largest_metric.starts_with("ALERTS") {
            return None;
        }
        // Pushed series may name their target without `instance`.
        if !self.culprit.varies_within_target || [site_label.as_str(), "job", "pod", "host"].contains(&label.as_str()) {
            return None;
        }
        let reason = if model::is_legacy_label_name(label) {
            format!("the label {label} explodes")
        } else {
            "too many series".to_owned()
        };
        let [selector, reason] = [self.selector(site_label).to_string(), reason].map(|text| shell_word(&text));
        let tenant =
            if tenant == TenantId::DEFAULT { String::new() } else { format!(" --tenant={}", shell_word(tenant)) };
        Some(format!("ringwood ctl drop add {selector}{tenant} --for=24h --reason={reason}"))
    }
}

/// Quotes a text as one word for a POSIX shell.
fn shell_word(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Whether two ingesters describe the same explosion. Each ingester sees only the series of its own shards, so one may blame a
/// metric at one site, and another the whole job.
fn is_same_explosion(one: &Culprit, other: &Culprit) -> bool {
    let has_same_scope = (&one.site, &one.job, &one.metric) == (&other.site, &other.job, &other.metric);
    let may_have_same_job = one.job == other.job || one.job.is_none() || other.job.is_none();
    let has_same_growth = (&one.largest_metric, &one.label) == (&other.largest_metric, &other.label);
    one.tenant == other.tenant && (has_same_scope || (may_have_same_job && has_same_growth))
}

/// The problems for the refused series that belong to no culprit, from their number by tenant and site.
fn problems_of_full_heads(series_by_site: BTreeMap<(&str, &str), u64>) -> Vec<Problem> {
    let text =
        |count: u64, place: String| format!("The heads are full: about {count} new series{place} are being refused.");
    let mut named = largest_first(&series_by_site);
    let rest = named.split_off(named.len().min(SITES_WITH_PROBLEM));
    let mut problems = Vec::new();
    for ((tenant, site), count) in named {
        let problem = Problem::new(Check::SeriesRefused, text(count, at_sites(&[site]) + &in_tenant(tenant)));
        problems.push(leading_to_cardinality(problem, tenant, site));
    }
    if !rest.is_empty() {
        let text = text(rest.iter().map(|(_, count)| count).sum(), format!(" at {} more sites", rest.len()));
        problems.push(Problem::new(Check::SeriesRefused, text).leading_to("sites".to_owned()));
    }
    problems
}

fn largest_first<K: Copy>(counts: &BTreeMap<K, u64>) -> Vec<(K, u64)> {
    let mut counts: Vec<(K, u64)> = counts.iter().map(|(key, count)| (*key, *count)).collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts
}

/// Makes the page *Cardinality* the next step of a problem. An empty `site` stands for all sites.
fn leading_to_cardinality(problem: Problem, tenant: &str, site: &str) -> Problem {
    let mut problem = problem.leading_to(match site {
        "" => "cardinality".to_owned(),
        site => format!("cardinality?site={}", utf8_percent_encode(site, ESCAPED)),
    });
    // The tenant of the web pages is a setting of the browser, and no part of their addresses.
    if tenant != TenantId::DEFAULT {
        problem.next += &format!(", and choose the tenant {tenant} under Settings");
    }
    problem
}

/// A phrase that names some sites, with a leading space. It is empty if no site has a name.
fn at_sites(sites: &[&str]) -> String {
    let names: Vec<String> = sites.iter().filter(|site| !site.is_empty()).map(|site| format!("{site:?}")).collect();
    match names.len() {
        0 => String::new(),
        1 => format!(" at site {}", names[0]),
        2..=SITES_OF_CULPRIT => format!(" at the sites {}", names.join(", ")),
        count => {
            format!(" at the sites {} and {} more", names[..SITES_OF_CULPRIT].join(", "), count - SITES_OF_CULPRIT)
        }
    }
}

/// A phrase that names a tenant, with a leading space. It is empty for the default tenant.
fn in_tenant(tenant: &str) -> String {
    if tenant == TenantId::DEFAULT { String::new() } else { format!(" in tenant {tenant}") }
}

#[cfg(test)]
mod tests {
    use proto::meta::{self, StatusReply};
    use proto::ownership::Findings;
    use proto::pressure::HeadPressure;

    use super::*;

    fn logins() -> Culprit {
        Culprit {
            tenant: TenantId::DEFAULT.to_owned(),
            site: Some("eu".to_owned()),
            job: Some("app".to_owned()),
            metric: Some("logins_total".to_owned()),
            largest_metric: "logins_total".to_owned(),
            label: "user_id".to_owned(),
            varies_within_target: true,
        }
    }

    fn refused(site: &str, series_count: u64, culprit: Option<Culprit>) -> RefusedSeries {
        let tenant = culprit.as_ref().map_or(TenantId::DEFAULT, |culprit| &culprit.tenant).to_owned();
        RefusedSeries { tenant, site: site.to_owned(), series_count, culprit }
    }

    fn ingester(refused: Vec<RefusedSeries>) -> meta::NodeStatus {
        let pressure = Some(HeadPressure { refused, ..HeadPressure::default() });
        meta::NodeStatus { node: Some(meta::Node::default()), pressure, ..meta::NodeStatus::default() }
    }

    /// The doctor's problems about refused series.
    fn examine(nodes: Vec<meta::NodeStatus>) -> Vec<Problem> {
        let status = ClusterStatus::from(&StatusReply { nodes, ..StatusReply::default() });
        let mut problems = status.examined(&Findings::default(), 0).problems.unwrap();
        problems.retain(|problem| matches!(problem.check, Check::SeriesExploding | Check::SeriesRefused));
        problems
    }

    #[test]
    fn a_culprit_is_one_problem_although_ingesters_describe_it_differently() {
        let whole_job = Culprit { site: None, metric: None, ..logins() };
        let other_label = Culprit { label: "session".to_owned(), ..logins() };
        let reports = [(100, whole_job), (700, logins()), (200, other_label)];
        let problems = examine(reports.map(|(count, it)| ingester(vec![refused("eu", count, Some(it))])).into());
        let expected = Problem {
            check: Check::SeriesExploding,
            id: "RingwoodSeriesExploding".to_owned(),
            text: "The metric \"logins_total\" of job \"app\" at site \"eu\" fills the heads, with new values of the label \
                   \"user_id\": about 1000 of these series are being refused."
                .to_owned(),
            next: "open the web page /cardinality?site=eu".to_owned(),
            page: Some("cardinality?site=eu".to_owned()),
            remedy: Some(
                "ringwood ctl drop add '{cluster=\"eu\",job=\"app\",__name__=\"logins_total\"}' --for=24h \
                 --reason='the label user_id explodes'"
                    .to_owned(),
            ),
        };
        assert_eq!(problems, [expected]);
    }

    #[test]
    fn culprits_of_other_jobs_and_tenants_are_problems_of_their_own() {
        let other_job = Culprit { job: Some("shop".to_owned()), ..logins() };
        let other_tenant = Culprit { tenant: "team".to_owned(), ..logins() };
        let reports = [(1, logins()), (2, other_job), (3, other_tenant)];
        let problems = examine(vec![ingester(reports.map(|(count, it)| refused("eu", count, Some(it))).into())]);
        assert_eq!(problems.len(), 3, "{problems:#?}");
        assert!(problems[0].text.contains("at site \"eu\" in tenant team fills"), "{}", problems[0].text);
        assert!(problems[0].next.ends_with("?site=eu, and choose the tenant team under Settings"));
        assert!(problems[1].text.contains("of job \"shop\""), "{}", problems[1].text);
    }

    #[test]
    fn the_command_for_a_culprit_has_all_its_series_and_survives_a_shell() {
        let remedy = |culprit| examine(vec![ingester(vec![refused("it's", 1, Some(culprit))])]).remove(0).remedy;
        let named = |metric: &str, largest: &str| Culprit {
            metric: Some(metric.to_owned()),
            largest_metric: largest.to_owned(),
            ..logins()
        };
        let of_histogram = remedy(Culprit { tenant: "team".to_owned(), ..named("took", "took_bucket") }).unwrap();
        let expected =
            r#"'{cluster="it'\''s",job="app",__name__=~"took(_bucket|_sum|_count|_created)?"}' --tenant='team' "#;
        assert!(of_histogram.contains(expected), "{of_histogram}");
        for label in [METRIC_NAME, "user_id"] {
            assert_eq!(remedy(Culprit { metric: None, label: label.to_owned(), ..logins() }), None, "{label}");
        }
        assert_eq!(remedy(Culprit { label: "host".to_owned(), ..logins() }), None);
        assert_eq!(remedy(Culprit { varies_within_target: false, ..logins() }), None);
        assert_eq!(remedy(named("user:logins:rate5m", "user:logins:rate5m")), None);
    }

    #[test]
    fn a_tenant_and_a_site_get_only_their_own_explosions() {
        let of_team = Culprit { tenant: "team".to_owned(), ..logins() };
        let reports =
            vec![refused("eu", 7, Some(logins())), refused("us", 2, Some(logins())), refused("ap", 5, Some(of_team))];
        let status = ClusterStatus::from(&StatusReply { nodes: vec![ingester(reports)], ..StatusReply::default() });
        let selectors = |site: Option<&str>| {
            let explosions = status.label_explosions(&TenantId::default(), site);
            Vec::from_iter(explosions.iter().map(|it| it.selector.to_string()))
        };
        assert_eq!(selectors(None), [r#"{job="app",__name__="logins_total"}"#]);
        assert_eq!(selectors(Some("us")), [r#"{cluster="us",job="app",__name__="logins_total"}"#]);
        assert_eq!(selectors(Some("ap")), [""; 0]);
    }

    #[test]
    fn a_job_with_exploding_names_has_its_largest_sites() {
        let names = Culprit { site: None, metric: None, label: METRIC_NAME.to_owned(), ..logins() };
        let reports = ["a", "b", "c", "d", "e"].into_iter().zip(1..);
        let problems =
            examine(vec![ingester(reports.map(|(site, n)| refused(site, n, Some(names.clone()))).collect())]);
        let expected = "Many metrics of job \"app\" at the sites \"e\", \"d\", \"c\" and 2 more fill the heads, such as \
                        \"logins_total\", with ever new metric names: about 15 of these series are being refused.";
        assert_eq!(Vec::from_iter(problems.iter().map(|it| &it.text)), [expected]);
        assert_eq!(problems[0].next, "open the web page /cardinality");
    }

    #[test]
    fn series_of_no_culprit_follow_the_culprit_and_are_summed_by_site() {
        let first = ingester(vec![refused("us", 500, None), refused("eu", 9, Some(logins())), refused("", 7, None)]);
        let problems = examine(vec![first, ingester(vec![refused("us", 100, None)])]);
        let checks = Vec::from_iter(problems.iter().map(|it| it.check));
        assert_eq!(checks, [Check::SeriesExploding, Check::SeriesRefused, Check::SeriesRefused]);
        assert!(
            problems[1].text.starts_with("The heads are full: about 600 new series at site \"us\" are being refused")
        );
        assert!(problems[2].text.starts_with("The heads are full: about 7 new series are being refused"));
    }

    #[test]
    fn the_smallest_sites_of_a_full_fleet_are_counted() {
        let problems = examine(vec![ingester((1..=23).map(|n| refused(&format!("site-{n}"), n, None)).collect())]);
        assert_eq!(problems.len(), SITES_WITH_PROBLEM + 1);
        assert!(problems[SITES_WITH_PROBLEM].text.contains("about 6 new series at 3 more sites"), "{problems:#?}");
    }

    #[test]
    fn the_last_report_of_a_silent_ingester_is_no_problem() {
        let silent = meta::NodeStatus { silent_ms: 600_000, ..ingester(vec![refused("eu", 9, Some(logins()))]) };
        assert_eq!(examine(vec![silent]), []);
    }

    #[test]
    fn the_name_of_a_site_is_escaped_for_terminals_and_addresses() {
        let problems = examine(vec![ingester(vec![refused("a&b\u{1b}", 1, None)])]);
        assert!(problems[0].text.contains(r#"at site "a&b\u{1b}""#), "{}", problems[0].text);
        assert_eq!(problems[0].page.as_deref(), Some("cardinality?site=a%26b%1B"));
    }
}
