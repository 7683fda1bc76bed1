//! Retention policies.

use model::{Labels, Selector, format_duration};

use crate::{DAY_MS, day_range};

/// The period that never ends.
pub const FOREVER_MS: i64 = i64::MAX;

/// How long the samples of a tenant are kept. Periods are in ms, and count from the end of a sample's UTC day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Policy {
    /// The period of raw samples.
    pub raw_ms: i64,
    /// Whether the policy does not name that period. [`Self::with_default`] then replaces it.
    pub inherits_raw: bool,
    /// The period of hourly aggregates, which is not shorter; `None`: the policy asks for none.
    pub hourly_ms: Option<i64>,
    /// The first rule that matches a series decides when all of it is removed.
    pub rules: Vec<PolicyRule>,
    /// Whether queries are approximate unless they ask otherwise.
    pub is_approximate: bool,
}

/// The period of some series.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyRule {
    /// The series.
    pub selector: Selector,
    /// Their period, in ms.
    pub keep_ms: i64,
}

impl Default for Policy {
    /// Keeps everything.
    fn default() -> Self {
        Self { raw_ms: FOREVER_MS, inherits_raw: false, hourly_ms: None, rules: Vec::new(), is_approximate: false }
    }
}

/// Why a policy is invalid.
#[derive(Debug, thiserror::Error)]
pub enum InvalidPolicy {
    /// A period, in ms, is shorter than a day.
    #[error("a policy removes whole days, so its periods are at least 1d, not {}", format_duration(*.0))]
    ShortPeriod(i64),
    /// Aggregates would be removed before their raw samples.
    #[error(
        "the period of 1h must not be shorter than that of raw, which is --storage.tsdb.retention.time or for ever by default"
    )]
    HourlyShorterThanRaw,
    /// The policy has this many rules.
    #[error("a policy has at most {most} rules, not {0}", most = Policy::MOST_RULES)]
    TooManyRules(usize),
}

impl Policy {
    /// The most rules of a policy.
    pub const MOST_RULES: usize = 100;

    /// A policy without entries.
    pub fn empty() -> Self {
        Self { inherits_raw: true, ..Self::default() }
    }

    /// The policy that is in effect if raw samples are kept for `default_ms` by default. Aggregates last at least as long as these.
    #[must_use]
    pub fn with_default(&self, default_ms: i64) -> Self {
        let raw_ms = if self.inherits_raw { default_ms } else { self.raw_ms };
        let hourly_ms = self.hourly_ms.map(|hourly_ms| hourly_ms.max(raw_ms));
        Self { raw_ms, inherits_raw: false, hourly_ms, ..self.clone() }
    }

    /// The policy that keeps what this one keeps if `limit_ms` applies beside it, given that this is also the default.
    #[must_use]
    pub fn shortened_to(&self, limit_ms: i64) -> Self {
        // No period of a policy is that short, so none of them has had an effect.
        if limit_ms < DAY_MS {
            return Self { is_approximate: self.is_approximate, ..Self::empty() };
        }
        let rule = |rule: &PolicyRule| PolicyRule { keep_ms: rule.keep_ms.min(limit_ms), ..rule.clone() };
        let inherits_raw = self.raw_ms == FOREVER_MS;
        Self {
            raw_ms: if inherits_raw { FOREVER_MS } else { self.raw_ms.min(limit_ms) },
            inherits_raw,
            hourly_ms: self.hourly_ms.map(|hourly_ms| hourly_ms.min(limit_ms)),
            rules: self.rules.iter().map(rule).collect(),
            is_approximate: self.is_approximate,
        }
    }

    /// The period after which the first samples are removed.
    pub fn shortest_ms(&self) -> i64 {
        self.rules.iter().map(|rule| rule.keep_ms).fold(self.raw_ms, i64::min)
    }

    /// The period after which nothing is left.
    pub fn longest_ms(&self) -> i64 {
        self.rules.iter().map(|rule| rule.keep_ms).fold(self.default_ms(), i64::max)
    }

    /// The entries that make it, as they are written.
    pub fn entries(&self) -> Vec<String> {
        let period = |ms| if ms == FOREVER_MS { "forever".to_owned() } else { format_duration(ms) };
        let mut entries = Vec::new();
        entries.extend((!self.inherits_raw).then(|| format!("raw: {}", period(self.raw_ms))));
        entries.extend(self.hourly_ms.map(|period_ms| format!("1h: {}", period(period_ms))));
        entries.extend(self.rules.iter().map(|rule| format!("{}: {}", rule.selector, period(rule.keep_ms))));
        entries.extend(self.is_approximate.then(|| "resolution: auto".to_owned()));
        entries
    }

    /// The period of series that no rule matches.
    pub fn default_ms(&self) -> i64 {
        self.hourly_ms.unwrap_or(self.raw_ms)
    }

    /// The period after which nothing of a series is kept.
    pub fn keep_ms(&self, labels: &Labels) -> i64 {
        self.rules.iter().find(|rule| rule.selector.matches(labels)).map_or(self.default_ms(), |rule| rule.keep_ms)
    }

    /// Whether a period has ended for a day.
    pub fn has_ended(period_ms: i64, day: i64, now_ms: i64) -> bool {
        period_ms != FOREVER_MS && now_ms.saturating_sub(day_range(day).end().as_ms()) >= period_ms
    }

    /// Whether the floats of a day are to be kept only as aggregates.
    pub fn drops_raw(&self, day: i64, now_ms: i64) -> bool {
        self.hourly_ms.is_some() && Self::has_ended(self.raw_ms, day, now_ms)
    }

    /// Whether it certainly keeps everything that another policy keeps.
    pub fn keeps_all_of(&self, other: &Self) -> bool {
        let periods = |policy: &Self| -> Vec<i64> {
            policy.rules.iter().map(|rule| rule.keep_ms).chain([policy.default_ms()]).collect()
        };
        let own = periods(self);
        let others = periods(other);
        let is_longer = if self.rules.iter().map(|it| &it.selector).eq(other.rules.iter().map(|it| &it.selector)) {
            own.iter().zip(&others).all(|(own, other)| own >= other)
        } else {
            own.iter().min() >= others.iter().max()
        };
        // Without aggregates, a series is raw for all its period.
        let longest_raw = if other.hourly_ms.is_some() { Some(&other.raw_ms) } else { others.iter().max() };
        is_longer && (self.hourly_ms.is_none() || Some(&self.raw_ms) >= longest_raw)
    }

    /// Checks the periods and the number of rules.
    ///
    /// # Errors
    /// Why the policy is invalid.
    pub fn check(&self) -> Result<(), InvalidPolicy> {
        let mut periods = self.rules.iter().map(|rule| rule.keep_ms).chain([self.raw_ms]).chain(self.hourly_ms);
        if let Some(short) = periods.find(|period| *period < DAY_MS) {
            return Err(InvalidPolicy::ShortPeriod(short));
        }
        if !self.inherits_raw && self.hourly_ms.is_some_and(|hourly_ms| hourly_ms < self.raw_ms) {
            return Err(InvalidPolicy::HourlyShorterThanRaw);
        }
        let count = self.rules.len();
        if count > Self::MOST_RULES { Err(InvalidPolicy::TooManyRules(count)) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use model::Matcher;

    use super::*;

    fn policy(raw: i64, hourly: Option<i64>, rules: &[(&str, i64)]) -> Policy {
        let rule = |(job, days): &(&str, i64)| PolicyRule {
            selector: Selector([Matcher::equal("job", job)].into()),
            keep_ms: days * DAY_MS,
        };
        let raw_ms = raw * DAY_MS;
        let hourly_ms = hourly.map(|days| days * DAY_MS);
        Policy { raw_ms, hourly_ms, rules: rules.iter().map(rule).collect(), ..Policy::default() }
    }

    #[test]
    fn only_a_longer_policy_keeps_all_of_another() {
        let old = policy(30, None, &[("dev", 7), ("slo", 400)]);
        assert!(policy(60, None, &[("dev", 7), ("slo", 400)]).keeps_all_of(&old));
        assert!(Policy::default().keeps_all_of(&old));
        assert!(!policy(60, None, &[("dev", 6), ("slo", 400)]).keeps_all_of(&old));
        assert!(!policy(60, None, &[("dev", 7)]).keeps_all_of(&old), "the longer rule is gone");
        assert!(!policy(30, Some(900), &[("dev", 7), ("slo", 400)]).keeps_all_of(&old), "slo loses raw samples");
        assert!(!old.keeps_all_of(&Policy::default()));
        assert!(!policy(30, None, &[]).keeps_all_of(&policy(30, Some(900), &[])));
    }

    #[test]
    fn a_shortened_policy_keeps_what_both_have_kept() {
        let shortened = |policy: Policy, limit_ms| policy.shortened_to(limit_ms).with_default(limit_ms);
        let long = || policy(7, Some(900), &[("dev", 2), ("slo", 400)]);
        assert_eq!(shortened(long(), 15 * DAY_MS), policy(7, Some(15), &[("dev", 2), ("slo", 15)]));
        assert_eq!(shortened(long(), 1000 * DAY_MS), long());
        assert_eq!(shortened(long(), 3_600_000), Policy { raw_ms: 3_600_000, ..Policy::default() });
        assert_eq!(shortened(Policy::default(), 15 * DAY_MS), policy(15, None, &[]));
    }

    #[test]
    fn a_period_counts_from_the_end_of_a_day() {
        assert!(!Policy::has_ended(7 * DAY_MS, 100, 108 * DAY_MS - 1));
        assert!(Policy::has_ended(7 * DAY_MS, 100, 108 * DAY_MS));
        assert!(!Policy::has_ended(FOREVER_MS, i64::MIN / DAY_MS, i64::MAX));
    }
}
