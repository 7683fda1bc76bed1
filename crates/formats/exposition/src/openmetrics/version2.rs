//! OpenMetrics text 2.0.0, which is experimental in Prometheus.
//!
//! A histogram or a summary is one line with a composite value:
//!
//! ```text
//! h{a="b"} {count:3,sum:6,bucket:[1:2,+Inf:3]} 1700000000 st@1600000000 # {trace_id="c"} 0.5 1699999999
//! ```
//!
//! Its samples are returned as in the older versions: `h_count`, `h_sum`, `h_bucket`.

mod composite;

use std::ops::Range;

use go_compat::{format_float_g, format_float_label, quote_bytes};
use model::{BUCKET_LABEL, MetricType, Timestamp, Value};

use super::lexer::Lexer;
use super::milliseconds;
use crate::cursor::Token;
use crate::entry::Metadata;
use crate::error::ParseError;
use crate::float::parse_float;
use crate::item::{Escapes, Item, RawExemplar, RawLabel, Sample, Series, text};
use crate::parser::Options;
use composite::{Fields, Part, histogram_parts, summary_parts};

pub(crate) use composite::Field;

/// Reads a page line by line, and each line's samples one by one.
pub(crate) struct OpenMetrics2Parser<'a> {
    lexer: Lexer<'a>,
    options: Options,
    family: Family,
    line: Line,
    /// The samples of the line, and how many of them were returned.
    parts: Vec<Part>,
    given: usize,
    /// The bucket or quantile of the last sample returned, and its exemplars.
    bound: String,
    exemplars: Vec<RawExemplar>,
}

/// The metadata of the current family. A line with another name begins another family.
struct Family {
    name: Range<usize>,
    metric_type: MetricType,
    unit: Range<usize>,
}

/// A line without its value.
#[derive(Default)]
struct Line {
    name: Option<Range<usize>>,
    labels: Vec<RawLabel>,
    timestamp: Option<Timestamp>,
    start_timestamp: Option<Timestamp>,
    exemplars: Vec<RawExemplar>,
    exemplar_labels: Vec<RawLabel>,
}

/// A line that was read.
enum Read {
    Metadata(Metadata),
    Samples,
    End,
}

/// What a label set belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    Series,
    Exemplar,
}

impl<'a> OpenMetrics2Parser<'a> {
    pub(crate) fn new(page: &'a [u8], options: Options) -> Self {
        Self {
            lexer: Lexer::version2(page),
            options,
            family: Family { name: 0..0, metric_type: MetricType::Unknown, unit: 0..0 },
            line: Line::default(),
            parts: Vec::new(),
            given: 0,
            bound: String::new(),
            exemplars: Vec::new(),
        }
    }

    pub(crate) fn next(&mut self) -> Result<Option<Item<'_>>, ParseError> {
        if self.given == self.parts.len() {
            self.parts.clear();
            self.given = 0;
            match self.read_line()? {
                Read::Metadata(metadata) => {
                    let item = metadata.item(self.page(), self.family.metric_type, Escapes::WithQuotes);
                    return Ok(Some(item));
                }
                Read::Samples => {}
                Read::End => return Ok(None),
            }
        }
        self.given += 1;
        Ok(Some(Item::Sample(self.sample(self.given - 1))))
    }

    fn page(&self) -> &'a [u8] {
        self.lexer.cursor.page()
    }

    fn sample(&mut self, at: usize) -> Sample<'_> {
        let part = &self.parts[at];
        self.bound = part.bound.map_or_else(String::new, |(_, bound)| format_float_label(bound));
        let bucket = |part: &Part| part.bound.filter(|(label, _)| *label == BUCKET_LABEL).map(|(_, bound)| bound);
        let upper = bucket(part);
        let lower = at.checked_sub(1).and_then(|before| bucket(&self.parts[before]));
        self.exemplars.clear();
        let is_own = |exemplar: &&RawExemplar| match upper {
            Some(upper) => {
                let is_between = exemplar.value <= upper && lower.is_none_or(|lower| exemplar.value > lower);
                is_between || upper == f64::INFINITY && exemplar.value.is_nan()
            }
            None => part.has_exemplars,
        };
        self.exemplars.extend(self.line.exemplars.iter().filter(is_own).cloned());
        let part = &self.parts[at];
        Sample {
            series: Series {
                page: self.lexer.cursor.page(),
                name: self.line.name.clone().unwrap_or_default(),
                name_suffix: part.suffix,
                labels: &self.line.labels,
                escaped: true,
                bound: part.bound.map(|(label, _)| (label, &*self.bound)),
                family_type: self.family.metric_type,
                unit: text(self.lexer.cursor.page(), &self.family.unit),
                tells_type_and_unit: false,
            },
            value: part.value.clone(),
            has_integers: part.has_integers,
            timestamp: self.line.timestamp,
            start_timestamp: self.line.start_timestamp,
            exemplars: &self.exemplars,
            exemplar_labels: &self.line.exemplar_labels,
        }
    }

    fn read_line(&mut self) -> Result<Read, ParseError> {
        self.lexer.cursor.start_entry();
        let mut token = self.lexer.next();
        match token {
            Token::EofWord => match self.lexer.next() {
                Token::Eof => return Ok(Read::End),
                _ => return Err(self.error("unexpected data after # EOF")),
            },
            Token::Eof => return Err(self.missing_eof()),
            Token::Help | Token::Type | Token::Unit => return self.metadata(token).map(Read::Metadata),
            _ => {}
        }
        self.line.clear();
        if token == Token::MetricName {
            self.line.name = Some(self.lexer.cursor.token());
            token = self.lexer.next();
        } else if token != Token::BraceOpen {
            return Err(self.unexpected("expected a valid start token", token));
        }
        if token == Token::BraceOpen {
            self.labels(Owner::Series)?;
            token = self.lexer.next();
        }
        let name = self.line.name.clone().ok_or_else(|| self.error_while_parsing("metric name not set"))?;
        self.enter_family(name);
        match token {
            Token::CompositeOpen => self.composite()?,
            Token::Value => self.value()?,
            _ => return Err(self.unexpected("expected value after metric", token)),
        }
        Ok(Read::Samples)
    }

    /// Resets type and unit if the name differs from the previous one.
    fn enter_family(&mut self, name: Range<usize>) {
        if self.page()[name.clone()] != self.page()[self.family.name.clone()] {
            self.family = Family { name, metric_type: MetricType::Unknown, unit: 0..0 };
        }
    }

    fn metadata(&mut self, keyword: Token) -> Result<Metadata, ParseError> {
        let token = self.lexer.next();
        if token != Token::MetricName {
            return Err(self.unexpected(&format!("expected metric name after {keyword}"), token));
        }
        let family = self.lexer.cursor.unquoted_token();
        self.check_name(&family, "metric name")?;
        self.enter_family(family.clone());
        if self.lexer.next() != Token::Text {
            return Err(self.error(&format!("expected text in {keyword}")));
        }
        // Between the blank after the name and the line break.
        let Range { start, end } = self.lexer.cursor.token();
        let text = start + 1..end - 1;
        let bytes = &self.page()[text.clone()];
        if bytes.ends_with(b"\r") {
            return Err(self.error(&format!("unexpected carriage return in {keyword}: {}", quote_bytes(bytes))));
        }
        let metadata = match keyword {
            Token::Type => {
                self.family.metric_type = self.metric_type(&family, bytes)?;
                Metadata::Type(family)
            }
            Token::Unit => {
                self.family.unit = text.clone();
                Metadata::Unit(family, text)
            }
            _ if std::str::from_utf8(bytes).is_err() => {
                return Err(self.error(&format!("help text {} is not a valid utf8 string", quote_bytes(bytes))));
            }
            _ => return Ok(Metadata::Help(family, text)),
        };
        let Family { name, metric_type, unit } = &self.family;
        if matches!(metric_type, MetricType::Info | MetricType::StateSet) && !unit.is_empty() {
            let [name, unit] = [name, unit].map(|place| quote_bytes(&self.page()[place.clone()]));
            return Err(self.error(&format!("{metric_type} metric {name} must have an empty unit, got {unit}")));
        }
        Ok(metadata)
    }

    fn metric_type(&self, family: &Range<usize>, word: &[u8]) -> Result<MetricType, ParseError> {
        let known = MetricType::ALL.into_iter().find(|metric_type| metric_type.as_str().as_bytes() == word);
        let known = known.ok_or_else(|| self.error(&format!("invalid metric type {}", quote_bytes(word))))?;
        let family = &self.page()[family.clone()];
        if known == MetricType::Info && !family.ends_with(b"_info") {
            return Err(self.error(&format!("info metric family name {} must end with _info", quote_bytes(family))));
        }
        Ok(known)
    }

    /// Reads a label set up to its closing brace. That of a series may begin with the metric name in quotes.
    fn labels(&mut self, owner: Owner) -> Result<(), ParseError> {
        let mut token = self.lexer.next();
        let mut is_first = true;
        while token != Token::BraceClose {
            let name = match token {
                Token::LabelName | Token::QuotedString => self.lexer.cursor.unquoted_token(),
                _ => return Err(self.unexpected("expected label name", token)),
            };
            let is_quoted = token == Token::QuotedString;
            token = self.lexer.next();
            if is_quoted && matches!(token, Token::Comma | Token::BraceClose) {
                self.quoted_metric_name(owner, is_first, name, token)?;
            } else {
                self.check_name(&name, "label name")?;
                if token != Token::Equal {
                    return Err(self.unexpected("expected equal", token));
                }
                token = self.lexer.next();
                if token != Token::LabelValue {
                    return Err(self.unexpected("expected label value", token));
                }
                let label = RawLabel { name, value: self.lexer.cursor.label_value()? };
                match owner {
                    Owner::Series => self.line.labels.push(label),
                    Owner::Exemplar => self.line.exemplar_labels.push(label),
                }
                token = self.lexer.next();
            }
            match token {
                Token::Comma => token = self.lexer.next(),
                Token::BraceClose => {}
                _ => return Err(self.unexpected("expected comma or brace close", token)),
            }
            is_first = false;
        }
        Ok(())
    }

    /// Reads a string without a value as the metric name. `after` is the token that follows it.
    fn quoted_metric_name(
        &mut self,
        owner: Owner,
        is_first: bool,
        name: Range<usize>,
        after: Token,
    ) -> Result<(), ParseError> {
        if owner == Owner::Exemplar {
            return Err(self.unexpected("expected label name", after));
        }
        if !is_first {
            return Err(self.error("metric name must be the first item in the label set"));
        }
        if self.line.name.is_some() {
            return Err(self.error_while_parsing("metric name already set"));
        }
        self.check_name(&name, "metric name")?;
        self.line.name = Some(name);
        Ok(())
    }

    fn check_name(&self, name: &Range<usize>, what: &str) -> Result<(), ParseError> {
        let bytes = &self.page()[name.clone()];
        if bytes.is_empty() {
            return Err(self.error(&format!("{what} must not be empty")));
        }
        if std::str::from_utf8(bytes).is_err() {
            return Err(self.error(&format!("invalid UTF-8 {what}: {}", quote_bytes(bytes))));
        }
        Ok(())
    }

    /// Reads a single number from the last token, and the rest of the line.
    fn value(&mut self) -> Result<(), ParseError> {
        let value = self.number(1, "")?;
        let metric_type = self.family.metric_type;
        let problem = match metric_type {
            MetricType::Counter if value.is_nan() => Some("counter sample value must not be NaN".to_owned()),
            MetricType::Histogram | MetricType::GaugeHistogram | MetricType::Summary => {
                Some(format!("composite value required for metric type \"{metric_type}\""))
            }
            MetricType::Info if value != 1.0 => {
                Some(format!("info sample value must be 1, got {}", format_float_g(value)))
            }
            MetricType::StateSet if value != 0.0 && value != 1.0 => {
                Some(format!("stateset sample value must be 0 or 1, got {}", format_float_g(value)))
            }
            MetricType::StateSet if !self.has_state() => {
                let family = quote_bytes(&self.page()[self.family.name.clone()]);
                Some(format!("stateset sample must have a label matching the metric family name {family}"))
            }
            _ => None,
        };
        if let Some(problem) = problem {
            return Err(self.error_while_parsing(&problem));
        }
        self.parts.push(Part::single(Value::Float(value)));
        self.rest_of_line()
    }

    /// Whether a label has the name of the family.
    fn has_state(&self) -> bool {
        let family = &self.page()[self.family.name.clone()];
        self.line.labels.iter().any(|label| self.page()[label.name.clone()] == *family)
    }

    /// Reads a composite value after its opening brace, and the rest of the line.
    fn composite(&mut self) -> Result<(), ParseError> {
        let metric_type = self.family.metric_type;
        let allowed = Fields::allowed(metric_type).ok_or_else(|| {
            self.error_while_parsing(&format!("composite value not supported for metric type \"{metric_type}\""))
        })?;
        let fields = self.fields(allowed)?;
        fields.check_required(metric_type).map_err(|error| self.error(&error.to_string()))?;
        self.rest_of_line()?;
        let parts = if metric_type == MetricType::Summary {
            summary_parts(&fields)
        } else {
            histogram_parts(&fields, metric_type, self.options)
        };
        self.parts = parts.map_err(|error| self.error(&error.to_string()))?;
        Ok(())
    }

    fn fields(&mut self, allowed: &[Field]) -> Result<Fields<'a>, ParseError> {
        let mut fields = Fields::default();
        let mut token = self.lexer.next();
        if token == Token::CompositeClose {
            return Ok(fields);
        }
        loop {
            let field = match token {
                Token::Field(field) if allowed.contains(&field) => field,
                _ => return Err(self.unexpected("unknown composite field", token)),
            };
            if fields.has(field) {
                return Err(self.unexpected("duplicate composite field", token));
            }
            token = self.lexer.next();
            if token != Token::Value {
                return Err(self.unexpected("expected composite value", token));
            }
            fields.set(field, self.lexer.cursor.token_bytes());
            token = self.lexer.next();
            match token {
                Token::Comma => token = self.lexer.next(),
                Token::CompositeClose => return Ok(fields),
                _ => return Err(self.unexpected("expected comma or brace close in composite value", token)),
            }
        }
    }

    /// Reads timestamps and exemplars up to the line break.
    fn rest_of_line(&mut self) -> Result<(), ParseError> {
        loop {
            match self.lexer.next() {
                Token::Linebreak => return Ok(()),
                Token::Eof => return Err(self.missing_eof()),
                Token::Timestamp if self.line.timestamp.is_some() => {
                    return Err(self.error_at_line("duplicate timestamp"));
                }
                Token::Timestamp if self.line.start_timestamp.is_some() => {
                    return Err(self.error_at_line("timestamp must precede start timestamp"));
                }
                Token::Timestamp => self.line.timestamp = Some(self.time(" ", "", "timestamp")?),
                Token::StartTimestamp if self.line.start_timestamp.is_some() => {
                    return Err(self.error_at_line("duplicate start timestamp"));
                }
                Token::StartTimestamp => {
                    let time = self.time(" st@", " start timestamp", "start timestamp")?;
                    self.line.start_timestamp = Some(time);
                }
                Token::Comment => return self.exemplars(),
                other => return Err(self.unexpected("unexpected token after value", other)),
            }
        }
    }

    /// Reads exemplars up to the line break. The opening brace of the first one was read already.
    fn exemplars(&mut self) -> Result<(), ParseError> {
        loop {
            let first_label = self.line.exemplar_labels.len();
            self.labels(Owner::Exemplar)?;
            let token = self.lexer.next();
            if token != Token::Value {
                return Err(self.unexpected("expected exemplar value", token));
            }
            let value = self.number(1, " exemplar value")?;
            match self.lexer.next() {
                Token::Timestamp => {}
                Token::Eof => return Err(self.missing_eof()),
                other => return Err(self.unexpected("expected exemplar timestamp", other)),
            }
            let timestamp = Some(self.time(" ", " exemplar timestamp", "exemplar timestamp")?);
            let labels = first_label..self.line.exemplar_labels.len();
            self.line.exemplars.push(RawExemplar { labels, value, timestamp });
            match self.lexer.next() {
                Token::Linebreak => return Ok(()),
                Token::Comment => {}
                Token::Eof => return Err(self.missing_eof()),
                other => return Err(self.unexpected("expected end of line or next exemplar", other)),
            }
        }
    }

    /// The number in the last token, after `skipped` bytes. Errors contain `what`, with a blank before it.
    fn number(&self, skipped: usize, what: &str) -> Result<f64, ParseError> {
        let cursor = &self.lexer.cursor;
        let word = cursor.token_bytes().get(skipped..).unwrap_or_default();
        parse_float(word).map_err(|error| {
            let line = cursor.quote(cursor.entry()..cursor.at());
            self.error(&format!("{error} while parsing{what}: {line}"))
        })
    }

    /// The timestamp in the last token, which is in seconds and follows `prefix`.
    fn time(&self, prefix: &str, parsing: &str, what: &str) -> Result<Timestamp, ParseError> {
        let seconds = self.number(prefix.len(), parsing)?;
        if !seconds.is_finite() {
            return Err(self.error(&format!("invalid {what} {}", go_compat::format_float(seconds))));
        }
        Ok(milliseconds(seconds))
    }

    fn error(&self, message: &str) -> ParseError {
        self.lexer.cursor.error(message.to_owned())
    }

    fn error_while_parsing(&self, message: &str) -> ParseError {
        self.lexer.cursor.error_while_parsing(message)
    }

    fn error_at_line(&self, message: &str) -> ParseError {
        let cursor = &self.lexer.cursor;
        self.error(&format!("{message}: {}", cursor.quote(cursor.entry()..cursor.at())))
    }

    fn missing_eof(&self) -> ParseError {
        self.error("data does not end with # EOF")
    }

    fn unexpected(&self, expectation: &str, got: Token) -> ParseError {
        let has_return = got == Token::Invalid && self.lexer.cursor.found().contains(&b'\r');
        self.lexer.cursor.unexpected(if has_return { "unexpected carriage return" } else { expectation }, got)
    }
}

impl Line {
    fn clear(&mut self) {
        self.name = None;
        self.timestamp = None;
        self.start_timestamp = None;
        self.labels.clear();
        self.exemplars.clear();
        self.exemplar_labels.clear();
    }
}

#[cfg(test)]
mod tests;
