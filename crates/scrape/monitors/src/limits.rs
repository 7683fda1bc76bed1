//! Limits for targets and samples, and how histograms and protocols are chosen.

use crate::context::Context;
use crate::json::object;
use crate::output::{Section, Shown};
use crate::values::{ByteSize, Quantity};

object! {
    /// Limits of a job, or of all.
    pub(crate) struct Limits {
        samples: Option<i64> = "sampleLimit",
        targets: Option<i64> = "targetLimit",
        labels: Option<i64> = "labelLimit",
        label_name_length: Option<i64> = "labelNameLengthLimit",
        label_value_length: Option<i64> = "labelValueLengthLimit",
        dropped_targets: Option<i64> = "keepDroppedTargets",
        /// Whether each scrape adds series that show how close the target is to its limits.
        has_extra_metrics: Option<bool> = "extraScrapeMetrics",
    }
}

/// A limit: its key, since when Prometheus has it, its value, and the value that the Prometheus resource enforces.
type Limit = (&'static str, [u64; 3], Option<i64>, Option<i64>);

impl Limits {
    fn list(&self, context: &Context<'_>) -> [Limit; 6] {
        let enforced = &context.prometheus.spec.enforced;
        [
            ("sample_limit", [0, 0, 0], self.samples, enforced.samples),
            ("target_limit", [2, 21, 0], self.targets, enforced.targets),
            ("label_limit", [2, 27, 0], self.labels, enforced.labels),
            ("label_name_length_limit", [2, 27, 0], self.label_name_length, enforced.label_name_length),
            ("label_value_length_limit", [2, 27, 0], self.label_value_length, enforced.label_value_length),
            ("keep_dropped_targets", [2, 47, 0], self.dropped_targets, enforced.dropped_targets),
        ]
    }

    /// Adds the limits of a job. Without its own ones, the global ones hold.
    pub(crate) fn write(&self, section: &mut Section, context: &Context<'_>) {
        let has_global_limits = context.since(GLOBAL_LIMITS);
        for (key, since, own, enforced) in self.list(context) {
            let limit = match (given(own), given(enforced)) {
                (_, None) => own,
                (None, Some(_)) if has_global_limits => None,
                (None, enforced) => enforced,
                (Some(own), Some(enforced)) => Some(own.min(enforced)),
            };
            section.put_if(context.since(since), key, limit);
        }
        self.write_extra_metrics(section, context);
    }

    /// Adds these limits as those of all jobs.
    pub(crate) fn write_global(&self, section: &mut Section, context: &Context<'_>) {
        for (key, since, own, enforced) in self.list(context) {
            let positive = |limit: Option<i64>| limit.filter(|limit| *limit > 0);
            let limit = positive(own).into_iter().chain(positive(enforced)).min();
            section.put_if(context.since(since.max(GLOBAL_LIMITS)), key, limit);
        }
        self.write_extra_metrics(section, context);
    }

    fn write_extra_metrics(&self, section: &mut Section, context: &Context<'_>) {
        section.put_if(context.since([3, 10, 0]), "extra_scrape_metrics", self.has_extra_metrics);
    }
}

/// Since when there are limits for all jobs.
const GLOBAL_LIMITS: [u64; 3] = [2, 45, 0];

/// A limit that is not 0, which means that there is none.
fn given(limit: Option<i64>) -> Option<i64> {
    limit.filter(|limit| *limit != 0)
}

/// Adds the limit for the size of a response: the lower one of that of the job and the enforced one.
pub(crate) fn write_body_size(own: Option<&ByteSize>, section: &mut Section, context: &Context<'_>) {
    let enforced = Some(&context.prometheus.spec.enforced_body_size_limit).filter(|size| !size.is_empty());
    let own = own.filter(|size| !size.is_empty());
    let limit = match (own, enforced) {
        (Some(own), Some(enforced)) if own.order(enforced).is_gt() => Some(enforced),
        (own, enforced) => own.or(enforced),
    };
    section.put_if(context.since([2, 28, 0]), "body_size_limit", limit);
}

object! {
    /// How histograms are scraped.
    pub(crate) struct Histograms {
        native: Option<bool> = "scrapeNativeHistograms",
        classic: Option<bool> = "scrapeClassicHistograms",
        bucket_limit: Option<i64> = "nativeHistogramBucketLimit",
        min_bucket_factor: Option<Quantity> = "nativeHistogramMinBucketFactor",
        convert_classic: Option<bool> = "convertClassicHistogramsToNHCB",
    }
}

impl Histograms {
    pub(crate) fn write(&self, section: &mut Section, context: &Context<'_>) {
        let is_current = context.version.major() >= 3;
        let classic = if is_current { "always_scrape_classic_histograms" } else { "scrape_classic_histograms" };
        section.put_if(context.since([3, 8, 0]), "scrape_native_histograms", self.native);
        section.put_if(context.since([2, 45, 0]), "native_histogram_bucket_limit", self.bucket_limit);
        section.put_if(context.since([2, 50, 0]), "native_histogram_min_bucket_factor", self.min_bucket_factor);
        section.put_if(is_current || context.since([2, 45, 0]), classic, self.classic);
        section.put_if(context.since([3, 0, 0]), "convert_classic_histograms_to_nhcb", self.convert_classic);
    }
}

object! {
    /// The formats of a response.
    pub(crate) struct Protocols {
        accepted: Vec<String> = "scrapeProtocols",
        fallback: Option<String> = "fallbackScrapeProtocol",
    }
}

impl Protocols {
    /// Adds the formats; `fallback` is that of the scrape class.
    pub(crate) fn write(&self, fallback: Option<&String>, section: &mut Section, context: &Context<'_>) {
        write_accepted(&self.accepted, section, context);
        section.put_if(context.since([3, 0, 0]), "fallback_scrape_protocol", self.fallback.as_ref().or(fallback));
    }
}

/// Adds the accepted formats, if any are given, without those that this version of Prometheus does not know.
pub(crate) fn write_accepted(protocols: &[String], section: &mut Section, context: &Context<'_>) {
    let is_known = |name: &&String| *name != "PrometheusText1.0.0" || context.version.is_since_candidate_of([3, 0, 0]);
    let known: Vec<_> = protocols.iter().filter(is_known).map(Shown::output).collect();
    section.put_if(context.since([2, 49, 0]), "scrape_protocols", (!protocols.is_empty()).then_some(known));
}
