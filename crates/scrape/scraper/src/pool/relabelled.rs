//! Turns the discovered target groups of a job into targets, and keeps the results for those that do not change.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use discovery::TargetGroup;
use model::{Labels, TargetId, TenantId};

use crate::job::Job;
use crate::target::{Populated, Target, discovered_labels};

/// The targets of a job.
#[derive(Default)]
pub(super) struct Found {
    pub(super) targets: BTreeMap<TargetId, Arc<Target>>,
    pub(super) dropped: Vec<Labels>,
    pub(super) dropped_count: usize,
    pub(super) failed: usize,
}

pub(super) struct Relabelled {
    tenant: TenantId,
    job: Option<Arc<Job>>,
    /// By the address of the group, which discovery replaces when it changes. The entry keeps the address in use.
    groups: HashMap<usize, (Arc<TargetGroup>, Vec<Outcome>)>,
}

enum Outcome {
    Kept(Arc<Target>),
    /// With the discovered labels, while the target is among those that are shown.
    Dropped(Option<Labels>),
    Failed,
}

impl Relabelled {
    pub(super) fn new(tenant: TenantId) -> Self {
        Self { tenant, job: None, groups: HashMap::new() }
    }

    pub(super) fn update(&mut self, job: &Arc<Job>, groups: &[Arc<TargetGroup>]) -> Found {
        let mut before = std::mem::replace(&mut self.groups, HashMap::with_capacity(groups.len()));
        if !self.job.replace(job.clone()).is_some_and(|former| Arc::ptr_eq(&former, job)) {
            before.clear();
        }
        let mut found = Found::default();
        for group in groups {
            let key = Arc::as_ptr(group).addr();
            let mut outcomes = before.remove(&key).map_or_else(|| self.relabel(job, group), |(_, known)| known);
            for (outcome, own) in outcomes.iter_mut().zip(&group.targets) {
                match outcome {
                    Outcome::Kept(target) => drop(found.targets.insert(target.id, target.clone())),
                    Outcome::Dropped(labels) => {
                        found.dropped_count += 1;
                        let is_shown = job.keep_dropped_targets == 0 || found.dropped.len() < job.keep_dropped_targets;
                        let build = || discovered_labels(job, &group.labels, own).build();
                        *labels = is_shown.then(|| labels.take().unwrap_or_else(build));
                        found.dropped.extend(labels.clone());
                    }
                    Outcome::Failed => found.failed += 1,
                }
            }
            self.groups.insert(key, (group.clone(), outcomes));
        }
        found
    }

    fn relabel(&self, job: &Job, group: &TargetGroup) -> Vec<Outcome> {
        let outcome = |(number, labels)| match Target::populate(&self.tenant, job, &group.labels, labels) {
            Ok(Populated::Target(target)) => Outcome::Kept(Arc::new(target)),
            Ok(Populated::Dropped(labels)) => Outcome::Dropped(Some(labels)),
            Err(error) => {
                tracing::error!(job = job.name, group = group.source, number, %error, "creating target failed");
                Outcome::Failed
            }
        };
        group.targets.iter().enumerate().map(outcome).collect()
    }
}
