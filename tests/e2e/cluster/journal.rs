//! Comparison of acknowledged scrapes with readable samples.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::cluster::{Cluster, TIMEOUT, wait_until};
use crate::fleet::Fleet;
use crate::http::{get_json, get_with};

/// Older samples are not checked.
const CHECKED: Minutes = Minutes(50);
/// The size of the end of a journal that is read for recent scrapes, in bytes.
const TAIL: u64 = 64 << 10;

/// Query results may lack samples that were acknowledged within this time before the query.
const MAY_LACK: Duration = Duration::from_millis(250);

/// A time range up to now.
#[derive(Clone, Copy)]
pub(crate) struct Minutes(pub(crate) i64);

/// (target, time in ms) of each successful scrape in journals.
pub(crate) fn acknowledged(journals: &str) -> BTreeSet<(usize, i64)> {
    let lines = journals.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    // A duplicate may be from another owner of the target, with another timestamp.
    let stored = lines.filter(|line| line["outcome"] == "stored");
    let good = stored.filter(|line| line["samples"].as_u64().unwrap_or(0) as usize > Fleet::series().len());
    good.filter_map(|line| {
        let target = line["labels"]["fleet"].as_str()?.parse().ok()?;
        Some((target, line["timestamp_ms"].as_i64()?))
    })
    .collect()
}

/// (target, time in ms) → the tick of that scrape, which is earlier if the scrape has started late.
pub(crate) fn ticks(journals: &str) -> BTreeMap<(usize, i64), i64> {
    let lines = journals.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let ticks = lines.filter_map(|line| {
        let target: usize = line["labels"]["fleet"].as_str()?.parse().ok()?;
        Some(((target, line["timestamp_ms"].as_i64()?), line["tick_ms"].as_i64()?))
    });
    ticks.collect()
}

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

/// The last lines of a journal.
pub(crate) fn tail(path: &Path) -> String {
    let Ok(mut file) = File::open(path) else { return String::new() };
    let length = file.seek(SeekFrom::End(0)).unwrap();
    file.seek(SeekFrom::Start(length.saturating_sub(TAIL))).unwrap();
    let mut text = Vec::new();
    file.read_to_end(&mut text).unwrap();
    String::from_utf8_lossy(&text).into_owned()
}

/// (series, time in ms) → value.
pub(crate) type Samples = BTreeMap<(String, i64), String>;

/// All readable samples of the fleet.
pub(crate) fn readable(cluster: &Cluster) -> Samples {
    readable_since(cluster, CHECKED)
}

/// All readable samples of the fleet in the last minutes.
pub(crate) fn readable_since(cluster: &Cluster, since: Minutes) -> Samples {
    read(cluster, since, Freshness::Bounded)
}

fn read(cluster: &Cluster, since: Minutes, freshness: Freshness) -> Samples {
    let answer = wait_until("the query is answered", TIMEOUT, || {
        let (status, body) = ask(cluster, since, freshness)?;
        (status == 200).then(|| serde_json::from_str(&body).unwrap())
    });
    samples_of(&answer)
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
    let acknowledged = acknowledged(&cluster.journals());
    for freshness in Freshness::ALL {
        freshness.wait();
        compare(&acknowledged, &read(cluster, since, freshness), fleet, since);
    }
}

/// Queries all samples once with each read consistency. A successful result must be complete; else its error is returned.
pub(crate) fn check_once(cluster: &Cluster, fleet: &Fleet) -> Result<(), String> {
    let acknowledged = acknowledged(&cluster.journals());
    for freshness in Freshness::ALL {
        freshness.wait();
        let (status, body) = ask(cluster, CHECKED, freshness).expect("a querier reports missing data without delay");
        let answer: Value = serde_json::from_str(&body).unwrap();
        if status != 200 {
            return Err(answer["error"].as_str().unwrap().to_owned());
        }
        compare(&acknowledged, &samples_of(&answer), fleet, CHECKED);
    }
    Ok(())
}

fn compare(acknowledged: &BTreeSet<(usize, i64)>, readable: &Samples, fleet: &Fleet, since: Minutes) {
    let newest = acknowledged.iter().map(|(_, time)| *time).max().unwrap_or(0);
    for (target, time) in acknowledged.iter().filter(|(_, time)| *time > newest - since.0 * 60_000) {
        let mut values = BTreeSet::new();
        for name in Fleet::series() {
            let value = readable.get(&(format!("\"{name}\"/\"{target}\""), *time));
            let value =
                value.unwrap_or_else(|| panic!("{name} of target {target} at {time} was acknowledged but is lost"));
            values.insert(value.clone());
        }
        assert_eq!(values.len(), 1, "the samples of one scrape are of one page: target {target} at {time}: {values:?}");
        let value: u64 = values.pop_first().unwrap().parse().unwrap();
        assert!(fleet.has_given(*target, value), "target {target} never returned {value}");
    }
    let mut given: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for ((series, time), value) in readable {
        let is_new = given.entry(series).or_default().insert(value);
        assert!(is_new, "{series} has the page with {value} twice, again at {time}");
    }
}
