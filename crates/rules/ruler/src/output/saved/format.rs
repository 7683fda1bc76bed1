//! The saved alerts of a rule: see `docs/formats/alerts.md`.

use model::Labels;
use prost::Message;
use proto::alerts::{SavedAlert, SavedRule};
use rules::{Alert, Alerts, SavedAlerts};
use simd::xxhash::Xxh3_64;

/// When alerts were saved, as ticks in ms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Times {
    pub(super) tick_ms: i64,
    /// The alerts are saved again at the first tick from this time on.
    pub(super) due_ms: i64,
}

/// Encodes the alerts of the rule with an exact hash. `times` gets their size. Returns the bytes, and when the next save is due.
///
/// Alerts are encoded whole up to `whole_bytes`. Of the others, only the times of the active ones are.
pub(super) fn encode(
    alerts: &Alerts,
    rule: u128,
    whole_bytes: usize,
    times: impl FnOnce(usize) -> Times,
) -> (Vec<u8>, i64) {
    let mut message = SavedRule { rule: rule.to_be_bytes().to_vec().into(), ..Default::default() };
    let mut size_bytes = 0;
    for alert in alerts.confirmed() {
        let brief = SavedAlert {
            active_at_ms: alert.active_at_ms,
            fired_at_ms: alert.fired_at_ms,
            resolved_at_ms: alert.resolved_at_ms,
            keep_firing_since_ms: alert.keep_firing_since_ms,
            no_data_since_ms: alert.no_data_since_ms,
            ..SavedAlert::default()
        };
        if size_bytes < whole_bytes {
            let labels = alert.labels.canonical_bytes().to_vec().into();
            let whole = SavedAlert { labels, annotations: alert.annotations.clone(), value: alert.value, ..brief };
            size_bytes += whole.encoded_len();
            message.alerts.push(whole);
        } else if alert.resolved_at_ms.is_none() {
            message.brief.insert(Alert::key(&alert.labels), brief);
        }
    }
    Times { tick_ms: message.tick_ms, due_ms: message.due_ms } = times(message.encoded_len());
    (message.encode_to_vec(), message.due_ms)
}

/// `None` if the bytes are damaged.
pub(super) fn decode(bytes: &[u8]) -> Option<(Times, u128, SavedAlerts)> {
    let SavedRule { tick_ms, due_ms, rule, alerts, brief } = SavedRule::decode(bytes).ok()?;
    let alert_of = |saved: SavedAlert| {
        let labels = Labels::from_canonical_bytes(&saved.labels)?;
        let mut alert = Alert::pending(labels, saved.annotations, saved.value, saved.active_at_ms);
        alert.fired_at_ms = saved.fired_at_ms;
        alert.resolved_at_ms = saved.resolved_at_ms;
        alert.keep_firing_since_ms = saved.keep_firing_since_ms;
        alert.no_data_since_ms = saved.no_data_since_ms;
        Some(alert)
    };
    let whole = alerts.into_iter().map(alert_of).collect::<Option<_>>()?;
    let brief = brief.into_iter().map(|(key, saved)| Some((key, alert_of(saved)?))).collect::<Option<_>>()?;
    Some((Times { tick_ms, due_ms }, u128::from_be_bytes(rule[..].try_into().ok()?), SavedAlerts { whole, brief }))
}

/// A hash of everything that is saved of alerts, except for their values and annotations.
pub(super) fn essence(alerts: &Alerts) -> u64 {
    let mut hash = Xxh3_64::new();
    for alert in alerts.confirmed() {
        hash.update(&alert.labels.series_hash().0.to_le_bytes());
        let times = [alert.fired_at_ms, alert.resolved_at_ms, alert.keep_firing_since_ms, alert.no_data_since_ms];
        for time_ms in times.into_iter().map(|time_ms| time_ms.unwrap_or(i64::MIN)).chain([alert.active_at_ms]) {
            hash.update(&time_ms.to_le_bytes());
        }
    }
    hash.digest()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOLDEN: &str = "080610071a100000000000000000000000000000000922290a0c0901616c6572746e616d654112060a016b1201761900\
                          0000000000f83f20012802300338044000";

    #[test]
    fn the_format_is_stable() {
        let labels = Labels::from_pairs([("alertname", "A")]);
        let mut alert = Alert::pending(labels, [("k".to_owned(), "v".to_owned())].into(), 1.5, 1);
        alert.fired_at_ms = Some(2);
        alert.resolved_at_ms = Some(3);
        alert.keep_firing_since_ms = Some(4);
        alert.no_data_since_ms = Some(0);
        let times = Times { tick_ms: 6, due_ms: 7 };
        let (bytes, _) = encode(&[alert.clone()].into_iter().collect(), 9, usize::MAX, |_| times);
        assert_eq!(bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>(), GOLDEN);
        assert_eq!(decode(&bytes), Some((times, 9, SavedAlerts { whole: vec![alert], ..Default::default() })));
        (0..bytes.len()).for_each(|end| drop(decode(&bytes[..end])));
    }

    #[test]
    fn further_alerts_keep_only_their_times() {
        let alert = |pod| Alert::pending(Labels::from_pairs([("pod", pod)]), Default::default(), 1.0, 5);
        let (bytes, _) =
            encode(&["a", "b"].map(alert).into_iter().collect(), 9, 1, |_| Times { tick_ms: 6, due_ms: 7 });
        let brief =
            [(Alert::key(&alert("b").labels), Alert::pending(Labels::empty(), Default::default(), 0.0, 5))].into();
        assert_eq!(decode(&bytes).unwrap().2, SavedAlerts { whole: vec![alert("a")], brief });
    }
}
