//! A recorded page as a template for any node. Its labels are real, and the changes of its values are synthetic.

use std::fmt::Write as _;
use std::io::{self, Write};
use std::ops::Range;

use anyhow::Context;
use fastrand::Rng;
use re2::Regex;

/// The pod that each node replaces from time to time.
const REPLACED_POD: &str = "e2e-deployment-79967c5968-8bnn8";
/// The parts of a series that differ between nodes: an id, the name of an object, the node and the namespace.
const VARIABLES: &str = concat!(
    r#"([0-9a-f]{64}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})"#,
    r#"|[{,](?:pod|deployment|replicaset|statefulset|daemonset|job_name|cronjob|owner_name|created_by_name)="([^"]+)"#,
    r#"|node="(datagen-1-35)"|namespace="(scraper)""#
);
const MOVING_GAUGES: &str = "^(container_memory_(usage|working|rss|cache)|go_memstats\
                             |node_(memory_(Mem[AF]|Cached|Active)|load|filesystem_(avail|free)))";
/// The nodes share this many namespaces.
const NAMESPACES: u64 = 10;
/// cAdvisor reads each container at some time within this period before a scrape.
const HOUSEKEEPING_MS: i64 = 10_000;
/// Text is passed on in pieces of this size, which stay in the processor's cache.
const BUFFER_BYTES: usize = 64 << 10;

/// A parsed page.
#[derive(Default)]
pub(super) struct Template {
    lines: Vec<Line>,
    variables: Vec<Variable>,
    /// The distinct recorded timestamps. Series that shared one keep sharing one.
    timestamps: Vec<i64>,
}

/// The interval for which a page is rendered.
#[derive(Clone, Copy)]
pub(super) struct Tick {
    pub(super) number: u64,
    pub(super) start_ms: i64,
    pub(super) interval_ms: i64,
}

struct Line {
    /// Texts, each with the index of the variable that follows it.
    parts: Vec<(String, usize)>,
    /// The text after the last variable, with the value if that is constant.
    rest: String,
    /// How the value changes, and the recorded one.
    value: Option<(Change, f64)>,
    timestamp: Option<usize>,
    /// For how many consecutive nodes the line differs.
    variants: usize,
    is_sample: bool,
}

#[derive(PartialEq)]
enum Variable {
    Id { recorded: String, is_replaced: bool },
    Object(String),
    Node,
    Namespace,
}

#[derive(Clone, Copy)]
enum Change {
    /// Grows without noise, so that buckets stay cumulative.
    Histogram,
    Counter,
    Gauge,
}

impl Template {
    pub(super) fn parse<'a>(lines: impl Iterator<Item = &'a str>) -> anyhow::Result<Self> {
        let variables = Regex::new(VARIABLES)?;
        let gauges = Regex::new(MOVING_GAUGES)?;
        let mut template = Self::default();
        for text in lines {
            let line = template.parse_line(text, &variables, &gauges).with_context(|| format!("parse {text}"))?;
            template.lines.push(line);
        }
        Ok(template)
    }

    fn parse_line(&mut self, text: &str, variables: &Regex, gauges: &Regex) -> anyhow::Result<Line> {
        let is_sample = !text.is_empty() && !text.starts_with('#');
        let mut line =
            Line { parts: Vec::new(), rest: text.to_owned(), value: None, timestamp: None, variants: 1, is_sample };
        if !is_sample {
            return Ok(line);
        }
        let end = text.rfind('}').map(|at| at + 1).or(text.find(' ')).context("the value is missing")?;
        let (mut series, numbers) = text.split_at(end);
        let metric = series.split('{').next().unwrap_or(series);
        while let Some(found) = variables.captures(series) {
            let (group, range) =
                (1..=4).find_map(|group| Some((group, found.get(group)?))).context("no group matches")?;
            let recorded = series[range.clone()].to_owned();
            let (variable, variants) = match group {
                1 => (Variable::Id { recorded, is_replaced: text.contains(REPLACED_POD) }, usize::MAX),
                2 => (Variable::Object(recorded), usize::MAX),
                3 => (Variable::Node, usize::MAX),
                _ => (Variable::Namespace, NAMESPACES as usize),
            };
            let index = intern(&mut self.variables, variable);
            line.parts.push((series[..range.start].to_owned(), index));
            line.variants = line.variants.max(variants);
            series = &series[range.end..];
        }
        let mut numbers = numbers.split_whitespace();
        let value_text = numbers.next().context("the value is missing")?;
        let value: f64 = value_text.parse()?;
        line.value = Change::of(metric, gauges).filter(|_| value.is_normal()).map(|change| (change, value));
        line.rest = format!("{series} {}", if line.value.is_some() { "" } else { value_text });
        if let Some(timestamp) = numbers.next() {
            line.timestamp = Some(intern(&mut self.timestamps, timestamp.parse()?));
        }
        Ok(line)
    }

    /// The number of series on a page for this many nodes.
    pub(super) fn series(&self, nodes: usize) -> usize {
        self.lines.iter().filter(|line| line.is_sample).map(|line| line.variants.min(nodes)).sum()
    }

    /// Writes one page with the objects of some nodes. `generation` tells how often a node has replaced its pod.
    pub(super) fn render(
        &self,
        nodes: Range<u64>,
        tick: Tick,
        generation: impl Fn(u64) -> u64,
        out: &mut impl Write,
    ) -> io::Result<()> {
        let mut rng = Rng::with_seed((nodes.start << 32) | tick.number);
        let max_age_ms = HOUSEKEEPING_MS.min(tick.interval_ms);
        let timestamps: Vec<_> =
            self.timestamps.iter().map(|_| format!(" {}\n", tick.start_ms - rng.i64(0..max_age_ms))).collect();
        let texts_of = |node| self.variables.iter().map(|variable| variable.text(node, generation(node))).collect();
        let nodes: Vec<Vec<String>> = nodes.map(texts_of).collect();
        let mut buffer = String::with_capacity(2 * BUFFER_BYTES);
        for line in &self.lines {
            for texts in nodes.iter().take(line.variants) {
                for (text, variable) in &line.parts {
                    buffer.push_str(text);
                    buffer.push_str(&texts[*variable]);
                }
                buffer.push_str(&line.rest);
                if let Some((change, recorded)) = line.value {
                    let value = recorded * change.factor(tick.number as f64, rng.f64());
                    write_like(recorded, value, &mut buffer).map_err(io::Error::other)?;
                }
                buffer.push_str(line.timestamp.map_or("\n", |index| &timestamps[index]));
                if buffer.len() >= BUFFER_BYTES {
                    out.write_all(buffer.as_bytes())?;
                    buffer.clear();
                }
            }
        }
        out.write_all(buffer.as_bytes())
    }
}

impl Variable {
    fn text(&self, node: u64, generation: u64) -> String {
        match self {
            Self::Id { recorded, is_replaced } => {
                let salt = (node << 32) | if *is_replaced { generation } else { 0 };
                let seed = recorded.bytes().fold(salt, |seed, byte| seed.wrapping_mul(257).wrapping_add(byte.into()));
                let mut rng = Rng::with_seed(seed);
                recorded.chars().map(|old| if old == '-' { old } else { rng.digit(16) }).collect()
            }
            Self::Object(name) if name == REPLACED_POD => format!("{name}-n{node}g{generation}"),
            Self::Object(name) => format!("{name}-n{node}"),
            Self::Node => format!("node-{node}"),
            Self::Namespace => format!("team-{}", node % NAMESPACES),
        }
    }
}

impl Change {
    fn of(metric: &str, gauges: &Regex) -> Option<Self> {
        match metric.rsplit('_').next() {
            _ if metric.starts_with("kube_") => None,
            Some("bucket" | "count") => Some(Self::Histogram),
            Some("total" | "sum") => Some(Self::Counter),
            _ => gauges.is_match(metric).then_some(Self::Gauge),
        }
    }

    /// The ratio of a value to the recorded one. The noise is between 0 and 1.
    fn factor(self, tick: f64, noise: f64) -> f64 {
        match self {
            Self::Histogram => 1.0 + tick / 100.0,
            Self::Counter => 1.0 + (tick + noise) / 100.0,
            Self::Gauge => 0.99 + noise / 50.0,
        }
    }
}

/// Writes a value with the precision of the recorded one: millionths, integers or pages of memory.
fn write_like(recorded: f64, value: f64, out: &mut String) -> std::fmt::Result {
    if recorded.fract() != 0.0 {
        return write!(out, "{value:.6}");
    }
    let unit = if recorded as i128 % 4096 == 0 { 4096 } else { 1 };
    write!(out, "{}", value as i128 / unit * unit)
}

/// The index of an item, which is added if it is new.
fn intern<T: PartialEq>(items: &mut Vec<T>, item: T) -> usize {
    items.iter().position(|known| *known == item).unwrap_or_else(|| {
        items.push(item);
        items.len() - 1
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn render(page: &str, nodes: Range<u64>, number: u64) -> Vec<String> {
        let tick = Tick { number, start_ms: 50_000, interval_ms: 30_000 };
        let mut out = Vec::new();
        Template::parse(page.lines()).unwrap().render(nodes, tick, |_| number, &mut out).unwrap();
        String::from_utf8(out).unwrap().lines().map(str::to_owned).collect()
    }

    #[test]
    fn a_page_for_many_nodes_has_each_series_once() {
        let page = "a 1\nb{namespace=\"scraper\"} 1\nc{pod=\"p\",namespace=\"scraper\"} 1";
        let lines = render(page, 0..12, 0);
        assert_eq!(lines.len(), 1 + 10 + 12);
        assert_eq!(BTreeSet::from_iter(&lines).len(), lines.len());
        assert_eq!(Template::parse(page.lines()).unwrap().series(12), lines.len());
    }

    #[test]
    fn only_the_replaced_pod_gets_new_ids() {
        let id = "a".repeat(64);
        let page = format!("a{{id=\"{id}\",pod=\"p\"}} 1\na{{id=\"{id}\",pod=\"{REPLACED_POD}\"}} 1");
        let [old, new] = [0, 1].map(|number| render(&page, 3..4, number));
        assert_eq!(old[0], new[0]);
        assert_ne!(old[1][..64], new[1][..64]);
        assert!(new[1].ends_with("-n3g1\"} 1"));
    }

    #[test]
    fn series_keep_sharing_their_timestamps() {
        let lines = render("a 1 5\nb 1 6\nc 1 5", 0..1, 0);
        assert_eq!(lines[0][1..], lines[2][1..]);
        assert_ne!(lines[0][1..], lines[1][1..]);
    }
}
