use proptest::prelude::*;

use super::*;
use crate::parser::{Format, Parser};

const NATIVE: Options = Options {
    start_timestamps: true,
    ignore_native_histograms: false,
    keep_classic_histograms: false,
    convert_classic_histograms: false,
};

/// The samples of a page, a line each, or the error it ends with.
fn read(page: &str, options: Options) -> Result<Vec<String>, crate::ParseError> {
    let mut parser = Parser::new(page.as_bytes(), Format::OpenMetrics2, options);
    let mut lines = Vec::new();
    while let Some(item) = parser.next()? {
        let Item::Sample(mut sample) = item else { continue };
        sample.series.tell_type_and_unit();
        let value = match &sample.value {
            Value::Float(value) => value.to_string(),
            Value::Histogram(value) => {
                assert_eq!(sample.check_histogram(), Ok(()));
                format!("{:?}{:?} {} {}", value.custom_values, value.positive_buckets, value.count, value.sum)
            }
        };
        let mut line = format!("{} {value}", sample.series.labels());
        line.extend(sample.timestamp.map(|time| format!(" at {time}")));
        line.extend(sample.start_timestamp.map(|time| format!(" since {time}")));
        line.extend(sample.exemplars().map(|exemplar| format!(" # {} {}", exemplar.labels(), exemplar.value)));
        lines.push(line);
    }
    Ok(lines)
}

#[track_caller]
fn check(page: &str, options: Options, expected: &[&str]) {
    let read = read(&format!("{page}\n# EOF\n"), options);
    assert_eq!(read.as_deref(), Ok(&expected.iter().map(|line| (*line).to_owned()).collect::<Vec<_>>()[..]));
}

#[track_caller]
fn check_error(page: &str, expected: &str) {
    let error = read(&format!("{page}\n# EOF\n"), NATIVE).unwrap_err().to_string();
    assert!(error.starts_with(expected), "{error}");
}

#[test]
fn lines_have_timestamps_and_exemplars() {
    check(
        "# TYPE a_total counter\n# UNIT a_total s\na_total{b=\"c\\n\"} 1 2.5 st@1 # {d=\"e\"} 0.5 7 # {\"f.g\"=\"h\"} 2 8\na 2 st@3",
        NATIVE,
        &[
            "a_total{__type__=\"counter\", __unit__=\"s\", b=\"c\\n\"} 1 at 2500 since 1000 # {d=\"e\"} 0.5 # {\"f.g\"=\"h\"} 2",
            "a 2 since 3000",
        ],
    );
    check(
        "# TYPE \"ä.b\" gauge\n{\"ä.b\",\"c.d\"=\"e\"} 1\n# TYPE s stateset\ns{s=\"on\"} 1\n# TYPE i_info info\ni_info 1",
        NATIVE,
        &[
            "{\"ä.b\", __type__=\"gauge\", \"c.d\"=\"e\"} 1",
            "s{__type__=\"stateset\", s=\"on\"} 1",
            "i_info{__type__=\"info\"} 1",
        ],
    );
}

#[test]
fn composite_values_become_samples() {
    check(
        "# TYPE s summary\ns {count:2,sum:3.5,quantile:[0.5:1,1:2.5]} 4\n# TYPE g gaugehistogram\ng {gcount:1,gsum:2,bucket:[+Inf:1]}",
        NATIVE,
        &[
            "s_count{__type__=\"summary\"} 2 at 4000",
            "s_sum{__type__=\"summary\"} 3.5 at 4000",
            "s{__type__=\"summary\", quantile=\"0.5\"} 1 at 4000",
            "s{__type__=\"summary\", quantile=\"1.0\"} 2.5 at 4000",
            "g_gcount{__type__=\"gaugehistogram\"} 1",
            "g_gsum{__type__=\"gaugehistogram\"} 2",
            "g_bucket{__type__=\"gaugehistogram\", le=\"+Inf\"} 1",
        ],
    );
}

const BOTH: &str = "# TYPE h histogram\n\
    h{a=\"b\"} {count:3,sum:6,schema:0,zero_threshold:0,zero_count:1,positive_spans:[0:2],positive_buckets:[1,1],bucket:[1:2,+Inf:3]} \
    st@5 # {c=\"1\"} 0.5 1 # {c=\"2\"} 7 1";

#[test]
fn histograms_are_read_according_to_options() {
    let series = "h{__type__=\"histogram\", a=\"b\"}";
    let native = format!("{series} [][1.0, 1.0] 3 6 since 5000 # {{c=\"1\"}} 0.5 # {{c=\"2\"}} 7");
    let converted = format!("{series} [1.0][2.0, 1.0] 3 6 since 5000 # {{c=\"1\"}} 0.5 # {{c=\"2\"}} 7");
    let classic = [
        "h_count{__type__=\"histogram\", a=\"b\"} 3 since 5000",
        "h_sum{__type__=\"histogram\", a=\"b\"} 6 since 5000",
        "h_bucket{__type__=\"histogram\", a=\"b\", le=\"1.0\"} 2 since 5000 # {c=\"1\"} 0.5",
        "h_bucket{__type__=\"histogram\", a=\"b\", le=\"+Inf\"} 3 since 5000 # {c=\"2\"} 7",
    ];
    let with_classic =
        |first: &str| [&[first], &classic[..]].concat().iter().map(|line| (*line).to_owned()).collect::<Vec<_>>();
    let check = |options: Options, expected: &[String]| {
        check(BOTH, options, &expected.iter().map(String::as_str).collect::<Vec<_>>());
    };
    let ignoring = Options { ignore_native_histograms: true, ..NATIVE };
    check(NATIVE, std::slice::from_ref(&native));
    check(Options { keep_classic_histograms: true, ..NATIVE }, &with_classic(&native));
    check(ignoring, &with_classic("")[1..]);
    let converting = Options { convert_classic_histograms: true, ..ignoring };
    check(converting, std::slice::from_ref(&converted));
    check(Options { keep_classic_histograms: true, ..converting }, &with_classic(&converted));
}

#[test]
fn errors_match_prometheus() {
    for (page, error) in [
        ("a 1\n# EOF\n# TYPE", "unexpected data after # EOF"),
        ("# TYPE a b", "invalid metric type \"b\""),
        ("# TYPE a info", "info metric family name \"a\" must end with _info"),
        ("# UNIT a_info s\n# TYPE a_info info", "info metric \"a_info\" must have an empty unit, got \"s\""),
        ("# HELP a b\r", "unexpected carriage return in HELP: \"b\\r\""),
        ("a 1\r", "strconv.ParseFloat: parsing \"1\\r\": invalid syntax while parsing: \"a 1\\r\""),
        ("a{b=\"c\",\"d\"} 1", "metric name must be the first item in the label set"),
        ("{b=\"c\"} 1", "metric name not set while parsing: \"{b=\\\"c\\\"} 1\""),
        ("{\"\"} 1", "metric name must not be empty"),
        ("# TYPE a counter\na NaN", "counter sample value must not be NaN while parsing: \"a NaN\""),
        ("# TYPE a histogram\na 1", "composite value required for metric type \"histogram\" while parsing: \"a 1\""),
        ("a {count:1}", "composite value not supported for metric type \"unknown\" while parsing: \"a {\""),
        ("# TYPE a stateset\na{b=\"c\"} 1", "stateset sample must have a label matching the metric family name \"a\""),
        ("a 1 2 3", "duplicate timestamp: \"a 1 2 3\""),
        ("a 1 st@2 3", "timestamp must precede start timestamp: \"a 1 st@2 3\""),
        ("a 1 # {} 1", "expected exemplar timestamp, got \"\\n#\" (\"LINEBREAK\")"),
        ("# TYPE a summary\na {count:1,sum:1}", "missing required field: quantile"),
        ("# TYPE a summary\na {count:1,count:1}", "duplicate composite field, got \"count:1\" (\"COMPCOUNT\")"),
        ("# TYPE a summary\na {count:1,}", "unknown composite field, got \"}\\n\" (\"COMPCLOSE\")"),
        ("# TYPE a summary\na {gsum:1}", "unknown composite field, got \"gsum:1\" (\"COMPGSUM\")"),
        (
            "# TYPE a summary\na {count:1,sum:1,quantile:[2:1]}",
            "error parsing summary composite: invalid quantile: quantile must be",
        ),
        (
            "# TYPE a histogram\na {count:1,sum:1,bucket:[1:1]}",
            "error parsing classic histogram composite: classic histogram buckets must include a +Inf threshold",
        ),
        (
            "# TYPE a histogram\na {count:1,sum:1,schema:0,zero_threshold:0,zero_count:0}",
            "error parsing native histogram composite: invalid histogram: 0 observations found in buckets",
        ),
    ] {
        check_error(page, error);
    }
    assert_eq!(read("a 1", NATIVE).unwrap_err().to_string(), "data does not end with # EOF");
}

proptest! {
    #[test]
    fn corrupted_pages_do_not_panic(at in 0..BOTH.len(), with in "[a-z0-9#{}\":=,@\\[\\] \n\0]{0,6}") {
        let mut page = BOTH.to_owned();
        page.replace_range(at..(at + with.len()).min(BOTH.len()), &with);
        let _ = read(&page, NATIVE);
        let _ = read(&page[..at], NATIVE);
    }
}
