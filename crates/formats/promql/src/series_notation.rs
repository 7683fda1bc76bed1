//! The series notation of test scripts and of unit tests for rules: `up{job="api"} 1 2+1x3 _ stale`.
//!
//! The labels of a series are followed by items, separated by spaces:
//!
//! | item | points |
//! | --- | --- |
//! | `_`, `_x3` | one missing point, three |
//! | `stale` | a staleness marker |
//! | `1`, `1x3` | one float, four times the same |
//! | `1+2x3`, `1-2x3` | 1 3 5 7, and 1 −1 −3 −5 |
//! | `{{sum:5 buckets:[1 2]}}` | one histogram |
//! | `{{…}}x3`, `{{…}}+{{…}}x3` | four histograms, like floats |
//!
//! Items are stored unexpanded, since a short one can represent billions of points; [`Item::points`] expands them.

mod histogram;
mod scanner;

use model::{Histogram, IncompatibleSchemas, Labels, STALE_NAN};
use scanner::Scanner;

use crate::parser::parse_labels;
use crate::{ParseError, Sign};

/// A series with its points.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// Its labels.
    pub labels: Labels,
    /// Its points, at regular intervals.
    pub items: Vec<Item>,
}

/// One or more points.
#[derive(Clone, Debug, PartialEq)]
pub enum Item {
    /// Missing points.
    Missing {
        /// The number of points.
        count: u64,
    },
    /// Floats; staleness markers are [`STALE_NAN`].
    Float {
        /// The first value.
        first: f64,
        /// The increment between consecutive values.
        change: Option<f64>,
        /// The number of points.
        count: u64,
    },
    /// Native histograms.
    Histogram {
        /// The first histogram.
        first: Box<Histogram>,
        /// The histogram that is added or subtracted between consecutive points.
        change: Option<(Sign, Box<Histogram>)>,
        /// Whether the last histogram of the item has a `counter_reset_hint`, so that expectations include it.
        is_hint_given: bool,
        /// The number of points.
        count: u64,
    },
}

/// The value of a series at one time.
#[derive(Clone, Debug, PartialEq)]
pub enum Point {
    /// No value.
    Missing,
    /// A float, or a staleness marker.
    Float(f64),
    /// A native histogram.
    Histogram {
        /// The histogram.
        histogram: Box<Histogram>,
        /// Whether it has a `counter_reset_hint`.
        is_hint_given: bool,
    },
}

/// The start timestamps of the points of a series: `up{job="api"}@st _ -30s -1m-1mx2`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartTimes {
    /// The labels of the series.
    pub labels: Labels,
    /// The start timestamps, as items like those of the points.
    pub items: Vec<StartItem>,
}

/// The start timestamps of one or more points.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartItem {
    /// The start timestamps are unknown.
    Missing {
        /// The number of points.
        count: u64,
    },
    /// Start timestamps relative to the points' own timestamps.
    Relative {
        /// The offset of the first point in ms; usually negative.
        first_ms: i64,
        /// The increment of the offset between consecutive points, in ms.
        change_ms: i64,
        /// The number of points.
        count: u64,
    },
}

/// Parses a series: its labels and its points.
///
/// # Errors
/// The first error.
pub fn parse_series(text: &str) -> Result<Series, ParseError> {
    let (labels, rest) = parse_labels(text)?;
    let mut scanner = Scanner::new(text, text.len() - rest.len());
    let items = scanner.separated(Scanner::item)?;
    Ok(Series { labels, items })
}

/// Parses the start timestamps of a series; `None` if the labels are not followed by `@st`.
///
/// # Errors
/// The first error.
pub fn parse_start_times(text: &str) -> Result<Option<StartTimes>, ParseError> {
    let (labels, rest) = parse_labels(text)?;
    let Some(rest) = rest.strip_prefix("@st") else {
        return Ok(None);
    };
    let mut scanner = Scanner::new(text, text.len() - rest.len());
    let items = scanner.separated(Scanner::start_item)?;
    Ok(Some(StartTimes { labels, items }))
}

impl Item {
    /// The number of points.
    pub fn count(&self) -> u64 {
        match self {
            Self::Missing { count } | Self::Float { count, .. } | Self::Histogram { count, .. } => *count,
        }
    }

    /// Expands the points. A point is an error if its histogram and the increment are incompatible.
    ///
    /// There may be billions of points: the caller must limit their number.
    pub fn points(&self) -> impl Iterator<Item = Result<Point, IncompatibleSchemas>> {
        let mut last: Option<Point> = None;
        let mut left = self.count();
        std::iter::from_fn(move || {
            left = left.checked_sub(1)?;
            let next = self.next_point(last.as_ref());
            last = next.as_ref().ok().cloned();
            Some(next)
        })
    }

    fn next_point(&self, last: Option<&Point>) -> Result<Point, IncompatibleSchemas> {
        Ok(match (self, last) {
            (Self::Missing { .. }, _) => Point::Missing,
            // Nothing is added for an increment of 0, which could change the bits of a staleness marker.
            (Self::Float { change: Some(change), .. }, Some(Point::Float(last))) => Point::Float(last + change),
            (Self::Float { first, .. }, _) => Point::Float(*first),
            (Self::Histogram { first, change, is_hint_given, .. }, last) => Point::Histogram {
                histogram: match (change, last) {
                    (Some((sign, change)), Some(Point::Histogram { histogram, .. })) => {
                        let mut next = histogram.clone();
                        match sign {
                            Sign::Plus => next.add(change)?,
                            Sign::Minus => next.subtract(change)?,
                        };
                        next
                    }
                    _ => first.clone(),
                },
                is_hint_given: *is_hint_given,
            },
        })
    }
}

impl Scanner<'_> {
    fn item(&mut self) -> Result<Item, ParseError> {
        if self.accept("_") {
            let count = self.repetition()?.unwrap_or(1);
            return Ok(Item::Missing { count });
        }
        if self.accept("{{") {
            return self.histogram_item();
        }
        if self.rest().starts_with(|c: char| c.is_ascii_alphabetic()) {
            let start = self.at();
            let word = self.word();
            if word == "stale" {
                return Ok(Item::Float { first: STALE_NAN, change: None, count: 1 });
            }
            self.go_back_to(start);
        }
        let first = self.signed_number()?;
        let change = match self.sign() {
            Some(sign) => Some(sign.apply(self.number()?)),
            None => None,
        };
        let repetition = self.repetition()?;
        if change.is_some() && repetition.is_none() {
            return Err(self.unexpected("\"x\" and a number of repetitions"));
        }
        let count = repetition.map_or(1, |more| more.saturating_add(1));
        Ok(Item::Float { first, change, count })
    }

    /// The rest of a histogram item after its opening braces.
    fn histogram_item(&mut self) -> Result<Item, ParseError> {
        let start = self.at();
        let (first, mut is_hint_given) = self.histogram()?;
        let mut change = None;
        if let Some(sign) = self.sign() {
            if !self.accept("{{") {
                return Err(self.unexpected("\"{{\""));
            }
            let (histogram, is_given) = self.histogram()?;
            if first.schema > histogram.schema {
                let from = histogram.schema;
                let to = first.schema;
                let message = format!("error combining histograms: cannot merge from schema {from} to {to}");
                return Err(self.error_since(start, message));
            }
            is_hint_given = is_given;
            change = Some((sign, Box::new(histogram)));
        }
        let repetition = self.repetition()?;
        if change.is_some() && repetition.is_none() {
            return Err(self.unexpected("\"x\" and a number of repetitions"));
        }
        Ok(Item::Histogram {
            first: Box::new(first),
            change,
            is_hint_given,
            count: repetition.map_or(1, |more| more.saturating_add(1)),
        })
    }

    fn start_item(&mut self) -> Result<StartItem, ParseError> {
        if self.accept("_") {
            let count = self.repetition()?.unwrap_or(1);
            return Ok(StartItem::Missing { count });
        }
        let sign = self.sign().unwrap_or(Sign::Plus);
        let first_ms = self.duration(sign)?;
        let change_ms = match self.sign() {
            Some(sign) => Some(self.duration(sign)?),
            None => None,
        };
        let repetition = self.repetition()?;
        if change_ms.is_some() && repetition.is_none() {
            return Err(self.unexpected("\"x\" and a number of repetitions"));
        }
        Ok(StartItem::Relative {
            first_ms,
            change_ms: change_ms.unwrap_or_default(),
            count: repetition.map_or(1, |more| more.saturating_add(1)),
        })
    }
}

#[cfg(test)]
mod tests;
