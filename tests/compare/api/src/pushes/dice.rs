//! The random choices of a case.

use std::io::Write;

use fastrand::Rng;

/// The random choices of a case. They are the same with and without its oddity.
pub(super) struct Dice {
    /// What the names of all its series contain.
    pub(super) name: String,
    /// A time shortly before the comparison, in seconds.
    pub(super) time: i64,
    oddity: &'static str,
    usual: Rng,
    /// For the choices of the oddity.
    odd: Rng,
}

impl Dice {
    pub(super) fn new(seed: u64, number: usize, oddity: &'static str, now: i64) -> Self {
        let mut usual = Rng::with_seed((seed << 16) ^ number as u64);
        Self { name: format!("c{number:04}"), time: now - 300, oddity, odd: usual.fork(), usual }
    }

    pub(super) fn below(&mut self, count: usize) -> usize {
        self.usual.usize(..count)
    }

    pub(super) fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// At least `least` of the choices, each at most once, in random order.
    pub(super) fn some<T: Copy>(&mut self, choices: &[T], least: usize) -> Vec<T> {
        let mut chosen = choices.to_vec();
        self.usual.shuffle(&mut chosen);
        chosen.truncate(self.usual.usize(least..=choices.len().min(3)));
        chosen
    }

    /// Whether the case has this oddity.
    pub(super) fn has(&self, oddity: &str) -> bool {
        self.oddity == oddity
    }

    /// One of the forms of an oddity, if the case has it.
    pub(super) fn odd<T: Copy>(&mut self, oddity: &str, forms: &[T]) -> Option<T> {
        self.has(oddity).then(|| forms[self.odd.usize(..forms.len())])
    }

    /// The body and its `Content-Encoding`, if the oddity is about compression.
    pub(super) fn compress(&mut self, body: Vec<u8>) -> (Vec<u8>, Option<&'static str>) {
        let gzip = || {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            encoder.write_all(&body).and_then(|()| encoder.finish()).expect("writing to memory succeeds")
        };
        match self.oddity {
            "gzip" => (gzip(), Some("gzip")),
            "gzip in capitals" => (gzip(), Some("GZIP")),
            "gzip that is cut short" => (gzip()[..15].to_vec(), Some("gzip")),
            "text that is called gzip" => (body, Some("gzip")),
            "an encoding that is none" => (body, self.odd(self.oddity, &["identity", "utf-8", "UTF-8"])),
            "snappy" => {
                let mut encoder = snap::write::FrameEncoder::new(Vec::new());
                encoder.write_all(&body).expect("writing to memory succeeds");
                (encoder.into_inner().expect("writing to memory succeeds"), Some("snappy"))
            }
            _ => (body, None),
        }
    }
}
