//! The memory of one request.

use series::{Budget, Charge};

use crate::{Received, Refusal};

/// The maximum memory for the decoded form of a request, and for its texts.
pub(crate) const MAX_MEMORY_BYTES: u64 = 256 << 20;
/// How many bytes of texts are converted before they are charged.
const CHARGE_STEP_BYTES: u64 = 1 << 20;

/// The memory that a request takes, which is charged until this value is dropped.
///
/// A sender repeats a request that is refused as [`Refusal::Busy`], so that refusal is only for requests that an idle process has
/// room for. A request that runs out of memory while it expands is therefore measured to its end, without keeping the result.
#[derive(Debug)]
pub struct RequestMemory {
    charge: Charge,
    /// The most that the request can get, if it is the only one.
    limit_bytes: u64,
    /// What the request needs so far. It exceeds the charge once the budget has had no room.
    needed_bytes: u64,
    /// The part of `needed_bytes` that is for the texts of [`Received`].
    text_bytes: u64,
}

impl RequestMemory {
    /// Begins a request. `budget` is the part of the memory for pushes that its tenant may use.
    pub fn new(budget: &Budget) -> Self {
        Self { charge: budget.empty_charge(), limit_bytes: budget.limit(), needed_bytes: 0, text_bytes: 0 }
    }

    /// Begins a request that has only the limits of a single request, for tests.
    pub fn unlimited() -> Self {
        Self::new(&Budget::unlimited())
    }

    /// The number of bytes charged.
    pub fn bytes(&self) -> u64 {
        self.charge.bytes()
    }

    /// Charges further bytes.
    ///
    /// # Errors
    /// If the request needs too much, always or at the moment.
    pub fn grow(&mut self, bytes: u64) -> Result<(), Refusal> {
        check_part(bytes)?;
        self.try_grow(bytes);
        self.check()
    }

    /// Adds bytes to what the request needs, and returns whether everything is charged. If not, [`Self::check`] fails from now on.
    pub(crate) fn try_grow(&mut self, bytes: u64) -> bool {
        let had_room = self.has_room();
        self.needed_bytes = self.needed_bytes.saturating_add(bytes);
        had_room && self.charge.grow(bytes, String::new).is_ok()
    }

    /// Charges the texts of a request up to this total size.
    ///
    /// # Errors
    /// If the request needs too much, always or at the moment.
    pub(crate) fn cover_texts(&mut self, total_bytes: u64) -> Result<(), Refusal> {
        check_part(total_bytes)?;
        self.try_cover_texts(total_bytes);
        self.check()
    }

    /// Charges the texts that have been converted, in steps, and returns whether there is room for more. Without room, it discards
    /// the series and the metadata. The caller goes on, and gets the refusal from [`Self::cover_texts`] at the end.
    ///
    /// Series share texts in a request and not in memory, so a small request can need hundreds of megabytes.
    #[inline]
    pub(crate) fn keep_up(&mut self, received: &mut Received) -> bool {
        if received.text_bytes >= self.text_bytes + CHARGE_STEP_BYTES && !self.try_cover_texts(received.text_bytes) {
            received.series = Default::default();
            received.metadata = Vec::new();
        }
        self.has_room()
    }

    /// # Errors
    /// If the request needs too much, always or at the moment.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let Self { needed_bytes, limit_bytes, .. } = self;
        if needed_bytes > limit_bytes {
            return Err(Refusal::TooLarge(format!(
                "the request needs at least {needed_bytes} bytes of memory, and the share of --memory.limit for a tenant's pushes is \
                 {limit_bytes} bytes: send fewer series at a time, or raise --memory.limit"
            )));
        }
        if !self.has_room() {
            return Err(Refusal::Busy("too many requests with samples are being received".to_owned()));
        }
        Ok(())
    }

    fn try_cover_texts(&mut self, total_bytes: u64) -> bool {
        let further_bytes = total_bytes.saturating_sub(self.text_bytes);
        self.text_bytes += further_bytes;
        self.try_grow(further_bytes)
    }

    fn has_room(&self) -> bool {
        self.needed_bytes == self.charge.bytes()
    }
}

/// Checks a part of a request against the limit that holds however much memory the process has.
fn check_part(bytes: u64) -> Result<(), Refusal> {
    if bytes > MAX_MEMORY_BYTES {
        let fault = format!("the request needs {bytes} bytes of memory, {MAX_MEMORY_BYTES} are allowed");
        return Err(Refusal::TooLarge(format!("{fault}: send fewer series at a time")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use bytes::Bytes;
    use model::Timestamp;
    use prompb::{FloatSample, PlainLabel, SymbolMetadata, SymbolRequest, SymbolSeries};
    use prost::Message;
    use prost::encoding::{bytes as field, message};

    use super::*;
    use crate::{Compression, OtlpEncoding, OtlpSettings, Precision, Protocol};

    const LIMIT_BYTES: u64 = 10_000_000;
    /// Each series of a request needs about this much.
    const SERIES_BYTES: usize = 100_000;

    /// Reads a request with a number of series.
    type Read = fn(usize, &mut Received, &mut RequestMemory) -> Result<(), Refusal>;

    fn long_text() -> String {
        "x".repeat(SERIES_BYTES)
    }

    fn remote_write(message: &[u8], received: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        let body = snap::raw::Encoder::new().compress_vec(message).unwrap();
        crate::read_remote_write(&body, false, received, memory)
    }

    fn plain_labels(count: usize, received: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        let mut series = Vec::new();
        // The message and the labels each take half.
        let value = "x".repeat(SERIES_BYTES / 2).into();
        message::encode(1, &PlainLabel { name: "__name__".into(), value }, &mut series);
        message::encode(2, &FloatSample::default(), &mut series);
        let mut request = Vec::new();
        field::encode(1, &series, &mut request);
        remote_write(&request.repeat(count), received, memory)
    }

    /// A request of version 2 with `count` metrics. Symbol 2 is the long text.
    fn symbols(count: usize, further_labels: &[u32], help: u32) -> Vec<u8> {
        let names = (0..count).map(|number| format!("m{number}"));
        let texts = ["", "__name__", &long_text(), "long"].map(str::to_owned).into_iter().chain(names);
        let series = (0..count as u32).map(|number| SymbolSeries {
            labels: [&[1, 4 + number], further_labels].concat(),
            samples: vec![FloatSample::default()],
            metadata: Some(SymbolMetadata { help, ..Default::default() }),
            ..Default::default()
        });
        SymbolRequest { symbols: texts.map(Bytes::from).collect(), series: series.collect() }.encode_to_vec()
    }

    fn shared_label(count: usize, received: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        remote_write(&symbols(count, &[3, 2], 0), received, memory)
    }

    fn shared_help(count: usize, received: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        remote_write(&symbols(count, &[], 2), received, memory)
    }

    fn otlp(resources: &str, received: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        let body = format!(r#"{{"resourceMetrics":[{resources}]}}"#).into();
        crate::read_otlp(body, OtlpEncoding::Json, Compression::None, &OtlpSettings::default(), received, memory)
    }

    fn shared_attribute(count: usize, received: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        let bounds = Vec::from_iter(0..count);
        let attribute = format!(r#"{{"key":"long","value":{{"stringValue":"{}"}}}}"#, long_text());
        let point = format!(r#"{{"attributes":[{attribute}],"explicitBounds":{bounds:?},"bucketCounts":{bounds:?}}}"#);
        let metric = format!(r#"{{"name":"h","histogram":{{"aggregationTemporality":2,"dataPoints":[{point}]}}}}"#);
        otlp(&format!(r#"{{"scopeMetrics":[{{"metrics":[{metric}]}}]}}"#), received, memory)
    }

    /// Each resource gets a thousand samples of `target_info`.
    fn long_spans(count: usize, received: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        let metric = r#"{"name":"g","gauge":{"dataPoints":[{"timeUnixNano":"0"},{"timeUnixNano":"9000000000"}]}}"#;
        let resource = |number| {
            let attributes =
                ["service.name", "a"].map(|key| format!(r#"{{"key":"{key}","value":{{"stringValue":"{number}"}}}}"#));
            let attributes = attributes.join(",");
            format!(r#"{{"resource":{{"attributes":[{attributes}]}},"scopeMetrics":[{{"metrics":[{metric}]}}]}}"#)
        };
        otlp(&Vec::from_iter((0..count).map(resource)).join(","), received, memory)
    }

    fn shared_tag(count: usize, received: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        let fields = Vec::from_iter((0..count).map(|number| format!("f{number}=1"))).join(",");
        let body = format!("m,long={} {fields}", long_text()).into();
        crate::read_influx(&body, "", Precision::Unknown, Timestamp(0), received, memory)
    }

    fn group_label(count: usize, _: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        // The labels are charged twice.
        let group = crate::read_group(&format!("job/{}", "x".repeat(SERIES_BYTES / 2)))?;
        let page = String::from_iter((0..count).map(|number| format!("m{{n=\"{number}\"}} 1\n")));
        crate::charge_pushed(page.as_bytes(), "", &group, memory)
    }

    /// Each bucket is completed to four series.
    fn incomplete_histograms(count: usize, _: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        let group = crate::read_group(&format!("job/{}", "x".repeat(SERIES_BYTES / 8)))?;
        let buckets = String::from_iter((0..count).map(|number| format!("h_bucket{{n=\"{number}\",le=\"1\"}} 1\n")));
        crate::charge_pushed(format!("# TYPE h histogram\n{buckets}").as_bytes(), "", &group, memory)
    }

    fn short_families(count: usize, _: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        let page = String::from_iter((0..count * 160).map(|number| format!("m{number} 1\n")));
        crate::charge_pushed(page.as_bytes(), "", &crate::read_group("job/a")?, memory)
    }

    fn gzip(count: usize, _: &mut Received, memory: &mut RequestMemory) -> Result<(), Refusal> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(long_text().as_bytes()).unwrap();
        Compression::Gzip.decompress(encoder.finish().unwrap().repeat(count).into(), memory).map(drop)
    }

    #[test]
    fn only_a_request_that_an_idle_process_has_room_for_is_to_be_repeated() {
        let requests: [(&str, Protocol, Read); 10] = [
            ("plain labels", Protocol::RemoteWrite1, plain_labels),
            ("shared label", Protocol::RemoteWrite2, shared_label),
            ("shared help", Protocol::RemoteWrite2, shared_help),
            ("shared attribute", Protocol::Otlp, shared_attribute),
            ("long spans", Protocol::Otlp, long_spans),
            ("shared tag", Protocol::Influx, shared_tag),
            ("group label", Protocol::Influx, group_label),
            ("incomplete histograms", Protocol::Influx, incomplete_histograms),
            ("short families", Protocol::Influx, short_families),
            ("gzip", Protocol::Influx, gzip),
        ];
        for (name, protocol, read) in requests {
            let beside = |other_bytes: u64, count: usize| {
                let budget = Budget::new(LIMIT_BYTES);
                let _others = budget.charge(other_bytes, String::new).unwrap();
                let mut received = Received::new(protocol, Timestamp(0), false);
                let outcome = read(count, &mut received, &mut RequestMemory::new(&budget));
                let kept = received.series.iter().count().max(received.metadata.len());
                assert!(count < 100 || kept < 100, "{name}: {kept} series are kept without memory for them");
                outcome
            };
            assert_eq!(beside(0, 60), Ok(()), "{name}");
            assert!(matches!(beside(7_000_000, 60), Err(Refusal::Busy(_))), "{name}");
            for other_bytes in [0, 7_000_000] {
                let Err(Refusal::TooLarge(fault)) = beside(other_bytes, 300) else { panic!("{name}, {other_bytes}") };
                assert!(fault.contains("--memory.limit for a tenant's pushes is 10000000 bytes"), "{name}: {fault}");
            }
        }
    }

    #[test]
    fn the_parts_of_a_request_count_together_against_the_memory_of_its_tenant() {
        let whole = Budget::new(100);
        let _of_others = whole.charge(30, String::new).unwrap();
        let of_tenant = whole.limited_part(75);
        let mut memory = RequestMemory::new(&of_tenant);
        assert_eq!(memory.grow(60), Ok(()));
        assert!(matches!(memory.grow(15), Err(Refusal::Busy(_))));
        assert!(matches!(memory.grow(1), Err(Refusal::TooLarge(fault)) if fault.contains("at least 76 bytes")));
        drop(memory);
        assert_eq!(of_tenant.used(), 0);
    }
}
