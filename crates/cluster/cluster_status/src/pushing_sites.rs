//! The sites that push, by the reports of all receivers: a sender may move from one to another.

use std::collections::BTreeMap;

use proto::health::Process;

/// A site is silent after this many of its usual pauses, and at least after this time.
const PAUSES: u64 = 4;
const LEAST_SECONDS: u64 = 60;

/// A site that has pushed regularly.
#[derive(Debug, PartialEq)]
pub(crate) struct PushingSite<'a> {
    pub(crate) tenant: &'a str,
    pub(crate) name: &'a str,
    /// For how long it has sent nothing, if that is unusual.
    pub(crate) silent_seconds: Option<u64>,
}

pub(crate) fn pushing_sites(processes: &[Process]) -> Vec<PushingSite<'_>> {
    let mut sites: BTreeMap<(&str, &str), (u64, Option<u64>)> = BTreeMap::new();
    for site in processes.iter().filter(|process| !process.is_silent).flat_map(|process| &process.pushing_sites) {
        let (silent_seconds, pause_seconds) = sites.entry((&site.tenant, &site.name)).or_insert((u64::MAX, None));
        *silent_seconds = site.silent_seconds.min(*silent_seconds);
        *pause_seconds = site.pause_seconds.max(*pause_seconds);
    }
    let regular = sites.into_iter().filter_map(|((tenant, name), (silent_seconds, pause_seconds))| {
        let is_silent = silent_seconds > LEAST_SECONDS.max(pause_seconds?.saturating_mul(PAUSES));
        Some(PushingSite { tenant, name, silent_seconds: is_silent.then_some(silent_seconds) })
    });
    regular.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receiver(sites: &[(&str, u64, Option<u64>)]) -> Process {
        let site = |&(name, silent_seconds, pause_seconds): &(&str, u64, Option<u64>)| proto::health::PushingSite {
            tenant: "a".to_owned(),
            name: name.to_owned(),
            silent_seconds,
            pause_seconds,
        };
        Process { pushing_sites: sites.iter().map(site).collect(), ..Process::default() }
    }

    #[test]
    fn a_site_is_silent_if_it_has_pushed_regularly_and_no_receiver_hears_it() {
        let receivers = [
            receiver(&[("gone", 70, Some(5)), ("moved", 500, Some(5)), ("once", 500, None), ("slow", 200, Some(60))]),
            receiver(&[("gone", 90, None), ("moved", 2, None)]),
        ];
        let found: Vec<_> = pushing_sites(&receivers).iter().map(|it| (it.name, it.silent_seconds)).collect();
        assert_eq!(found, [("gone", Some(70)), ("moved", None), ("slow", None)]);
    }
}
