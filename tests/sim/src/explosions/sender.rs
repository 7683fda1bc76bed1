//! A scraper, a client that pushes or a ruler, which sends the series of an offer.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use discovery::{Discovered, TargetGroup};
use futures::future::BoxFuture;
use http_client::{Body, HttpError, Outgoing, Transport};
use model::{Labels, MatchOp, Matcher, RingName, TenantId, TimeRange};
use ring::SITE_LABEL;
use scraper::Job;
use series::Consistency;
use stdx::{Clock, Instant, Tasks, error_chain};
use tokio::sync::watch;

use super::ledger::Ledger;
use super::offer::{Offer, Phase, STEP, value_of};
use super::pusher::Pusher;
use super::rules::Recorder;
use super::{Shape, Source};
use crate::scrapers::{Place, respond};
use crate::simulation::Shared;
use crate::{Event, ScraperNode};

/// The metric of the offered series.
pub(super) const METRIC: &str = "logins_total";
/// The label that has the number of a series.
pub(super) const NUMBER_LABEL: &str = "user_id";
/// Each page has one series of this metric, whose value names the step.
pub(super) const PAGE_METRIC: &str = "page_step";
/// The number of pods that share the series of an explosion.
const PODS: u32 = 10;
/// How often the status of a scraper or a ruler is searched for refusals. A status lasts for a step.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
const READ_LIMIT: Duration = Duration::from_secs(20);

/// The series of a sender, and their labels.
#[derive(Clone, Debug)]
pub(super) struct Stream {
    pub(super) tenant: TenantId,
    /// Empty for series without a site.
    pub(super) site: &'static str,
    pub(super) job: &'static str,
    pub(super) offer: Offer,
    /// Whether each series has a pod of its own. Otherwise [`PODS`] pods share the series.
    pub(super) has_pod_per_series: bool,
    pub(super) shape: Shape,
}

pub(super) struct Sender {
    shared: Shared,
    pub(super) stream: Stream,
    pub(super) ledger: Arc<Ledger>,
    process: Arc<Process>,
    first_refusal: Arc<OnceLock<String>>,
    tasks: Tasks,
}

enum Process {
    Scraper(ScraperNode, watch::Sender<Discovered>),
    Pusher(Pusher),
    Ruler(Box<Recorder>),
}

/// The pages of all pods of a stream.
#[derive(Debug)]
struct Pages {
    stream: Stream,
    clock: Clock,
}

impl Stream {
    /// The pod of a series. The first of the shared pods has half of the series, the second one a quarter, and so on: large records
    /// exceed the room that is left, and small ones fill it.
    pub(super) fn pod_of(&self, number: u32) -> String {
        let pod = if self.has_pod_per_series { number } else { number.trailing_ones().min(PODS - 1) };
        format!("pod-{pod}")
    }

    /// The targets of a step.
    fn discovered(&self, step: u32) -> Discovered {
        let numbers = if self.has_pod_per_series { self.offer.series_in(step) } else { 0..1 << PODS };
        let pods: BTreeSet<String> = numbers.map(|number| self.pod_of(number)).collect();
        let group = |pod: &String| {
            let labels = [("__tenant_id__", self.tenant.as_str()), (SITE_LABEL, self.site), ("instance", pod)];
            Arc::new(TargetGroup::new(pod, [format!("{pod}:80").as_str()], Labels::from_pairs(labels)))
        };
        Discovered { groups: pods.iter().map(group).collect(), is_complete: true }
    }
}

impl Transport for Pages {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        let pod = outgoing.request.uri().host().unwrap();
        let step = self.stream.offer.step_at(self.clock.wall_ms());
        let numbers = self.stream.offer.series_in(step).filter(|number| self.stream.pod_of(*number) == pod);
        let line = |number: u32| {
            let labels = self.stream.shape.labels(METRIC, self.stream.job, number);
            let ((_, metric), others) = labels.split_first().expect("a shape begins with the name");
            let others: String = others.iter().map(|(name, value)| format!(",{name}=\"{value}\"")).collect();
            format!("{metric}{{{NUMBER_LABEL}=\"{number}\"{others}}} {}\n", value_of(number, step))
        };
        let lines: String = numbers.map(line).collect();
        respond("text/plain", format!("{PAGE_METRIC} {}\n{lines}", value_of(0, step)))
    }
}

impl Sender {
    pub(super) fn start(shared: &Shared, source: Source, stream: Stream) -> Self {
        let ledger = Arc::new(Ledger::new(stream.clone()));
        let process = Arc::new(match source {
            Source::Scrapes => Process::scraper(shared, &stream),
            Source::Pushes => Process::Pusher(Pusher::start(shared, stream.clone(), METRIC, Some(ledger.clone()))),
            Source::Rules => Process::Ruler(Box::new(Recorder::start(shared, &stream))),
        });
        let first_refusal = Arc::<OnceLock<String>>::default();
        let tasks = Tasks::new();
        let watching = watch_process(shared.clone(), stream.clone(), process.clone(), first_refusal.clone());
        tasks.spawn_until_stopped("sender", watching);
        Self { shared: shared.clone(), stream, ledger, process, first_refusal, tasks }
    }

    /// The reason that the sender was given when its series were refused for the first time.
    pub(super) fn first_refusal(&self) -> Option<&String> {
        self.first_refusal.get()
    }

    /// Offers these series from the next step on. The former offer must have ended.
    pub(super) fn offer_from_now_on(&self, numbers: Range<u32>) {
        let offer = &self.stream.offer;
        offer.add(Phase::constant(offer.step_at(self.shared.clock.wall_ms()) + 1, numbers));
        if let Process::Ruler(recorder) = &*self.process {
            recorder.load_rules();
        }
    }

    pub(super) async fn read_until(&self, until: Instant) {
        let Shared { clock, rng, .. } = &self.shared;
        while clock.now() < until && !self.shared.is_over() {
            clock.sleep_until(until.min(clock.now() + rng.duration(STEP / 2, 2 * STEP))).await;
            self.read_and_check().await;
        }
    }

    /// Reads all series of the sender, and checks them. Returns whether there was an answer.
    pub(super) async fn read_and_check(&self) -> bool {
        let Shared { clock, outsider, trace, world, .. } = &self.shared;
        let Stream { tenant, job, .. } = &self.stream;
        let moment = self.ledger.now();
        let of_job = Matcher::new(MatchOp::Regex, "job", &format!("{job}(-[0-9]+)?")).unwrap();
        let reading = outsider.read_tenant(tenant, of_job, TimeRange::ALL, Consistency::Strong);
        let Some(Ok(answer)) = clock.timeout(READ_LIMIT, reading).await else {
            trace.note(format!("a read of job {job} failed"));
            world.coverage.note(Event::ReadFailed);
            return false;
        };
        trace.note(format!("{} series of job {job} were read", answer.len()));
        if let Err(what) = self.ledger.check(moment, answer) {
            self.shared.violated(format!("job {job}: {}", error_chain(what.as_ref())));
        }
        true
    }

    pub(super) async fn stop(self) {
        self.tasks.stop();
        self.tasks.wait().await;
        match Arc::into_inner(self.process).expect("the task that shared the process has ended") {
            Process::Scraper(scraper, _) => scraper.kill().await,
            Process::Pusher(pusher) => pusher.stop().await,
            Process::Ruler(recorder) => recorder.stop().await,
        }
    }
}

impl Process {
    fn scraper(shared: &Shared, stream: &Stream) -> Self {
        let discovered = watch::Sender::new(stream.discovered(0));
        let job = Job { interval: STEP, timeout: STEP, ..Job::new(stream.job) };
        let place = Place { ring: RingName::new(stream.job).unwrap(), gateway: None };
        let pages = Arc::new(Pages { stream: stream.clone(), clock: shared.clock.clone() });
        Self::Scraper(
            shared.world.run_scraper(&place, stream.job, job, discovered.subscribe(), None, pages),
            discovered,
        )
    }

    fn refusal(&self) -> Option<String> {
        match self {
            Self::Scraper(scraper, _) => scraper.refusal(),
            Self::Pusher(pusher) => pusher.refusal(),
            Self::Ruler(recorder) => recorder.refusal(),
        }
    }
}

/// Notes the first refusal of a process, and lets a scraper discover new pods.
async fn watch_process(shared: Shared, stream: Stream, process: Arc<Process>, first_refusal: Arc<OnceLock<String>>) {
    loop {
        shared.clock.sleep(STATUS_INTERVAL).await;
        if let Some(reason) = process.refusal()
            && first_refusal.set(reason.clone()).is_ok()
        {
            shared.trace.note(format!("series of job {} are refused: {reason}", stream.job));
        }
        if let Process::Scraper(_, discovered) = &*process {
            let pods = stream.discovered(stream.offer.step_at(shared.clock.wall_ms()));
            if pods.groups.len() != discovered.borrow().groups.len() {
                discovered.send_replace(pods);
            }
        }
    }
}
