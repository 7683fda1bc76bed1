//! Successful responses.

use std::convert::Infallible;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use engine::{Annotation, Severity};
use futures::StreamExt;
use http::header;
use series::Charge;
use stdx::Account;

use crate::json::{Json, ToJson};

/// The approximate size of the pieces of a response. Writing one takes well under a millisecond.
const PIECE_BYTES: usize = 64 << 10;
/// The maximum number of annotations of each kind; the number of omitted ones is added at the end.
const MAX_ANNOTATIONS: usize = 10;

/// Data that is written incrementally, so that a response of a gigabyte is never in memory as text.
pub(crate) trait Pieces: Send + 'static {
    /// Writes some of the remaining data, a few kilobytes. Returns whether there is more.
    fn write_next(&mut self, json: &mut Json) -> bool;
}

/// The warnings and infos of a response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Annotations {
    warnings: Vec<String>,
    infos: Vec<String>,
}

impl Annotations {
    /// The annotations of a query.
    pub(crate) fn new(collected: Vec<Annotation>) -> Self {
        let mut annotations = Self::default();
        for annotation in collected {
            match annotation.severity {
                Severity::Warning => annotations.warnings.push(annotation.text),
                Severity::Info => annotations.infos.push(annotation.text),
            }
        }
        annotations
    }

    pub(crate) fn warn(&mut self, warning: impl Into<String>) {
        self.warnings.push(warning.into());
    }

    /// Adds an info before the others, so that it is not among those that a long list omits.
    pub(crate) fn inform_first(&mut self, info: String) {
        self.infos.insert(0, info);
    }

    /// Warns that the results are truncated.
    pub(crate) fn warn_truncated(&mut self) {
        self.warn("results truncated due to limit");
    }

    /// Writes the members that follow the data of a response.
    fn write(&self, json: &mut Json) {
        for (key, kind, annotations) in [("warnings", "warning", &self.warnings), ("infos", "info", &self.infos)] {
            if annotations.is_empty() {
                continue;
            }
            json.key(key).open_array();
            for annotation in annotations.iter().take(MAX_ANNOTATIONS) {
                json.text(annotation);
            }
            if let Some(more) = annotations.len().checked_sub(MAX_ANNOTATIONS).filter(|more| *more > 0) {
                json.text(&format!("{more} more {kind} annotations omitted"));
            }
            json.close_array();
        }
    }
}

/// A response with small data.
pub(crate) fn success(data: impl ToJson) -> Response {
    success_with(data, &Annotations::default())
}

/// A response with small data and annotations.
pub(crate) fn success_with(data: impl ToJson, annotations: &Annotations) -> Response {
    let mut json = begin();
    data.write(&mut json);
    end(&mut json, annotations);
    respond(Body::from(json.into_bytes()))
}

/// A response with data that may be large, written piece by piece as the client reads it.
///
/// The data is freed with the last piece, or when the client disconnects.
pub(crate) fn success_in_pieces(data: impl Pieces, annotations: Annotations) -> Response {
    let mut writing = Writing { json: begin(), data: Some(data), annotations };
    respond(body_in_pieces(move || writing.next_piece()))
}

/// A body whose pieces are produced by `next_piece` as the client reads them. Each should take less than a millisecond.
pub(crate) fn body_in_pieces(mut next_piece: impl FnMut() -> Option<Vec<u8>> + Send + 'static) -> Body {
    let first = next_piece().unwrap_or_default();
    let Some(second) = next_piece() else {
        // The whole body, whose length is known.
        return Body::from(first);
    };
    let rest = futures::stream::unfold(next_piece, |mut next_piece| async move {
        // Yields to other tasks: a fast client could otherwise occupy the thread for the whole response.
        tokio::task::yield_now().await;
        Account::run_short(move || next_piece().map(|piece| (piece, next_piece))).await
    });
    // Compression polls a body again after its end.
    let pieces = futures::stream::iter([first, second]).chain(rest).fuse();
    Body::from_stream(pieces.map(Ok::<_, Infallible>))
}

/// A response that keeps a value until its body is sent or dropped.
pub(crate) fn holding(response: Response, value: impl Send + 'static) -> Response {
    // Unlike other adapters, this one keeps the length of a body.
    let keep = move |error| {
        let _until_the_body_ends = &value;
        error
    };
    response.map(|body| Body::new(http_body_util::BodyExt::map_err(body, keep)))
}

/// A response in progress.
struct Writing<P> {
    json: Json,
    /// `None` after the last piece.
    data: Option<P>,
    annotations: Annotations,
}

impl<P: Pieces> Writing<P> {
    fn next_piece(&mut self) -> Option<Vec<u8>> {
        while self.json.len() < PIECE_BYTES {
            let data = self.data.as_mut()?;
            if !data.write_next(&mut self.json) {
                self.data = None;
                end(&mut self.json, &self.annotations);
                break;
            }
        }
        Some(self.json.take())
    }
}

/// A list of values that may be long.
pub(crate) struct List<T> {
    values: std::vec::IntoIter<T>,
    is_open: bool,
    /// The budget charge of the values.
    _charge: Option<Charge>,
}

impl<T> List<T> {
    pub(crate) fn new(values: Vec<T>) -> Self {
        Self { values: values.into_iter(), is_open: false, _charge: None }
    }

    /// A list whose charge is released when it is written.
    pub(crate) fn charged(values: Vec<T>, charge: Charge) -> Self {
        Self { _charge: Some(charge), ..Self::new(values) }
    }
}

impl<T: ToJson + Send + 'static> Pieces for List<T> {
    fn write_next(&mut self, json: &mut Json) -> bool {
        if !std::mem::replace(&mut self.is_open, true) {
            json.open_array();
        }
        let Some(value) = self.values.next() else {
            json.close_array();
            return false;
        };
        value.write(json);
        true
    }
}

/// Writes the start of a response, up to its data.
fn begin() -> Json {
    let mut json = Json::new();
    json.open_object();
    json.member("status", "success");
    json.key("data");
    json
}

fn end(json: &mut Json, annotations: &Annotations) {
    annotations.write(json);
    json.close_object();
}

fn respond(body: Body) -> Response {
    ([(header::CONTENT_TYPE, "application/json")], body).into_response()
}

/// A configuration as text.
pub(crate) struct Yaml(pub(crate) String);

impl ToJson for Yaml {
    fn write(&self, json: &mut Json) {
        json.object(|json| json.member("yaml", &self.0));
    }
}

#[cfg(test)]
mod tests {
    use futures::executor::block_on;
    use http_body_util::BodyExt;

    use super::*;

    fn body(response: Response) -> String {
        let bytes = block_on(response.into_body().collect()).unwrap().to_bytes();
        String::from_utf8(bytes.to_vec()).unwrap()
    }

    #[test]
    fn annotations_beyond_ten_are_counted() {
        let texts: Vec<_> = (0..10).map(|number| format!("\"{number}\"")).collect();
        let annotation = |number| Annotation { severity: Severity::Info, text: format!("{number}") };
        let mut annotations = Annotations::new((0..12).map(annotation).collect());
        annotations.warn_truncated();
        let expected = format!(
            r#"{{"status":"success","data":[true],"warnings":["results truncated due to limit"],"infos":[{},"2 more info annotations omitted"]}}"#,
            texts.join(",")
        );
        assert_eq!(body(success_in_pieces(List::new(vec![true]), annotations)), expected);
    }

    #[test]
    fn pieces_form_one_response() {
        for count in [0, 1, 10, 100_000] {
            let expected = format!(r#"{{"status":"success","data":[{}]}}"#, vec!["7"; count].join(","));
            assert_eq!(body(success_in_pieces(List::new(vec![7i64; count]), Annotations::default())), expected);
        }
    }
}
