//! OTLP metrics, converted like in Prometheus 3.17.

mod histograms;
mod json;
mod labels;
mod messages;
mod names;
mod points;
mod streams;
mod target_info;
mod values;

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use prost::Message;

use crate::footprint::footprint;
use crate::{Compression, Faults, Received, Refusal, RequestMemory};
use messages::{ExportRequest, ExportResponse, PartialSuccess};
use names::Naming;
use points::Converter;

/// How OTLP metrics become series: the section `otlp` of Prometheus' configuration, and flags.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OtlpSettings {
    /// Whether metrics get suffixes for their unit and type.
    pub adds_suffixes: bool,
    /// Whether names keep all their characters.
    pub allows_utf8: bool,
    /// The resource attributes that become labels of all series.
    pub promoted: Promoted,
    /// The label that names sites. A resource attribute that becomes this label is promoted whatever `promoted` says.
    pub site_label: Option<String>,
    /// Whether `target_info` also has the attributes that become `job` and `instance`.
    pub keeps_identifying_attributes: bool,
    /// Whether histograms with explicit buckets become native histograms.
    pub converts_histograms: bool,
    /// Whether the name, the version and the attributes of a scope become labels.
    pub promotes_scope: bool,
    /// Whether a label that starts with one underscore gets `key` in front.
    pub prefixes_underscores: bool,
    /// Whether consecutive underscores are kept in labels.
    pub keeps_underscores: bool,
    /// What is done with delta temporality.
    pub deltas: Deltas,
    /// Whether series get labels for their type and unit.
    pub adds_types: bool,
    /// The lookback of queries, which decides how often `target_info` is repeated.
    pub lookback: Duration,
}

/// What is done with metrics that have delta temporality.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Deltas {
    /// They are errors.
    #[default]
    Refused,
    /// They are stored as they are.
    Stored,
    /// The shard of each series adds them up, and stores them like cumulative ones.
    Summed,
}

/// Resource attributes that become labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Promoted {
    /// These.
    Only(BTreeSet<String>),
    /// All but these.
    AllBut(BTreeSet<String>),
}

impl Default for Promoted {
    fn default() -> Self {
        Self::Only(BTreeSet::new())
    }
}

/// The encoding of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OtlpEncoding {
    /// Protobuf.
    Protobuf,
    /// JSON.
    Json,
}

/// Reads an export request, and adds its series to `received`.
///
/// # Errors
/// If it is no such request, or too large.
pub fn read_otlp(
    body: Bytes,
    encoding: OtlpEncoding,
    compression: Compression,
    settings: &OtlpSettings,
    received: &mut Received,
    memory: &mut RequestMemory,
) -> Result<(), Refusal> {
    let body = compression.decompress(body, memory)?;
    let request = match encoding {
        OtlpEncoding::Protobuf => {
            memory.grow(body.len() as u64 + footprint(&body, &messages::EXPORT))?;
            ExportRequest::decode(body).map_err(Refusal::invalid)?
        }
        OtlpEncoding::Json => {
            memory.grow(body.len() as u64 + messages::json_footprint(&body))?;
            let request = serde_json::from_slice::<Option<ExportRequest>>(&body);
            request.map_err(Refusal::invalid)?.unwrap_or_default()
        }
    };
    Converter::new(settings, received, memory).convert(&request)
}

/// The response to an export request in protobuf, which reports a partial success if there are faults.
pub fn otlp_response(rejected_samples: u64, faults: &Faults) -> Vec<u8> {
    // Samples stand in for data points. With 0, the message would be only a warning.
    let partial =
        || PartialSuccess { rejected_data_points: rejected_samples.max(1), error_message: faults.to_string() };
    ExportResponse { partial_success: (!faults.is_empty()).then(partial) }.encode_to_vec()
}

impl OtlpSettings {
    fn naming(&self) -> Naming {
        Naming {
            adds_suffixes: self.adds_suffixes,
            allows_utf8: self.allows_utf8,
            prefixes_underscores: self.prefixes_underscores,
            keeps_underscores: self.keeps_underscores,
        }
    }
}

#[cfg(test)]
mod tests;
