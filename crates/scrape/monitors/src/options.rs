//! How objects are translated.

use std::path::PathBuf;

/// What the configuration is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Flavour {
    /// Ringwood's own scrapers. Secrets and certificates are inline, as there are no files with them, and all settings are
    /// those of the newest Prometheus. There are no rules that choose a shard: Ringwood spreads targets itself.
    #[default]
    Ringwood,
    /// Prometheus in pods of the operator, exactly as prometheus-operator 0.93 writes it: certificates are in files of these
    /// pods, and the configuration has placeholders such as `$(SHARD)`.
    Operator,
}

/// Which objects are translated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Selection {
    /// Those that the selectors of the Prometheus resource match, and that are valid.
    #[default]
    Selected,
    /// All, as they are, without any check.
    All,
}

/// How objects are translated. The default is that of Ringwood in a cluster of a recent version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// What the configuration is for.
    pub flavour: Flavour,
    /// Which objects are translated.
    pub selection: Selection,
    /// Whether the cluster has endpoint slices.
    pub endpoint_slices: bool,
    /// Whether pods have the label of their zone. Only for [`Flavour::Operator`].
    pub zones_of_pods: bool,
    /// Whether targets may be sharded by zone: the operator's feature gate. Only for [`Flavour::Operator`].
    pub topology_sharding: bool,
    /// Whether shards may be kept after they were scaled down: the operator's feature gate. Only for [`Flavour::Operator`].
    pub shard_retention: bool,
    /// The directories whose files objects may name. `None` allows all files, for objects that the administrator has written.
    pub file_directories: Option<Vec<PathBuf>>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            flavour: Flavour::default(),
            selection: Selection::default(),
            endpoint_slices: true,
            zones_of_pods: false,
            topology_sharding: false,
            shard_retention: false,
            file_directories: None,
        }
    }
}
