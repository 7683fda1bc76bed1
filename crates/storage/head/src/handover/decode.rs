//! Decodes and validates a piece of an export.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Labels, SeriesHash, Slot, TargetId, TenantId};
use prost::Message;
use proto::head;
use ring::{SiteId, SiteLabel};

use crate::deltas::counted::CountedDeltas;
use crate::election::state::Election;
use crate::encoding::error::{SegmentError, damaged};
use crate::encoding::messages::{hashes_from_proto, tenant_id, timed_from_proto};
use crate::encoding::sample::Timed;
use crate::store::ticks::{Ticks, ticks_from_proto};

/// The largest uncompressed size of a piece: enough for the largest possible target.
const MAX_PIECE_BYTES: usize = 256 << 20;

/// A piece of an export, decoded and validated.
#[derive(Debug, Default)]
pub(crate) struct SlotExportPiece {
    pub(crate) targets: Vec<ExportedTarget>,
    pub(crate) pushed: Vec<ExportedSeries>,
    pub(crate) elections: Vec<(TenantId, TargetId, Election)>,
}

/// The state of a target when its slot was fenced.
#[derive(Debug)]
pub(crate) struct ExportedTarget {
    pub(crate) tenant: TenantId,
    pub(crate) id: TargetId,
    pub(crate) part: u32,
    pub(super) site: Option<SiteId>,
    pub(super) parts: u32,
    pub(super) parts_since: Option<i64>,
    pub(super) parts_awaited: Option<i64>,
    /// The series that other parts have yet to continue.
    pub(super) split_off: Option<Arc<[SeriesHash]>>,
    pub(super) owner_epoch: u64,
    pub(super) interval_ms: i64,
    pub(super) ended: bool,
    pub(super) ticks: Ticks,
    pub(super) last_time: Option<i64>,
    pub(super) alive: Vec<Labels>,
    pub(super) alive_histograms: Vec<Labels>,
    pub(super) timed: Vec<ExportedSeries>,
    /// The positions in `alive`, continuing in `alive_histograms`, of the series that do not count for limits.
    pub(super) released: Vec<u32>,
}

/// A series with its own timestamps.
#[derive(Debug)]
pub(crate) struct ExportedSeries {
    pub(crate) tenant: TenantId,
    pub(super) labels: Labels,
    pub(super) last: Option<Timed>,
    pub(super) is_alive: bool,
    pub(super) is_released: bool,
    pub(super) deltas: Option<CountedDeltas>,
}

/// The tenants and values of the site's label in a piece of an export.
///
/// # Errors
/// If the piece is invalid.
pub fn site_names_in(exported: &[u8], label: &SiteLabel) -> Result<BTreeSet<(TenantId, String)>, SegmentError> {
    let piece = SlotExportPiece::decode(exported, |_, _| true)?;
    let named = piece.series().filter_map(|(tenant, labels)| Some((tenant, labels.get(label.as_str())?)));
    let distinct: BTreeSet<(&TenantId, &str)> = named.collect();
    Ok(distinct.into_iter().map(|(tenant, name)| (tenant.clone(), name.to_owned())).collect())
}

impl SlotExportPiece {
    /// The tenant and the labels of each series.
    pub(crate) fn series(&self) -> impl Iterator<Item = (&TenantId, &Labels)> {
        let scraped = self.targets.iter().flat_map(|target| {
            let timed = target.timed.iter().map(|series| &series.labels);
            target.alive.iter().chain(&target.alive_histograms).chain(timed).map(|labels| (&target.tenant, labels))
        });
        scraped.chain(self.pushed.iter().map(|series| (&series.tenant, &series.labels)))
    }

    /// Decodes and validates a piece, so that adopting it can't fail. `belongs` checks the tenant and slot of each item.
    pub(crate) fn decode(bytes: &[u8], belongs: impl Fn(&TenantId, Slot) -> bool) -> Result<Self, SegmentError> {
        let size =
            zstd::zstd_safe::get_frame_content_size(bytes).map_err(|_| damaged("a slot export is not a zstd frame"))?;
        let length = size.and_then(|size| usize::try_from(size).ok()).filter(|length| *length <= MAX_PIECE_BYTES);
        let length =
            length.ok_or_else(|| damaged(format!("a slot export has no length, or one above {MAX_PIECE_BYTES}")))?;
        let bytes = zstd::bulk::decompress(bytes, length).map_err(|error| damaged(error.to_string()))?;
        let message = head::SlotExportPiece::decode(&bytes[..]).map_err(|error| damaged(error.to_string()))?;
        let check = |tenant: &TenantId, key| match belongs(tenant, key) {
            true => Ok(()),
            false => Err(damaged(format!("slot {key} of tenant {tenant} does not belong to the export"))),
        };
        let mut piece = Self::default();
        for target in message.targets {
            let target = target_from_proto(target)?;
            check(&target.tenant, ring::slot_of_target(target.id, target.part))?;
            piece.targets.push(target);
        }
        for series in message.pushed {
            let tenant = tenant_id(&series.tenant)?;
            let series = series_from_proto(series, tenant)?;
            if series.labels.is_empty() {
                return Err(damaged("a pushed series has no labels"));
            }
            check(&series.tenant, ring::slot_of_series(&series.tenant, &series.labels))?;
            piece.pushed.push(series);
        }
        for election in message.elections {
            let tenant = tenant_id(&election.tenant)?;
            let (target, election) = Election::from_proto(election)?;
            check(&tenant, ring::slot_of_target(target, 0))?;
            piece.elections.push((tenant, target, election));
        }
        Ok(piece)
    }
}

fn target_from_proto(message: head::ExportedTarget) -> Result<ExportedTarget, SegmentError> {
    let tenant = tenant_id(&message.tenant)?;
    let id = message.id[..].try_into().map_err(|_| damaged("an id is not of 16 bytes"))?;
    let id = TargetId(u128::from_be_bytes(id));
    if !message.parts.is_power_of_two() || message.part >= message.parts {
        return Err(damaged(format!("a target has no part {} of {}", message.part, message.parts)));
    }
    let timed = message.timed.into_iter().map(|series| series_from_proto(series, tenant.clone()));
    let target = ExportedTarget {
        id,
        part: message.part,
        site: message.site.map(SiteId),
        parts: message.parts,
        parts_since: message.parts_since_ms,
        parts_awaited: message.parts_awaited_ms,
        split_off: hashes_from_proto(&message.split_off_hashes),
        owner_epoch: message.owner_epoch,
        interval_ms: message.interval_ms,
        ended: message.ended,
        ticks: ticks_from_proto(&message.ticks).filter(Ticks::is_valid).ok_or_else(|| damaged("ticks of a target"))?,
        last_time: message.last_ms,
        alive: message.alive.iter().map(|bytes| labels_from(bytes)).collect::<Result<_, _>>()?,
        alive_histograms: message.alive_histograms.iter().map(|bytes| labels_from(bytes)).collect::<Result<_, _>>()?,
        timed: timed.collect::<Result<_, _>>()?,
        released: message.released,
        tenant,
    };
    Ok(target)
}

fn series_from_proto(message: head::ExportedSeries, tenant: TenantId) -> Result<ExportedSeries, SegmentError> {
    let last = timed_from_proto(message.last)?.pop();
    Ok(ExportedSeries {
        tenant,
        labels: labels_from(&message.labels)?,
        last,
        is_alive: message.alive,
        is_released: message.released,
        deltas: message.deltas.map(CountedDeltas::from_proto),
    })
}

fn labels_from(bytes: &[u8]) -> Result<Labels, SegmentError> {
    Labels::from_canonical_bytes(bytes).ok_or_else(|| damaged("the labels of a series"))
}
