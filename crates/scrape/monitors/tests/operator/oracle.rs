//! Random objects, translated here and by the real operator: `tests/support/tools/operator-config`.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use anyhow::{Context, bail};
use monitors::{Flavour, Job, Options};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::cluster::{Cluster, difference, scraping};
use crate::random::Random;

/// The operator's process, which ends with its input.
struct Operator {
    process: Child,
    input: Option<ChildStdin>,
    output: BufReader<ChildStdout>,
}

#[derive(Deserialize)]
#[serde(default)]
#[derive(Default)]
struct Answer {
    config: String,
    rejected: BTreeMap<String, String>,
    error: String,
}

impl Operator {
    /// Starts the program; `None`, with a message, if it is not built.
    fn start() -> Option<Self> {
        let Some(program) = testkit::tool("operator-config") else {
            testkit::skip("a comparison with prometheus-operator", "`make tools` builds operator-config");
            return None;
        };
        Some(Self::run(program))
    }

    fn run(program: PathBuf) -> Self {
        let mut process = Command::new(program)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .spawn()
            .unwrap();
        let input = process.stdin.take();
        let output = BufReader::new(process.stdout.take().unwrap());
        Self { process, input, output }
    }

    fn answer(&mut self, options: &Options, objects: &[Value]) -> Answer {
        let request = json!({
            "endpoint_slices": options.endpoint_slices,
            "pod_topology": options.zones_of_pods,
            "topology_sharding": options.topology_sharding,
            "retention": options.shard_retention,
            "objects": objects,
        });
        writeln!(self.input.as_mut().unwrap(), "{request}").unwrap();
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error}: {line:?} for {request}"))
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        self.input = None;
        let _ = self.process.wait();
    }
}

/// What came out of the comparisons.
#[derive(Debug, Default)]
struct Tally {
    jobs: usize,
    rejected: usize,
    errors: usize,
    ringwood: usize,
}

#[test]
#[ignore = "needs prometheus-operator, which takes minutes to compile: make fuzz-monitors"]
fn random_objects_are_translated_as_by_the_operator() {
    let schemas = testkit::shared_files("corpus/crds/definitions", ".yaml");
    let Some(mut operator) = Operator::start().filter(|_| !schemas.is_empty()) else { return };
    let number = |name: &str, default| env::var(name).map_or(default, |text| text.parse().unwrap());
    let first = number("SEED", 1);
    let count = number("CLUSTERS", 100);
    let mut random = Random::new(&schemas);
    let mut tally = Tally::default();
    let mut failures = Vec::new();
    for seed in first..first + count {
        let (options, objects) = random.cluster(seed);
        let theirs = operator.answer(&options, &objects);
        // One object can make the operator fail: one with an authorization before Prometheus 2.26, or with a missing secret
        // that it does not check. Here only that object is rejected.
        if theirs.error.starts_with("panic") || theirs.error.starts_with("generate scrape configs") {
            continue;
        }
        if let Err(difference) = compare(&options, &objects, &theirs, &mut tally) {
            failures.push(format!("SEED={seed} CLUSTERS=1: {}", stdx::error_chain(difference.as_ref())));
        }
    }
    println!("{count} clusters: {tally:?}");
    assert!(failures.is_empty(), "{} of {count} differ:\n{}", failures.len(), failures.join("\n"));
    assert!(count < 100 || (tally.jobs > 300 && tally.ringwood > 30), "too few objects are valid: {tally:?}");
}

/// Compares the configuration, and which objects are rejected.
fn compare(options: &Options, objects: &[Value], theirs: &Answer, tally: &mut Tally) -> anyhow::Result<()> {
    let cluster = Cluster::from_objects(objects.to_vec()).context("can't be read")?;
    let ours = match (cluster.translate(options), theirs.error.as_str()) {
        (Ok(ours), "") => ours,
        (Err(_), error) if !error.is_empty() => {
            tally.errors += 1;
            return Ok(());
        }
        (ours, error) => bail!("error {:?} instead of {error:?}", ours.err()),
    };
    let rejected = ours.rejected.iter().map(|rejected| {
        let object = &rejected.object;
        (format!("{}/{}/{}", object.kind, object.namespace, object.name), &rejected.invalid)
    });
    let rejected: BTreeMap<_, _> = rejected.collect();
    let all: BTreeSet<_> = rejected.keys().chain(theirs.rejected.keys()).collect();
    for object in all {
        if rejected.contains_key(object) != theirs.rejected.contains_key(object) {
            let ours = rejected.get(object);
            let theirs = theirs.rejected.get(object);
            bail!("{object} is rejected for {ours:?} instead of {theirs:?}");
        }
    }
    if let Some(difference) = difference(&scraping(&ours.to_yaml()), &scraping(&theirs.config)) {
        bail!(difference);
    }
    tally.jobs += ours.jobs.len();
    tally.rejected += rejected.len();
    check_own_flavour(objects.to_vec(), options, tally)
}

/// Checks that Ringwood accepts its own flavour: the jobs of an object if Prometheus accepts those that the operator writes,
/// and everything once other objects are rejected.
fn check_own_flavour(mut objects: Vec<Value>, options: &Options, tally: &mut Tally) -> anyhow::Result<()> {
    // An older Prometheus may accept a job only because the operator leaves out settings that it does not know.
    objects[0]["spec"]["version"] = Value::Null;
    let cluster = Cluster::from_objects(objects).unwrap();
    let own = Options { flavour: Flavour::Ringwood, ..options.clone() };
    let (Ok(mut ours), Ok(mut theirs)) = (cluster.translate(&own), cluster.translate(options)) else { return Ok(()) };
    if theirs.reject(accept).is_err() {
        return Ok(());
    }
    ours.reject(accept)?;
    let is_ours = |job: &&Job| ours.jobs.iter().any(|own| name(own) == name(job));
    if let Some(job) = theirs.jobs.iter().find(|job| !is_ours(job)) {
        let rejected = ours.rejected.iter().find(|rejected| Some(&rejected.object) == job.object.as_ref());
        bail!("{} is not accepted: {rejected:?}", name(job));
    }
    tally.ringwood += ours.jobs.len();
    accept(&ours.to_yaml()).context("not accepted as a whole")
}

fn accept(text: &str) -> Result<(), config::Errors> {
    config::parse(text, "/x".as_ref(), config::Mode::Server, &config::RealFiles).map(drop)
}

fn name(job: &Job) -> Value {
    crate::cluster::json(&job.config)["job_name"].clone()
}
