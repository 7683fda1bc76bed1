//! A label explodes and is rolled back, while the heads have a small limit and the cluster has faults of its own.
//!
//! Three quiet senders add a few series meanwhile: a scraper, a client that pushes, and a ruler. None of their series may be
//! refused. Every acknowledged sample of all senders must stay readable, although shards cut and drop early. After the
//! faults and the rollback, the sender that exploded must get room for many new series.

mod ledger;
mod offer;
mod plan;
mod pusher;
mod rules;
mod sender;
mod shape;

use std::time::Duration;

use futures::future::join_all;
use model::TenantId;
use proto::entry::entry::Entry as Command;
use stdx::Instant;
use tenant_settings::{Document, Stored};

use self::offer::{Offer, Phase, STEP};
pub use self::plan::{Explosion, Source};
use self::pusher::Pusher;
use self::sender::{Sender, Stream};
pub use self::shape::Shape;
use crate::Event;
use crate::simulation::Shared;

/// Pushed series without a staleness marker end after this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long it may take until there is room again: the promised minute after the idle timeout, and the longest pause of a shard whose
/// uploads have failed.
const ROOM_LIMIT: Duration = IDLE_TIMEOUT.saturating_add(Duration::from_secs(120));
/// How long the delivery of all scrapes may take in a healthy cluster.
const DELIVERY_LIMIT: Duration = Duration::from_secs(60);
/// The number of the first series that is offered after the rollback. No explosion reaches this number.
const FIRST_AFTER_ROLLBACK: u32 = 500_000;

pub(crate) struct Explosions {
    shared: Shared,
    explosion: Explosion,
    exploding: Sender,
    quiet: Vec<Sender>,
    /// The sender of [`Explosion::has_burst`].
    burst: Option<Pusher>,
}

impl Explosions {
    /// Starts all senders, and checks them until a time, or until the rollback if that is later.
    pub(crate) async fn run_until(shared: &Shared, explosion: Explosion, until: Instant) -> Self {
        let settings = format!("defaults: {{active_series_idle_timeout: {}s}}", IDLE_TIMEOUT.as_secs());
        shared.world.tenants.set(&Stored { file: Document::parse(settings.as_bytes()).unwrap(), ..Stored::default() });
        let (tenant, site, other_site) =
            if explosion.is_at_site { ("shop", "eu", "us") } else { (TenantId::DEFAULT, "", "") };
        let stream = |tenant, site, job, phase| Stream {
            tenant: TenantId::new(tenant).unwrap(),
            site,
            job,
            offer: Offer::new(&shared.clock, phase),
            has_pod_per_series: job.starts_with("quiet"),
            shape: Shape::default(),
        };
        let trickle = || Phase::trickle(explosion.steps().end);
        let quiet = vec![
            Sender::start(shared, Source::Scrapes, stream(tenant, site, "quiet-pods", trickle())),
            Sender::start(shared, Source::Pushes, stream(tenant, other_site, "quiet-pushes", trickle())),
            Sender::start(shared, Source::Rules, stream("quiet", "", "quiet-rules", trickle())),
        ];
        let burst = explosion.has_burst.then(|| {
            let phase =
                Phase { steps: 0..explosion.steps().end, ..Phase::constant(0, 0..explosion.limit_series * 4 / 5) };
            Pusher::start(shared, stream(tenant, other_site, "fleet", phase), "fleet_total", None)
        });
        let stream = stream(tenant, site, "app", Phase::explosion(&explosion, &shared.rng));
        let exploding = Sender::start(shared, explosion.source, Stream { shape: explosion.shape, ..stream });

        let until = until.max(shared.clock.now() + explosion.at + explosion.lasts);
        let run = Self { shared: shared.clone(), explosion, exploding, quiet, burst };
        join_all(run.senders().map(|sender| sender.read_until(until))).await;
        run
    }

    /// Checks the invariants once all faults are over, and stops the senders.
    pub(crate) async fn finish(self) {
        self.check_refusals();
        self.check_room().await;
        join_all(self.senders().map(|sender| self.check_delivery(sender))).await;
        self.check_refusals();
        self.note_coverage();
        join_all(self.burst.into_iter().map(Pusher::stop)).await;
        join_all(self.quiet.into_iter().chain([self.exploding]).map(Sender::stop)).await;
    }

    fn senders(&self) -> impl Iterator<Item = &Sender> {
        self.quiet.iter().chain([&self.exploding])
    }

    /// A sender that did not grow is never refused.
    fn check_refusals(&self) {
        for sender in &self.quiet {
            if let Some(reason) = sender.first_refusal() {
                let job = sender.stream.job;
                self.shared.violated(format!("job {job} did not grow, and its new series were refused: {reason}"));
            }
        }
    }

    /// The sender that exploded offers new series for three tenths of the limit, which fit only if ended series are freed.
    async fn check_room(&self) {
        let clock = &self.shared.clock;
        let started = clock.now();
        let numbers = FIRST_AFTER_ROLLBACK..FIRST_AFTER_ROLLBACK + self.explosion.limit_series * 3 / 10;
        self.exploding.offer_from_now_on(numbers.clone());
        while !self.shared.is_over() {
            clock.sleep(2 * STEP).await;
            self.exploding.read_and_check().await;
            let missing = self.exploding.ledger.count_missing(numbers.clone());
            let waited = clock.now() - started;
            if missing == 0 {
                self.shared.trace.note(format!("there is room again after {waited:?}"));
                return self.shared.world.coverage.note(Event::RoomCameBack);
            }
            if waited > ROOM_LIMIT {
                self.shared.violated(format!(
                    "{missing} of {} new series are not stored {ROOM_LIMIT:?} after the rollback and the last fault",
                    numbers.len()
                ));
            }
        }
    }

    /// A last read has all series that the sender offers now, and no scraped series has a gap after its first sample.
    async fn check_delivery(&self, sender: &Sender) {
        let clock = &self.shared.clock;
        let until = clock.now() + DELIVERY_LIMIT;
        let end_ms = clock.wall_ms();
        let offer = &sender.stream.offer;
        while !self.shared.is_over() {
            clock.sleep(STEP).await;
            let is_answered = sender.read_and_check().await;
            let missing = sender.ledger.count_missing(offer.series_in(offer.step_at(end_ms)));
            let problem = if !is_answered {
                Some("it can't be read".to_owned())
            } else if missing > 0 {
                Some(format!("{missing} of its present series are not stored"))
            } else {
                sender.ledger.first_gap(end_ms)
            };
            let Some(problem) = problem else { return };
            if clock.now() > until {
                self.shared.violated(format!("job {} after the last fault: {problem}", sender.stream.job));
            }
        }
    }

    fn note_coverage(&self) {
        let coverage = &self.shared.world.coverage;
        if self.exploding.first_refusal().is_some() {
            coverage.note(match self.explosion.source {
                Source::Scrapes => Event::ScrapedExplosionRefused,
                Source::Pushes => Event::PushedExplosionRefused,
                Source::Rules => Event::RecordedExplosionRefused,
            });
            coverage.note(Event::QuietSendersSpared);
        }
        for (_, command) in self.shared.world.shard_logs.commands() {
            match command {
                Command::Cut(cut) if cut.is_early => coverage.note(Event::EarlyCut),
                Command::Shipped(shipped) if shipped.early.is_some() => coverage.note(Event::EarlyDrop),
                _ => {}
            }
        }
    }
}
