//! Requests for the rule groups that tenants store.

use std::time::Duration;

use api::{RuleConfigError, RuleConfigRequest as Request, RuleConfigUser, RuleGroup};
use model::TenantId;
use ruler::{RuleStore, StoreError};
use rules::{GroupSpec, RuleSpec, SingleGroup};
use stdx::{Classified, ErrorClass};

use crate::backend::ProcessBackend;
use crate::rule_files;
use crate::rule_limits::limits_of;

/// How long the status of rules waits for meta.
const STATUS_LIMIT: Duration = Duration::from_secs(1);

impl ProcessBackend {
    pub(super) async fn ask_store(
        &self,
        tenant: &TenantId,
        user: RuleConfigUser<'_>,
        request: Request<'_>,
    ) -> Result<Option<String>, RuleConfigError> {
        let stored = &self.stored_rules;
        let store = self.stored_rules.store(tenant, &user);
        let in_file = |file: &str, name: &str| user.read_only.iter().find(|it| it.file == file && it.name == name);
        let outcome = match request {
            Request::List(namespace) => {
                let of_files = user.read_only.iter().filter(|group| namespace.is_none_or(|name| name == group.file));
                let of_files = of_files.map(|group| (group.file.clone(), document_of(group))).collect();
                store.list(namespace, of_files).await.map(Some)
            }
            Request::Get(namespace, group) => match (store.get(namespace, group).await, in_file(namespace, group)) {
                (Err(StoreError::NotFound), Some(group)) => Ok(Some(document_of(group).to_yaml())),
                (found, _) => found.map(Some),
            },
            Request::Put(namespace, document) => {
                let defaults = rule_files::defaults(&self.settings.current(), stored.syntax);
                let limits = limits_of(&stored.tenants.of(tenant));
                let of_files = user.read_only.iter().filter(|group| group.file == namespace);
                let in_files: Vec<&str> = of_files.map(|group| group.name.as_str()).collect();
                store.put(namespace, document.into(), defaults, limits, &in_files).await.map(|group| {
                    tracing::info!(%tenant, namespace, group, "stored a rule group");
                    None
                })
            }
            Request::Delete(namespace, group) => store.delete(namespace, group).await.map(|()| {
                tracing::info!(%tenant, namespace, group, "deleted a rule group");
                None
            }),
            Request::DeleteNamespace(namespace) => store.delete_namespace(namespace).await.map(|()| {
                tracing::info!(%tenant, namespace, "deleted the rule groups of a namespace");
                None
            }),
        };
        // `mimirtool rules sync` deletes the groups that it does not know, and goes on only after status 404. So those of files get it.
        outcome.map_err(|error| match error {
            StoreError::NotFound => RuleConfigError::NotFound,
            StoreError::Taken => RuleConfigError::Taken,
            _ if error.class() == ErrorClass::Input => RuleConfigError::Invalid(error.to_string()),
            _ => RuleConfigError::Unavailable(error.to_string()),
        })
    }

    /// A warning if this process accepts groups that are not among those of the rulers.
    pub(super) async fn unknown_to_rulers(&self, tenant: &TenantId, groups: &[RuleGroup]) -> Option<String> {
        if !self.flags.rules.enables_config_api || self.settings.ruler().is_some() {
            return None;
        }
        let store = self.stored_rules.store(tenant, &RuleConfigUser::default());
        let store = RuleStore { state: store.state.with_limit(STATUS_LIMIT), ..store };
        let known: Vec<(&str, &str)> = groups.iter().map(|group| (&*group.file, &*group.name)).collect();
        match store.count_others(&known).await {
            Ok(0) => None,
            Ok(count) => Some(format!(
                "no ruler has {count} of the stored rule groups: rulers need --rules.enable-config-api, and a few seconds"
            )),
            Err(error) => Some(format!("stored rule groups may be missing: {error}")),
        }
    }
}

/// A group of a file, as the configuration API shows it.
fn document_of(group: &RuleGroup) -> SingleGroup {
    let spec_of = |rule: &api::Rule| {
        let common = RuleSpec { expr: rule.query.clone(), labels: rule.labels.clone(), ..RuleSpec::default() };
        match &rule.alerting {
            None => RuleSpec { record: rule.name.clone(), ..common },
            Some(alerting) => RuleSpec {
                alert: rule.name.clone(),
                hold: alerting.hold,
                keep_firing_for: alerting.keep_firing_for,
                annotations: alerting.annotations.clone(),
                ..common
            },
        }
    };
    let spec = GroupSpec {
        name: group.name.clone(),
        interval: group.interval,
        limit: i64::try_from(group.limit).unwrap_or(i64::MAX),
        rules: group.rules.iter().map(spec_of).collect(),
        ..GroupSpec::default()
    };
    SingleGroup { spec, ..SingleGroup::default() }
}
