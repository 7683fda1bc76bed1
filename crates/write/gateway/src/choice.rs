//! Moves the connections of a scraper to a better gateway: docs/adr/0022-uplinks.md.

use std::time::Duration;

use distributor::Distributor;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use proto::gateway::ProbeRequest;
use proto::gateway::gateway_client::GatewayClient;
use stdx::{Clock, Instant, Rng};
use transport::{Client, Nodes, PADDING_BYTES, RpcError, Spare, Traffic};

use crate::standing::{Advantage, Report, Standing};

/// The pause between two probes of a connection in use, unless the scraper [is quiet](Choice::is_quiet).
const INTERVAL: Duration = Duration::from_secs(2);
/// The time between two replies to leases, apart from their extension, and the time of a batch, beyond which it is not.
const OVERDUE_LEASE: Duration = Duration::from_millis(1600);
const OVERDUE_BATCH: Duration = Duration::from_secs(1);
/// How much longer a quiet scraper waits until it tries a spare connection.
const QUIET_PAUSE: Duration = Duration::from_secs(90);
/// How long a probe may take, apart from the time behind samples: more than the longest supported round trip.
const PROBE_LIMIT: Duration = Duration::from_secs(3);
/// The rate by which that time is estimated: a quarter of the slowest supported link.
const QUEUE_BYTES_PER_SECOND: f64 = 8000.0;
/// One spare connection is tried after one to two times this pause, ...
const ROUTINE_PAUSE: Duration = Duration::from_secs(30);
/// ... and this many when the one in use has become worse, since a balancer may choose the same gateway again.
const URGENT_TRIALS: u32 = 8;
/// The time between the beginnings of these, apart from a round trip.
const TRIAL_SPACING: Duration = Duration::from_millis(500);
/// How long a trial may take, apart from its round trips.
const TRIAL_LIMIT: Duration = Duration::from_secs(3);
/// Its round trips: TCP, a proxy, TLS, three probes, and the growth of TCP's window for the last one.
const TRIAL_ROUND_TRIPS: u32 = 9;
/// How long the low load of a gateway does not count after it was left for a fault, which may come and go.
const DISTRUST: Duration = Duration::from_secs(900);

/// A scraper's choice among the gateways behind one address.
pub struct Choice {
    /// The address.
    pub address: String,
    /// The connections of this process, over an uplink.
    pub nodes: Nodes,
    /// The client that renews its lease.
    pub client: cluster_state::Client,
    /// The sender of its samples.
    pub distributor: Distributor,
    /// The clock.
    pub clock: Clock,
    /// The random number generator.
    pub rng: Rng,
}

impl Choice {
    /// Keeps both connections at good gateways. Never returns.
    pub async fn run(self) {
        let of = |traffic| Connection { choice: &self, traffic, report: None, left: None }.run();
        tokio::join!(of(Traffic::Calls), of(Traffic::Samples));
    }

    /// Whether leases are extended, and both they and the batches are answered in time. A probe would then find no fault that
    /// matters to this scraper.
    fn is_quiet(&self) -> bool {
        let extension = self.nodes.extension();
        !extension.is_zero()
            && self.client.age().is_some_and(|age| age < extension + OVERDUE_LEASE)
            && self.distributor.longest_wait() < OVERDUE_BATCH
    }
}

/// A connection in use. A balancer may give the other one to another gateway.
struct Connection<'c> {
    choice: &'c Choice,
    traffic: Traffic,
    /// The last answer.
    report: Option<Report>,
    /// The gateway that was last left for a fault, and when.
    left: Option<(u64, Instant)>,
}

impl Connection<'_> {
    async fn run(mut self) {
        let Choice { clock, rng, .. } = self.choice;
        let next_routine = || clock.now() + rng.duration(ROUTINE_PAUSE, 2 * ROUTINE_PAUSE);
        let mut routine_at = next_routine();
        // The standing after the last search. A fault that no gateway avoids causes only one urgent search.
        let mut accepted = Standing::default();
        loop {
            clock.sleep_about(INTERVAL).await;
            let is_unused = self.traffic == Traffic::Samples && !self.choice.distributor.has_stream();
            if self.choice.is_quiet() && (is_unused || clock.now() < routine_at + QUIET_PAUSE) {
                continue;
            }
            let Some(present) = self.standing().await else { continue };
            let is_urgent = present.is_worse_than(&accepted);
            if is_urgent || clock.now() >= routine_at {
                let trials = if is_urgent { URGENT_TRIALS } else { 1 };
                accepted = match self.search(&present, trials, accepted.round_trip).await {
                    Some((spare, standing)) => {
                        self.move_to(spare, &standing, present).await;
                        standing
                    }
                    None => present,
                };
                routine_at = next_routine();
            }
        }
    }

    /// `None` if the gateway refuses the scraper, or the connection has ended and is reopened.
    async fn standing(&mut self) -> Option<Standing> {
        let Choice { address, nodes, distributor, clock, .. } = self.choice;
        let queued_bytes = if self.traffic == Traffic::Samples { distributor.bytes_on_uplink() } else { 0 };
        let queueing = Duration::from_secs_f64(queued_bytes as f64 / QUEUE_BYTES_PER_SECOND);
        let began = clock.now();
        match clock.timeout(PROBE_LIMIT + queueing, self.probe(nodes.client_for(self.traffic, address), 0)).await {
            Some(Ok(answered)) => self.report = answered.report,
            Some(Err(error)) => {
                tracing::debug!(%error, "can't probe the gateway");
                return None;
            }
            None => {}
        }
        Some(Standing { round_trip: clock.now() - began, queueing, report: self.report })
    }

    /// The first of some spare connections that is better.
    async fn search(&self, present: &Standing, trials: u32, usual: Duration) -> Option<(Spare, Standing)> {
        let Choice { address, nodes, clock, rng, .. } = self.choice;
        let spacing = TRIAL_SPACING + usual.min(PROBE_LIMIT);
        let limit = TRIAL_LIMIT + TRIAL_ROUND_TRIPS * usual.min(PROBE_LIMIT);
        let trial = |number: u32| async move {
            // At fixed times, the two connections could take turns at a balancer, and each always get the same gateway.
            clock.sleep(number * spacing + rng.duration(Duration::ZERO, TRIAL_SPACING)).await;
            let spare = nodes.spare(address);
            let tried = clock.timeout(limit, self.try_out(&spare, present)).await?;
            let better = tried.inspect_err(|error| tracing::debug!(%error, "can't probe another gateway")).ok()??;
            Some((spare, better))
        };
        let trials: FuturesUnordered<_> = (0..trials).map(trial).collect();
        trials.filter_map(std::future::ready).next().await
    }

    /// The standing of a spare connection, if it is better and carries large messages.
    async fn try_out(&self, spare: &Spare, present: &Standing) -> Result<Option<Standing>, RpcError> {
        // The first probe waits for the handshakes.
        self.probe(spare.client(), 0).await?;
        let standing = self.probe(spare.client(), 0).await?;
        if self.advantage(&standing, present).is_none() {
            return Ok(None);
        }
        self.probe(spare.client(), PADDING_BYTES).await?;
        Ok(Some(standing))
    }

    fn advantage(&self, other: &Standing, present: &Standing) -> Option<Advantage> {
        let distrusted = self.left.filter(|(_, at)| self.choice.clock.now() < *at + DISTRUST);
        let is_distrusted = distrusted.zip(other.report).is_some_and(|((id, _), report)| id == report.gateway_id);
        other.advantage_over(present).filter(|advantage| *advantage != Advantage::Load || !is_distrusted)
    }

    /// Moves, unless the difference was one between two moments and not between two gateways.
    async fn move_to(&mut self, spare: Spare, standing: &Standing, before: Standing) {
        let clock = &self.choice.clock;
        let present = self.standing().await.unwrap_or(before);
        let Some(advantage) = self.advantage(standing, &present) else { return };
        tracing::info!(traffic = ?self.traffic, why = advantage.as_str(), "moving a connection to another gateway");
        if advantage != Advantage::Load {
            self.left = present.report.map(|report| (report.gateway_id, clock.now()));
        }
        self.report = standing.report;
        let former = spare.take_over(self.traffic);
        // Renewals of the lease get their replies. Then the streams end, and batches without an answer are sent again.
        clock.sleep(2 * standing.round_trip).await;
        drop(former);
    }

    async fn probe(&self, connection: Client, padding_bytes: usize) -> Result<Standing, RpcError> {
        let clock = &self.choice.clock;
        let began = clock.now();
        let request = ProbeRequest { padding: vec![0; padding_bytes].into() };
        let reply = GatewayClient::new(connection).probe(request).await?.into_inner();
        let report = Report {
            gateway_id: reply.gateway_id,
            load: if self.traffic == Traffic::Samples { reply.append_count } else { reply.watch_count },
            least_faults: reply.least_faults,
            most_faults: reply.most_faults,
        };
        Ok(Standing { round_trip: clock.now() - began, queueing: Duration::ZERO, report: Some(report) })
    }
}
