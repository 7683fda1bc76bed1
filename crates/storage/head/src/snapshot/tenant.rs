//! Saves and loads a tenant.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use index::{Index, PairId};
use model::{Metadata, TenantId};
use prost::Message;
use proto::{entry, head};
use record::Fingerprint;

use super::charges::restore_charges;
use super::granules::{Numbered, Numbers};
use super::tables::{Loaded, Names};
use super::target;
use crate::admission::quota::Quota;
use crate::deltas::counted::CountedDeltas;
use crate::election::state::Election;
use crate::encoding::error::{SegmentError, damaged};
use crate::encoding::messages::tenant_id;
use crate::metadata::PushedFamilies;
use crate::store::future::FutureSamples;
use crate::store::layout::Families;
use crate::store::members::NONE;
use crate::store::places::{Place, Places};
use crate::store::series_store::{SeriesStore, labels_of};
use crate::store::standalone::StandaloneTable;
use crate::tenant::TenantHead;

/// The size of a buffer for encoded series, unless a tenant has fewer.
const BUFFER_BYTES: usize = 1 << 20;

pub(crate) fn to_proto(name: &TenantId, tenant: &TenantHead, numbers: &Numbers) -> head::Tenant {
    let mut texts = Vec::new();
    let mut pairs = HashMap::default();
    for (label, values) in tenant.store.index.labels() {
        for (value, _) in values {
            let id = tenant.store.index.find(label, value).expect("the index lists what it has");
            pairs.insert(id, (texts.len() / 2) as u32);
            texts.extend([label.to_owned(), value.to_owned()]);
        }
    }
    let mut all_families = Vec::new();
    let mut families = HashMap::new();
    let layouts = tenant.store.targets.iter().flatten().flat_map(|target| target.layouts.iter());
    for layout in layouts {
        families.entry(layout.families.as_ptr()).or_insert_with(|| {
            all_families.push(families_to_proto(&layout.families));
            all_families.len() as u32 - 1
        });
    }
    let names = Names { pairs, families };
    let targets = (0..).zip(tenant.store.targets.iter()).filter_map(|(at, target)| Some((at, target.as_ref()?)));
    head::Tenant {
        name: name.as_str().to_owned(),
        series_places: tenant.store.places.len(),
        free_series: tenant.store.free_series.iter().copied().collect(),
        target_places: tenant.store.targets.len() as u32,
        free_targets: tenant.store.free_targets.iter().copied().collect(),
        standalone_places: tenant.store.standalone.len(),
        free_standalone: tenant.store.free_standalone.iter().copied().collect(),
        pairs: texts,
        families: all_families,
        targets: targets.map(|(at, target)| target::to_proto(at, target, &names, numbers)).collect(),
        standalone: encode_standalone(tenant, &names, numbers),
        newest_ms: tenant.store.newest,
        uncut: numbers.get(tenant.store.uncut.iter().copied()),
        elections: tenant.elections.iter().map(|(target, election)| election.to_proto("", *target)).collect(),
        pushed_families: tenant.pushed_families.to_proto(),
        quota: tenant.quota.to_proto(),
        deltas: tenant.deltas.iter().map(|(at, deltas)| deltas.to_proto(*at)).collect(),
        future: tenant.store.future.to_proto(),
    }
}

/// Encodes all standalone series into few large buffers. Many small ones would be mixed with allocations that stay, and their memory
/// could not be returned.
fn encode_standalone(tenant: &TenantHead, names: &Names, numbers: &Numbers) -> Vec<Bytes> {
    let places = tenant.store.standalone.len() as usize;
    let mut encoded = Vec::with_capacity(places);
    let mut buffer = BytesMut::new();
    for (at, standalone) in tenant.store.standalone.places() {
        let saved = target::standalone_to_proto(at, standalone, names, numbers);
        let size = saved.encoded_len();
        if buffer.capacity() < size {
            buffer = BytesMut::with_capacity(size * places.min(BUFFER_BYTES.div_ceil(size)));
        }
        saved.encode(&mut buffer).expect("the buffer has room");
        encoded.push(buffer.split().freeze());
    }
    encoded
}

pub(crate) fn from_proto(saved: head::Tenant, granules: &Numbered) -> Result<(TenantId, TenantHead), SegmentError> {
    let store = SeriesStore {
        places: Places::free(saved.series_places),
        free_series: saved.free_series.into_iter().collect(),
        targets: std::iter::repeat_n(None, saved.target_places as usize).collect(),
        free_targets: saved.free_targets.into_iter().collect(),
        standalone: StandaloneTable::with_places(saved.standalone_places),
        free_standalone: saved.free_standalone.into_iter().collect(),
        newest: saved.newest_ms,
        uncut: granules.get(&saved.uncut)?.into_iter().collect(),
        future: saved.future.map(FutureSamples::from_proto).unwrap_or_default(),
        ..SeriesStore::default()
    };
    let mut tenant = TenantHead {
        store,
        elections: saved.elections.into_iter().map(Election::from_proto).collect::<Result<_, _>>()?,
        pushed_families: PushedFamilies::from_proto(saved.pushed_families)?,
        quota: Quota::from_proto(saved.quota.unwrap_or_default())?,
        deltas: saved.deltas.into_iter().map(|it| (it.place, Arc::new(CountedDeltas::from_proto(it)))).collect(),
    };
    let index = &mut tenant.store.index;
    let pairs = saved.pairs.as_chunks().0.iter().map(|[name, value]| index.intern(name, value)).collect();
    let families = saved.families.into_iter().map(families_from_proto).collect::<Result<Vec<_>, _>>()?;
    let families = families.iter().map(|all_families| tenant.store.families(all_families)).collect();
    let loaded = Loaded { pairs, families, granules };
    for saved in saved.targets {
        load_target(&mut tenant, saved, &loaded)?;
    }
    for saved in saved.standalone {
        let saved = head::StandaloneSeries::decode(saved).map_err(|error| damaged(error.to_string()))?;
        load_standalone(&mut tenant, saved, &loaded)?;
    }
    tenant.store.find_oldest();
    restore_charges(&mut tenant.store);
    Ok((tenant_id(&saved.name)?, tenant))
}

fn load_target(tenant: &mut TenantHead, saved: head::Target, loaded: &Loaded<'_>) -> Result<(), SegmentError> {
    let at = saved.place;
    let target = target::from_proto(saved, loaded)?;
    for (member, series) in (0u32..).zip(target.members.series.iter().copied()).filter(|(_, series)| *series != NONE) {
        take_id(tenant, series, Place::Member { target: at, member })?;
        add_to_index(&mut tenant.store.index, series, target.members.pairs(member))?;
    }
    tenant.store.by_target.insert((target.id, target.part), at);
    *tenant.store.targets.get_mut(at as usize).ok_or_else(|| damaged("a target without a place"))? =
        Some(Arc::new(target));
    Ok(())
}

fn load_standalone(
    tenant: &mut TenantHead,
    saved: head::StandaloneSeries,
    loaded: &Loaded<'_>,
) -> Result<(), SegmentError> {
    let at = saved.place;
    if at >= tenant.store.standalone.len() || tenant.store.standalone.get(at).is_some() {
        return Err(damaged("a series without a place"));
    }
    let pairs: Vec<PairId> = saved.pairs.iter().map(|at| loaded.pair(*at)).collect();
    let mut fingerprint = Fingerprint::default();
    // The standalone series of a target's member has no pairs: its labels and its id belong to the member.
    if !pairs.is_empty() {
        take_id(tenant, saved.series, Place::Standalone(at))?;
        add_to_index(&mut tenant.store.index, saved.series, pairs.iter().copied())?;
        fingerprint = Fingerprint::of(labels_of(&tenant.store.index, pairs.iter().copied()).borrowed());
        tenant.store.pushed.insert(fingerprint.hash(), at);
    }
    tenant.store.standalone.insert(at, saved.series, &pairs, fingerprint);
    target::load_samples(tenant.store.standalone.get_mut(at), saved, loaded)
}

fn take_id(tenant: &mut TenantHead, series: u32, place: Place) -> Result<(), SegmentError> {
    match tenant.store.places.get(series) {
        Some(Place::Free) => {
            tenant.store.places.set(series, place);
            Ok(())
        }
        _ => Err(damaged(format!("series {series} has several places, or none"))),
    }
}

fn add_to_index(index: &mut Index, series: u32, pairs: impl Iterator<Item = PairId>) -> Result<(), SegmentError> {
    let pairs: Vec<PairId> = pairs.collect();
    if pairs.contains(&PairId(NONE)) {
        return Err(damaged(format!("series {series} has a label that is missing from the file")));
    }
    index.add(series, pairs);
    Ok(())
}

fn families_to_proto(families: &Families) -> entry::Families {
    entry::Families {
        families: families.iter().map(|(name, metadata)| record::encode_family(name, metadata)).collect(),
    }
}

fn families_from_proto(saved: entry::Families) -> Result<Vec<(Box<str>, Metadata)>, SegmentError> {
    let families: Result<_, _> = saved.families.into_iter().map(record::decode_family).collect();
    families.map_err(|error| damaged(error.to_string()))
}
