//! The rings of scrapers, and mistakes in how they are configured.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use proto::health::Activity;
use serde::{Deserialize, Serialize};

use crate::missing::missing_gateway;
use crate::status::ScraperStatus;

/// A ring: scrapers that share a configuration and a network.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RingStatus {
    /// Empty: the ring without a name.
    pub name: String,
    /// The number of its scrapers.
    pub scrapers: usize,
    /// How many targets its scrapers own together.
    pub targets: u32,
    /// The default tenants of its scrapers.
    pub tenants: BTreeSet<String>,
    /// The external labels that are stored with its series; several sets while a new configuration is loaded.
    pub external_labels: BTreeSet<String>,
    /// What its scrapers have reported last; `None` if that is not known.
    pub last_report: Option<RingReport>,
    /// Whether it has joined with a token, and `ctl remove-ring` has retired it. No scraper is expected.
    pub is_dormant: bool,
}

/// What the scrapers of a ring have reported at their last contact.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RingReport {
    /// The time of that contact.
    pub contact_ms: i64,
    /// Whether samples waited for shards.
    pub has_backlog: bool,
    /// Their size; 0 from an earlier release.
    pub backlog_bytes: u64,
    /// The number of targets.
    pub targets: u32,
    /// The series on their pages that are not dropped; `None` from an earlier release.
    pub series: Option<u64>,
    /// The versions of the scrapers; none from an earlier release.
    pub versions: Vec<String>,
    /// When the first of their certificates expires.
    pub certificate_expires_ms: Option<i64>,
    /// Whether they should have renewed that certificate.
    pub is_renewal_overdue: bool,
    /// The time before which all their scrapes are stored.
    pub delivered_ms: Option<i64>,
    /// Set while they deliver more slowly than they scrape.
    pub shortfall: Option<Shortfall>,
    /// What they have found in their own processes. The JSON has it among the problems of the cluster.
    #[serde(skip)]
    pub problems: Vec<proto::health::Problem>,
}

/// The rates on the link of scrapers that fall behind.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Shortfall {
    /// What the cluster acknowledges.
    pub delivered_bytes_per_second: u64,
    /// What the scrapes take.
    pub needed_bytes_per_second: u64,
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [delivered, needed] = [self.delivered_bytes_per_second, self.needed_bytes_per_second].map(|it| it / 125);
        write!(f, "delivers {delivered} kbit/s and needs {needed} kbit/s, so its backlog grows")
    }
}

impl RingReport {
    /// `None` if the ring never had contact.
    pub(crate) fn from_proto(report: &proto::meta::RingReport) -> Option<Self> {
        Some(Self {
            contact_ms: report.contact_ms?,
            has_backlog: report.has_backlog,
            backlog_bytes: report.backlog_bytes,
            targets: report.targets,
            series: report.series_count,
            versions: report.versions.clone(),
            certificate_expires_ms: report.certificate_expires_ms,
            is_renewal_overdue: report.is_renewal_overdue,
            delivered_ms: report.delivered_ms,
            shortfall: report.shortfall.map(|rates| Shortfall {
                delivered_bytes_per_second: rates.delivered,
                needed_bytes_per_second: rates.needed,
            }),
            problems: report.problems.clone(),
        })
    }
}

/// Counts the scrapers of each ring. Rings without scrapers are those of `names`.
pub(crate) fn rings_of(names: impl Iterator<Item = String>, scrapers: &[ScraperStatus]) -> Vec<RingStatus> {
    let mut rings: BTreeMap<String, RingStatus> =
        names.map(|name| (name.clone(), RingStatus { name, ..RingStatus::default() })).collect();
    for scraper in scrapers {
        let ring = rings.entry(scraper.ring.clone()).or_default();
        ring.name.clone_from(&scraper.ring);
        ring.scrapers += 1;
        ring.targets += scraper.targets;
        ring.tenants.extend(Some(scraper.tenant.clone()).filter(|tenant| !tenant.is_empty()));
        ring.external_labels.extend(Some(scraper.external_labels.clone()).filter(|labels| !labels.is_empty()));
    }
    rings.into_values().collect()
}

/// A warning for each named ring without a scraper.
fn silences_of(rings: &[RingStatus]) -> Vec<String> {
    let warning = |RingStatus { name, .. }: &RingStatus| {
        format!(
            "ring {name} has no scraper in contact, so its samples do not arrive: check the gateway, the link and the \
             scrapers; run `ringwood ctl remove-ring {name}` if the ring was stopped for good, or \
             `ringwood ctl clusters remove {name}` to revoke it, too"
        )
    };
    rings.iter().filter(|ring| !ring.name.is_empty() && ring.scrapers == 0).map(warning).collect()
}

/// Warnings about rings: each is a sentence that says what to do. `missing` is what has worked in the cluster, and has stopped.
pub(crate) fn warnings_of(rings: &[RingStatus], scrapers: &[ScraperStatus], missing: &[Activity]) -> Vec<String> {
    // Without a gateway, the silence of a ring says nothing about its site.
    let mut warnings = missing_gateway(missing).map_or_else(|| silences_of(rings), |warning| vec![warning]);
    for ring in rings {
        let shortfall = ring.last_report.as_ref().and_then(|report| report.shortfall);
        warnings.extend(shortfall.map(|rates| format!("{} {rates}: give it a faster link", shown(&ring.name))));
    }
    warnings.extend(collisions_of(rings));
    for ring in rings {
        let members = scrapers.iter().filter(|scraper| scraper.ring == ring.name && !scraper.is_leaving);
        // Scrapers of older versions report no digest.
        let mut digests: BTreeMap<(u32, &str), &str> = BTreeMap::new();
        for scraper in members.filter(|scraper| !scraper.discovered_digest.is_empty()) {
            digests.entry((scraper.discovered, &scraper.discovered_digest)).or_insert(&scraper.name);
        }
        if digests.len() > 1 {
            let each = digests.iter().map(|((count, _), name)| format!("{name} {count}"));
            warnings.push(format!(
                "scrapers of {} discover different targets ({}): give them the same configuration, or different rings \
                 (--scrape.ring)",
                shown(&ring.name),
                each.collect::<Vec<_>>().join(", ")
            ));
        }
    }
    warnings
}

/// A sentence for each two rings whose series can't be told apart.
pub(crate) fn collisions_of(rings: &[RingStatus]) -> Vec<String> {
    let mut warnings = Vec::new();
    for (number, one) in rings.iter().enumerate() {
        for other in &rings[number + 1..] {
            let tenant = one.tenants.intersection(&other.tenants).next();
            let labels = one.external_labels.intersection(&other.external_labels).find(|labels| *labels != "{}");
            if let (Some(tenant), Some(labels)) = (tenant, labels) {
                warnings.push(format!(
                    "{} and {} have the same external labels {labels} in tenant {tenant}, so series of different targets are \
                     mixed up: give each ring its own in global.external_labels",
                    shown(&one.name),
                    shown(&other.name)
                ));
            }
        }
    }
    warnings
}

fn shown(ring: &str) -> String {
    if ring.is_empty() { "the ring without a name".to_owned() } else { format!("ring {ring}") }
}

#[cfg(test)]
mod tests {
    use proto::health::ActivityKind;

    use super::*;

    fn scraper(ring: &str, name: &str, labels: &str, discovered: u32) -> ScraperStatus {
        ScraperStatus {
            ring: ring.to_owned(),
            name: name.to_owned(),
            tenant: "anonymous".to_owned(),
            external_labels: labels.to_owned(),
            targets: 5,
            discovered,
            discovered_digest: format!("{discovered:x}"),
            ..ScraperStatus::default()
        }
    }

    fn warnings(scrapers: &[ScraperStatus], names: &[&str]) -> Vec<String> {
        warnings_of(&rings_of(names.iter().map(|name| (*name).to_owned()), scrapers), scrapers, &[])
    }

    #[test]
    fn rings_with_their_own_labels_and_targets_are_fine() {
        let labels = ["{}", "{cluster=\"east\"}", "{cluster=\"west\"}"];
        let scrapers = [
            scraper("", "a", labels[0], 7),
            scraper("east", "a", labels[1], 10),
            scraper("east", "b", labels[1], 10),
            scraper("west", "a", labels[2], 3),
        ];
        assert_eq!(warnings(&scrapers, &["", "east", "west"]), Vec::<String>::new());
        let rings = rings_of(std::iter::empty(), &scrapers);
        assert_eq!((rings[1].scrapers, rings[1].targets, rings.len()), (2, 10, 3));
    }

    #[test]
    fn a_missing_gateway_replaces_the_warnings_about_silent_rings() {
        let rings = rings_of(["east", "west"].map(str::to_owned).into_iter(), &[]);
        let without = |role: &str| {
            let missing = Activity { kind: ActivityKind::Role.into(), name: role.to_owned(), ..Activity::default() };
            warnings_of(&rings, &[], &[missing])
        };
        let expected = "No gateway runs any more, so no edge site can deliver. Start a process with --role=gateway. \
                        If none is needed, run `ringwood ctl forget role/gateway`.";
        assert_eq!(without("gateway"), [expected]);
        assert_eq!(without("ruler").len(), 2);
    }

    #[test]
    fn silent_rings_equal_labels_and_different_targets_are_reported() {
        let labels = "{cluster=\"a\"}";
        let scrapers =
            [scraper("east", "a", labels, 20), scraper("east", "b", labels, 10), scraper("west", "a", labels, 3)];
        let found = warnings(&scrapers, &["", "east", "north", "west"]);
        assert_eq!(found.len(), 3, "{found:#?}");
        assert!(
            found[0].starts_with("ring north has no scraper in contact, so its samples do not arrive"),
            "{}",
            found[0]
        );
        assert!(
            found[1].starts_with("ring east and ring west have the same external labels {cluster=\"a\"}"),
            "{}",
            found[1]
        );
        assert!(found[2].starts_with("scrapers of ring east discover different targets (b 10, a 20)"), "{}", found[2]);
    }
}
