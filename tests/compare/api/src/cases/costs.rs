//! Estimates and limits of query costs, which have no effect without the feature `query-cost`.

use super::Cases;

const EXPRESSIONS: [&str; 12] = [
    "1",
    "temp",
    "nat",
    "nothing",
    "temp + on(job, i) temp",
    "rate(req_total[30s])",
    "histogram_count(rate(nat[20s]))",
    "sum(sum_over_time(temp[30s:5s]))",
    "max_over_time(rate(req_total[10s])[20s:10s])",
    "temp[20s]",
    "rate(req_total[30s] smoothed)",
    "temp smoothed",
];

/// Valid and invalid parameters of limits.
const LIMITS: [(&str, &str); 16] = [
    ("cost", "true"),
    ("cost", "x"),
    ("max_series", "0"),
    ("max_series", "1"),
    ("max_series", "1000"),
    ("max_series", "-1"),
    ("max_series", "+1"),
    ("max_series", "1.5"),
    ("max_series", "99999999999999999999"),
    ("max_samples_read", "3"),
    ("max_samples_read", "x"),
    ("max_query_duration", "30s"),
    ("max_query_duration", "1h"),
    ("max_query_duration", "-1"),
    ("max_query_duration", "0"),
    ("max_query_duration", "x"),
];

pub(super) fn add(cases: &mut Cases) {
    let start = cases.before(20);
    let end = cases.before(0);
    for expression in EXPRESSIONS {
        let instant = [("query", expression), ("time", &*end)];
        let range = [("query", expression), ("start", &*start), ("end", &*end), ("step", "10")];
        cases.get("query_cost", &instant);
        cases.get("query_range_cost", &range);
        cases.get("query", &[&instant[..], &[("cost", "true")]].concat());
        cases.get("query_range", &[&range[..], &[("cost", "true")]].concat());
    }
    for limit in LIMITS {
        for path in ["query", "query_cost"] {
            cases.get(path, &[("query", "temp"), ("time", &*end), limit]);
        }
    }
    for parameter in [("stats", "x"), ("limit", "x"), ("timeout", "0"), ("time", "x"), ("query", "temp[")] {
        cases.get("query_cost", &[parameter, ("query", "temp"), ("time", &*end)]);
    }
    cases.get("query_range_cost", &[("query", "temp[5m]"), ("start", &start), ("end", &end), ("step", "10")]);
    cases.get("query_range_cost", &[("query", "temp"), ("start", &end), ("end", &start), ("step", "10")]);
}
