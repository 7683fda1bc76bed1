//! The endpoints below `/api/v1`, with their parameters and responses.

/// An endpoint.
pub(super) struct Endpoint {
    pub(super) path: &'static str,
    pub(super) methods: &'static [Method],
    pub(super) summary: &'static str,
    /// The parameters specific to this endpoint.
    parameters: &'static [Parameter],
    /// The parameters shared with other endpoints.
    shared: &'static [Parameter],
    pub(super) answer: Body,
}

impl Endpoint {
    /// All parameters.
    pub(super) fn parameters(&self) -> impl Iterator<Item = &'static Parameter> + Clone {
        self.parameters.iter().chain(self.shared)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    Get,
    Post,
    Put,
    Delete,
}

impl Method {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Post => "post",
            Self::Put => "put",
            Self::Delete => "delete",
        }
    }
}

/// The body of a successful response.
#[derive(Clone, Copy)]
pub(super) enum Body {
    /// The usual JSON, with this description of its data.
    Json(&'static str),
    /// No content.
    Nothing(&'static str),
    /// Another content type.
    Other { media_type: &'static str, description: &'static str },
}

/// A parameter.
#[derive(Clone, Copy)]
pub(super) struct Parameter {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) place: Place,
    pub(super) required: bool,
    pub(super) description: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Path,
    /// The URL, or a form.
    Query,
}

/// The type of a parameter.
#[derive(Clone, Copy)]
pub(super) enum Kind {
    Text,
    /// One or more strings.
    Texts,
    Integer,
    Bool,
    Time,
    Duration,
}

use Kind::{Bool, Duration, Integer, Text, Texts, Time};
use Method::{Delete, Get, Post, Put};

const fn may(name: &'static str, kind: Kind, description: &'static str) -> Parameter {
    Parameter { name, kind, place: Place::Query, required: false, description }
}

const fn must(name: &'static str, kind: Kind, description: &'static str) -> Parameter {
    Parameter { required: true, ..may(name, kind, description) }
}

const fn get(
    path: &'static str,
    summary: &'static str,
    parameters: &'static [Parameter],
    data: &'static str,
) -> Endpoint {
    Endpoint { path, methods: &[Get], summary, parameters, shared: &[], answer: Body::Json(data) }
}

const fn get_or_post(
    path: &'static str,
    summary: &'static str,
    parameters: &'static [Parameter],
    data: &'static str,
) -> Endpoint {
    Endpoint { methods: &[Get, Post], ..get(path, summary, parameters, data) }
}

const fn search(path: &'static str, summary: &'static str, parameters: &'static [Parameter]) -> Endpoint {
    let answer = Body::Other {
        media_type: "application/x-ndjson",
        description: "Lines with batches of results, followed by a line with the status of the search.",
    };
    Endpoint { path, methods: &[Get, Post], summary, parameters, shared: SEARCHING, answer }
}

const fn admin(path: &'static str, summary: &'static str, parameters: &'static [Parameter]) -> Endpoint {
    Endpoint { path, methods: &[Post, Put], summary, parameters, shared: &[], answer: Body::Nothing("Done.") }
}

const fn delete(path: &'static str, summary: &'static str, done: &'static str) -> Endpoint {
    Endpoint { path, methods: &[Delete], summary, parameters: ID, shared: &[], answer: Body::Nothing(done) }
}

const ID: &[Parameter] =
    &[Parameter { name: "id", kind: Text, place: Place::Path, required: true, description: "Its id." }];
const START: Parameter = may("start", Time, "The beginning of the range, inclusive.");
const END: Parameter = may("end", Time, "The end of the range, inclusive.");
const MATCH: Parameter = may("match[]", Texts, "Series selectors. The results of several selectors are merged.");
const LIMIT: Parameter = may("limit", Integer, "The maximum number of results; 0 means no limit.");
const QUERY: Parameter = must("query", Text, "A PromQL expression.");
const TIMEOUT: Parameter = may("timeout", Duration, "The evaluation timeout, which is capped by the server's flag.");
const LOOKBACK: Parameter = may("lookback_delta", Duration, "The lookback delta: the maximum age of samples.");
const STATS: Parameter = may("stats", Text, "Whether to include query statistics: true or all.");
const READS: Parameter = may("reads", Bool, "Whether to include the time waited for each shard and for blocks.");
const UNLISTED: Parameter =
    may("unlisted", Bool, "Whether to leave it out of the slowest queries and the use of metrics.");
const COLUMNS: Parameter = may("columns", Bool, "Whether series may have a column with a number for each step.");
const FIRST_STEP: Parameter = must("start", Time, "The start of the range, inclusive.");
const LAST_STEP: Parameter = must("end", Time, "The end of the range, inclusive.");
const STEP: Parameter = must("step", Duration, "The query resolution step width.");
const SCRAPE_POOL: Parameter = must("scrapePool", Text, "The name of a scrape pool.");
const METRIC: Parameter = may("metric", Text, "A metric name; by default, all metrics are included.");
const METADATA_LIMIT: Parameter = may("limit", Integer, "The maximum number of results; negative means no limit.");

/// The parameters of every query if costs are limited. Otherwise they have no effect.
const COSTS: &[Parameter] = &[
    may("cost", Bool, "Whether to include the estimated and the actual cost."),
    may("max_series", Integer, "The maximum number of series read, up to the server's limit."),
    may("max_samples_read", Integer, "The maximum number of samples read, up to the server's limit."),
    may("max_query_duration", Duration, "The maximum duration of the query, up to the server's limit."),
];

/// The parameters of every search.
const SEARCHING: &[Parameter] = &[
    MATCH,
    may("search[]", Texts, "Search terms, at least one of which must match."),
    may("fuzz_threshold", Integer, "The minimum similarity, from 0 to 100."),
    may("fuzz_alg", Text, "The similarity algorithm: subsequence or jarowinkler."),
    may("case_sensitive", Bool, "Whether the search is case sensitive."),
    may("sort_by", Text, "The sort key: alpha or score."),
    may("sort_dir", Text, "The sort direction: asc or dsc."),
    may("include_score", Bool, "Whether to include the scores."),
    START,
    END,
    LIMIT,
    may("batch_size", Integer, "The number of results per line, at most 1000."),
];

/// The endpoints, in the order of the router.
pub(super) const ENDPOINTS: &[Endpoint] = &[
    Endpoint {
        shared: COSTS,
        ..get_or_post(
            "/query",
            "Evaluate an instant query.",
            &[
                QUERY,
                may("time", Time, "The evaluation time; by default, the current time."),
                TIMEOUT,
                LIMIT,
                LOOKBACK,
                STATS,
                UNLISTED,
            ],
            "The result type and the result.",
        )
    },
    Endpoint {
        shared: COSTS,
        ..get_or_post(
            "/query_range",
            "Evaluate a range query.",
            &[QUERY, FIRST_STEP, LAST_STEP, STEP, TIMEOUT, LIMIT, LOOKBACK, STATS, UNLISTED, READS],
            "The result type, which is matrix, and the result.",
        )
    },
    get_or_post(
        "/query_exemplars",
        "Exemplars of the series that an expression selects.",
        &[QUERY, START, END],
        "Exemplars by series.",
    ),
    get_or_post("/format_query", "Format an expression.", &[QUERY], "The formatted expression."),
    get_or_post("/parse_query", "Parse an expression.", &[QUERY], "The syntax tree."),
    get_or_post("/labels", "List label names.", &[START, END, MATCH, LIMIT], "The sorted names."),
    get(
        "/label/{name}/values",
        "List the values of a label.",
        &[
            Parameter {
                place: Place::Path,
                ..must("name", Text, "The label name, which may be escaped unless it is a legacy name.")
            },
            START,
            END,
            MATCH,
            LIMIT,
        ],
        "The sorted values.",
    ),
    get_or_post(
        "/series",
        "List series.",
        &[Parameter { required: true, ..MATCH }, START, END, LIMIT],
        "The label sets.",
    ),
    search(
        "/search/metric_names",
        "Search metric names, if the server has this enabled.",
        &[may("include_metadata", Bool, "Whether to include the type and help of the metrics.")],
    ),
    search("/search/label_names", "Search label names, if the server has this enabled.", &[]),
    search(
        "/search/label_values",
        "Search label values, if the server has this enabled.",
        &[must("label", Text, "The label.")],
    ),
    get(
        "/metadata",
        "Types, help texts and units of metrics.",
        &[METADATA_LIMIT, may("limit_per_metric", Integer, "The maximum number of entries per metric."), METRIC],
        "The metadata of each metric.",
    ),
    get(
        "/targets",
        "Targets.",
        &[
            may("state", Text, "The target state: active, dropped or any."),
            may("scrapePool", Text, "The name of a scrape pool."),
            may("scope", Text, "process: only targets scraped by this process."),
            may("owners", Bool, "Whether to include the ring and the scraper of each target."),
        ],
        "Active and dropped targets.",
    ),
    get(
        "/targets/metadata",
        "List the metadata that targets expose.",
        &[
            may("match_target", Text, "A selector for the labels of targets."),
            METRIC,
            METADATA_LIMIT,
            may("scope", Text, "process: only targets scraped by this process."),
        ],
        "The metadata by target and metric.",
    ),
    get(
        "/targets/relabel_steps",
        "Apply the relabelling rules of a scrape pool to a label set.",
        &[SCRAPE_POOL, must("labels", Text, "The labels, as a JSON object.")],
        "The rules, each with the resulting labels.",
    ),
    get("/scrape_pools", "List the scrape pools.", &[], "The sorted names."),
    get(
        "/scrape_pools/config",
        "Get the configuration of a scrape pool.",
        &[SCRAPE_POOL],
        "The configuration as YAML.",
    ),
    Endpoint {
        path: "/read",
        methods: &[Post],
        summary: "Read samples with the remote read protocol. The body is a Snappy-compressed message.",
        parameters: &[],
        shared: &[],
        answer: Body::Other { media_type: "application/x-protobuf", description: "Samples, or a stream of chunks." },
    },
    Endpoint {
        path: "/write",
        methods: &[Post],
        summary: "Store samples with the remote write protocol, if the server has this enabled. The body is a Snappy-compressed message.",
        parameters: &[],
        shared: &[],
        answer: Body::Nothing("All samples are stored."),
    },
    Endpoint {
        path: "/otlp/v1/metrics",
        methods: &[Post],
        summary: "Store metrics of OpenTelemetry, if the server has this enabled. The body is protobuf or JSON.",
        parameters: &[],
        shared: &[],
        answer: Body::Nothing("All samples are stored."),
    },
    get(
        "/rules",
        "Rule groups.",
        &[
            may("type", Text, "The rule type: alert or record."),
            may("rule_name[]", Texts, "Rule names."),
            may("rule_group[]", Texts, "Rule group names."),
            may("file[]", Texts, "Rule file names."),
            MATCH,
            may("exclude_alerts", Bool, "Whether to omit active alerts."),
            may("lint", Bool, "Whether to include warnings about rules."),
            may("group_limit", Integer, "The maximum number of groups per page."),
            may("group_next_token", Text, "The token for the next page."),
        ],
        "The rule groups with their rules.",
    ),
    get(
        "/rules/objects",
        "Get the PrometheusRule objects that this scraper offers to rulers.",
        &[may("known", Text, "The hash of the objects that the client has.")],
        "The objects, unless they are unchanged.",
    ),
    get("/alerts", "Active alerts.", &[], "The alerts."),
    get("/alertmanagers", "List the Alertmanagers that receive alerts.", &[], "Active and dropped Alertmanagers."),
    get(
        "/alertmanagers/alerts",
        "List the alerts of Alertmanager.",
        &[],
        "The answer of the first Alertmanager that can be reached.",
    ),
    get(
        "/alertmanagers/delivery",
        "Ask each Alertmanager what it does with an alert.",
        &[must("labels", Text, "All labels of the alert, in braces.")],
        "For each Alertmanager: whether and when it received the alert, what mutes it, and its routes.",
    ),
    get("/features", "List the features of the server.", &[], "Whether each feature is enabled, by category."),
    get(
        "/status/config",
        "Get the configuration.",
        &[],
        "The configuration as YAML, with defaults and without secrets.",
    ),
    get("/status/flags", "Get the command-line flags.", &[], "The values by name."),
    get("/status/runtimeinfo", "Get runtime information.", &[], "The runtime information."),
    get("/status/buildinfo", "Get build information.", &[], "The versions of the API and the build."),
    get(
        "/status/cluster",
        "Get the state of the cluster: nodes, shards and leaders.",
        &[],
        "The state of the cluster.",
    ),
    get("/status/blocks", "Sum up the blocks in the bucket.", &[], "Blocks, bytes and samples by period of time."),
    get("/status/queries", "List the queries of this process.", &[], "Those that run, and the slowest ones."),
    get(
        "/status/metric_usage",
        "List the metrics that were queried.",
        &[],
        "The number of queries of this process, and the time of the last one, by metric.",
    ),
    get(
        "/status/self_metrics",
        "Get the metrics of this process.",
        &[may("metric_name_pattern", Text, "An anchored regular expression for metric names.")],
        "Metric families in the JSON format of io.prometheus.client.",
    ),
    get(
        "/status/tsdb",
        "Get cardinality statistics.",
        &[
            may("limit", Integer, "The number of entries per list, from 1 to 10000."),
            may("match[]", Text, "A selector of the series that are counted."),
            may("time", Time, "Count series with samples in the three hours before this time."),
        ],
        "Counts, largest first.",
    ),
    get(
        "/status/tsdb/blocks",
        "List the blocks of this process. There are none, since blocks are stored in the bucket.",
        &[],
        "An empty list.",
    ),
    Endpoint {
        path: "/openapi.yaml",
        methods: &[Get],
        summary: "This description.",
        parameters: &[may("openapi_version", Text, "3.1 or 3.2.")],
        shared: &[],
        answer: Body::Other { media_type: "application/yaml", description: "The description." },
    },
    get(
        "/status/walreplay",
        "Get the progress of the WAL replay.",
        &[],
        "The first, the last and the current segment.",
    ),
    get("/notifications", "List notifications for operators.", &[], "The notifications."),
    Endpoint {
        path: "/notifications/live",
        methods: &[Get],
        summary: "Subscribe to notifications. No subscriptions are accepted.",
        parameters: &[],
        shared: &[],
        answer: Body::Nothing("The limit of subscribers is reached."),
    },
    Endpoint {
        shared: COSTS,
        ..get_or_post(
            "/query_cost",
            "Estimate the cost of an instant query, if the server has this enabled.",
            &[
                QUERY,
                may("time", Time, "The evaluation time; by default, the current time."),
                TIMEOUT,
                LIMIT,
                LOOKBACK,
                STATS,
            ],
            "The estimated numbers of series and samples read.",
        )
    },
    Endpoint {
        shared: COSTS,
        ..get_or_post(
            "/query_range_cost",
            "Estimate the cost of a range query, if the server has this enabled.",
            &[QUERY, FIRST_STEP, LAST_STEP, STEP, TIMEOUT, LIMIT, LOOKBACK, STATS, READS, COLUMNS],
            "The estimated numbers of series and samples read.",
        )
    },
    Endpoint {
        path: "/alertmanagers/silences",
        methods: &[Get, Post],
        summary: "List the silences of Alertmanager, or create one from a JSON body.",
        parameters: &[],
        shared: &[],
        answer: Body::Json("The answer of the first Alertmanager that can be reached."),
    },
    delete("/alertmanagers/silences/{id}", "End a silence.", "The silence has expired."),
    get_or_post(
        "/alertmanagers/schedules",
        "List the schedules of weekly silences, or add one from a JSON body.",
        &[],
        "The schedules, or the id of the new one.",
    ),
    delete("/alertmanagers/schedules/{id}", "Remove a schedule.", "It is removed, and its silences have expired."),
    Endpoint {
        path: "/rules/backfill",
        methods: &[Post],
        summary: "Evaluate recording rules over the past, for about ten seconds.",
        parameters: &[
            must("record", Text, "The recorded metric."),
            must("start", Time, "The start of the range."),
            may("end", Time, "The end of the range; now by default."),
        ],
        shared: &[],
        answer: Body::Json("The number of samples, and the start for the next request unless the range is complete."),
    },
    Endpoint {
        path: "/links",
        methods: &[Post],
        summary: "Create a short link.",
        parameters: &[must("target", Text, "A web page with its parameters.")],
        shared: &[],
        answer: Body::Json("The path of the link."),
    },
    delete("/status/queries/{id}", "Cancel a query.", "The query is canceled."),
    admin(
        "/admin/tsdb/delete_series",
        "Delete series. Not enabled.",
        &[Parameter { required: true, ..MATCH }, START, END],
    ),
    admin("/admin/tsdb/clean_tombstones", "Remove deleted data from disk. Not enabled.", &[]),
    admin(
        "/admin/tsdb/snapshot",
        "Create a snapshot of all data. Not enabled.",
        &[may("skip_head", Bool, "Whether to omit the head.")],
    ),
    get("/metrics", "List groups of pushed metrics, if the server has this enabled.", &[], "The groups."),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn all_routes_are_described() {
        let methods_of = |endpoint: &Endpoint| endpoint.methods.iter().map(|method| method.as_str()).collect();
        let described: BTreeMap<&str, Vec<&str>> = ENDPOINTS.iter().map(|it| (it.path, methods_of(it))).collect();
        let routes = crate::routes::of_api();
        assert!(described.len() > 30);
        assert_eq!(described, routes.iter().map(|route| (route.path.as_str(), route.methods())).collect());
    }
}
