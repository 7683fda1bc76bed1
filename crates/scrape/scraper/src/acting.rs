//! The membership version that this scraper has applied, and the targets that it knows.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::TargetId;
use parking_lot::Mutex;

/// The progress of each job.
///
/// Other scrapers stop scraping targets that moved to this scraper once it reports the version. Hence it reports a version only
/// when each of its own targets has a scrape loop.
#[derive(Debug, Default)]
pub(crate) struct Acting(Mutex<Jobs>);

#[derive(Debug, Default)]
struct Jobs {
    /// `None` until jobs are configured.
    jobs: Option<BTreeMap<String, Progress>>,
    external_labels: String,
}

#[derive(Clone, Debug, Default)]
struct Progress {
    /// The membership version that the job has applied to its targets.
    epoch: u64,
    /// The discovered targets, whichever scraper owns them.
    targets: Arc<[TargetId]>,
}

/// A digest of discovered targets, whichever scraper owns them. Scrapers with the same targets have the same digest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct KnownTargets {
    pub(crate) count: u32,
    /// The sum of the targets' hashes.
    pub(crate) hash: u64,
}

/// What the scraper reports for operators.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Known {
    pub(crate) targets: KnownTargets,
    pub(crate) external_labels: String,
}

impl KnownTargets {
    fn of(targets: &[TargetId]) -> Self {
        targets.iter().fold(Self::default(), |sum, target| sum.and(Self { count: 1, hash: target.0 as u64 }))
    }

    fn and(self, other: Self) -> Self {
        Self { count: self.count.saturating_add(other.count), hash: self.hash.wrapping_add(other.hash) }
    }
}

impl Acting {
    /// Sets the configured jobs. New ones have not applied any version.
    pub(crate) fn set_jobs<'a>(&self, names: impl Iterator<Item = &'a String>, external_labels: String) {
        let mut state = self.0.lock();
        let before = state.jobs.take().unwrap_or_default();
        let progress = |name: &String| before.get(name).cloned().unwrap_or_default();
        state.jobs = Some(names.map(|name| (name.clone(), progress(name))).collect());
        state.external_labels = external_labels;
    }

    /// Removes a job without targets.
    pub(crate) fn forget_job(&self, name: &str) {
        if let Some(jobs) = &mut self.0.lock().jobs {
            jobs.remove(name);
        }
    }

    /// Records that all targets of a job that this scraper owns in that membership version have a loop.
    pub(crate) fn note(&self, job: &str, epoch: u64, targets: Arc<[TargetId]>) {
        if let Some(progress) = self.0.lock().jobs.as_mut().and_then(|jobs| jobs.get_mut(job)) {
            *progress = Progress { epoch, targets };
        }
    }

    /// The version that all jobs have applied, `newest` being the newest received; 0 if there is none yet.
    pub(crate) fn epoch(&self, newest: u64) -> u64 {
        match &self.0.lock().jobs {
            Some(jobs) => jobs.values().map(|progress| progress.epoch).fold(newest, u64::min),
            None => 0,
        }
    }

    pub(crate) fn known(&self) -> Known {
        let state = self.0.lock();
        let jobs = state.jobs.iter().flat_map(BTreeMap::values);
        let targets = jobs.fold(KnownTargets::default(), |sum, job| sum.and(KnownTargets::of(&job.targets)));
        Known { targets, external_labels: state.external_labels.clone() }
    }

    /// The ids of all discovered targets, 16 bytes each.
    pub(crate) fn known_ids(&self) -> Vec<u8> {
        let state = self.0.lock();
        let targets = state.jobs.iter().flat_map(BTreeMap::values).flat_map(|progress| progress.targets.iter());
        targets.flat_map(|target| target.0.to_be_bytes()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slowest_job_determines_the_epoch() {
        let (acting, names) = (Acting::default(), ["a".to_owned(), "b".to_owned()]);
        let (note, set) = (
            |job: &str, epoch| acting.note(job, epoch, [].into()),
            |count: usize| acting.set_jobs(names[..count].iter(), String::new()),
        );
        assert_eq!(acting.epoch(7), 0, "no jobs are configured yet");
        set(0);
        assert_eq!(acting.epoch(7), 7, "there are none");
        set(1);
        note("a", 7);
        assert_eq!((acting.epoch(7), acting.epoch(6)), (7, 6));
        set(2);
        assert_eq!(acting.epoch(7), 0, "one is new");
        note("b", 6);
        note("c", 1);
        assert_eq!(acting.epoch(7), 6);
        acting.forget_job("b");
        assert_eq!(acting.epoch(7), 7);
    }

    #[test]
    fn scrapers_with_the_same_targets_report_the_same_digest() {
        let digest = |jobs: [&[u128]; 2]| {
            let (acting, names) = (Acting::default(), ["a".to_owned(), "b".to_owned()]);
            acting.set_jobs(names.iter(), "{}".to_owned());
            for (name, targets) in names.iter().zip(jobs) {
                acting.note(name, 1, targets.iter().copied().map(TargetId).collect());
            }
            acting.known()
        };
        assert_eq!(digest([&[1, 2], &[3]]), digest([&[2, 1], &[3]]));
        assert_eq!(digest([&[1, 2], &[3]]).targets.count, 3);
        assert_ne!(digest([&[1, 2], &[3]]), digest([&[1, 2], &[4]]));
    }
}
