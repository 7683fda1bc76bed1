//! What a read selects, and which shards it asks.

use std::sync::Arc;

use cluster_state::wire::matcher_to_proto;
use model::{Matcher, ShardId, TenantId, TimeRange};
use proto::select as wire;
use proto::site::ShardSites;
use ring::SiteLabel;
use select_wire::keys_to_wire;
use series::{Budget, Consistency, KeyRange};

use crate::held::Held;

/// The request to a shard.
#[derive(Clone)]
pub(crate) struct ShardSelection {
    pub(crate) shard: ShardId,
    pub(crate) tenant: TenantId,
    pub(crate) matchers: Arc<[Matcher]>,
    pub(crate) range: TimeRange,
    pub(crate) keys: KeyRange,
    pub(crate) labels_only: bool,
    pub(crate) newest_only: bool,
    pub(crate) pushed_only: bool,
    pub(crate) consistency: Consistency,
    pub(crate) budget: Budget,
}

impl ShardSelection {
    /// The request in wire format. The remaining budget limits the response.
    pub(crate) fn to_wire(&self) -> wire::SelectRequest {
        wire::SelectRequest {
            is_heavy: stdx::Account::current_if_heavy().is_some(),
            shards: vec![self.shard.0],
            tenant: self.tenant.as_str().to_owned(),
            matchers: self.matchers.iter().map(matcher_to_proto).collect(),
            start_ms: self.range.start().as_ms(),
            end_ms: self.range.end().as_ms(),
            consistency: to_wire(self.consistency).into(),
            labels_only: self.labels_only,
            limit_bytes: self.budget.limit().saturating_sub(self.budget.used()),
            push_down: None,
            newest_only: self.newest_only,
            pushed_only: self.pushed_only,
            // Ingesters of release 0.6.0 send other forms of labels without these three fields.
            takes_joined: true,
            takes_dictionary: true,
            takes_group_dictionary: true,
            merges: false,
            count: None,
            pairs: None,
            by_site: None,
            keys: (!self.keys.is_all()).then(|| keys_to_wire(&self.keys)),
        }
    }
}

/// The selector in PromQL notation.
impl std::fmt::Display for ShardSelection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("{")?;
        for (at, matcher) in self.matchers.iter().enumerate() {
            write!(f, "{}{matcher}", if at == 0 { "" } else { "," })?;
        }
        f.write_str("}")
    }
}

/// The read consistency in wire format.
pub(crate) fn to_wire(consistency: Consistency) -> wire::Consistency {
    match consistency {
        Consistency::Bounded => wire::Consistency::Bounded,
        Consistency::Strong => wire::Consistency::Strong,
        Consistency::StaleOk => wire::Consistency::StaleOk,
    }
}

/// The shards that a read asks.
#[derive(Clone)]
pub(crate) struct AskedShards {
    /// The ids of the shards that are asked, ascending.
    pub(crate) shards: Vec<ShardId>,
    /// What the other shards hold. Those without samples of the tenant share an id that has no blocks.
    pub(crate) others: Vec<(ShardId, Held)>,
}

/// The sites of a tenant that a selector may match.
#[derive(Clone, Copy)]
pub(crate) struct SelectedSites<'a> {
    pub(crate) tenant: &'a TenantId,
    pub(crate) matchers: &'a [Matcher],
}

impl<'a> SelectedSites<'a> {
    fn matches(self, label: &SiteLabel, name: &str) -> bool {
        self.matchers.iter().filter(|it| it.name() == label.as_str()).all(|it| it.matches(name))
    }

    /// Whether it matches series without a site, which may be in any shard.
    pub(crate) fn is_anywhere(self, label: &SiteLabel) -> bool {
        self.matches(label, "")
    }

    /// The selected sites that a shard has. The empty name stands for any site.
    pub(crate) fn among(self, label: &'a SiteLabel, sites: &'a ShardSites) -> impl Iterator<Item = &'a String> {
        let names = sites.tenants.get(self.tenant.as_str()).into_iter().flat_map(|it| &it.names);
        names.filter(move |name| name.is_empty() || self.matches(label, name))
    }
}
