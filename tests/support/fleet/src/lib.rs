//! Synthetic series like those of node_exporter, for benchmarks.

mod node;

pub use node::node_page;

/// A series of a page. Names and labels are as long as those of node_exporter, about 110 bytes a line.
///
/// Two fifths of the values change from scrape to scrape: counters by uneven steps, gauges by steps of 4096 bytes or a
/// hundredth, durations randomly, in whole nanoseconds.
pub struct Series {
    /// The name of its metric.
    pub name: String,
    /// Its other labels, sorted by name.
    pub labels: Vec<(&'static str, String)>,
    kind: Kind,
    value: f64,
}

/// How the value of a series changes.
#[derive(Clone, Copy)]
enum Kind {
    Constant,
    Counter,
    /// A counter of seconds, in hundredths.
    Seconds,
    /// The bucket of a histogram at this place, from 1.
    Bucket(u16),
    Bytes,
    Fraction,
    Duration,
}

impl Series {
    /// The series at a position of a page.
    pub fn new(at: usize, rng: &mut fastrand::Rng) -> Self {
        // Families of two series on average.
        let family = at / 2;
        let member = at % 2;
        let kind = match at % 10 {
            0 | 1 => Kind::Counter,
            2 => Kind::Bytes,
            3 if at % 20 == 3 => Kind::Fraction,
            3 => Kind::Duration,
            _ => Kind::Constant,
        };
        let labels = vec![
            ("device", ["nvme0n1p1", "enp0s31f6"][member].to_owned()),
            ("mountpoint", "/var/lib/containers".to_owned()),
            ("state", format!("s{family}")),
        ];
        Self::of_kind(format!("node_synthetic_subsystem_{family:03}_operations_total"), labels, kind, rng)
    }

    fn of_kind(name: String, labels: Vec<(&'static str, String)>, kind: Kind, rng: &mut fastrand::Rng) -> Self {
        let value = match kind {
            Kind::Bucket(_) => 0.0,
            Kind::Bytes => f64::from(rng.u32(..)) * 4096.0,
            Kind::Fraction => f64::from(rng.u8(..)) / 4.0,
            _ => f64::from(rng.u16(..)),
        };
        Self { name, labels, kind, value }
    }

    /// Its value at the next scrape.
    pub fn next_value(&mut self, rng: &mut fastrand::Rng) -> f64 {
        match self.kind {
            Kind::Constant => {}
            Kind::Counter => self.value += f64::from(rng.u16(0..900)),
            Kind::Seconds => self.value = (self.value * 100.0 + f64::from(rng.u16(0..1500))).round() / 100.0,
            // A higher bucket grows by at least as much as a lower one.
            Kind::Bucket(place) => self.value += f64::from(place * 20 + rng.u16(0..20)),
            Kind::Bytes => self.value = (self.value + f64::from(rng.i16(-64..64)) * 4096.0).max(0.0),
            Kind::Fraction => self.value = (self.value * 100.0 + f64::from(rng.i8(-9..10))).round() / 100.0,
            Kind::Duration => self.value = f64::from(rng.u32(..10_000_000)) / 1e9,
        }
        self.value
    }
}
