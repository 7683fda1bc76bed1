//! Selects the rule groups of a response.

use std::collections::BTreeSet;
use std::fmt::Write;

use go_compat::quote;
use model::Matcher;
use sha2::{Digest, Sha256};

use crate::app::App;
use crate::backend::{Rule, RuleGroup};
use crate::error::ApiError;
use crate::params::{Params, parse_bool, parse_integer};

/// The parameters that select rules.
pub(super) struct Filter {
    names: BTreeSet<String>,
    groups: BTreeSet<String>,
    files: BTreeSet<String>,
    selectors: Vec<Vec<Matcher>>,
    includes_alerting: bool,
    includes_recording: bool,
    excludes_alerts: bool,
    limit: Option<usize>,
    token: String,
}

/// The groups of a response, and the token of the next page.
pub(super) struct Page {
    pub(super) groups: Vec<RuleGroup>,
    pub(super) next_token: Option<String>,
}

impl Filter {
    pub(super) async fn new(params: &Params, app: &App) -> Result<Self, ApiError> {
        let selectors = params.selectors(app).await.map_err(ApiError::bad_data)?;
        let rule_type = params.first("type").to_lowercase();
        if !matches!(rule_type.as_str(), "" | "alert" | "record") {
            return Err(ApiError::parameter("type", format!("not supported value {}", quote(&rule_type))));
        }
        let excludes_alerts = boolean(params.first("exclude_alerts"))?;
        let limit = check_pagination(params.first("group_limit"), params.first("group_next_token"))?;
        let set = |name| params.all(name).map(str::to_owned).collect();
        Ok(Self {
            names: set("rule_name[]"),
            groups: set("rule_group[]"),
            files: set("file[]"),
            selectors,
            includes_alerting: rule_type != "record",
            includes_recording: rule_type != "alert",
            excludes_alerts,
            limit,
            token: params.first("group_next_token").to_owned(),
        })
    }

    /// The selected groups, which are sorted by file and name.
    pub(super) fn page(&self, all: Vec<RuleGroup>) -> Result<Page, ApiError> {
        let mut page = Page { groups: Vec::new(), next_token: None };
        let first = match self.limit {
            Some(_) if !self.token.is_empty() => {
                let found = all.iter().position(|group| token_of(group) == self.token);
                found.ok_or_else(|| {
                    let fault = format!("invalid group_next_token '{}'. were rule groups changed?", self.token);
                    ApiError::parameter("group_next_token", fault)
                })?
            }
            _ => 0,
        };
        let is_wanted = |wanted: &BTreeSet<String>, name: &String| wanted.is_empty() || wanted.contains(name);
        for mut group in all.into_iter().skip(first) {
            if !is_wanted(&self.groups, &group.name) || !is_wanted(&self.files, &group.file) {
                continue;
            }
            group.rules.retain(|rule| is_wanted(&self.names, &rule.name) && self.selects(rule));
            if group.rules.is_empty() {
                continue;
            }
            if self.limit.is_some_and(|limit| page.groups.len() == limit) {
                page.next_token = Some(token_of(&group));
                break;
            }
            if self.excludes_alerts {
                group.rules.iter_mut().filter_map(|rule| rule.alerting.as_mut()).for_each(|rule| rule.alerts = None);
            }
            page.groups.push(group);
        }
        Ok(page)
    }

    fn selects(&self, rule: &Rule) -> bool {
        let value = |name: &str| rule.labels.get(name).map_or("", String::as_str);
        let matches = |matchers: &Vec<Matcher>| matchers.iter().all(|matcher| matcher.matches(value(matcher.name())));
        let is_of_kind = if rule.alerting.is_some() { self.includes_alerting } else { self.includes_recording };
        is_of_kind && (self.selectors.is_empty() || self.selectors.iter().any(matches))
    }
}

/// The token of the page that begins with a group, as in Prometheus.
fn token_of(group: &RuleGroup) -> String {
    let hash = Sha256::digest(format!("{};{}", group.file, group.name));
    hash.iter().fold(String::with_capacity(64), |mut token, byte| {
        write!(token, "{byte:02x}").expect("writing into a string can't fail");
        token
    })
}

fn boolean(text: &str) -> Result<bool, ApiError> {
    let invalid = |fault| ApiError::parameter("exclude_alerts", format!("error converting exclude_alerts: {fault}"));
    if text.is_empty() { Ok(false) } else { parse_bool(&text.to_lowercase()).map_err(invalid) }
}

fn check_pagination(limit: &str, token: &str) -> Result<Option<usize>, ApiError> {
    if !token.is_empty() && limit.is_empty() {
        let fault = "group_limit needs to be present in order to paginate over the groups";
        return Err(ApiError::parameter("group_next_token", fault));
    }
    if limit.is_empty() {
        return Ok(None);
    }
    match parse_integer::<i32>("ParseInt", limit) {
        Err(fault) => {
            Err(ApiError::parameter("group_limit", format!("group_limit needs to be a valid number: {fault}")))
        }
        Ok(limit) if limit <= 0 => Err(ApiError::parameter("group_limit", "group_limit needs to be greater than 0")),
        Ok(limit) => Ok(usize::try_from(limit).ok()),
    }
}
