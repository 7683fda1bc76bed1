//! Saves and loads a head.
//!
//! A snapshot consists of the segment files, which are immutable, and one file with the rest of the state: open samples,
//! series, layouts and ticks. [`crate::snapshot`] converts the contents of that file.

use std::sync::Arc;

use bytes::Bytes;
use model::TenantId;
use prost::Message;
use proto::{entry, head};
use simd::xxhash::xxh3_128;

use super::Head;
use super::view::HeadView;
use crate::cuts::{CutGranules, Cuts};
use crate::encoding::error::{SegmentError, damaged};
use crate::encoding::granule::Granule;
use crate::encoding::granules::Granules;
use crate::encoding::messages::tenant_id;
use crate::encoding::segment::{Entry, Segment, SegmentFile};
use crate::fences::Fences;
use crate::limits::HeadLimits;
use crate::snapshot::exemplars::{exemplars_from_proto, exemplars_to_proto};
use crate::snapshot::granules::{Numbered, Numbers, unsealed_from_proto, unsealed_to_proto};
use crate::snapshot::tenant;
use crate::tenant::TenantHead;

/// The zstd level of the file: low, because it is written once and read at most once.
const LEVEL: i32 = 1;

impl HeadView {
    /// The compressed file with all state that is not in segments. All segments must have been saved before.
    ///
    /// # Panics
    /// If a segment was not saved.
    pub fn open_file(&self) -> Vec<u8> {
        let file = |segment: &Segment| {
            segment.file().expect("segments are saved before the file that names them").name.clone()
        };
        let bytes = to_proto(&self.0, file).encode_to_vec();
        zstd::encode_all(&bytes[..], LEVEL).expect("memory takes all that is written")
    }

    /// A hash of the whole state, which is equal on all replicas that have applied the same entries. Walks over the head, and
    /// temporarily needs as much memory as its open part.
    pub fn digest(&self) -> u128 {
        let directory = |segment: &Segment| format!("{:032x}", segment.directory_hash());
        xxh3_128(&to_proto(&self.0, directory).encode_to_vec())
    }
}

impl Head {
    /// Loads a head. `segment` returns the segment file with a name, and its bytes, whose granules are verified when they are
    /// read.
    ///
    /// # Errors
    /// If a file is missing or damaged.
    pub fn load(
        open_file: &[u8],
        mut segment: impl FnMut(&str) -> Result<(SegmentFile, Bytes), SegmentError>,
    ) -> Result<Self, SegmentError> {
        let bytes = zstd::decode_all(open_file).map_err(|error| damaged(error.to_string()))?;
        let saved = head::Head::decode(&bytes[..]).map_err(|error| damaged(error.to_string()))?;
        let mut sealed = Vec::new();
        let open = |saved: &head::Segment| {
            let (file, bytes) = segment(&saved.file)?;
            Segment::open(saved.number, file, bytes, &mut sealed).map(Arc::new)
        };
        let segments = saved.segments.iter().map(open).collect::<Result<_, _>>()?;
        from_proto(saved, segments, Numbered(sealed))
    }
}

/// `file` returns the name of a segment's file.
fn to_proto(head: &Head, file: impl Fn(&Segment) -> String) -> head::Head {
    let numbers = Numbers::new(&head.granules);
    let segments =
        head.granules.segments().iter().map(|segment| head::Segment { number: segment.number(), file: file(segment) });
    let cuts = head.cuts.unshipped.iter().map(|(cut, granules)| {
        let tenants = granules.tenants.iter().map(|(tenant, granules)| head::TenantGroups {
            tenant: tenant.as_str().to_owned(),
            groups: numbers.get(granules.iter().copied()),
        });
        head::CutGroups { cut: *cut, end_ms: granules.end_ms, tenants: tenants.collect() }
    });
    let (resizes, resizes_over) = head.fences.resizes.to_proto();
    head::Head {
        limits: Some(entry::Limits {
            block_window_ms: head.limits.window_ms,
            tick_window_ms: head.limits.tick_window_ms,
            out_of_order_window_ms: head.limits.out_of_order_ms,
            max_exemplars: head.limits.max_exemplars,
        }),
        segments: segments.collect(),
        unsealed: head.granules.unsealed().1.iter().map(unsealed_to_proto).collect(),
        next_segment: head.granules.next_segment(),
        tenants: head.tenants.iter().map(|(name, tenant)| tenant::to_proto(name, tenant, &numbers)).collect(),
        cuts: cuts.collect(),
        last_cut: head.cuts.last_cut,
        cut_end_ms: head.cuts.end_ms,
        last_shipped: head.cuts.last_shipped,
        held_from_ms: head.held_from_ms,
        held_version: head.held_version,
        retained_from_ms: (head.retained_from_ms != head.held_from_ms).then_some(head.retained_from_ms),
        deletions_version: head.deletions_version,
        exemplars: Some(exemplars_to_proto(&head.exemplars)),
        slots: head.fences.slots.to_proto(),
        resizes,
        resizes_over,
        site_fence: head.fences.sites.to_proto(),
    }
}

fn from_proto(saved: head::Head, segments: Vec<Arc<Segment>>, mut granules: Numbered) -> Result<Head, SegmentError> {
    let fences = Fences::from_proto(&saved)?;
    let unsealed = saved.unsealed.into_iter().map(unsealed_from_proto).collect::<Result<imbl::Vector<_>, _>>()?;
    for Entry { piece, .. } in &unsealed {
        granules.0.push(Granule { id: granules.0.len() as u64, first: piece.first, last: piece.last });
    }
    let mut tenants = imbl::OrdMap::new();
    for tenant in saved.tenants {
        let (name, tenant): (TenantId, TenantHead) = tenant::from_proto(tenant, &granules)?;
        tenants.insert(name, Arc::new(tenant));
    }
    let mut cuts = imbl::OrdMap::new();
    for cut in saved.cuts {
        let tenants = cut
            .tenants
            .iter()
            .map(|tenant| Ok((tenant_id(&tenant.tenant)?, granules.get(&tenant.groups)?.into_iter().collect())));
        let tenants = tenants.collect::<Result<Vec<_>, SegmentError>>()?;
        cuts.insert(cut.cut, Arc::new(CutGranules { end_ms: cut.end_ms, tenants }));
    }
    let limits = saved.limits.ok_or_else(|| damaged("it has no limits"))?;
    Ok(Head {
        limits: HeadLimits {
            window_ms: limits.block_window_ms,
            tick_window_ms: limits.tick_window_ms,
            out_of_order_ms: limits.out_of_order_window_ms,
            max_exemplars: limits.max_exemplars,
        },
        tenants,
        granules: Granules::loaded(segments, saved.next_segment, unsealed),
        cuts: Cuts {
            unshipped: cuts,
            last_cut: saved.last_cut,
            end_ms: saved.cut_end_ms,
            last_shipped: saved.last_shipped,
        },
        held_from_ms: saved.held_from_ms,
        held_version: saved.held_version,
        retained_from_ms: saved.retained_from_ms.unwrap_or(saved.held_from_ms),
        deletions_version: saved.deletions_version,
        exemplars: exemplars_from_proto(saved.exemplars.unwrap_or_default())?,
        fences,
        removed_series: 0,
        charges_version: 0,
        position: Default::default(),
    })
}
