//! Evaluates the expressions of rules.
//!
//! The [`storage`] of a tenant gives out [`queries`]. These are restricted to [`sets`] of sites, whose size [`sizing`] chooses, and see the
//! series without the labels that a site has added ([`site_labels`]). [`pushed_results`] replace the results of a rule that a site runs too.
//! [`rule_queries`] has all queries of one evaluation of a rule, and [`late_sites`] tells whether a rule lacks samples.

pub(crate) mod late_sites;
pub(crate) mod pushed_results;
pub(crate) mod queries;
pub(crate) mod query_log;
mod relabeled;
pub(crate) mod rule_queries;
pub(crate) mod sets;
mod site_labels;
pub(crate) mod sizing;
pub(crate) mod storage;
