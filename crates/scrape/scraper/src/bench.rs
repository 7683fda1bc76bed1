//! Access to internals for benchmarks. Nothing else may use it.

use std::sync::Arc;
use std::time::Duration;

use exposition::{Format, Options};
use model::{Labels, RingName, TargetId, TenantId, Timestamp};
use proto::entry::Record;
use row_writer::{Header, Shipment, Stamp};
use series_filter::SeriesFilter;

use crate::filters::TargetFilter;
use crate::job::Job;
use crate::memory::Charge;
use crate::page::{Page, Pages, Report, Tools};
use crate::target::Target;

/// A target whose pages are converted to records, as in scrape loops.
pub struct Pipeline {
    job: Job,
    target: Target,
    format: Format,
    pages: Pages,
    tools: Tools,
    tick_ms: i64,
    /// The bytes that the last page was charged for parsing and encoding.
    charged_bytes: u64,
}

impl Pipeline {
    /// A target that was never scraped.
    pub fn new() -> Self {
        let target = Target {
            id: TargetId(7),
            tenant: TenantId::default(),
            labels: Labels::from_pairs([("job", "node"), ("instance", "10.1.2.3:9100")]),
            discovered: Labels::empty(),
            url: String::new(),
            unix_socket: None,
            interval: Duration::from_secs(15),
            timeout: Duration::from_secs(10),
            options: Options::default(),
        };
        Self {
            job: Job::new("node"),
            target,
            format: Format::Text,
            pages: Pages::default(),
            tools: Tools::new(1),
            tick_ms: 0,
            charged_bytes: 0,
        }
    }

    /// Forces the full parser for the next page.
    pub fn forget_shape(&mut self) {
        self.pages.forget_shape();
    }

    /// The bytes that the last page was charged for parsing and encoding.
    pub fn charged_bytes(&self) -> u64 {
        self.charged_bytes
    }

    /// The bytes that the target is charged between scrapes. The buffers that targets share are freed.
    pub fn kept_bytes(&mut self) -> usize {
        self.tools = Tools::new(1);
        self.pages.size_bytes()
    }

    /// Sets the filter of the target's tenant.
    pub fn set_filter(&mut self, filter: Option<Arc<SeriesFilter>>) {
        self.pages.set_filter(filter.map(|filter| TargetFilter {
            filter,
            site_label: "cluster".into(),
            now: Timestamp(0),
        }));
    }

    /// Sets the format of the following pages.
    pub fn set_format(&mut self, format: Format) {
        self.format = format;
    }

    /// The records of a page, as they are handed to the distributor. They count as stored.
    pub fn records(&mut self, body: &[u8]) -> Vec<Record> {
        self.tick_ms += 15_000;
        let stamp = Stamp { tick_ms: self.tick_ms, timestamp_ms: self.tick_ms, wall_ms: self.tick_ms };
        let page = Page { body, format: self.format, job: &self.job, target: &self.target };
        let report = |counts, health| Report {
            health,
            duration_seconds: 0.012_345,
            counts,
            timeout_seconds: 10.0,
            sample_limit: 0,
            body_size: body.len() as i64,
        };
        let mut charge = Charge::unlimited();
        let rows = self.pages.rows(page, stamp, &mut self.tools, &mut charge, report).parts;
        self.charged_bytes = charge.peak();
        let header = Header {
            ring: RingName::default(),
            feature_level: 0,
            tenant: TenantId::default(),
            target: self.target.id,
            owner_epoch: 1,
            interval_ms: 15_000,
            failed_without_lease: false,
            site: None,
            writer: 0,
            stamp,
        };
        let records = Shipment::rows(&header, rows).into_iter().map(|shipment| {
            let (record, shipped) = shipment.into_record();
            self.pages.layouts.on_shipped(&shipped);
            record
        });
        records.collect()
    }
}

impl Default for Pipeline {
    fn default() -> Self {
        Self::new()
    }
}
