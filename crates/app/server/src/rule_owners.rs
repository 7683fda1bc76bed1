//! Keeps stored rule groups at the present rights of their owners.

use std::collections::HashMap;
use std::time::Duration;

use access::{Access, Right};
use model::TenantId;
use ruler::{Rights, StoredGroups};
use rules::Restriction;

use crate::process::Process;
use crate::services::Services;

/// How often the groups are compared with the access file.
const INTERVAL: Duration = Duration::from_secs(2);

/// The path of the access file, as groups have it.
pub(crate) fn access_file(process: &Process) -> String {
    process.flags.web.access_file.as_ref().map_or_else(String::new, |path| path.display().to_string())
}

pub(crate) fn follow(process: &Process, services: &Services, access: Access) {
    let mut groups = StoredGroups::new(process.shared_state(&services.client));
    let access_file = access_file(process);
    let client = services.client.clone();
    let clock = process.clock.clone();
    process.tasks.spawn_until_stopped("rule-owners", async move {
        let mut has_failed = false;
        client.reached(1).await;
        loop {
            let (grants, loaded_ms) = access.grants();
            let with_right = grants.iter().filter(|grant| grant.rights.contains(&Right::Rules));
            let by_name: HashMap<_, _> = with_right.map(|grant| (grant.name.as_str(), grant)).collect();
            let matchers_of = |entry: &str, tenant: &TenantId| {
                let grant = by_name.get(entry).filter(|grant| grant.has_tenant(tenant.as_str()))?;
                Some(Restriction::new(&grant.matchers))
            };
            let now_ms = clock.wall_ms();
            let rights = Rights { access_file: &access_file, loaded_ms, now_ms, matchers_of: &matchers_of };
            let outcome = match groups.update().await {
                Ok(_) => groups.apply(&rights).await,
                Err(error) => Err(error),
            };
            if let Some(error) = outcome.as_ref().err().filter(|_| !has_failed) {
                tracing::warn!(%error, "can't give stored rule groups the rights of their owners");
            }
            has_failed = outcome.is_err();
            clock.sleep_about(INTERVAL).await;
        }
    });
}
