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
        Self { raw_ms: FOREVER_MS, hourly_ms: None, rules: Vec::new(), is_approximate: false }
    }
}

/// Why a policy is invalid.
#[derive(Debug, thiserror::Error)]
pub enum InvalidPolicy {
    /// A period, in ms, is shorter than a day.
    #[error("a policy removes whole days, so its periods are at least 1d, not {}", format_duration(*.0))]
    ShortPeriod(i64),
    /// Aggregates would be removed before their raw samples.
    #[error("the period of 1h must not be shorter than that of raw, which is for ever by default")]
    HourlyShorterThanRaw,
    /// The policy has this many rules.
    #[error("a policy has at most {most} rules, not {0}", most = Policy::MOST_RULES)]
    TooManyRules(usize),
}

impl Policy {
    /// The most rules of a policy.
    pub const MOST_RULES: usize = 100;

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
        let mut periods = self.rules.iter().map(|rule| rule.keep_ms).chain([self.raw_ms]);
        if let Some(short) = periods.find(|period| *period < DAY_MS) {
            return Err(InvalidPolicy::ShortPeriod(short));
        }
        if self.hourly_ms.is_some_and(|hourly_ms| hourly_ms < self.raw_ms) {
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
        Policy { raw_ms, hourly_ms, rules: rules.iter().map(rule).collect(), is_approximate: false }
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
    fn a_period_counts_from_the_end_of_a_day() {
        assert!(!Policy::has_ended(7 * DAY_MS, 100, 108 * DAY_MS - 1));
        assert!(Policy::has_ended(7 * DAY_MS, 100, 108 * DAY_MS));
        assert!(!Policy::has_ended(FOREVER_MS, i64::MIN / DAY_MS, i64::MAX));
    }
}
