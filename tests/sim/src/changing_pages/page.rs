//! Makes pages with containers, whose series share timestamps, and with objects, of which a few change each time.

use std::time::Duration;

use stdx::{Clock, Rng};

/// Short enough for the rows of a block's window to fill a frame.
pub(super) const INTERVAL: Duration = Duration::from_millis(INTERVAL_MS);
const INTERVAL_MS: u64 = 500;
/// The series whose value is the number of the page. Its samples tell the times of the scrapes.
pub(super) const NUMBER: &str = "page_number{id=\"0\"}";
/// The number of series of each container, and the mean number of scrapes between its irregularities of one kind.
/// A time group needs eight series.
const CONTAINERS: [(u64, u64); 4] = [(12, 300), (16, 40), (8, 15), (3, 15)];
const OBJECTS: u64 = 30;

/// A sample on a page.
#[derive(Clone, Debug)]
pub(super) struct Line {
    pub(super) series: String,
    pub(super) value: f64,
    pub(super) time_ms: Option<i64>,
}

/// Whether a page has timestamps, and whether such series get staleness markers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Timestamps {
    None,
    Untracked,
    Tracked,
}

/// The state of a target.
#[derive(Debug)]
pub(super) struct Exporter {
    /// All pages that were served.
    pub(super) pages: Vec<Vec<Line>>,
    clock: Clock,
    rng: Rng,
    timestamps: Timestamps,
    containers: Vec<Container>,
    /// Their ids, in the order of the page.
    objects: Vec<u64>,
}

#[derive(Debug)]
struct Container {
    size: u64,
    rarity: u64,
    generation: u64,
    /// When its values were last measured.
    time_ms: i64,
}

impl Exporter {
    pub(super) fn new(clock: Clock, rng: Rng, timestamps: Timestamps) -> Self {
        let containers = CONTAINERS.map(|(size, rarity)| Container { size, rarity, generation: 0, time_ms: 0 }).into();
        Self { pages: Vec::new(), clock, rng, timestamps, containers, objects: (0..OBJECTS).collect() }
    }

    pub(super) fn next_page(&mut self) -> String {
        let number = self.pages.len() as u64;
        let mut lines = vec![Line { series: NUMBER.to_owned(), value: number as f64, time_ms: None }];
        for container in &mut self.containers {
            lines.extend(container.next_lines(self.clock.wall_ms(), &self.rng));
        }
        // The series of a metric are adjacent, so those of a container are not.
        lines.sort_by(|one, other| one.series.cmp(&other.series));
        lines.extend(self.next_objects(number));
        lines.extend(self.losing_timestamps(number));
        if self.timestamps == Timestamps::None {
            lines.retain(|line| line.time_ms.is_none());
        }
        let text = |Line { series, value, time_ms }: &Line| match time_ms {
            Some(time_ms) => format!("{series} {value} {time_ms}\n"),
            None => format!("{series} {value}\n"),
        };
        let page = lines.iter().map(text).collect();
        self.pages.push(lines);
        page
    }

    /// One object moves or is replaced, and some are missing once.
    fn next_objects(&mut self, number: u64) -> Vec<Line> {
        let removed = self.objects.remove(self.rng.below(OBJECTS) as usize);
        let added = if self.rng.below(3) == 0 { removed } else { OBJECTS + number };
        self.objects.insert(self.rng.below(OBJECTS) as usize, added);
        let line = |id: &u64| Line {
            series: format!("object{{id=\"{id}\"}}"),
            value: (id + id % 2 * number) as f64,
            time_ms: None,
        };
        self.objects.iter().filter(|_| self.rng.below(2 * OBJECTS) > 0).map(line).collect()
    }

    /// A group in which first one series and then all have no timestamp.
    ///
    /// They get it back only without tracked staleness, and with a time after the last scrape. In the other cases Ringwood differs
    /// from Prometheus: it writes a staleness marker, or stores a sample that is older than the one without a timestamp.
    fn losing_timestamps(&self, number: u64) -> Vec<Line> {
        let (generation, age) = (number / 40, number % 40);
        let line = |member: u64| {
            let has_time =
                age < if member == 0 { 10 } else { 20 } || (age >= 25 && self.timestamps == Timestamps::Untracked);
            let time_ms = has_time.then(|| self.clock.wall_ms() - 100);
            Line { series: format!("mixed_{member}{{id=\"{generation}\"}}"), value: (number * member) as f64, time_ms }
        };
        (0..10).map(line).collect()
    }
}

impl Container {
    fn next_lines(&mut self, now_ms: i64, rng: &Rng) -> Vec<Line> {
        let happens = || rng.below(self.rarity) == 0;
        let delay_ms = |intervals| 1 + rng.below(intervals * INTERVAL_MS) as i64;
        self.generation += u64::from(happens());
        let is_repeated = now_ms - self.time_ms < 4 * INTERVAL_MS as i64 && rng.below(self.rarity) < 4;
        if !is_repeated {
            self.time_ms = now_ms - delay_ms(1);
        }
        let time_ms = if happens() { self.time_ms - delay_ms(4) } else { self.time_ms };
        let line = |member: u64| Line {
            series: format!("container_{member}{{id=\"{}-{}\"}}", self.size, self.generation),
            // A third of the values are constant.
            value: (member + member % 3 * (time_ms as u64 % 1_000_000)) as f64,
            time_ms: Some(time_ms),
        };
        let mut lines: Vec<_> = (0..self.size).map(line).collect();
        let one = rng.below(self.size) as usize;
        match rng.below(self.rarity) {
            0 => lines.clear(),
            1 => drop(lines.remove(one)),
            2 => lines[one].time_ms = Some(time_ms - delay_ms(4)),
            3 => lines[one].time_ms = Some(time_ms + delay_ms(2)),
            // With a repeated timestamp, this is a second value for it.
            4 => lines[one].value += 0.5,
            _ => {}
        }
        lines
    }
}
