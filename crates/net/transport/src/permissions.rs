//! Which roles may call which methods.

use tonic::Status;

use crate::peer::Peer;
use crate::role::Role;
use Role::{Compactor, Gateway, Ingester, Operator, Querier, Scraper};

/// All gRPC methods, and the roles whose certificates allow them. A method that is missing here can't be called with a certificate.
pub const METHODS: [(&str, &[Role]); 64] = [
    ("ringwood.meta.v1.Meta/Discover", &[Ingester]),
    ("ringwood.meta.v1.Meta/Form", &[Ingester]),
    ("ringwood.meta.v1.Meta/Register", &[Ingester]),
    ("ringwood.meta.v1.Meta/Beat", &[Ingester]),
    ("ringwood.meta.v1.Meta/Lease", &[Ingester, Querier, Scraper, Gateway]),
    ("ringwood.meta.v1.Meta/RenewLeases", &[Gateway]),
    ("ringwood.meta.v1.Meta/Leave", &[Ingester, Querier, Scraper, Gateway]),
    ("ringwood.meta.v1.Meta/Watch", &[Ingester, Querier, Scraper, Gateway, Compactor, Operator]),
    ("ringwood.meta.v1.Meta/AddBlocks", &[Ingester]),
    ("ringwood.meta.v1.Meta/MendCatalog", &[Operator]),
    ("ringwood.meta.v1.Meta/Replace", &[Ingester, Operator]),
    ("ringwood.meta.v1.Meta/ChangeLifecycle", &[Ingester, Querier, Operator]),
    ("ringwood.meta.v1.Meta/Drain", &[Operator]),
    ("ringwood.meta.v1.Meta/Remove", &[Operator]),
    ("ringwood.meta.v1.Meta/Place", &[Operator]),
    ("ringwood.meta.v1.Meta/MoveSlot", &[Operator]),
    ("ringwood.meta.v1.Meta/SetShardCount", &[Operator]),
    ("ringwood.meta.v1.Meta/Finalize", &[Operator]),
    ("ringwood.meta.v1.Meta/RemoveRing", &[Operator]),
    ("ringwood.meta.v1.Meta/Status", &[Ingester, Querier, Scraper, Gateway, Compactor, Operator]),
    ("ringwood.join.v1.Join/Invite", &[Operator]),
    (CERTIFY, &[Gateway]),
    ("ringwood.join.v1.Join/Revoke", &[Operator]),
    ("ringwood.ownership.v1.Owner/Check", &[Ingester, Querier, Compactor, Operator]),
    ("ringwood.ownership.v1.Owner/HandOver", &[Operator]),
    ("ringwood.ownership.v1.Owner/Report", &[Ingester, Querier, Scraper, Gateway, Compactor]),
    ("ringwood.health.v1.EventLog/Add", &[Ingester, Querier, Scraper, Gateway, Compactor, Operator]),
    ("ringwood.health.v1.EventLog/List", &[Ingester, Querier, Operator]),
    ("ringwood.site.v1.Hints/Register", &[Ingester]),
    ("ringwood.site.v1.Hints/Lease", &[Ingester, Querier, Operator]),
    ("ringwood.state.v1.SharedState/Get", &[Ingester, Querier, Scraper, Operator]),
    ("ringwood.state.v1.SharedState/List", &[Ingester, Querier, Scraper, Operator]),
    ("ringwood.state.v1.SharedState/Swap", &[Ingester, Querier, Scraper, Operator]),
    ("ringwood.compaction.v1.Compaction/Work", &[Ingester, Compactor]),
    ("ringwood.compaction.v1.Compaction/Status", &[Ingester, Querier, Scraper, Gateway, Compactor, Operator]),
    ("ringwood.compaction.v1.Compaction/Storage", &[Ingester, Operator]),
    ("ringwood.compaction.v1.Compaction/Conflicts", &[Ingester, Scraper]),
    ("ringwood.ingest.v1.Ingest/Append", &[Ingester, Scraper, Gateway]),
    ("ringwood.ingest.v1.Ingest/ReadIndex", &[Ingester, Querier]),
    ("ringwood.ingest.v1.Ingest/ChangeReplicas", &[Ingester]),
    ("ringwood.ingest.v1.Ingest/TransferLeader", &[Ingester, Operator]),
    ("ringwood.ingest.v1.Ingest/GiveSlot", &[Ingester]),
    ("ringwood.ingest.v1.Ingest/AdoptSlot", &[Ingester]),
    ("ringwood.ingest.v1.Ingest/GiveTenant", &[Ingester]),
    ("ringwood.ingest.v1.Ingest/AdoptTenant", &[Ingester]),
    ("ringwood.quota.v1.Quotas/DivideLimits", &[Ingester]),
    ("ringwood.quota.v1.Quotas/CollectQuota", &[Ingester]),
    ("ringwood.quota.v1.Quotas/GrantQuota", &[Ingester]),
    ("ringwood.quota.v1.Quotas/ContinuedSeries", &[Ingester]),
    ("ringwood.quota.v1.Quotas/TakeRate", &[Ingester, Scraper]),
    ("ringwood.quota.v1.Quotas/ReachedLimits", &[Ingester, Querier]),
    ("ringwood.select.v1.Select/Select", &[Ingester, Querier, Operator]),
    ("ringwood.select.v1.Select/SelectInTurn", &[Ingester, Querier, Operator]),
    ("ringwood.select.v1.Select/LabelNames", &[Ingester, Querier, Operator]),
    ("ringwood.select.v1.Select/LabelValues", &[Ingester, Querier, Operator]),
    ("ringwood.select.v1.Select/Metadata", &[Ingester, Querier]),
    ("ringwood.select.v1.Select/Changes", &[Ingester, Querier]),
    ("ringwood.select.v1.Select/Exemplars", &[Ingester, Querier]),
    ("ringwood.peer.v1.Peer/Read", &[Ingester, Querier, Scraper, Compactor]),
    ("ringwood.peer.v1.Peer/Evaluate", &[Ingester, Querier]),
    ("ringwood.peer.v1.Peer/Queries", &[Ingester, Querier]),
    ("ringwood.raft.v1.Raft/Exchange", &[Ingester]),
    ("ringwood.raft.v1.Raft/AppendAll", &[Ingester]),
    ("ringwood.raft.v1.Raft/InstallSnapshot", &[Ingester]),
];

/// The methods that only scrapers of other networks call, at a gateway.
const OF_GATEWAYS: [&str; 2] = ["ringwood.gateway.v1.Gateway/Serve", "ringwood.gateway.v1.Gateway/Probe"];
/// The only method for clients that ask a gateway for a certificate.
const CERTIFY: &str = "ringwood.join.v1.Join/Certify";

/// Refuses a request whose sender has a certificate that does not allow the method.
pub(crate) fn check(path: &str, peer: Option<&Peer>) -> Result<(), Status> {
    let Some(Peer::Certified(certified)) = peer else { return Ok(()) };
    let method = path.trim_start_matches('/');
    let found = METHODS.iter().find(|(name, _)| *name == method).map(|(_, roles)| *roles);
    let allowed = found.or(OF_GATEWAYS.contains(&method).then_some(&[Scraper]));
    match allowed {
        Some(roles) if certified.is_any(roles) => Ok(()),
        _ if certified.is_joining() && method == CERTIFY => Ok(()),
        _ if certified.is_joining() => Err(Status::permission_denied(format!("{method} needs a certificate"))),
        _ => {
            Err(Status::permission_denied(format!("the certificate is for a {certified}, which may not call {method}")))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::peer::Certified;

    #[test]
    fn every_method_has_its_roles() {
        let mut defined = Vec::new();
        for file in std::fs::read_dir("../../../proto/ringwood").unwrap() {
            let text = std::fs::read_to_string(file.unwrap().path()).unwrap();
            let word = |after: &str, line: &str| {
                let rest = line.trim().strip_prefix(after)?;
                Some(rest.split([' ', '(', ';']).next().unwrap_or_default().to_owned())
            };
            let find = |after| text.lines().find_map(|line| word(after, line));
            let (Some(package), Some(service)) = (find("package "), find("service ")) else { continue };
            defined
                .extend(text.lines().filter_map(|line| Some(format!("{package}.{service}/{}", word("rpc ", line)?))));
        }
        let mut known: Vec<&str> = METHODS.iter().map(|(method, _)| *method).chain(OF_GATEWAYS).collect();
        defined.sort_unstable();
        known.sort_unstable();
        assert_eq!(defined, known);
    }

    #[test]
    fn a_scraper_can_neither_act_as_an_ingester_nor_read_samples() {
        let scraper = Certified::from_uris(["ringwood:scraper?ring=a"].into_iter()).unwrap();
        let peer = Peer::Certified(Arc::new(scraper));
        let allowed = METHODS.iter().filter(|(method, _)| check(&format!("/{method}"), Some(&peer)).is_ok());
        let allowed: Vec<_> = allowed.map(|(method, _)| method.rsplit('/').next().unwrap_or_default()).collect();
        assert_eq!(
            allowed,
            [
                "Lease",
                "Leave",
                "Watch",
                "Status",
                "Report",
                "Add",
                "Get",
                "List",
                "Swap",
                "Status",
                "Conflicts",
                "Append",
                "TakeRate",
                "Read"
            ]
        );
        assert!(check("/ringwood.raft.v1.Raft/AppendAll", Some(&Peer::Unknown)).is_ok(), "without a certificate");
        assert!(check("/ringwood.new.v1.New/Method", Some(&peer)).is_err());
    }
}
