//! Encodes the state that leaves a head, in pieces.

use std::collections::{BTreeMap, BTreeSet};

use model::{Labels, TenantId};
use prost::Message;
use proto::head;
use ring::Item;

use crate::encoding::messages::timed_to_proto;
use crate::encoding::sample::Timed;
use crate::select::census::split_off_series;
use crate::store::series_store::labels_of;
use crate::store::target::Target;
use crate::store::ticks::ticks_to_proto;
use crate::tenant::TenantHead;

/// The uncompressed size at which a piece is closed. A piece is one log entry, and is applied at once.
const PIECE_BYTES: usize = 1 << 20;
/// The zstd level of pieces.
const LEVEL: i32 = 1;

/// The state of a slot for its next owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlotExport {
    /// A hash of all pieces, which identifies the export.
    pub id: u64,
    /// The values for [`SlotPiece::exported`](crate::SlotPiece::exported), in order; at least one.
    pub pieces: Vec<Vec<u8>>,
}

impl SlotExport {
    pub(crate) fn new(pieces: Vec<Vec<u8>>) -> Self {
        let mut hash = simd::xxhash::Xxh3_64::new();
        for piece in &pieces {
            hash.update(&(piece.len() as u64).to_le_bytes());
            hash.update(piece);
        }
        Self { id: hash.digest(), pieces }
    }
}

/// The encoded state of tenants for each destination that gets any. `destination` returns `None` for what is not exported.
pub(crate) fn pieces<'a, D: Ord>(
    tenants: impl Iterator<Item = (&'a TenantId, &'a TenantHead)>,
    destination: impl Fn(&TenantId, Item<'_>) -> Option<D>,
) -> BTreeMap<D, Vec<Vec<u8>>> {
    let mut packings: BTreeMap<D, Packing> = BTreeMap::new();
    for (name, tenant) in tenants {
        for target in tenant.store.targets.iter().flatten() {
            if let Some(to) = destination(name, Item::Keyed(target.key())) {
                packings.entry(to).or_default().add(target_to_proto(name, tenant, target), |piece| &mut piece.targets);
            }
        }
        // The standalone series of a target's member is exported with the target.
        for (at, standalone) in tenant.store.standalone.places().filter(|(_, standalone)| standalone.is_pushed()) {
            let labels = labels_of(&tenant.store.index, standalone.pairs());
            if let Some(to) = destination(name, Item::Series(labels.borrowed())) {
                let mut series = series_to_proto(name.as_str(), tenant, &labels, standalone.id(), standalone.last());
                series.deltas = tenant.deltas.get(&at).map(|deltas| deltas.to_proto(0));
                packings.entry(to).or_default().add(series, |piece| &mut piece.pushed);
            }
        }
        for (target, election) in &tenant.elections {
            if let Some(to) = destination(name, Item::Keyed(election.key(*target))) {
                let election = election.to_proto(name.as_str(), *target);
                packings.entry(to).or_default().add(election, |piece| &mut piece.elections);
            }
        }
    }
    packings.into_iter().map(|(to, packing)| (to, packing.finish())).collect()
}

/// The pieces of an export without any state.
pub(crate) fn empty() -> Vec<Vec<u8>> {
    Packing::default().finish()
}

#[derive(Default)]
struct Packing {
    piece: head::SlotExportPiece,
    bytes: usize,
    done: Vec<Vec<u8>>,
}

impl Packing {
    fn add<M: Message>(&mut self, message: M, list: impl FnOnce(&mut head::SlotExportPiece) -> &mut Vec<M>) {
        self.bytes += message.encoded_len();
        list(&mut self.piece).push(message);
        if self.bytes >= PIECE_BYTES {
            self.close();
        }
    }

    fn close(&mut self) {
        self.bytes = 0;
        let bytes = std::mem::take(&mut self.piece).encode_to_vec();
        self.done.push(zstd::bulk::compress(&bytes, LEVEL).expect("memory takes all that is written"));
    }

    fn finish(mut self) -> Vec<Vec<u8>> {
        if self.bytes > 0 || self.done.is_empty() {
            self.close();
        }
        self.done
    }
}

fn target_to_proto(name: &TenantId, tenant: &TenantHead, target: &Target) -> head::ExportedTarget {
    let labels = |member: u32| target.members.labels(member, &tenant.store.index);
    let bytes = |member: u32| bytes::Bytes::copy_from_slice(labels(member).canonical_bytes());
    let is_timed =
        |member: &u32| target.members.timed.contains_key(member) || target.time_groups.place(*member).is_some();
    let timed = (0..target.members.len() as u32).filter(is_timed).map(|member| head::ExportedSeries {
        alive: target.alive_timed.contains(member as usize),
        ..series_to_proto(
            "",
            tenant,
            &labels(member),
            target.members.series[member as usize],
            tenant.store.last_timed(target, member),
        )
    });
    let ticks = if stdx::bug_injected("adopt without ticks") { Vec::new() } else { ticks_to_proto(&target.ticks) };
    let alive = target.alive.iter().map(|column| target.columns[column]).chain(target.alive_histograms.iter().copied());
    let released =
        (0..).zip(alive).filter(|(_, member)| tenant.quota.released.contains(target.members.series[*member as usize]));
    head::ExportedTarget {
        released: released.map(|(at, _)| at).collect(),
        tenant: name.as_str().to_owned(),
        id: bytes::Bytes::copy_from_slice(&target.id.0.to_be_bytes()),
        part: target.part,
        parts: target.parts,
        owner_epoch: target.owner_epoch,
        interval_ms: target.interval_ms,
        ended: target.ended,
        ticks,
        last_ms: target.last_time,
        alive: target.alive.iter().map(|column| bytes(target.columns[column])).collect(),
        alive_histograms: target.alive_histograms.iter().map(|member| bytes(*member)).collect(),
        timed: timed.collect(),
        parts_since_ms: target.parts_since,
        parts_awaited_ms: target.parts_awaited,
        split_off_hashes: split_off_hashes(tenant, target),
        site: target.site.map(|site| site.0),
    }
}

/// The series that other parts have yet to continue. Those parts will ask the next owner of the target.
fn split_off_hashes(tenant: &TenantHead, target: &Target) -> Vec<u64> {
    // Only from feature level 9 on is a part awaited, and only from that level on would all replicas keep the hashes.
    if target.parts_awaited.is_none() || !target.is_being_split() {
        return Vec::new();
    }
    let series = split_off_series(tenant, target, |labels| ring::part_of(labels, target.parts) != target.part);
    let distinct: BTreeSet<u64> = series.into_iter().map(|hash| hash.0).collect();
    distinct.into_iter().collect()
}

fn series_to_proto(
    name: &str,
    tenant: &TenantHead,
    labels: &Labels,
    series: u32,
    last: Option<Timed>,
) -> head::ExportedSeries {
    head::ExportedSeries {
        tenant: name.to_owned(),
        released: tenant.quota.released.contains(series),
        labels: bytes::Bytes::copy_from_slice(labels.canonical_bytes()),
        last: Some(timed_to_proto(last.as_slice())),
        alive: false,
        deltas: None,
    }
}
