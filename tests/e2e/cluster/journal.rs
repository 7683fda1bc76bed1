//! Comparison of acknowledged scrapes with readable samples.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use processes::{FleetSamples, Scrape};
use serde_json::Value;

use crate::cluster::{Cluster, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get_json, get_with};

/// Older samples are not checked.
pub(crate) const CHECKED: Minutes = Minutes(50);

/// Query results may lack samples that were acknowledged within this time before the query.
const MAY_LACK: Duration = Duration::from_millis(250);

/// A time range up to now.
#[derive(Clone, Copy)]
pub(crate) struct Minutes(pub(crate) i64);

/// The read consistency, as in the header `X-Read-Consistency`.
#[derive(Clone, Copy)]
enum Freshness {
    /// The result has all samples that were acknowledged before the query.
    Strong,
    /// The result may lack samples acknowledged in the last [`MAY_LACK`]. The default.
    Bounded,
}

impl Freshness {
    const ALL: [Self; 2] = [Self::Strong, Self::Bounded];

    fn header(self) -> (&'static str, &'static str) {
        let name = match self {
            Self::Strong => "strong",
            Self::Bounded => "bounded",
        };
        ("X-Read-Consistency", name)
    }

    /// Waits until a query result must have all samples acknowledged so far.
    fn wait(self) {
        match self {
            Self::Strong => {}
            #[expect(clippy::disallowed_methods, reason = "real processes run in real time")]
            Self::Bounded => std::thread::sleep(MAY_LACK),
        }
    }
}

/// A query for all samples of the fleet in that time and slightly before, because the query is later than the last
/// acknowledgement.
fn everything(since: Minutes) -> String {
    format!("/api/v1/query?query=%7B__name__%3D~%22fleet_.%2A%22%7D%5B{}m%5D", since.0 * 6 / 5 + 1)
}

/// (series, time in ms) → value.
pub(crate) type Samples = BTreeMap<(String, i64), String>;

/// All readable samples of the fleet.
pub(crate) fn readable(cluster: &Cluster) -> Samples {
    samples_of(&serde_json::from_str(&read(cluster, CHECKED, Freshness::Bounded)).unwrap())
}

/// The longest gap between the ticks of each target's samples, in ms, within the last minutes and from a second before `began`.
pub(crate) fn gaps_since(cluster: &Cluster, since: Minutes, interval_ms: i64, began: i64) -> BTreeMap<usize, i64> {
    let body = read(cluster, since, Freshness::Bounded);
    FleetSamples::parse(&body).gaps("fleet_0", &cluster.scrapes(), interval_ms, began - 1000)
}

/// The body of a successful query for all samples.
fn read(cluster: &Cluster, since: Minutes, freshness: Freshness) -> String {
    wait_until("the query is answered", TIMEOUT, || {
        let (status, body) = ask(cluster, since, freshness)?;
        (status == 200).then_some(body)
    })
}

/// The status and body of a query for all samples; `None` without a response.
fn ask(cluster: &Cluster, since: Minutes, freshness: Freshness) -> Option<(u16, String)> {
    let querier = SocketAddr::from((Ipv4Addr::LOCALHOST, cluster.querier_port));
    get_with(querier, &everything(since), &[freshness.header()])
}

/// The samples of a fleet in the response to a query.
pub(crate) fn samples_of(answer: &Value) -> Samples {
    let mut samples = BTreeMap::new();
    for series in answer["data"]["result"].as_array().unwrap() {
        let name = format!("{}/{}", series["metric"]["__name__"], series["metric"]["fleet"]);
        for sample in series["values"].as_array().unwrap() {
            let time = (sample[0].as_f64().unwrap() * 1000.0).round() as i64;
            let before = samples.insert((name.clone(), time), sample[1].as_str().unwrap().to_owned());
            assert_eq!(before, None, "{name} has two samples at {time}");
        }
    }
    samples
}

/// The value of an instant query with one result; the expression is percent-encoded.
pub(crate) fn query_value(cluster: &Cluster, expression: &str) -> f64 {
    let path = format!("/api/v1/query?query={expression}");
    wait_until("the query has a result", TIMEOUT, || {
        let answer = get_json(cluster.querier_port, &path)?;
        answer["data"]["result"][0]["value"][1].as_str()?.parse().ok()
    })
}

/// Checks that every acknowledged scrape can be read, with values that its target returned, one at each time and none twice.
pub(crate) fn check(cluster: &Cluster, fleet: &Fleet) {
    check_since(cluster, fleet, CHECKED);
}

/// Like [`check`], for the last minutes only.
pub(crate) fn check_since(cluster: &Cluster, fleet: &Fleet, since: Minutes) {
    let acknowledged = acknowledged(cluster, since);
    for freshness in Freshness::ALL {
        freshness.wait();
        FleetSamples::parse(&read(cluster, since, freshness)).check(&acknowledged, fleet);
    }
}

/// Queries all samples once with each read consistency. A successful result must be complete; else its error is returned.
pub(crate) fn check_once(cluster: &Cluster, fleet: &Fleet) -> Result<(), String> {
    let acknowledged = acknowledged(cluster, CHECKED);
    for freshness in Freshness::ALL {
        freshness.wait();
        let (status, body) = ask(cluster, CHECKED, freshness).expect("a querier reports missing data without delay");
        if status != 200 {
            let answer: Value = serde_json::from_str(&body).unwrap();
            return Err(answer["error"].as_str().unwrap().to_owned());
        }
        FleetSamples::parse(&body).check(&acknowledged, fleet);
    }
    Ok(())
}

/// The acknowledged scrapes in the minutes before the newest one.
fn acknowledged(cluster: &Cluster, since: Minutes) -> Vec<Scrape> {
    let scrapes = cluster.scrapes();
    scrapes.scrapes_after(scrapes.newest_ms().unwrap_or(0) - since.0 * 60_000)
}
