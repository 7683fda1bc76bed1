//! OpenMetrics text, as `promtool tsdb create-blocks-from openmetrics` reads it.

use std::io::Write;
use std::sync::Arc;

use go_compat::{format_float_g, push_float_json};
use model::{Labels, METRIC_NAME, Matcher, TimeRange, is_legacy_label_name, is_legacy_metric_name, is_stale};
use series::{LabelQuery, Samples, Texts};

use crate::export::Sink;
use crate::{Export, ExportError, Progress, Summary};

const BUFFER_BYTES: usize = 256 << 10;

impl Export {
    /// Writes the floats as text. The format has neither native histograms nor staleness markers.
    ///
    /// It demands that the lines of a metric are together, and those of a series. So each metric is read on its own, over all days.
    ///
    /// # Errors
    /// If the storage can't be read, or the output can't be written. The text then lacks its last line, `# EOF`.
    pub async fn to_openmetrics(&self, output: Box<dyn Write + Send>) -> Result<Summary, ExportError> {
        let mut text = Text { output, buffer: Vec::new(), family: String::new(), summary: Summary::default() };
        if let Some(range) = self.days.iter().copied().reduce(TimeRange::union) {
            let selectors = self.matchers();
            let mut names = Vec::new();
            for matchers in &selectors {
                let query =
                    LabelQuery { matchers: matchers.clone(), range, limit: 0, budget: series::Budget::unlimited() };
                names.push(self.storage.label_values(METRIC_NAME, query).await?);
            }
            let names = Texts::union(names, 0);
            for (at, name) in names.iter().enumerate() {
                let of_metric = |matchers: &Arc<[Matcher]>| {
                    matchers.iter().cloned().chain([Matcher::equal(METRIC_NAME, name)]).collect()
                };
                text = self.feed(text, selectors.iter().map(of_metric).collect(), range).await?;
                let samples = text.summary.samples;
                (self.on_progress)(Progress { done: at + 1, total: names.len(), unit: "metrics", samples });
            }
        }
        self.cpu.run(move || text.finish()).await
    }
}

struct Text {
    output: Box<dyn Write + Send>,
    buffer: Vec<u8>,
    /// The metric of the last line.
    family: String,
    summary: Summary,
}

impl Text {
    fn finish(mut self) -> Result<Summary, ExportError> {
        self.buffer.extend_from_slice(b"# EOF\n");
        self.output.write_all(&self.buffer)?;
        self.output.flush()?;
        Ok(self.summary)
    }
}

impl Sink for Text {
    fn summary(&mut self) -> &mut Summary {
        &mut self.summary
    }

    fn add(&mut self, labels: &Labels, samples: &Samples) -> Result<(), ExportError> {
        let histogram_markers = samples.histograms.iter().filter(|histogram| is_stale(histogram.sum)).count();
        let float_markers = samples.floats.iter().filter(|value| is_stale(**value)).count();
        self.summary.omitted_histograms += (samples.histograms.len() - histogram_markers) as u64;
        self.summary.omitted_markers += (histogram_markers + float_markers) as u64;
        self.summary.samples += (samples.floats.len() - float_markers) as u64;
        if samples.floats.len() > float_markers && self.family != labels.metric() {
            self.family = labels.metric().to_owned();
            let name = if is_legacy_metric_name(&self.family) { self.family.clone() } else { quoted(&self.family) };
            // With a type, readers would expect other series in the family, and normalize the labels `le` and `quantile`.
            writeln!(self.buffer, "# TYPE {name} unknown")?;
        }
        let series = series_text(labels);
        for (time_ms, value) in samples.float_times.iter().zip(&samples.floats).filter(|(_, it)| !is_stale(**it)) {
            self.buffer.extend_from_slice(series.as_bytes());
            self.buffer.push(b' ');
            if value.is_finite() {
                push_float_json(&mut self.buffer, *value);
            } else {
                self.buffer.extend_from_slice(format_float_g(*value).as_bytes());
            }
            end_line(&mut self.buffer, *time_ms);
            if self.buffer.len() >= BUFFER_BYTES {
                self.output.write_all(&self.buffer)?;
                self.buffer.clear();
            }
        }
        Ok(())
    }
}

/// Appends a time in seconds, and the line break.
///
/// Prometheus multiplies the time by 1000 and truncates the product, which for some times is just below the right millisecond. These
/// get another tenth of a millisecond, which readers that round also drop.
fn end_line(bytes: &mut Vec<u8>, time_ms: i64) {
    bytes.extend_from_slice(if time_ms < 0 { b" -" } else { b" " });
    let ms = time_ms.unsigned_abs();
    bytes.extend_from_slice(itoa::Buffer::new().format(ms / 1000).as_bytes());
    if !ms.is_multiple_of(1000) {
        bytes.push(b'.');
        bytes.extend([100, 10, 1].map(|unit| b'0' + (ms / unit % 10) as u8));
        if (ms as f64 / 1000.0 * 1000.0) < ms as f64 {
            bytes.push(b'1');
        }
    }
    bytes.push(b'\n');
}

/// The name and the labels. Names with other than the traditional characters are quoted, as Prometheus 3 reads them.
fn series_text(labels: &Labels) -> String {
    let metric = labels.metric();
    let (before, inside) = if is_legacy_metric_name(metric) { (metric, None) } else { ("", Some(quoted(metric))) };
    let pairs = labels.iter().filter(|(name, _)| *name != METRIC_NAME).map(|(name, value)| {
        let name = if is_legacy_label_name(name) { name.to_owned() } else { quoted(name) };
        format!("{name}={}", quoted(value))
    });
    let inside: Vec<String> = inside.into_iter().chain(pairs).collect();
    if inside.is_empty() { before.to_owned() } else { format!("{before}{{{}}}", inside.join(",")) }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}
