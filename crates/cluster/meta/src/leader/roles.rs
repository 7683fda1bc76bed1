//! Remembers which roles have had work, so that the doctor misses them when their last process stops.

use std::collections::BTreeSet;

use proto::health::{Roles, Work};

use super::Leader;

const NAME: &str = "roles";

/// The roles of a process that can be missed, and whether each has work.
fn roles_of(work: Work) -> impl Iterator<Item = (&'static str, bool)> {
    let roles =
        [("querier", work.is_querier.then_some(true)), ("ruler", work.has_rules), ("scraper", work.has_targets)];
    roles.into_iter().filter_map(|(role, has_work)| Some((role, has_work?)))
}

impl Leader {
    /// Notes the roles for which a process has had work. Its last report may be its first with some.
    pub(super) fn note_work(&self, work: Work) {
        let working = roles_of(work).filter(|(_, has_work)| *has_work).map(|(role, _)| role);
        self.observed.lock().roster.working_roles.extend(working);
    }

    /// Adds these roles to the saved ones. Only an operator removes one.
    pub(super) async fn keep_roles(&self) {
        let working = std::mem::take(&mut self.observed.lock().roster.working_roles);
        let (version, saved) = self.saved::<Roles>(NAME).await;
        let names: BTreeSet<String> =
            saved.names.iter().cloned().chain(working.iter().map(|it| (*it).to_owned())).collect();
        if names.len() > saved.names.len()
            && let Err(error) = self.save(NAME, version, &Roles { names: names.into_iter().collect() }).await
        {
            tracing::debug!(%error, "the list of roles is saved later");
            self.observed.lock().roster.working_roles.extend(working);
        }
    }

    /// The saved roles that no process has. None while some have not had the time to report, or are of an earlier release.
    pub(super) async fn missing_roles(&self) -> Vec<String> {
        let has_all_reports = self.observed.lock().roster.has_taken_over;
        let running: Option<Vec<Work>> =
            self.processes().into_iter().filter(|it| !it.is_silent).map(|it| it.work).collect();
        let Some(running) = running.filter(|_| has_all_reports) else { return Vec::new() };
        let present: BTreeSet<&str> = running.into_iter().flat_map(roles_of).map(|(role, _)| role).collect();
        let (_, Roles { mut names }) = self.saved(NAME).await;
        names.retain(|name| !present.contains(name.as_str()));
        names
    }
}
