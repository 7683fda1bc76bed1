//! Adds up the counts of shards by label pair. A series that several shards have is subtracted again for all but one of them.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use futures::{StreamExt, stream};
use model::ShardId;
use proto::select as wire;
use proto::select::select_frame::Frame;
use select_wire::{identities_of_wire, identities_to_wire};
use series::PairCounts;

use crate::count::if_exact;
use crate::frames::Frames;
use crate::node_stream::{ask_nodes, ask_replicas};
use crate::shard_stream::ShardSelection;
use crate::shards::Shards;

/// The most series that a request names, which keeps it below the limit of 4 MiB.
const REQUEST_SERIES: usize = 400_000;
/// How many requests for repeated series run at once.
const CONCURRENCY: usize = 16;

/// The identities of each shard's series, ascending.
type Identities = BTreeMap<ShardId, Vec<u64>>;

/// The counts of all shards, and the last move that these took part in. `None` if a shard can't be read or lacks samples of
/// the range, or the budget is exceeded. The series are then selected, which reports any error.
pub(crate) async fn count_pairs(
    shards: &Shards,
    selections: &[ShardSelection],
    state_version: u64,
) -> Option<(PairCounts, u64)> {
    let budget = &selections.first()?.budget;
    let (responses, last_move) = ask(shards, selections, &[], state_version).await?;
    let mut counts = PairCounts::new(budget).ok()?;
    let mut identities = Identities::new();
    let mut charge = budget.charge(0, String::new).ok()?;
    for frames in responses {
        let add = |shard, pairs: &[wire::PairCount], series: Vec<u64>| {
            pairs.iter().try_for_each(|it| counts.add(&it.name, &it.value, it.series_count)).ok()?;
            charge.grow(size_of_val(series.as_slice()) as u64, String::new).ok()?;
            counts.series += series.len() as u64;
            identities.entry(shard).or_default().extend(series);
            Some(())
        };
        read(shards, frames, add).await?;
    }

    let repeated = repeated(identities).await;
    let of_shards = selections.iter().filter_map(|selection| Some((selection, repeated.get(&selection.shard)?)));
    let pieces = of_shards.flat_map(|(selection, all)| all.chunks(REQUEST_SERIES).map(move |some| (selection, some)));
    let asking = pieces.map(|(selection, some)| async move {
        let (mut responses, _) = ask(shards, std::slice::from_ref(selection), some, state_version).await?;
        Some((responses.pop()?, some.len()))
    });
    let mut responses = stream::iter(asking.collect::<Vec<_>>()).buffered(CONCURRENCY);
    while let Some(response) = responses.next().await {
        let (frames, asked) = response?;
        let mut found = 0;
        let subtract = |_, pairs: &[wire::PairCount], series: Vec<u64>| {
            found += series.len();
            pairs.iter().try_for_each(|it| counts.subtract(&it.name, &it.value, it.series_count))
        };
        read(shards, frames, subtract).await?;
        // Another replica may not have the newest series yet.
        if found != asked {
            return None;
        }
        counts.series -= found as u64;
    }
    shards.metrics.pushdowns.inc();
    Some((counts, last_move))
}

/// Asks shards to count `only` some series, or all if that is empty. Returns what [`if_exact`] does.
async fn ask(
    shards: &Shards,
    selections: &[ShardSelection],
    only: &[u64],
    state_version: u64,
) -> Option<(Vec<Frames>, u64)> {
    let pairs = Some(wire::PairsQuery { only: identities_to_wire(only) });
    let request_of = |any: &ShardSelection| wire::SelectRequest { pairs: pairs.clone(), ..any.to_wire(None) };
    let mut nodes = ask_nodes(shards, selections, request_of).await;
    let answered: BTreeSet<ShardId> = nodes.iter().flat_map(|node| node.headers.keys().copied()).collect();
    let others = selections.iter().filter(|selection| !answered.contains(&selection.shard));
    let others: Vec<_> = others.map(|selection| ask_replicas(shards, selection, request_of(selection))).collect();
    nodes.extend(try_join_all(others).await.ok()?.into_iter().flatten());
    if_exact(nodes, selections, state_version)
}

/// Passes each message of a response to `take`. `None` if that returns it, or the node declines or fails.
async fn read(
    shards: &Shards,
    mut frames: Frames,
    mut take: impl FnMut(ShardId, &[wire::PairCount], Vec<u64>) -> Option<()>,
) -> Option<()> {
    loop {
        match frames.next_with_shard(&shards.clock).await.ok()? {
            (_, Frame::End(_)) => return Some(()),
            (shard, Frame::Pairs(batch)) => take(shard, &batch.pairs, identities_of_wire(&batch.series)?)?,
            _ => return None,
        }
        tokio::task::yield_now().await;
    }
}

/// The series of each shard that a shard with a lower id has too.
async fn repeated(all: Identities) -> Identities {
    let mut repeated = Identities::new();
    // Those with the same first byte are compared in one step, so that no step takes long.
    for first in 0..=u64::from(u8::MAX) {
        let mut some: Vec<(u64, ShardId)> = Vec::new();
        for (shard, series) in &all {
            let [start, end] = [first, first + 1].map(|byte| series.partition_point(|identity| identity >> 56 < byte));
            some.extend(series[start..end.max(start)].iter().map(|identity| (*identity, *shard)));
        }
        some.sort_unstable();
        for two in some.windows(2).filter(|two| two[0].0 == two[1].0) {
            repeated.entry(two[1].1).or_default().push(two[1].0);
        }
        tokio::task::yield_now().await;
    }
    repeated
}
