//! The writer.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::Client;
use distributor::{Appended, Distributor, Dropped, Outgoing, PushSettings};
use futures::future::try_join3;
use model::{LabelsRef, Metadata, RingName, TenantId, Timestamp};
use proto::entry::record::Record as Body;
use proto::entry::{Families, Outcome, Record, RecordAnswer};
use proto::quota::RateRequest;
use receiver::{Rejection, WriteError, Written};
use record::{
    BACKLOG_MS, COLLIDING_SAMPLE, INTERRUPTING_MARKER, OUT_OF_BOUNDS, OUT_OF_ORDER_SAMPLE, POSTPONED, PushedBatch,
    StartUse, TOO_OLD_SAMPLE, WAITS_FOR_ROOM,
};
use stdx::{Backoff, Clock};
use telemetry::{Counter, Family, Registry};
use transport::RECEIVERS;

use crate::aggregated::{days_without_floats, reject_covered};
use crate::collisions::Collisions;
use crate::interleaving::Interleaving;
use crate::members::PairLabels;
use crate::metadata::StoredMetadata;
use crate::pairs::{Kept, Paired, WithSamples};
use crate::rejections::rejections;
use crate::reordering::{Overtaken, expired, reword, sample_count};
use crate::undecided::{Scrapes, Undecided};

/// How long a client waits for the cluster: Prometheus gives up after thirty seconds.
const LIMIT: Duration = Duration::from_secs(20);
/// From this share of the buffer on, requests are refused, because a full buffer would drop scrapes.
const REFUSES_REQUESTS_FROM: f64 = 0.5;
/// From this share of the buffer on, new series have to wait.
const POSTPONES_NEW_SERIES_FROM: f64 = 0.25;
/// The shortest and the longest pause before series that wait for room are sent again.
const ROOM_PAUSES: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));
/// The timeout for asking whether a tenant is within its rate.
const RATE_LIMIT: Duration = Duration::from_secs(1);
/// The samples of a sender without a backlog are younger than this.
const CURRENT_MS: i64 = 120_000;
/// The most metric families in one record.
const FAMILIES_PER_RECORD: usize = 1000;
/// The window for the samples of HA pairs, and by default for samples that their sender's other queues have overtaken.
const BACKLOG: Duration = Duration::from_millis(BACKLOG_MS.unsigned_abs());

/// Counters by tenant and site.
type SiteCounters = Family<[(&'static str, String); 2], Counter>;

/// Stores what clients push.
pub struct Writer {
    distributor: Distributor,
    client: Client,
    clock: Clock,
    stored_metadata: StoredMetadata,
    deduplicated_samples: Counter,
    unmatched_samples: SiteCounters,
    reordered_samples: Counter,
    interleaved_samples: SiteCounters,
    expired_samples: SiteCounters,
    collisions: Collisions,
    interleaving: Interleaving,
    undecided: Undecided,
}

/// The settings for a request.
#[derive(Clone, Copy, Debug)]
pub struct WriteOptions<'a> {
    /// Prometheus' `out_of_order_time_window`, if it is set. Otherwise late samples of seven days may fill the gaps of their series.
    pub out_of_order_window: Option<Duration>,
    /// The labels of HA pairs.
    pub pairs: PairLabels<'a>,
    /// The tenant's `ingestion_rate`; 0: the request has no rate limit.
    pub rate: f64,
    /// What shards do with the start timestamps that the request has.
    pub start_use: StartUse,
}

/// A number of samples for the rate limit.
#[derive(Clone, Copy)]
enum Counted {
    /// The samples are refused while the tenant is above its rate.
    Refusable(usize),
    /// The samples are stored in any case.
    Admitted(usize),
}

/// Which samples are stored although they are older than the newest sample of their series.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LateSamples {
    /// The samples within the window of the settings.
    WithinWindow,
    /// The samples that fill gaps of their series, as those that their sender's other queues have overtaken.
    FillGaps,
}

impl Writer {
    /// A writer for the cluster that the client follows.
    pub fn new(distributor: Distributor, client: Client, clock: Clock, registry: &Registry) -> Self {
        let help = "Pushed samples that were dropped because the other replica of their HA pair is elected.";
        let deduplicated_samples = registry.register("receiver_deduplicated_samples", help, Counter::default());
        let help = "Pushed samples that were stored out of order, although out_of_order_time_window is not set.";
        let reordered_samples = registry.register("receiver_reordered_samples", help, Counter::default());
        let by_site = |name, help| registry.register_family(name, help, ["tenant", "site"], Family::default());
        Self {
            unmatched_samples: by_site(
                "receiver_unmatched_samples",
                "Those of the deduplicated samples whose sender has other series than the elected one, so that it is no replica.",
            ),
            reordered_samples,
            interleaved_samples: by_site(
                "receiver_interleaved_samples",
                "Pushed samples of series that keep arriving out of order, as if two senders wrote them.",
            ),
            expired_samples: by_site("receiver_expired_samples", "Pushed samples that were rejected for their age."),
            interleaving: Interleaving::default(),
            collisions: Collisions::default(),
            distributor,
            client,
            stored_metadata: StoredMetadata::new(clock.clone()),
            clock,
            deduplicated_samples,
            undecided: Undecided::new(),
        }
    }

    /// Stores the samples of HA pairs that wait for further requests of their pair, once these have decided. Never returns.
    pub async fn run(&self) {
        let decide = |mut scrapes: Scrapes| async move {
            let timed_out = || Err(WriteError::Unavailable("the shards did not answer in time".to_owned()));
            match self.clock.timeout(LIMIT, self.store_undecided(&scrapes)).await.unwrap_or_else(timed_out) {
                Ok(undecided) => scrapes.series = undecided,
                Err(error) if scrapes.is_final => {
                    tracing::warn!(tenant = %scrapes.tenant, %error, "can't store the failed scrapes of an HA pair");
                }
                Err(error) => {
                    tracing::debug!(tenant = %scrapes.tenant, %error, "the claims of an HA pair are repeated")
                }
            }
            scrapes
        };
        self.undecided.run(&self.clock, decide).await;
    }

    /// Stores the failed scrapes of HA pairs without waiting for the other replica, because this process stops.
    pub async fn drain(&self, limit: Duration) {
        if self.clock.timeout(limit, self.undecided.end_waits()).await.is_none() {
            tracing::warn!("timed out storing the failed scrapes of HA pairs");
        }
    }

    /// Repeats the claims of undecided samples, and stores the elected samples. Returns those that are still undecided.
    async fn store_undecided(&self, scrapes: &Scrapes) -> Result<PushedBatch, WriteError> {
        let Scrapes { tenant, series, is_final, .. } = scrapes;
        let Some(stored) = scrapes.pairs().without_replicas(series) else { return Ok(PushedBatch::default()) };
        let paired = Paired::new(series, &stored, scrapes.pairs(), &self.client.state());
        let answers = self.append(tenant, paired.claims(tenant, *is_final, None)).await?;
        let settings = PushSettings { out_of_order_window: BACKLOG, ..PushSettings::default() };
        let Kept { elected, markers, undecided, .. } = paired.keep_elected(&answers);
        let mut rejections = self.store_markers(tenant, markers, settings).await?;
        rejections.extend(self.store_series(tenant, elected, settings, LateSamples::WithinWindow).await?);
        if let Some(first) = rejections.first() {
            tracing::debug!(%tenant, first.reason, "shards reject the failed scrapes of an HA pair");
        }
        Ok(undecided)
    }

    /// Stores a request, and returns what the shards have rejected.
    ///
    /// # Errors
    /// If it is not known whether everything else is stored. Writing it again has no effect on what is.
    pub async fn write(
        &self,
        tenant: &TenantId,
        written: Written,
        options: WriteOptions<'_>,
    ) -> Result<Vec<Rejection>, WriteError> {
        let unavailable = |why: &str| WriteError::Unavailable(why.to_owned());
        if self.distributor.fill_ratio() >= POSTPONES_NEW_SERIES_FROM {
            self.distributor.withdraw_abandoned_pushes();
        }
        if self.distributor.fill_ratio() >= REFUSES_REQUESTS_FROM {
            return Err(unavailable("too many samples wait for their shards"));
        }
        // After the limit the samples may still be delivered. The client repeats them.
        let stored = self.clock.timeout(LIMIT, self.store(tenant, written, options)).await;
        let mut rejections = stored.ok_or_else(|| {
            let refusals = self.client.refusals();
            unavailable(&if refusals.is_empty() {
                "the shards did not answer in time".to_owned()
            } else {
                refusals.join(" ")
            })
        })??;
        // Clients get the words of Prometheus.
        reword(&mut rejections, COLLIDING_SAMPLE, OUT_OF_ORDER_SAMPLE);
        reword(&mut rejections, INTERRUPTING_MARKER, OUT_OF_ORDER_SAMPLE);
        self.count_by_site(&self.expired_samples, tenant, expired(&rejections));
        Ok(rejections)
    }

    /// Stores the samples and the metadata of a request, and returns what the shards have rejected.
    async fn store(
        &self,
        tenant: &TenantId,
        written: Written,
        options: WriteOptions<'_>,
    ) -> Result<Vec<Rejection>, WriteError> {
        let Written { series, metadata, is_overloaded } = written;
        let postpones_new_series = is_overloaded || self.distributor.fill_ratio() >= POSTPONES_NEW_SERIES_FROM;
        let window = options.out_of_order_window.unwrap_or_default();
        let settings = PushSettings { out_of_order_window: window, postpones_new_series, start_use: options.start_use };
        let sent = series.sample_count();
        let site_label = self.client.state().site_label();
        let site =
            series.iter().next().map(|first| first.labels.get(site_label.as_str()).unwrap_or_default().to_owned());
        // A replica fills the gaps of the other one, whose later samples may be stored already.
        let pair_settings = PushSettings { out_of_order_window: window.max(BACKLOG), ..settings };
        let (kept, rejected_with_claims) = self.admit(tenant, series, options, pair_settings).await?;
        let dropped = sent - kept.sample_count();
        let Kept { elected, markers, others, undecided, undecided_for, .. } = kept;
        self.undecided.add(tenant, undecided, options.pairs, undecided_for);

        // The staleness markers go first, because the later samples of this request would make them out of order.
        let rejected_markers = self.store_markers(tenant, markers, settings).await?;
        // Queries read the metadata of all shards, so these go to one that the request needs anyway, or that has just worked.
        let metadata_site = site.clone().unwrap_or_else(|| self.stored_metadata.last_site(tenant));
        let late = options.out_of_order_window.map_or(LateSamples::FillGaps, |_| LateSamples::WithinWindow);
        let (mut rejections, rejected_elected, ()) = try_join3(
            self.store_series(tenant, others, settings, late),
            self.store_series(tenant, elected, pair_settings, LateSamples::WithinWindow),
            self.store_metadata(tenant, &metadata_site, metadata),
        )
        .await?;
        if let Some(site) = site {
            self.stored_metadata.note_site(tenant, site);
        }
        rejections.extend(rejected_with_claims.into_iter().chain(rejected_elected).chain(rejected_markers));
        self.deduplicated_samples.inc_by(dropped as u64);
        Ok(rejections)
    }

    /// Applies the rate limit, and leaves out the samples of HA pairs whose replica is not elected for their time. Also returns the
    /// rejections of those that have come with their claims, which are stored by the settings `pair_settings`.
    async fn admit(
        &self,
        tenant: &TenantId,
        series: PushedBatch,
        options: WriteOptions<'_>,
        pair_settings: PushSettings,
    ) -> Result<(Kept, Vec<Rejection>), WriteError> {
        let Some(stored) = options.pairs.without_replicas(&series) else {
            if series.sample_count() > 0 {
                self.check_rate(tenant, Counted::Refusable(series.sample_count()), options.rate).await?;
            }
            return Ok((Kept { others: series, ..Kept::default() }, Vec::new()));
        };
        // A claim covers its times for the other replica, so the request must not be refused after it.
        self.check_rate(tenant, Counted::Refusable(0), options.rate).await?;
        let state = self.client.state();
        let paired = Paired::new(&series, &stored, options.pairs, &state);
        // Samples that need no sorting and no further check go with their claims, which saves a second round trip to the shards.
        let samples_for_claims = if let Some(map) = &state.shard_map
            && self.distributor.sends_fingerprints()
            && series.is_in_order()
            && days_without_floats(&state, tenant, &series).is_empty()
        {
            Some(WithSamples { sites: &map.sites, settings: pair_settings })
        } else {
            None
        };
        let answers = self.append(tenant, paired.claims(tenant, false, samples_for_claims)).await?;
        self.count_unmatched(tenant, &paired, &answers, options.pairs);
        let stored = paired.stored_with_claims(&answers);
        let rejected = stored.flat_map(|(answer, series)| rejections(std::slice::from_ref(answer), series)).collect();
        let kept = paired.keep_elected(&answers);
        self.check_rate(tenant, Counted::Admitted(kept.sample_count()), options.rate).await?;
        Ok((kept, rejected))
    }

    fn count_unmatched(&self, tenant: &TenantId, paired: &Paired<'_>, answers: &[RecordAnswer], names: PairLabels<'_>) {
        let since_ms = self.clock.wall_ms() - CURRENT_MS;
        for (site, count) in
            paired.colliding(answers, names, since_ms, |sent| self.collisions.note(tenant, sent, self.clock.now()))
        {
            let labels = [("tenant", tenant.to_string()), ("site", self.collisions.shown(site))];
            self.unmatched_samples.get_or_create(&labels).inc_by(count as u64);
        }
    }

    /// Counts samples at the leader of the tenant's home shard. Without its answer they pass.
    async fn check_rate(&self, tenant: &TenantId, counted: Counted, rate: f64) -> Result<(), WriteError> {
        let (Counted::Refusable(samples) | Counted::Admitted(samples)) = counted;
        let are_stored = matches!(counted, Counted::Admitted(_));
        let map = if rate > 0.0 { self.client.state().shard_map.clone() } else { None };
        let Some(shard) = map.map(|map| map.home_shard_of(tenant)) else { return Ok(()) };
        let request =
            || RateRequest { shard: shard.0, tenant: tenant.to_string(), samples: samples as u64, are_stored };
        match self
            .client
            .ask_quotas(shard, RATE_LIMIT, |mut leader| async move { leader.take_rate(request()).await })
            .await
        {
            Ok(reply) if reply.wait_ms > 0 && !are_stored => {
                let why = format!(
                    "the tenant's limit ingestion_rate is {rate} samples per second: send the request again later"
                );
                return Err(WriteError::Throttled(why, Duration::from_millis(reply.wait_ms)));
            }
            Ok(_) => {}
            Err(error) => tracing::debug!(%tenant, %error, "samples pass without their rate limit"),
        }
        Ok(())
    }

    /// Stores staleness markers of HA pairs like those of a single sender. The window of pairs would let a late marker interrupt its
    /// series.
    async fn store_markers(
        &self,
        tenant: &TenantId,
        markers: PushedBatch,
        settings: PushSettings,
    ) -> Result<Vec<Rejection>, WriteError> {
        let without_window = PushSettings { out_of_order_window: Duration::ZERO, ..settings };
        self.store_series(tenant, markers, without_window, LateSamples::FillGaps).await
    }

    async fn store_series(
        &self,
        tenant: &TenantId,
        pushed: PushedBatch,
        settings: PushSettings,
        late: LateSamples,
    ) -> Result<Vec<Rejection>, WriteError> {
        let mut pushed = pushed.in_order();
        let covered = reject_covered(&self.client, tenant, &mut pushed).await?;
        let pushed = Arc::new(pushed);
        let mut rejections = self.send(tenant, &pushed, settings).await?;
        if late == LateSamples::FillGaps {
            let overtaken = Overtaken::take(&pushed, &mut rejections);
            rejections.extend(self.store_overtaken(tenant, overtaken, settings).await?);
        }
        rejections.extend(covered);
        Ok(rejections)
    }

    async fn store_overtaken(
        &self,
        tenant: &TenantId,
        overtaken: Overtaken,
        settings: PushSettings,
    ) -> Result<Vec<Rejection>, WriteError> {
        if overtaken.series.is_empty() {
            return Ok(Vec::new());
        }
        let series = Arc::new(overtaken.series);
        let mut rejections =
            self.send(tenant, &series, PushSettings { out_of_order_window: BACKLOG, ..settings }).await?;
        // Prometheus speaks of a sample that is too old only if a window is set.
        reword(&mut rejections, TOO_OLD_SAMPLE, OUT_OF_BOUNDS);
        let stored_count = overtaken.sample_count.saturating_sub(rejections.iter().map(sample_count).sum());
        if stored_count > 0 {
            self.reordered_samples.inc_by(stored_count);
            let interleaved = self.interleaving.note(tenant, &series, Timestamp(self.clock.wall_ms()));
            self.count_by_site(&self.interleaved_samples, tenant, interleaved.into_iter());
        }
        Ok(rejections)
    }

    /// Adds a number for each series to the counter of its site.
    fn count_by_site<'a>(
        &self,
        counters: &SiteCounters,
        tenant: &TenantId,
        counts: impl Iterator<Item = (LabelsRef<'a>, u64)>,
    ) {
        for (series, count) in counts {
            let site = series.get(self.client.state().site_label().as_str()).unwrap_or_default();
            let labels = [("tenant", tenant.to_string()), ("site", self.collisions.shown(site))];
            counters.get_or_create(&labels).inc_by(count);
        }
    }

    /// Sends a batch that is in order to its shards, and repeats it while new series wait for room.
    async fn send(
        &self,
        tenant: &TenantId,
        pushed: &Arc<PushedBatch>,
        settings: PushSettings,
    ) -> Result<Vec<Rejection>, WriteError> {
        if pushed.is_empty() {
            return Ok(Vec::new());
        }
        let ring = RingName::new(RECEIVERS).expect("the name is valid");
        let mut backoff = Backoff::without_jitter(ROOM_PAUSES.0, ROOM_PAUSES.1);
        let until = self.clock.now() + LIMIT / 2;
        loop {
            let sent = self.distributor.push_batch(tenant, &ring, pushed, settings);
            let answers = answers(sent.map_err(|error| WriteError::Invalid(error.to_string()))?).await?;
            let has = |reason: &&str| answers.iter().flat_map(|answer| &answer.rejected).any(|it| it.reason == *reason);
            match [POSTPONED, WAITS_FOR_ROOM].into_iter().find(has) {
                None => return Ok(rejections(&answers, pushed.iter().map(|series| series.labels))),
                Some(WAITS_FOR_ROOM) if self.clock.now() < until => self.clock.sleep(backoff.next_pause()).await,
                Some(why) => {
                    return Err(WriteError::Unavailable(format!("{why}; the samples of known series are stored")));
                }
            }
        }
    }

    async fn store_metadata(
        &self,
        tenant: &TenantId,
        site: &str,
        mut families: Vec<(Box<str>, Metadata)>,
    ) -> Result<(), WriteError> {
        self.stored_metadata.keep_new(tenant, &mut families);
        let records = families.chunks(FAMILIES_PER_RECORD).map(|some| (site, metadata_record(some))).collect();
        for answer in self.append(tenant, records).await? {
            if answer.refused_series > 0 {
                tracing::warn!(%tenant, families = answer.refused_series, answer.reason, "pushed metadata are not stored");
            }
        }
        self.stored_metadata.add(tenant, &families);
        Ok(())
    }

    /// Appends claims of HA pairs or metadata, each with the name of its site, which may be empty.
    async fn append(&self, tenant: &TenantId, bodies: Vec<(&str, Body)>) -> Result<Vec<RecordAnswer>, WriteError> {
        let outgoing = |(site, body): (&str, Body)| {
            let tenant = tenant.as_str().to_owned();
            let record = Record {
                tenant,
                ring: RECEIVERS.to_owned(),
                site: site.to_owned(),
                record: Some(body),
                ..Record::default()
            };
            Outgoing {
                slot: record::key_slot(&record).expect("claims and metadata have a slot"),
                record,
                samples: 0,
                repair: None,
            }
        };
        answers(self.distributor.append(bodies.into_iter().map(outgoing).collect())).await
    }
}

fn metadata_record(families: &[(Box<str>, Metadata)]) -> Body {
    let families = families.iter().map(|(name, metadata)| record::encode_family(name, metadata)).collect();
    Body::Metadata(Families { families })
}

/// The answers to records, if all of them are stored.
async fn answers(appended: Appended) -> Result<Vec<RecordAnswer>, WriteError> {
    let stored = |delivery: distributor::Delivery| match delivery {
        Ok(answer) if answer.outcome() == Outcome::Stored => Ok(answer),
        Ok(answer) => {
            let outcome = answer.outcome().as_str_name();
            Err(WriteError::Invalid(format!("a shard refused samples: {outcome} {}", answer.reason)))
        }
        Err(Dropped::TooLarge) => Err(WriteError::Invalid("a series is too large".to_owned())),
        Err(dropped) => Err(WriteError::Unavailable(format!("samples are not delivered: {dropped}"))),
    };
    appended.await.into_iter().map(stored).collect()
}
