//! Generates requests of Pushgateway's API.

mod protobuf;

use base64::Engine;
use base64::engine::general_purpose::{URL_SAFE, URL_SAFE_NO_PAD};

use super::Expected::{self, Accepted, AsUsual, Refused, Same};
use super::{Dice, Push};
use crate::Request;

pub(super) const ODDITIES: &[(&str, Expected)] = &[
    ("indented lines", Same),
    ("blanks between the parts", Same),
    ("comments and empty lines", Same),
    ("types in capitals", Same),
    ("a comma after the last label", Same),
    ("labels of the group", Same),
    ("families that are interleaved", Same),
    ("no bucket for +Inf", Same),
    ("no sum", Same),
    ("no count", Same),
    ("an unusual bound", Same),
    ("an unusual help", Same),
    ("a type without samples", Same),
    ("an invalid type", Same),
    ("an invalid value", Same),
    ("invalid labels", Same),
    ("an invalid name", Same),
    ("an invalid bound", Same),
    ("a repeated series", Same),
    ("a timestamp", Same),
    ("the time of the push", Same),
    ("an empty body", Same),
    ("an unusual path", Same),
    ("an invalid path", Same),
    ("another content type", Same),
    ("an encoding that is none", Same),
    ("protobuf", Same),
    ("both kinds of buckets", Same),
    ("protobuf that is cut short", Same),
    ("CRLF", AsUsual),
    ("a byte order mark", AsUsual),
    ("no line break at the end", AsUsual),
    ("blanks after a value", AsUsual),
    ("gzip", AsUsual),
    ("gzip in capitals", AsUsual),
    ("snappy", AsUsual),
    ("a late or second type", Accepted),
    ("gzip that is cut short", Refused),
    // It can't be parsed here, so it sets no time of a failure.
    ("a negative timestamp", Refused),
    // After such a push, all scrapes of Pushgateway fail.
    ("a path that is not UTF-8", Refused),
];

const KINDS: [&str; 6] = ["", "untyped", "gauge", "counter", "histogram", "summary"];
const LABELS: [&str; 4] = ["a", "_b", "code2", "instance"];
const LABEL_VALUES: [&str; 8] = ["x", "", "a b", r#"\"q\""#, r"C:\\dir", r"a\nb", "größe", "{a=1,}#"];
const VALUES: [&str; 12] = ["1", "-1.5", "1e3", "+2", ".5", "5.", "1E-9", "NaN", "+Inf", "-Inf", "inf", "007"];

/// A few pushes to one group. Only the last one is odd.
pub(super) fn generate(dice: &mut Dice) -> Vec<Push> {
    let path = path(dice);
    let mut pushes = Vec::new();
    // An unusual path may name another group, and only Pushgateway refuses a series that two groups have.
    let earlier_count = if dice.has("an unusual path") { 0 } else { dice.below(3) };
    for _ in 0..earlier_count {
        let method = dice.pick(&["PUT", "POST", "POST", "DELETE"]);
        let lines = if method == "DELETE" { Vec::new() } else { families(dice, false) };
        pushes.push(Push {
            request: Request::new(method, &path),
            body: lines.iter().flat_map(|line| [line.as_str(), "\n"]).collect::<String>().into(),
        });
    }
    let unusual = ["/", "/a/", "/a/1/a/2", "/job/other", "/a/b%2Fc/d", "/a/b+c%20d", "/a@base64/YQ===", "?a=b"];
    let invalid = ["/a", "/a-b/c", "/__a/b", "/9/b", "/a@base64/!", "/a@base64/YQ+/"];
    let not_text = dice.odd("a path that is not UTF-8", &["/a@base64/_w", "/a/%ff"]);
    let end = dice
        .odd("an unusual path", &unusual)
        .or(dice.odd("an invalid path", &invalid))
        .or(not_text)
        .unwrap_or_default();
    let mut request = Request::new(dice.pick(&["PUT", "POST"]), &format!("{path}{end}"));
    let body = if ["protobuf", "both kinds of buckets", "protobuf that is cut short"].iter().any(|it| dice.has(it)) {
        request = request.with("Content-Type", dice.pick(&protobuf::CONTENT_TYPES));
        protobuf::generate(dice)
    } else {
        text(dice).into_bytes()
    };
    let types = ["text/plain; version=0.0.4", "application/json", "application/openmetrics-text; version=1.0.0", ";"];
    request
        .headers
        .extend(dice.odd("another content type", &types).map(|it| ("Content-Type".to_owned(), it.to_owned())));
    let (body, encoding) = dice.compress(body);
    request.headers.extend(encoding.map(|it| ("Content-Encoding".to_owned(), it.to_owned())));
    pushes.push(Push { request, body });
    pushes
}

fn path(dice: &mut Dice) -> String {
    let job = format!("{}{}", dice.name.clone(), dice.pick(&["", "-backup", "/var/tmp", "ü"]));
    let labels: Vec<_> = dice
        .some(&["instance", "zone"], 0)
        .into_iter()
        .map(|name| (name, dice.pick(&["a", "db-1:9100", "", "a/b?"])))
        .collect();
    let pairs = [("job", job.as_str())].into_iter().chain(labels).map(|(name, value)| match value {
        "" => format!("/{name}@base64/="),
        _ if value.contains('/') || dice.one_in(4) => {
            format!("/{name}@base64/{}", if dice.one_in(2) { URL_SAFE } else { URL_SAFE_NO_PAD }.encode(value))
        }
        _ => format!("/{name}/{}", crate::request::escaped(value)),
    });
    format!("/metrics{}", pairs.collect::<String>())
}

/// The text of the last push.
fn text(dice: &mut Dice) -> String {
    let mut lines = families(dice, true);
    let name = format!("{}_odd", dice.name);
    let of_name = |form: &str| form.replace('@', &name);
    let forms: [(&str, &[&str]); 17] = [
        (
            "comments and empty lines",
            &["", " \t", "#", "# a comment", "#TYPEWRITER", "# EOF", "# HELP", "# TYPE", "# UNIT @ s", "# type @ x"],
        ),
        ("labels of the group", &["@{job=\"other\"} 1", "@{zone=\"other\",instance=\"other\"} 1", "@{job=\"\"} 1"]),
        (
            "families that are interleaved",
            &[
                "@{a=\"1\"} 1\n@2 2\n@{a=\"2\"} 3",
                "# TYPE @ histogram\n# TYPE @2 gauge\n@_sum 1\n@2 2\n@_bucket{le=\"1\"} 2\n@_count 3",
            ],
        ),
        (
            "an unusual bound",
            &[
                "# TYPE @ histogram\n@_bucket{le=\"1e3\"} 1\n@_bucket{le=\"Inf\"} 1\n@_sum 1\n@_count 1",
                "# TYPE @ summary\n@{quantile=\".50\"} 1\n@_sum 1\n@_count 1",
                "@{le=\"1\",quantile=\"x\"} 1",
            ],
        ),
        (
            "an unusual help",
            &[
                "# HELP @\n@ 1",
                "# HELP @ a\\\\b\\n \"c\"\n@ 1",
                "@ 1\n# HELP @ Late.",
                "#HELP\t@\tTabs.\n@ 1",
                "# HELP @ \n@ 1",
            ],
        ),
        ("a type without samples", &["# TYPE @ gauge", "# HELP @ None.", "# TYPE @ histogram", "# TYPE @"]),
        (
            "a late or second type",
            &[
                "@ 1\n# TYPE @ gauge",
                "# TYPE @ gauge\n# TYPE @ counter\n@ 1",
                "# TYPE @ gauge\n@{a=\"1\"} 1\n# TYPE @ gauge\n@{a=\"2\"} 1",
            ],
        ),
        ("an invalid type", &["# TYPE @ float\n@ 1", "# TYPE @ info\n@ 1", "# TYPE @ gauge counter\n@ 1"]),
        (
            "an invalid value",
            &["@", "@ ", "@ one", "@ 1,5", "@ 0x1p3", "@ 1_000", "@ \"1\"", "@ 1 2 3", "@ 1e999", "@{a=\"b\"}"],
        ),
        (
            "invalid labels",
            &[
                "@{a} 1",
                "@{a=b} 1",
                "@{a='b'} 1",
                "@{a=\"b} 1",
                "@{a=\"1\",a=\"2\"} 1",
                "@{,} 1",
                "@{9=\"b\"} 1",
                "@{a-b=\"c\"} 1",
                "@{__name__=\"b\"} 1",
                "@{a=\"b\";c=\"d\"} 1",
            ],
        ),
        ("an invalid name", &["9@ 1", "@-a 1", "@.a 1", "{a=\"@\"} 1", "@ü 1"]),
        ("an invalid bound", &["# TYPE @ histogram\n@_bucket{le=\"x\"} 1", "# TYPE @ summary\n@{quantile=\"x\"} 1"]),
        (
            "a repeated series",
            &["@ 1\n@ 1", "@{a=\"1\",b=\"2\"} 1\n@{b=\"2\",a=\"1\"} 2", "@{job=\"a\"} 1\n@{job=\"b\"} 2"],
        ),
        ("a timestamp", &["@ 1 1700000000000", "@ 1 0", "@ 1 1.5"]),
        ("a negative timestamp", &["@ 1 -1"]),
        (
            "the time of the push",
            &["push_time_seconds 1", "# TYPE push_failure_time_seconds gauge\npush_failure_time_seconds 0"],
        ),
        ("a comma after the last label", &["@{a=\"b\",} 1", "@{a=\"b\" , } 1", "@{} 1", "@{ } 1"]),
    ];
    lines.extend(forms.iter().filter_map(|(oddity, forms)| dice.odd(oddity, forms)).map(of_name));
    let mut text = dice.odd("a byte order mark", &["\u{feff}"]).unwrap_or_default().to_owned();
    for line in lines.iter().filter(|_| !dice.has("an empty body")).collect::<Vec<_>>() {
        text += dice.odd("indented lines", &["", " ", "\t", "    "]).unwrap_or_default();
        text += line;
        text += dice.odd("blanks after a value", &[" ", "\t"]).or(dice.odd("CRLF", &["\r"])).unwrap_or_default();
        text += "\n";
    }
    if dice.has("no line break at the end") {
        text.pop();
    }
    text
}

/// The lines of some families. A name has the same type in all pushes.
fn families(dice: &mut Dice, may_be_odd: bool) -> Vec<String> {
    let has = |dice: &Dice, oddity| may_be_odd && dice.has(oddity);
    let missing = [("no bucket for +Inf", "+Inf"), ("no sum", "_sum"), ("no count", "_count")];
    let missing = missing.into_iter().find(|(oddity, _)| has(dice, oddity)).map(|(_, part)| part);
    let blank = dice.odd("blanks between the parts", &[" ", "\t", " \t "]).filter(|_| may_be_odd).unwrap_or_default();
    let mut lines = Vec::new();
    for kind in dice.some(if missing.is_some() { &KINDS[4..] } else { &KINDS }, 1) {
        let name = format!("{}:{kind}_x", dice.name);
        lines.extend(dice.one_in(2).then(|| format!("#{blank} HELP {blank}{name} {blank}Some help.")));
        let written = if has(dice, "types in capitals") { kind.to_uppercase() } else { kind.to_owned() };
        lines.extend((!kind.is_empty()).then(|| format!("#{blank} TYPE {blank}{name} {blank}{written}")));
        for number in 0..1 + dice.below(2) {
            let mut labels: Vec<(&str, String)> =
                dice.some(&LABELS, 0).into_iter().map(|it| (it, dice.pick(&LABEL_VALUES).to_owned())).collect();
            labels.extend((number > 0).then(|| ("number", number.to_string())));
            let value = dice.pick(&VALUES);
            let parts: &[(&str, (&str, &str), &str)] = match kind {
                "histogram" => &[
                    ("_bucket", ("le", "0.5"), "1"),
                    ("_bucket", ("le", "10"), "2"),
                    ("_bucket", ("le", "+Inf"), "4"),
                    ("_sum", ("", ""), value),
                    ("_count", ("", ""), "4"),
                ],
                "summary" => &[
                    ("", ("quantile", "0.5"), value),
                    ("", ("quantile", "1"), "7"),
                    ("_sum", ("", ""), "2.5"),
                    ("_count", ("", ""), "3"),
                ],
                _ => &[("", ("", ""), value)],
            };
            for (suffix, own, value) in
                parts.iter().filter(|(suffix, (_, bound), _)| missing.is_none_or(|it| it != *suffix && it != *bound))
            {
                let all = labels
                    .iter()
                    .map(|(name, value)| (*name, value.as_str()))
                    .chain([*own])
                    .filter(|(name, _)| !name.is_empty());
                let all: Vec<String> =
                    all.map(|(name, value)| format!("{blank}{name}{blank}={blank}\"{value}\"{blank}")).collect();
                let braces = if all.is_empty() { String::new() } else { format!("{blank}{{{}}}", all.join(",")) };
                lines.push(format!("{name}{suffix}{braces} {blank}{value}"));
            }
        }
    }
    lines
}
