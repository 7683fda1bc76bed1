//! The work that a cluster was seen to do, so that "no problems" says what it is based on.

use proto::health::Work;
use proto::ownership::Findings;

use crate::ClusterStatus;

/// One phrase for each kind of work that some process has reported lately.
pub(crate) fn seen(status: &ClusterStatus, findings: &Findings) -> Vec<String> {
    let reports = || findings.processes.iter().filter(|process| !process.is_silent).filter_map(|process| process.work);
    let processes_that = |has_done: fn(&Work) -> bool| reports().filter(has_done).count();
    let is_on_time =
        |ring: &&crate::RingStatus| ring.targets > 0 && ring.last_report.as_ref().is_none_or(|it| !it.has_backlog);
    let counts = [
        ("rings that scrape without a backlog", status.rings.iter().filter(is_on_time).count()),
        ("jobs that deliver samples", findings.working_jobs as usize),
        ("sites that push", findings.working_sites as usize),
        ("ingesters that store samples", processes_that(|work| work.has_stored_samples)),
        ("processes that read recent samples", processes_that(|work| work.has_read_shards)),
        ("processes that read the bucket", processes_that(|work| work.has_read_bucket)),
        ("rulers that evaluate rules", processes_that(|work| work.has_evaluated_rules)),
        ("rulers that deliver alerts", processes_that(|work| work.has_sent_alerts)),
    ];
    let work = counts.into_iter().filter(|(_, count)| *count > 0).map(|(what, count)| format!("{what}: {count}"));
    work.chain(unprotected_ports(findings)).collect()
}

/// Names the processes whose cluster port takes calls without a certificate. That is no problem, because it needs a flag.
pub(crate) fn unprotected_ports(findings: &Findings) -> Option<String> {
    let open = findings.processes.iter().filter(|process| process.is_port_unprotected && !process.is_silent);
    let addresses = Vec::from_iter(open.map(|process| process.address.as_str())).join(", ");
    (!addresses.is_empty()).then(|| {
        format!("processes that accept plain text, which gives full access without a certificate: {addresses}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_processes_that_accept_plain_text_are_named() {
        let process = |address: &str, is_port_unprotected, is_silent| proto::health::Process {
            address: address.to_owned(),
            is_port_unprotected,
            is_silent,
            ..Default::default()
        };
        let named = |processes| unprotected_ports(&Findings { processes, ..Findings::default() });
        assert_eq!(named(vec![process("a:1", false, false), process("b:1", true, true)]), None);
        let text = named(vec![process("a:1", true, false), process("b:1", false, false), process("c:1", true, false)]);
        assert!(text.unwrap().ends_with("without a certificate: a:1, c:1"));
    }
}
