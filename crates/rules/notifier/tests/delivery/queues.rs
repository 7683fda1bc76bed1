//! Queues, batches and failures.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use notifier::Settings;
use parking_lot::Mutex;

use crate::simulated::{Answers, Simulation};
use crate::{alerts, connect, set, targets, until};

#[tokio::test(start_paused = true)]
async fn a_slow_alertmanager_delays_no_other() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, clock, .. } = &simulation;
    alertmanagers.set("slow", Answers::Never);
    connect(notifier, &["slow", "fast"]);
    let began = clock.now();
    for round in 0..5 {
        notifier.send(alerts([round]));
        until("delivery", async || alertmanagers.sizes("fast").len() == round as usize + 1).await;
    }
    assert!(clock.now() - began < Duration::from_secs(1));
    assert_eq!(alertmanagers.sizes("slow"), [1]);
    assert_eq!(simulation.metric("queue_length", "slow"), Some(4.0));
    // The first request times out. What has come in the meantime is sent together.
    until("the next batch", async || alertmanagers.sizes("slow") == [1, 4]).await;
    assert_eq!(clock.now().duration_since(began).as_secs(), 10);
    let metric = |name| simulation.metric(name, "slow");
    assert_eq!(
        (metric("errors_total"), metric("dropped_total"), metric("sent_total")),
        (Some(1.0), Some(1.0), Some(0.0))
    );
}

#[tokio::test(start_paused = true)]
async fn a_firing_alert_that_has_expired_is_not_sent() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, clock, .. } = &simulation;
    connect(notifier, &["a"]);
    let mut sent = alerts(0..3);
    for (alert, (is_firing, left_ms)) in sent.iter_mut().zip([(true, -1), (true, 240_000), (false, -1)]) {
        alert.is_firing = is_firing;
        alert.ends_at_ms = clock.wall_ms() + left_ms;
    }
    notifier.send(sent);
    until("delivery", async || alertmanagers.sizes("a") == [2]).await;
    assert_eq!(simulation.metric("dropped_total", "a"), Some(1.0));
}

#[tokio::test(start_paused = true)]
async fn alerts_are_sent_in_batches() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, .. } = &simulation;
    connect(notifier, &["a"]);
    notifier.send(alerts(0..600));
    until("delivery", async || simulation.metric("sent_total", "a") == Some(600.0)).await;
    assert_eq!(alertmanagers.sizes("a"), [256, 256, 88]);
    let names: Vec<_> = alertmanagers.received("a").into_iter().flat_map(|received| received.names).collect();
    assert_eq!(names, (0..600).map(|name| name.to_string()).collect::<Vec<_>>());
    assert_eq!(simulation.metric("latency_histogram_seconds_count", "a"), Some(3.0));
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_drops_the_oldest_alerts() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, .. } = &simulation;
    alertmanagers.set("slow", Answers::After(Duration::from_secs(1), 200));
    notifier.apply(Settings { queue_capacity: 10, ..Settings::default() }, vec![set("config-0")]).unwrap();
    notifier.set_targets("config-0", targets(&["slow"]));
    assert_eq!(simulation.total("queue_capacity"), 10.0);
    notifier.send(alerts([0]));
    until("the first request", async || alertmanagers.sizes("slow").len() == 1).await;
    notifier.send(alerts(1..9));
    notifier.send(alerts(9..206));
    assert_eq!(simulation.metric("dropped_total", "slow"), Some(5.0));
    until("delivery", async || simulation.metric("sent_total", "slow") == Some(201.0)).await;
    assert_eq!(alertmanagers.received("slow")[1].names, (6..206).map(|name| name.to_string()).collect::<Vec<_>>());
    assert_eq!(simulation.metric("errors_total", "slow"), Some(0.0));
}

#[tokio::test(start_paused = true)]
async fn any_status_but_2xx_drops_the_batch() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, .. } = &simulation;
    let hosts = [("accepts", 204, 2.0), ("redirects", 304, 0.0), ("refuses", 400, 0.0), ("fails", 503, 0.0)];
    for (host, status, _) in hosts {
        alertmanagers.set(host, Answers::After(Duration::ZERO, status));
    }
    connect(notifier, &hosts.map(|(host, ..)| host));
    notifier.send(alerts(0..2));
    for (host, _, sent) in hosts {
        let counted =
            async || simulation.metric("sent_total", host).unwrap() + simulation.metric("errors_total", host).unwrap();
        until(host, async || counted().await == 2.0).await;
        assert_eq!(simulation.metric("sent_total", host), Some(sent), "{host}");
        assert_eq!(simulation.metric("dropped_total", host), Some(2.0 - sent), "{host}");
        assert_eq!(alertmanagers.sizes(host), [2], "{host}: there is no retry");
    }
}

#[tokio::test(start_paused = true)]
async fn failures_are_logged_from_time_to_time() {
    let log = Log::default();
    let writer = log.clone();
    let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone()).finish();
    let _guard = tracing::subscriber::set_default(subscriber);
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, clock, .. } = &simulation;
    alertmanagers.set("refuses", Answers::After(Duration::ZERO, 400));
    connect(notifier, &["refuses"]);
    // One alert each minute for half an hour.
    for minute in 0..30 {
        notifier.send(alerts([minute]));
        clock.sleep(Duration::from_secs(60)).await;
    }
    let text = String::from_utf8(log.0.lock().clone()).unwrap();
    let warnings: Vec<_> = text.lines().filter_map(|line| line.split_once(" WARN ")).collect();
    let warning = |alerts| {
        let fields = format!(r#"alertmanager="http://refuses/api/v2/alerts" alerts={alerts}"#);
        format!(r#"Alertmanager did not accept alerts {fields} error="bad response status 400 Bad Request: an answer""#)
    };
    assert_eq!(warnings.len(), 3, "{text}");
    for ((_, logged), alerts) in warnings.iter().zip([1, 10, 10]) {
        assert!(logged.ends_with(&warning(alerts)), "{logged}");
    }
}

/// What was logged.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Write for Log {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        self.0.lock().write(text)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn drain_delivers_what_is_queued_in_time() {
    let simulation = Simulation::new();
    let Simulation { notifier, alertmanagers, clock, .. } = &simulation;
    alertmanagers.set("slow", Answers::After(Duration::from_secs(2), 200));
    alertmanagers.set("hangs", Answers::Never);
    connect(notifier, &["slow", "hangs"]);
    notifier.send(alerts(0..600));
    let began = clock.now();
    notifier.drain(Duration::from_secs(8)).await;
    assert_eq!(clock.now().duration_since(began).as_secs(), 8);
    assert_eq!((alertmanagers.sizes("slow"), alertmanagers.sizes("hangs")), (vec![256, 256, 88], vec![256]));
    assert_eq!(
        (simulation.metric("sent_total", "slow"), simulation.metric("dropped_total", "slow")),
        (Some(600.0), Some(0.0))
    );
    assert_eq!(simulation.metric("dropped_total", "hangs"), Some(600.0));
    notifier.send(alerts([1]));
    notifier.set_targets("config-0", targets(&["new"]));
    notifier.drain(Duration::from_secs(8)).await;
    assert_eq!(alertmanagers.sizes("new"), [0; 0], "it has stopped");
}
