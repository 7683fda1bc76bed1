//! The events of the cluster, with one value in the shared state for each kind.

use model::TenantId;
use parking_lot::Mutex;
use prost::Message;
use proto::health::{Event, Events};
use proto::state::SwapRequest;
use proto::state::change::Change;
use shared_state::{Key, Space, compress, decompress};
use stdx::event;
use transport::{ErrorKind, RpcError};

use super::Leader;

/// How many events of each kind are kept, so that frequent kinds do not displace rare ones.
const KEPT: usize = 100;

/// Events that share the next log entries.
#[derive(Default)]
pub(super) struct Unsaved {
    events: Mutex<Vec<Event>>,
    saving: tokio::sync::Mutex<()>,
}

impl Leader {
    /// The events of a kind, the oldest first.
    pub(crate) async fn events(&self, kind: &str) -> Vec<Event> {
        self.saved::<Events>(kind).await.1.events
    }

    /// Returns when the events are committed.
    pub(crate) async fn add_events(&self, events: Vec<Event>) -> Result<(), RpcError> {
        self.unsaved.events.lock().extend(events.iter().cloned());
        let _turn = self.unsaved.saving.lock().await;
        // An earlier call may have taken these events along, and may have failed.
        let all = [std::mem::take(&mut *self.unsaved.events.lock()), events].concat();
        for kind in event::kinds().into_iter().filter(|kind| all.iter().any(|it| it.kind == *kind)) {
            let (version, Events { events: saved }) = self.saved(kind).await;
            let events = merged(&saved, all.iter().filter(|it| it.kind == kind));
            if events != saved {
                self.save(kind, version, &Events { events }).await?;
            }
        }
        Ok(())
    }

    /// A value in the space of events, and its version.
    pub(super) async fn saved<M: Message + Default>(&self, name: &str) -> (u64, M) {
        let table = self.group.view().await.1.into_shared_state();
        let Some((version, value)) = table.as_ref().and_then(|it| it.value(&key_of(name))) else {
            return (0, M::default());
        };
        let decoded = decompress(value).and_then(|plain| M::decode(plain).ok());
        if decoded.is_none() {
            tracing::error!(name, "a saved list of events or processes is damaged, so it begins again");
        }
        (version, decoded.unwrap_or_default())
    }

    pub(super) async fn save(&self, name: &str, expected_version: u64, list: &impl Message) -> Result<(), RpcError> {
        let value = compress(&list.encode_to_vec());
        let swap = SwapRequest { key: Some(key_of(name).to_proto()), expected_version, value, keep_for_ms: 0 };
        if self.change_shared_state(Change::Swap(swap)).await?.is_conflict {
            return Err(RpcError::new(ErrorKind::Unavailable, "the list has changed meanwhile"));
        }
        Ok(())
    }
}

fn key_of(name: &str) -> Key {
    Key { space: Space::Events, tenant: TenantId::default(), name: name.to_owned() }
}

/// The order is that of arrival, so that the events of a clock that is ahead do not stay for ever.
fn merged<'a>(saved: &[Event], new: impl Iterator<Item = &'a Event>) -> Vec<Event> {
    let mut all = saved.to_vec();
    for event in new {
        if !all.contains(event) {
            all.push(event.clone());
        }
    }
    all.split_off(all.len().saturating_sub(KEPT))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_events_count_once_and_the_oldest_give_way() {
        let events: Vec<_> = (0..130).map(|time_ms| Event { time_ms, ..Event::default() }).collect();
        assert_eq!(merged(&events[..5], events[3..7].iter()), events[..7]);
        assert_eq!(merged(&events[..100], events[90..].iter()), events[30..]);
    }
}
