//! Lines in logfmt, with the keys of Prometheus.

use std::fmt;

use tracing::Event;
use tracing_subscriber::Registry;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, FormattedFields};

use super::fields::{Fields, Value};

pub(super) struct Logfmt;

impl<'a> FormatFields<'a> for Logfmt {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'a>, fields: R) -> fmt::Result {
        writer.write_str(&Fields::of(fields).pairs)
    }
}

impl FormatEvent<Registry, Self> for Logfmt {
    fn format_event(
        &self,
        context: &FmtContext<'_, Registry, Self>,
        mut writer: Writer<'_>,
        line: &Event<'_>,
    ) -> fmt::Result {
        let Fields { message, pairs } = Fields::of(line);
        let about = line.metadata();
        writer.write_str("time=")?;
        SystemTime.format_time(&mut writer)?;
        write!(writer, " level={} source={} msg={}{pairs}", about.level(), Value(about.target()), Value(&message))?;
        for span in context.event_scope().into_iter().flatten() {
            if let Some(pairs) = span.extensions().get::<FormattedFields<Self>>() {
                writer.write_str(pairs)?;
            }
        }
        writeln!(writer)
    }
}
