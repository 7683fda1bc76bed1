//! Groups of rules, ready to be evaluated.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use model::{Labels, NameScheme, prometheus_hash};
use promql::{Descend, Expr, ParseOptions};
use re2::Allowance;
use template::Template;

use crate::comparison::Comparison;
use crate::dependencies::stages;
use crate::exported::{self, Exported};
use crate::file::{GroupSpec, RuleSpec};
use crate::mistake::Mistake;
use crate::restriction::Restriction;
use crate::settings::{ChosenClass, is_setting};
use crate::site_changes::SiteChanges;
use crate::undivided::Undivided;

/// The settings of groups that have none of their own.
#[derive(Clone, Copy, Debug)]
pub struct Defaults {
    /// The time between two evaluations.
    pub interval: Duration,
    /// How far evaluation is shifted into the past.
    pub query_offset: Duration,
    /// The syntax that expressions may use.
    pub syntax: ParseOptions,
    /// Which names are valid.
    pub names: NameScheme,
}

/// A group of rules that are evaluated together.
#[derive(Clone, Debug)]
pub struct Group {
    /// Its name, unique in the file.
    pub name: String,
    /// Its file.
    pub file: String,
    /// The time between two evaluations.
    pub interval: Duration,
    /// How far evaluation is shifted into the past.
    pub query_offset: Duration,
    /// The maximum number of series or alerts of a rule; 0 for no limit.
    pub limit: usize,
    /// Its rules.
    pub rules: Vec<Rule>,
    /// The labels of the series that its rules see and write; empty for all series.
    pub scope: Labels,
    /// The file and the name that it had in the previous configuration, if these differ.
    pub renamed_from: Option<(String, String)>,
    /// Whether it comes from the configuration API.
    pub is_stored: bool,
    /// The restriction of all its rules.
    pub restriction: Restriction,
    /// Whether its ticks are multiples of the interval.
    pub is_aligned: bool,
}

/// A rule.
#[derive(Clone, Debug)]
pub struct Rule {
    /// The metric of a recording rule, or the name of an alerting rule.
    pub name: String,
    /// The expression, with positions in [`Self::query`].
    pub expr: Expr,
    /// The expression as text, in Prometheus' notation.
    pub query: String,
    /// Its labels and those of its group, before templates are expanded. An empty value removes a label of a recorded series.
    pub labels: BTreeMap<String, String>,
    /// What is done with its results.
    pub kind: RuleKind,
    /// Evaluation fails if a result does not match it. The caller has to apply it to queries.
    pub restriction: Restriction,
    /// Whether the caller adds the external labels of their site to its recorded series: see [`SiteLabeled`](crate::SiteLabeled).
    pub gets_site_labels: bool,
    /// The labels of its ring whose original values it sees. The caller has to restore them in queries.
    pub exported: Exported,
    /// Why the rule is evaluated for all sites together, as [`Group::divided`] has found. A ring's own rules see one site, and have
    /// no such reason.
    pub undivided: Option<Undivided>,
}

/// What is done with the results of a rule.
#[derive(Clone, Debug)]
pub enum RuleKind {
    /// They are stored under the rule's name.
    Recording,
    /// Each is an alert.
    Alerting(Box<AlertingRule>),
}

/// The settings of an alerting rule.
#[derive(Clone, Debug)]
pub struct AlertingRule {
    /// How long an alert is pending before it fires.
    pub hold: Duration,
    /// How long an alert keeps firing when the expression has no result for it any more.
    pub keep_firing_for: Duration,
    /// The annotations, before templates are expanded.
    pub annotations: BTreeMap<String, String>,
    /// The class that an annotation gives the rule; `None`: the class follows from what the rule reads.
    pub chosen_class: Option<ChosenClass>,
    pub(crate) comparison: Option<Comparison>,
    pub(crate) site_changes: SiteChanges,
    pub(crate) label_templates: Vec<(String, Template)>,
    pub(crate) annotation_templates: Vec<(String, Template)>,
}

impl Group {
    /// Prepares a group of the file `file`.
    ///
    /// # Errors
    /// If an expression or a template is invalid, which [`read_file`](crate::read_file) has checked.
    pub fn new(file: &str, spec: &GroupSpec, defaults: &Defaults) -> Result<Self, Mistake> {
        Self::bounded(file, spec, defaults, None)
    }

    /// The same for a group of a tenant, whose costly regular expressions count for `regexes`.
    ///
    /// # Errors
    /// Also if they exceed it.
    pub fn bounded(
        file: &str,
        spec: &GroupSpec,
        defaults: &Defaults,
        mut regexes: Option<&mut Allowance>,
    ) -> Result<Self, Mistake> {
        let mut rules = Vec::with_capacity(spec.rules.len());
        for rule in &spec.rules {
            let rule = Rule::new(rule, &spec.labels, defaults)?;
            if let Some(regexes) = &mut regexes {
                rule.count_regexes(regexes)?;
            }
            rules.push(rule);
        }
        Ok(Self {
            name: spec.name.clone(),
            file: file.to_owned(),
            interval: if spec.interval.is_zero() { defaults.interval } else { spec.interval },
            query_offset: spec.query_offset.unwrap_or(defaults.query_offset),
            limit: usize::try_from(spec.limit).unwrap_or(0),
            rules,
            scope: Labels::empty(),
            renamed_from: None,
            is_stored: false,
            restriction: Restriction::default(),
            is_aligned: false,
        })
    }

    /// Limits the group to series with these labels. Its results get them, whatever labels its rules set.
    pub fn within(mut self, scope: &Labels) -> Self {
        for rule in &mut self.rules {
            rule.labels.extend(scope.iter().map(|(name, value)| (name.to_owned(), value.to_owned())));
            if let RuleKind::Alerting(alerting) = &mut rule.kind {
                // The results of its queries have these labels.
                alerting.label_templates.retain(|(name, _)| scope.get(name).is_none());
            }
        }
        Self { scope: scope.clone(), ..self }
    }

    /// The same for a ring that enforces these labels. A rule that names `exported_NAME` itself sees that label as it is stored.
    pub fn within_enforced(mut self, scope: &Labels) -> Self {
        for rule in &mut self.rules {
            let annotations = rule.alerting().into_iter().flat_map(|alerting| alerting.annotations.values());
            let actions = annotations.chain(rule.labels.values()).flat_map(|template| exported::actions(template));
            let texts: Vec<&str> = actions.chain([rule.query.as_str()]).collect();
            let is_named = |name: &str| texts.iter().any(|text| text.contains(&format!("{}{name}", exported::PREFIX)));
            rule.exported = Exported(Labels::from_pairs(scope.iter().filter(|(name, _)| !is_named(name))));
        }
        self.within(scope)
    }

    /// Binds the group to the matchers of a user.
    pub fn restricted(mut self, restriction: &Restriction) -> Self {
        self.rules.iter_mut().for_each(|rule| rule.restriction = restriction.clone());
        Self { restriction: restriction.clone(), ..self }
    }

    /// Also binds those rules to former matchers that could have no allowed result otherwise. So `sum(up)` of a user with one
    /// namespace keeps its meaning when the user gains another.
    pub fn falling_back_to(mut self, former: &[model::Matcher]) -> Self {
        let both = Restriction::new(&[former, self.restriction.matchers()].concat());
        for rule in self.rules.iter_mut().filter(|rule| rule.check_restriction().is_err()) {
            rule.restriction = both.clone();
        }
        self
    }

    /// The offset of its evaluations from multiples of the interval, the same as in Prometheus.
    pub fn phase(&self) -> Duration {
        if self.is_aligned {
            return Duration::ZERO;
        }
        let hash = prometheus_hash([("file", self.file.as_str()), ("name", self.name.as_str())]);
        Duration::from_nanos(hash % u64::try_from(self.interval.as_nanos()).unwrap_or(u64::MAX).max(1))
    }

    /// How long after the time that a tick reads its evaluation starts. This outlasts the batch of a scraper, the default
    /// `batch_send_deadline` of a sender, and the time until rulers know that a ring is late.
    pub const LONGEST_WAIT: Duration = Duration::from_secs(8);

    /// How long each tick waits for its samples. A query offset covers part of the wait, and at most one tick waits at a time.
    pub fn wait(&self) -> Duration {
        Self::LONGEST_WAIT.saturating_sub(self.query_offset).min(self.interval)
    }

    /// The rules in consecutive runs. No rule of a run needs the results of another one in it.
    pub fn stages(&self) -> Vec<Range<usize>> {
        stages(&self.rules)
    }
}

impl Rule {
    fn new(spec: &RuleSpec, group_labels: &BTreeMap<String, String>, defaults: &Defaults) -> Result<Self, Mistake> {
        let mistake = |message: String| Mistake { line: 0, column: 0, message };
        let parse = |text: &str| promql::parse(text, &defaults.syntax).map_err(|error| mistake(error.to_string()));
        let query = parse(&spec.expr)?.to_string();
        let expr = parse(&query)?;
        let mut labels = group_labels.clone();
        labels.extend(spec.labels.clone());
        let parse = |texts: &BTreeMap<String, String>| {
            let parse = |(name, text): (&String, &String)| Ok((name.clone(), Template::alert(&spec.alert, text)?));
            texts.iter().map(parse).collect::<Result<Vec<_>, template::Error>>()
        };
        let kind = if spec.alert.is_empty() {
            RuleKind::Recording
        } else {
            let mut sent = spec.annotations.clone();
            sent.retain(|name, _| !is_setting(name));
            RuleKind::Alerting(Box::new(AlertingRule {
                comparison: Comparison::of(&expr, &spec.annotations).map_err(|error| mistake(error.to_string()))?,
                chosen_class: ChosenClass::of(&spec.annotations).map_err(|error| mistake(error.to_string()))?,
                site_changes: SiteChanges::default(),
                hold: spec.hold,
                keep_firing_for: spec.keep_firing_for,
                annotations: spec.annotations.clone(),
                label_templates: parse(&labels).map_err(|error| mistake(error.to_string()))?,
                annotation_templates: parse(&sent).map_err(|error| mistake(error.to_string()))?,
            }))
        };
        let name = if spec.alert.is_empty() { &spec.record } else { &spec.alert };
        Ok(Self {
            name: name.clone(),
            query,
            expr,
            labels,
            kind,
            restriction: Restriction::default(),
            gets_site_labels: false,
            exported: Exported::default(),
            undivided: None,
        })
    }

    /// Other expressions than the costly ones take memory in proportion to their text.
    fn count_regexes(&self, regexes: &mut Allowance) -> Result<(), Mistake> {
        let mut outcome = Ok(());
        self.expr.walk(&mut |expr, _| {
            let Some(selector) = expr.selector() else { return Descend::Into };
            let costly = selector.matchers.iter().filter(|matcher| !re2::is_quick_to_compile(matcher.value()));
            if outcome.is_ok() {
                outcome = costly.filter_map(model::Matcher::regex).try_for_each(|regex| regexes.take(regex));
            }
            Descend::Over
        });
        outcome.map_err(|error| Mistake {
            line: 0,
            column: 0,
            message: format!("rule {:?}, with the rules before it: {error}", self.name),
        })
    }

    /// Whether a query of an evaluation is of its expression, and not of a template.
    pub fn is_own_query(&self, query: &str) -> bool {
        let comparison = self.alerting().and_then(|alerting| alerting.comparison.as_ref());
        query == self.query || comparison.is_some_and(|comparison| comparison.query == query)
    }

    /// The settings of an alerting rule; `None` for a recording rule.
    pub fn alerting(&self) -> Option<&AlertingRule> {
        match &self.kind {
            RuleKind::Recording => None,
            RuleKind::Alerting(alerting) => Some(alerting),
        }
    }
}
