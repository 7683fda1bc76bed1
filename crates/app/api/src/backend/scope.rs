//! Whether other processes are asked.

/// The processes whose targets or rules are requested.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    /// All processes.
    #[default]
    Cluster,
    /// This process only, as requested by other processes of the cluster.
    Process,
}
