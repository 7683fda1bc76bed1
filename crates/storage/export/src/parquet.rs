//! A Parquet file with one row for each sample.

use std::io::Write;
use std::sync::Arc;

use go_compat::format_float_json;
use model::{Histogram, Labels, METRIC_NAME, Value};
use parquet::basic::{Compression, Encoding, ZstdLevel};
use parquet::column::writer::ColumnWriterImpl;
use parquet::data_type::{ByteArray, ByteArrayType, DataType, DoubleType, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::{SerializedFileWriter, SerializedRowGroupWriter};
use parquet::schema::parser::parse_message_type;
use serde_json::json;
use series::Samples;

use crate::export::Sink;
use crate::{Export, ExportError, Summary};

const SCHEMA: &str = "message samples {
    required binary metric (STRING);
    required binary labels (JSON);
    required int64 timestamp (TIMESTAMP(MILLIS, true));
    optional double value;
    optional binary histogram (JSON);
}";
/// The memory at which a row group ends: about a million floats.
const GROUP_BYTES: usize = if cfg!(test) { 4 << 10 } else { 20 << 20 };
/// The memory of a row without its texts, and of a text without its bytes.
const ROW_BYTES: usize = 20;
const TEXT_BYTES: usize = 64;
/// How many equal texts are passed to the encoder at once.
const REPEATS: usize = 1024;

type Output = Box<dyn Write + Send>;

impl Export {
    /// Writes floats and native histograms as rows, sorted by day, series and time. Staleness markers are left out, since they would
    /// look like NaN.
    ///
    /// # Errors
    /// If the storage can't be read, or the output can't be written. The file then lacks its footer.
    pub async fn to_parquet(&self, output: Output) -> Result<Summary, ExportError> {
        let properties = WriterProperties::builder()
            .set_compression(Compression::ZSTD(ZstdLevel::try_new(3)?))
            .set_column_dictionary_enabled("timestamp".into(), false)
            .set_column_encoding("timestamp".into(), Encoding::DELTA_BINARY_PACKED)
            .set_column_dictionary_enabled("value".into(), false)
            .set_column_dictionary_enabled("histogram".into(), false)
            .build();
        let writer = SerializedFileWriter::new(output, Arc::new(parse_message_type(SCHEMA)?), Arc::new(properties))?;
        let mut table = Table { writer, rows: Rows::default(), summary: Summary::default() };
        for (at, day) in self.days.iter().enumerate() {
            let mut fed = self.feed(table, self.matchers(), *day).await?;
            // Readers skip row groups by their minimum and maximum, so none spans two days.
            table = self.cpu.run(move || fed.end_group().map(|()| fed)).await?;
            self.report_day(at, table.summary);
        }
        let finishing = self.cpu.run(move || {
            table.writer.into_inner()?.flush()?;
            Ok(table.summary)
        });
        finishing.await
    }
}

struct Table {
    writer: SerializedFileWriter<Output>,
    rows: Rows,
    summary: Summary,
}

/// The rows of a row group.
#[derive(Default)]
struct Rows {
    /// The metric and the labels of each series, and the number of its rows.
    series: Vec<([ByteArray; 2], usize)>,
    times: Vec<i64>,
    /// The definition levels of `value`: 1 for a row with a float, 0 for one with a histogram.
    has_float: Vec<i16>,
    floats: Vec<f64>,
    histograms: Vec<ByteArray>,
    text_bytes: usize,
}

impl Rows {
    fn text(&mut self, text: String) -> ByteArray {
        self.text_bytes += text.len() + TEXT_BYTES;
        text.into_bytes().into()
    }
}

impl Sink for Table {
    fn summary(&mut self) -> &mut Summary {
        &mut self.summary
    }

    fn add(&mut self, labels: &Labels, samples: &Samples) -> Result<(), ExportError> {
        let rows = &mut self.rows;
        let before = self.summary.samples;
        for sample in samples.iter() {
            if sample.value.is_stale() {
                self.summary.omitted_markers += 1;
                continue;
            }
            self.summary.samples += 1;
            rows.times.push(sample.timestamp.as_ms());
            rows.has_float.push(matches!(sample.value, Value::Float(_)).into());
            match sample.value {
                Value::Float(value) => rows.floats.push(value),
                Value::Histogram(histogram) => {
                    let text = rows.text(histogram_json(&histogram));
                    rows.histograms.push(text);
                }
            }
        }
        let others: serde_json::Value = labels.iter().filter(|(name, _)| *name != METRIC_NAME).collect();
        let texts = [rows.text(labels.metric().to_owned()), rows.text(others.to_string())];
        rows.series.push((texts, (self.summary.samples - before) as usize));
        if rows.times.len() * ROW_BYTES + rows.text_bytes >= GROUP_BYTES {
            self.end_group()?;
        }
        Ok(())
    }
}

impl Table {
    fn end_group(&mut self) -> Result<(), ExportError> {
        let rows = std::mem::take(&mut self.rows);
        if rows.times.is_empty() {
            return Ok(());
        }
        let mut group = self.writer.next_row_group()?;
        for text in 0..2 {
            next_column::<ByteArrayType>(&mut group, |column| {
                let mut written = 0;
                for (texts, count) in rows.series.iter().filter(|(_, count)| *count > 0) {
                    let repeated = vec![texts[text].clone(); REPEATS.min(*count)];
                    for start in (0..*count).step_by(REPEATS) {
                        written += column.write_batch(&repeated[..REPEATS.min(count - start)], None, None)?;
                    }
                }
                Ok(written)
            })?;
        }
        let has_histogram: Vec<i16> = rows.has_float.iter().map(|level| 1 - level).collect();
        next_column::<Int64Type>(&mut group, |it| it.write_batch(&rows.times, None, None))?;
        next_column::<DoubleType>(&mut group, |it| it.write_batch(&rows.floats, Some(&rows.has_float), None))?;
        next_column::<ByteArrayType>(&mut group, |it| it.write_batch(&rows.histograms, Some(&has_histogram), None))?;
        group.close()?;
        Ok(())
    }
}

fn next_column<T: DataType>(
    group: &mut SerializedRowGroupWriter<'_, Output>,
    write: impl FnOnce(&mut ColumnWriterImpl<'_, T>) -> Result<usize, ParquetError>,
) -> Result<(), ParquetError> {
    let mut column = group.next_column()?.expect("the schema has the column");
    write(column.typed::<T>())?;
    column.close()
}

/// A histogram as the HTTP API writes it. Its numbers are strings, because JSON has no infinity.
fn histogram_json(histogram: &Histogram) -> String {
    let buckets = histogram.buckets().filter(|bucket| bucket.count != 0.0).map(|bucket| {
        let bounds = match (bucket.includes_lower, bucket.includes_upper) {
            (false, true) => 0,
            (true, false) => 1,
            (false, false) => 2,
            (true, true) => 3,
        };
        let [lower, upper, count] = [bucket.lower, bucket.upper, bucket.count].map(format_float_json);
        json!([bounds, lower, upper, count])
    });
    let [count, sum] = [histogram.count, histogram.sum].map(format_float_json);
    format!(r#"{{"count":"{count}","sum":"{sum}","buckets":{}}}"#, buckets.collect::<serde_json::Value>())
}
