//! What Alertmanager has received.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::Value;

use crate::rulers::fleet::START_MS;

/// The alerts by the name of their rule and their label `id`.
pub(super) struct Sent(BTreeMap<String, Histories>);

/// The alerts of a rule by their label `id`.
pub(super) type Histories = BTreeMap<String, History>;

/// The changes of an alert in order: their times, and its `startsAt` if it fires from then on.
#[derive(Clone, Default)]
pub(super) struct History(pub(super) Vec<(i64, Option<i64>)>);

impl Sent {
    pub(super) fn new(messages: &[(i64, Value)]) -> Self {
        let mut rules: BTreeMap<String, Histories> = BTreeMap::new();
        for (arrived_ms, alert) in messages {
            let label = |name: &str| alert["labels"][name].as_str().unwrap_or_default().to_owned();
            let time = |name: &str| go_compat::parse_rfc3339(alert[name].as_str().unwrap()).unwrap() - START_MS;
            let (arrived_ms, ends_ms) = (arrived_ms - START_MS, time("endsAt"));
            let history = rules.entry(label("alertname")).or_default().entry(label("id")).or_default();
            // An alert expires unless another message arrives before its end.
            history.0.pop_if(|(expires_ms, _)| *expires_ms > arrived_ms);
            if ends_ms > arrived_ms {
                history.note(arrived_ms, Some(time("startsAt")));
            }
            history.note(ends_ms.max(arrived_ms), None);
        }
        Self(rules)
    }

    pub(super) fn ids(&self, rule: &str) -> impl Iterator<Item = &str> {
        self.0.get(rule).into_iter().flat_map(Histories::keys).map(String::as_str)
    }

    pub(super) fn of(&self, rule: &str, id: &str) -> History {
        self.0.get(rule).and_then(|alerts| alerts.get(id)).cloned().unwrap_or_default()
    }
}

impl fmt::Display for Sent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (rule, alerts) in &self.0 {
            alerts.iter().try_for_each(|(id, history)| writeln!(f, "sent {rule} {id:?}: {history}"))?;
        }
        Ok(())
    }
}

impl History {
    pub(super) fn note(&mut self, time_ms: i64, starts_ms: Option<i64>) {
        if self.after(self.0.len()) != starts_ms {
            self.0.push((time_ms, starts_ms));
        }
    }

    /// The number of changes up to a time.
    pub(super) fn count_until(&self, time_ms: i64) -> usize {
        self.0.partition_point(|(changed_ms, _)| *changed_ms <= time_ms)
    }

    /// The state after a number of changes.
    pub(super) fn after(&self, count: usize) -> Option<i64> {
        self.0[..count].last()?.1
    }

    pub(super) fn at(&self, time_ms: i64) -> Option<i64> {
        self.after(self.count_until(time_ms))
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let changes = self.0.iter().map(|(time_ms, state)| format!("{time_ms} {}", describe(*state)));
        write!(f, "[{}]", changes.collect::<Vec<_>>().join(", "))
    }
}

pub(super) fn describe(starts_ms: Option<i64>) -> String {
    starts_ms.map_or_else(|| "not firing".to_owned(), |starts_ms| format!("firing since {starts_ms}"))
}
