//! Samples that clients push.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::TenantId;
use receiver::{GroupChange, GroupLabels, OtlpSettings, PushedGroup, Rejection, WriteError, Written};

/// What the receivers need of a process.
pub trait WriteBackend {
    /// Stores samples. Returns what was rejected, once a majority of the replicas has everything else.
    ///
    /// # Errors
    /// If it is not known whether all other samples are stored. Writing them again has no effect on those that are.
    fn write<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _written: Written,
    ) -> BoxFuture<'a, Result<Vec<Rejection>, WriteError>> {
        Box::pin(async { Err(WriteError::Invalid("this process does not store samples".to_owned())) })
    }

    /// Changes a group of pushed metrics. Returns when the change survives any process.
    ///
    /// # Errors
    /// If the change is not known to be stored.
    fn change_group<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _group: &'a GroupLabels,
        _change: GroupChange,
    ) -> BoxFuture<'a, Result<(), WriteError>> {
        Box::pin(async { Err(WriteError::Invalid("this process does not take pushed metrics".to_owned())) })
    }

    /// The groups of pushed metrics.
    fn pushed_groups(&self, _tenant: &TenantId) -> Vec<Arc<PushedGroup>> {
        Vec::new()
    }

    /// How OTLP metrics become series.
    fn otlp_settings(&self) -> OtlpSettings {
        OtlpSettings::default()
    }

    /// The id of the cluster, once it is known.
    fn cluster_id(&self) -> Option<u128> {
        None
    }
}
