//! Search results as lines of JSON.

use axum::response::{IntoResponse, Response};
use http::header;

use super::hits::{Hit, Hits};
use super::metadata::metadata_of;
use super::request::SearchRequest;
use crate::answer::body_in_pieces;
use crate::backend::MetadataByMetric;
use crate::json::Json;

/// Responds with lines of hits, at least one, followed by a line with the status.
///
/// `key` is the JSON name of a hit.
pub(super) fn respond(key: &'static str, hits: Hits, request: &SearchRequest, metadata: MetadataByMetric) -> Response {
    let batch_size = request.batch_size;
    let shows_score = request.shows_score;
    let has_more = hits.has_more;
    let returned = hits.hits.len() as u64;
    let warnings = hits.warnings;
    let mut rest = hits.hits.into_iter();
    let mut is_first = true;
    let mut is_over = false;
    let body = body_in_pieces(move || {
        if is_over {
            return None;
        }
        let batch: Vec<Hit> = rest.by_ref().take(batch_size).collect();
        is_over = batch.is_empty() && !is_first;
        is_first = false;
        if is_over {
            return Some(line(|json| write_end(json, has_more, returned, &warnings)));
        }
        Some(line(|json| {
            json.key("results").open_array();
            for hit in &batch {
                json.object(|json| write_hit(json, key, hit, shows_score, &metadata));
            }
            json.close_array();
        }))
    });
    ([(header::CONTENT_TYPE, "application/x-ndjson; charset=utf-8")], body).into_response()
}

/// A line with an object whose members are written by `write`.
fn line(write: impl FnOnce(&mut Json)) -> Vec<u8> {
    let mut json = Json::new();
    json.object(write);
    let mut line = json.into_bytes();
    line.push(b'\n');
    line
}

fn write_hit(json: &mut Json, key: &'static str, hit: &Hit, shows_score: bool, metadata: &MetadataByMetric) {
    json.member(key, &hit.text);
    if shows_score {
        json.member("score", hit.score);
    }
    let Some(metadata) = metadata_of(metadata, &hit.text) else { return };
    json.member("type", metadata.metric_type.as_str());
    for (key, text) in [("help", &metadata.help), ("unit", &metadata.unit)] {
        if !text.is_empty() {
            json.member(key, &**text);
        }
    }
}

fn write_end(json: &mut Json, has_more: bool, returned: u64, warnings: &[String]) {
    json.member("status", "success");
    json.member("has_more", has_more);
    json.member("returned", returned);
    if !warnings.is_empty() {
        json.key("warnings").list(warnings);
    }
}
