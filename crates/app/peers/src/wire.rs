//! The types of the API to and from the messages of `proto/ringwood/peer.proto`.

use std::time::Duration;

use api::{
    ActiveTarget, Alert, AlertState, AlertingRule, DroppedTarget, Health, Rule, RuleClass, RuleGroup, RuleGroups,
    RuleHealth, SiteSet, TargetMetadata, TargetOwner, TargetStates, Targets,
};
use bytes::Bytes;
use discovery::{Polled, TargetGroup};
use model::{Labels, Metadata, Timestamp};
use proto::peer;
use proto::peer::active_target::Owner;
use proto::peer::rule_objects::State;
use ruler::{Offer, RingRules};

/// A type that is sent as a message, or as a field of one.
pub(crate) trait Wire: Sized {
    type Message;

    fn into_wire(self) -> Self::Message;

    /// `None` if the message is malformed.
    fn from_wire(message: Self::Message) -> Option<Self>;
}

/// Implements [`Wire`] for an enum, from the pairs of its variants and those of the schema.
macro_rules! enumeration {
    ($own:ty, $wire:ty, $($variant:ident = $number:ident),*) => {
        impl Wire for $own {
            type Message = i32;

            fn into_wire(self) -> i32 {
                match self {
                    $(Self::$variant => <$wire>::$number.into(),)*
                }
            }

            fn from_wire(number: i32) -> Option<Self> {
                [$(Self::$variant),*].into_iter().find(|variant| variant.into_wire() == number)
            }
        }
    };
}

enumeration!(TargetStates, peer::targets_request::States, Any = Any, Active = Active, Dropped = Dropped);
enumeration!(Health, peer::active_target::Health, Unknown = Unknown, Up = Up, Down = Down);
enumeration!(RuleHealth, peer::rule::Health, Unknown = Unknown, Ok = Good, Err = Bad);
enumeration!(AlertState, peer::AlertState, Unknown = Unknown, Inactive = Inactive, Pending = Pending, Firing = Firing);

impl<T: Wire> Wire for Vec<T> {
    type Message = Vec<T::Message>;

    fn into_wire(self) -> Self::Message {
        self.into_iter().map(T::into_wire).collect()
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        message.into_iter().map(T::from_wire).collect()
    }
}

impl Wire for Labels {
    type Message = Bytes;

    fn into_wire(self) -> Self::Message {
        Bytes::copy_from_slice(self.canonical_bytes())
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Self::from_canonical_bytes(&message)
    }
}

impl Wire for Targets {
    type Message = peer::Targets;

    fn into_wire(self) -> Self::Message {
        peer::Targets {
            active: self.active.into_wire(),
            dropped: self.dropped.into_wire(),
            dropped_counts: self.dropped_counts,
            warnings: self.warnings,
        }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self {
            active: Wire::from_wire(message.active)?,
            dropped: Wire::from_wire(message.dropped)?,
            dropped_counts: message.dropped_counts,
            warnings: message.warnings,
            ..Self::default()
        })
    }
}

impl Wire for ActiveTarget {
    type Message = peer::ActiveTarget;

    fn into_wire(self) -> Self::Message {
        peer::ActiveTarget {
            discovered_labels: self.discovered_labels.into_wire(),
            labels: self.labels.into_wire(),
            scrape_pool: self.scrape_pool,
            ring_labels: self.ring_labels.into_wire(),
            scrape_url: self.scrape_url,
            global_url: self.global_url,
            last_error: self.last_error,
            last_scrape_ms: self.last_scrape.map(|time| time.0),
            last_scrape_duration_ns: nanoseconds(self.last_scrape_duration),
            health: self.health.into_wire(),
            scrape_interval: self.scrape_interval,
            scrape_timeout: self.scrape_timeout,
            drops: self
                .drops
                .into_iter()
                .map(|api::TargetDrop { entry, series, description }| peer::active_target::Drop {
                    entry,
                    series,
                    description,
                })
                .collect(),
            owner: self.owner.map(|TargetOwner { ring, scraper }| Owner { ring, scraper }),
        }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self {
            discovered_labels: Wire::from_wire(message.discovered_labels)?,
            labels: Wire::from_wire(message.labels)?,
            scrape_pool: message.scrape_pool,
            ring_labels: Wire::from_wire(message.ring_labels)?,
            scrape_url: message.scrape_url,
            global_url: message.global_url,
            last_error: message.last_error,
            drops: message
                .drops
                .into_iter()
                .map(|peer::active_target::Drop { entry, series, description }| api::TargetDrop {
                    entry,
                    series,
                    description,
                })
                .collect(),
            last_scrape: message.last_scrape_ms.map(Timestamp),
            last_scrape_duration: Duration::from_nanos(message.last_scrape_duration_ns),
            health: Wire::from_wire(message.health).unwrap_or_default(),
            scrape_interval: message.scrape_interval,
            scrape_timeout: message.scrape_timeout,
            owner: message.owner.map(|Owner { ring, scraper }| TargetOwner { ring, scraper }),
        })
    }
}

impl Wire for Polled {
    type Message = peer::Polled;

    fn into_wire(self) -> Self::Message {
        peer::Polled { groups: self.groups.into_wire(), age_ns: nanoseconds(self.age) }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self { groups: Wire::from_wire(message.groups)?, age: Duration::from_nanos(message.age_ns) })
    }
}

impl Wire for TargetGroup {
    type Message = peer::polled::Group;

    fn into_wire(self) -> Self::Message {
        peer::polled::Group { source: self.source, targets: self.targets.into_wire(), labels: self.labels.into_wire() }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self {
            source: message.source,
            targets: Wire::from_wire(message.targets)?,
            labels: Wire::from_wire(message.labels)?,
        })
    }
}

impl Wire for DroppedTarget {
    type Message = peer::DroppedTarget;

    fn into_wire(self) -> Self::Message {
        peer::DroppedTarget { discovered_labels: self.discovered_labels.into_wire(), scrape_pool: self.scrape_pool }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self {
            discovered_labels: Wire::from_wire(message.discovered_labels)?,
            scrape_pool: message.scrape_pool,
            ring: None,
        })
    }
}

impl Wire for TargetMetadata {
    type Message = peer::TargetMetadata;

    fn into_wire(self) -> Self::Message {
        peer::TargetMetadata {
            target: self.target.into_wire(),
            ring_labels: self.ring_labels.into_wire(),
            metric: self.metric.into(),
            metric_type: self.metadata.metric_type.to_string(),
            help: self.metadata.help.into(),
            unit: self.metadata.unit.into(),
        }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self {
            target: Wire::from_wire(message.target)?,
            ring_labels: Wire::from_wire(message.ring_labels)?,
            metric: message.metric.into(),
            metadata: Metadata {
                metric_type: message.metric_type.parse().ok()?,
                help: message.help.into(),
                unit: message.unit.into(),
            },
        })
    }
}

impl Wire for RuleGroups {
    type Message = peer::RuleGroups;

    fn into_wire(self) -> Self::Message {
        peer::RuleGroups { groups: self.groups.into_wire(), warnings: self.warnings }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self { groups: Wire::from_wire(message.groups)?, warnings: message.warnings })
    }
}

impl Wire for RuleGroup {
    type Message = peer::RuleGroup;

    fn into_wire(self) -> Self::Message {
        peer::RuleGroup {
            name: self.name,
            file: self.file,
            matchers: self.matchers,
            is_read_only: self.is_read_only,
            rules: self.rules.into_wire(),
            interval_ns: nanoseconds(self.interval),
            limit: self.limit,
            evaluation_time_ns: nanoseconds(self.evaluation_time),
            last_evaluation_ms: self.last_evaluation.map(|time| time.0),
            site_sets: self.site_sets.into_wire(),
            undivided: self.undivided,
        }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self {
            site_sets: Wire::from_wire(message.site_sets)?,
            undivided: message.undivided,
            name: message.name,
            file: message.file,
            matchers: message.matchers,
            is_read_only: message.is_read_only,
            rules: Wire::from_wire(message.rules)?,
            interval: Duration::from_nanos(message.interval_ns),
            limit: message.limit,
            evaluation_time: Duration::from_nanos(message.evaluation_time_ns),
            last_evaluation: message.last_evaluation_ms.map(Timestamp),
        })
    }
}

impl Wire for SiteSet {
    type Message = peer::SiteSet;

    fn into_wire(self) -> Self::Message {
        let Self { ruler, sites, late, failing } = self;
        peer::SiteSet { ruler, sites, late, failing }
    }

    fn from_wire(peer::SiteSet { ruler, sites, late, failing }: Self::Message) -> Option<Self> {
        Some(Self { ruler, sites, late, failing })
    }
}

impl Wire for Rule {
    type Message = peer::Rule;

    fn into_wire(self) -> Self::Message {
        peer::Rule {
            name: self.name,
            query: self.query,
            labels: self.labels,
            health: self.health.into_wire(),
            last_error: self.last_error,
            warnings: self.warnings,
            evaluation_time_ns: nanoseconds(self.evaluation_time),
            last_evaluation_ms: self.last_evaluation.map(|time| time.0),
            alerting: self.alerting.map(Wire::into_wire),
            class: self.class.map(|RuleClass { is_on_time, reason }| peer::RuleClass { is_on_time, reason }),
            omitted_results: self.omitted_results,
        }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self {
            name: message.name,
            query: message.query,
            labels: message.labels,
            health: Wire::from_wire(message.health).unwrap_or_default(),
            last_error: message.last_error,
            warnings: message.warnings,
            evaluation_time: Duration::from_nanos(message.evaluation_time_ns),
            last_evaluation: message.last_evaluation_ms.map(Timestamp),
            alerting: match message.alerting {
                Some(alerting) => Some(Wire::from_wire(alerting)?),
                None => None,
            },
            class: message.class.map(|peer::RuleClass { is_on_time, reason }| RuleClass { is_on_time, reason }),
            omitted_results: message.omitted_results,
        })
    }
}

impl Wire for AlertingRule {
    type Message = peer::AlertingRule;

    fn into_wire(self) -> Self::Message {
        peer::AlertingRule {
            state: self.state.into_wire(),
            hold_ns: nanoseconds(self.hold),
            keep_firing_for_ns: nanoseconds(self.keep_firing_for),
            annotations: self.annotations,
            alerts: self.alerts.unwrap_or_default().into_wire(),
        }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self {
            state: Wire::from_wire(message.state).unwrap_or_default(),
            hold: Duration::from_nanos(message.hold_ns),
            keep_firing_for: Duration::from_nanos(message.keep_firing_for_ns),
            annotations: message.annotations,
            alerts: Some(Wire::from_wire(message.alerts)?),
        })
    }
}

impl Wire for Alert {
    type Message = peer::Alert;

    fn into_wire(self) -> Self::Message {
        peer::Alert {
            labels: self.labels.into_wire(),
            annotations: self.annotations,
            state: self.state.into_wire(),
            active_at_ms: self.active_at.0,
            keep_firing_since_ms: self.keep_firing_since.map(|time| time.0),
            value: self.value,
        }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        Some(Self {
            labels: Wire::from_wire(message.labels)?,
            annotations: message.annotations,
            state: Wire::from_wire(message.state).unwrap_or_default(),
            active_at: Timestamp(message.active_at_ms),
            keep_firing_since: message.keep_firing_since_ms.map(Timestamp),
            value: message.value,
        })
    }
}

impl Wire for Offer {
    type Message = peer::RuleObjects;

    fn into_wire(self) -> Self::Message {
        let only = |state: State| peer::RuleObjects { state: state.into(), ..peer::RuleObjects::default() };
        match self {
            Self::Off => only(State::Off),
            Self::Loading => only(State::Loading),
            Self::Unchanged => only(State::Unchanged),
            Self::Loaded(RingRules { labels, files, global }) => {
                peer::RuleObjects { state: State::Loaded.into(), labels, files, global: global.into_iter().collect() }
            }
        }
    }

    fn from_wire(message: Self::Message) -> Option<Self> {
        let peer::RuleObjects { state, labels, files, global } = message;
        Some(match State::try_from(state).ok()? {
            State::Off => Self::Off,
            State::Loading => Self::Loading,
            State::Unchanged => Self::Unchanged,
            State::Loaded => Self::Loaded(RingRules { labels, files, global: global.into_iter().collect() }),
        })
    }
}

fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
