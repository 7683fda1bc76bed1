//! Templates of alerts with the results that Prometheus has for them.

use std::sync::Arc;

use model::{Histogram, Labels, Span};
use template::{Answers, Environment, Error, Expansion, Format, MissingKey, Sample, Template, Value};

#[track_caller]
fn check(text: &str, expected: &str) {
    assert_eq!(expand(text).map_err(|error| error.to_string()), Ok(expected.to_owned()));
}

/// Checks the message of a template that cannot be parsed.
#[track_caller]
fn check_invalid(text: &str, message: &str) {
    let expected = format!("error parsing template __alert_test: template: __alert_test:1: {message}");
    assert_eq!(expand(text).map_err(|error| error.to_string()), Err(expected));
}

/// Checks the message of an action that fails, from the part that it names.
#[track_caller]
fn check_failure(text: &str, message: &str) {
    let found = expand(text).expect_err("the action fails").to_string();
    assert!(found.starts_with("error executing template __alert_test: template: __alert_test:1:"), "{found}");
    let part = found.split_once("executing \"__alert_test\" at ").map(|(_, part)| part);
    assert_eq!(part, Some(message));
}

fn expand(text: &str) -> Result<String, Error> {
    let external_labels = Labels::from_pairs([("cluster", "eu1")]);
    let labels = Labels::from_pairs([("instance", "host-1.example.com:9100"), ("job", "node")]);
    let data = Value::alert(labels, external_labels, URL, model::Value::Float(95.123456));
    let environment = Environment { now_ms: 1_353_755_652_123, external_url: URL.to_owned(), ..Environment::default() };
    run(&Template::alert("test", text)?, &data, &environment)
}

const URL: &str = "http://testhost:9090/path/prefix";

fn run(template: &Template, data: &Value, environment: &Environment) -> Result<String, Error> {
    let mut answers = Answers::new();
    loop {
        let expression = match template.expand(data, environment, &answers)? {
            Expansion::Text(text) => return Ok(text),
            Expansion::Query(expression) => expression,
        };
        let answer = match expression.as_str() {
            "bad" => Err(Box::<dyn std::error::Error + Send + Sync>::from("query failed").into()),
            "none" => Ok(Vec::new()),
            _ => Ok(samples()),
        };
        assert!(answers.insert(expression, answer).is_none(), "a query is asked once");
    }
}

fn samples() -> Vec<Sample> {
    let sample = |pairs: &[(&str, &str)], value| Sample { labels: pairs.iter().copied().collect(), value };
    vec![
        sample(&[("__name__", "metric"), ("instance", "b"), ("n", "1")], model::Value::Float(21.5)),
        sample(
            &[("__name__", "metric"), ("__value__", "sv"), ("instance", "a"), ("n", "2")],
            model::Value::Float(11.0),
        ),
        sample(&[("__name__", "metric"), ("instance", "c"), ("n", "1")], histogram()),
    ]
}

fn histogram() -> model::Value {
    model::Value::Histogram(Arc::new(Histogram {
        count: 6.5,
        sum: 1e6,
        zero_threshold: 0.001,
        zero_count: 1.0,
        positive_spans: vec![Span { offset: 0, length: 1 }, Span { offset: 1, length: 2 }],
        positive_buckets: vec![2.0, 0.0, 3.0],
        negative_spans: vec![Span { offset: -1, length: 1 }],
        negative_buckets: vec![0.5],
        ..Histogram::default()
    }))
}

#[test]
fn blocks_and_variables() {
    check(r#"{{ if 0 }}a{{ else if "" }}b{{ else if $labels.job }}c{{ else }}d{{ end }}"#, "c");
    check(
        r#"{{ with $labels.job }}{{ . }}{{ end }}{{ with $labels.none }}a{{ else with "b" }}{{ . }}{{ else }}c{{ end }}"#,
        "nodeb",
    );
    check("{{ $x := 1 }}{{ if true }}{{ $x = 2 }}{{ $x := 3 }}{{ $x }}{{ end }}{{ $x }}", "32");
    check(
        "{{ range $name, $value := $labels }}{{ $name }}={{ $value }};{{ end }}",
        "instance=host-1.example.com:9100;job=node;",
    );
    check(
        r#"{{ range $i, $s := query "up" }}{{ $i }}:{{ $s.Labels.instance }}={{ .Value }} {{ end }}"#,
        "0:b=21.5 1:a=11 2:c={count:6.5, sum:1e+06, [-0.5,-0.25):0.5, [-0.001,0.001]:1, (0.5,1]:2, (4,8]:3} ",
    );
    check(
        "{{ range 5 }}{{ if eq . 1 }}{{ continue }}{{ end }}{{ if eq . 3 }}{{ break }}{{ end }}{{ . }}{{ else }}none{{ end }}",
        "02",
    );
    check("{{ range 2 }}{{ range 0 }}{{ else }}{{ break }}{{ end }}x{{ end }}", "xx");
    check(
        r#"{{ define "t" }}<{{ . }}{{ $ }}>{{ end }}{{ template "t" 5 }}{{ template "t" }}{{ block "b" 6 }}[{{ . }}]{{ end }}"#,
        "<55><<no value><no value>>[6]",
    );
    check(
        r#"{{ define "r" }}{{ if . }}{{ len . }}{{ template "r" (slice . 1) }}{{ end }}{{ end }}{{ template "r" "abc" }}"#,
        "321",
    );
    check(r#"a {{- " b " -}}   c {{- /* comment */ -}} d {{/* comment */}} {{-3}} {{- 3 }}"#, "a b cd  -33");
    check(
        r#"{{ 0x1F }} {{ 0b11 }} {{ 017 }} {{ 1_000 }} {{ 1e3 }} {{ 0x1.8p1 }} {{ 1+2i }} {{ 'a' }} {{ `a\n` }} {{ "\t\x41é" }}"#,
        "31 3 15 1000 1000 3 (1+2i) 97 a\\n \tAé",
    );
    check(
        r#"{{ (query "up" | first).Labels.instance }} {{ $.Labels.job }} {{ "a" | printf "%s-%s" "b" | print "c" }}"#,
        "b node cb-a",
    );
}

#[test]
fn builtin_functions() {
    check(r#"{{ and 1 0 (index "a" 5) }} {{ or 0 "x" (index "a" 5) }} {{ not "" }} {{ 5 | and 1 }}"#, "0 x true 5");
    check(
        r#"{{ eq 1 2 1 }} {{ ne "a" "b" }} {{ lt 1.5 2.5 }} {{ le 2 2 }} {{ gt "b" "a" }} {{ ge 1 2 }} {{ eq 1 nil }} {{ eq (len "a") 1 }}"#,
        "true true true true true false false true",
    );
    check(
        r#"{{ index $labels "job" }} {{ index $labels "none" }}|{{ index "abc" 1 }} {{ (index (query "up") 1).Value }}"#,
        "node |98 11",
    );
    check(
        r#"{{ slice "abcdef" 1 3 }} {{ slice "abc" 1 }} {{ len $labels }} {{ len "é" }} {{ len (query "up") }}"#,
        "bc bc 2 2 3",
    );
    check(
        r#"{{ html "<a href='x'>" }} {{ js "it's <b>" }} {{ urlquery "a b&c/é" }} {{ html 1 nil "&" }}"#,
        r#"&lt;a href=&#39;x&#39;&gt; it\'s \u003Cb\u003E a+b%26c%2F%C3%A9 1&lt;no value&gt;&amp;"#,
    );
    check(
        r#"{{ print 1 2 "a" 3 4 nil }} {{ println "a" 1 }}|{{ print $labels }} {{ print (query "up" | first) }}"#,
        "1 2a3 4 <nil> a 1\n|map[instance:host-1.example.com:9100 job:node] &{map[__name__:metric instance:b n:1] 21.5}",
    );
}

#[test]
fn formats() {
    check(
        r#"{{ printf "%v %s %d %.2f %t %q %%" $value $labels.job 3 $value true "a\"b" }}"#,
        r#"95.123456 node 3 95.12 true "a\"b" %"#,
    );
    check(
        r#"{{ printf "%5d|%-5d|%05d|%+d|%x|%#x|%o|%b|%c|%U" 42 42 42 42 42 42 42 42 65 65 }}"#,
        "   42|42   |00042|+42|2a|0x2a|52|101010|A|U+0041",
    );
    check(
        r#"{{ printf "%5s|%-5s|%.1s|%x|% X|%+q|%#q" "ab" "ab" "ab" "hi" "hi" "é" "ab" }}"#,
        r#"   ab|ab   |a|6869|68 69|"\u00e9"|`ab`"#,
    );
    check(
        r#"{{ printf "%e|%g|%G|%8.2f|%-8.2f|%08.2f|%+.1f|%#g|%.3g" 1.5 1e6 1e-7 1.5 1.5 1.5 1.5 1.5 1234.5 }}"#,
        "1.500000e+00|1e+06|1E-07|    1.50|1.50    |00001.50|+1.5|1.50000|1.23e+03",
    );
    check(
        r#"{{ printf "%[2]d %[1]d %*d %.*f" 1 2 5 42 }} {{ printf "%*d" 5 42 }} {{ printf "%.*f" 1 2.25 }}"#,
        "2 1  5 %!f(MISSING)    42 2.2",
    );
    check(
        r#"{{ printf "%d" "x" }} {{ printf "%s" 5 }} {{ printf "%d" }} {{ printf "a" 1 nil }} {{ printf "%" }} {{ printf "%z" 1 }} {{ printf "%[3]d" 1 }}"#,
        "%!d(string=x) %!s(int=5) %!d(MISSING) a%!(EXTRA int=1, <nil>) %!(NOVERB) %!z(int=1) %!d(BADINDEX)",
    );
    check(
        r#"{{ printf "%T %T %T %T %T" 1 1.5 $labels nil (query "up") }} {{ printf "%#v %#v" $labels "a" }} {{ printf "%v" (args 1 "a") }}"#,
        r#"int float64 map[string]string <nil> template.queryResult map[string]string{"instance":"host-1.example.com:9100", "job":"node"} "a" map[arg0:1 arg1:a]"#,
    );
}

#[test]
fn prometheus_functions() {
    check(
        "{{ humanize 1234567 }} {{ humanize 0.00012 }} {{ humanize -5 }} {{ humanize1024 1536 }} {{ humanizePercentage 0.12345 }}",
        "1.235M 120u -5 1.5ki 12.35%",
    );
    check(
        r#"{{ humanizeDuration 90061 }} {{ humanizeDuration -3661 }} {{ humanizeDuration 1.5 }} {{ humanizeDuration "0.0015" }} {{ humanizeDuration 0 }}"#,
        "1d 1h 1m 1s -1h 1m 1s 1.5s 1.5ms 0s",
    );
    check(
        r#"{{ humanizeTimestamp 1435065584.128 }} {{ humanizeTimestamp "NaN" }} {{ now }}"#,
        "2015-06-23 13:19:44.128 +0000 UTC NaN 1.353755652123e+09",
    );
    check(
        r#"{{ range query "up" | sortByLabel "instance" }}{{ .Labels.instance }}{{ end }} {{ query "up" | first | label "instance" }} {{ index (query "up") 1 | strvalue }}"#,
        "abc b sv",
    );
    check(
        r#"{{ title "aa bB it's a-b" }} {{ toUpper "aé" }} {{ toLower "AÉ" }} {{ match "^h.*:9100$" $labels.instance }} {{ reReplaceAll "(.*):.*" "$1" $labels.instance }}"#,
        "Aa BB It's A-B AÉ aé true host-1.example.com",
    );
    check(
        r#"{{ stripPort $labels.instance }} {{ stripDomain $labels.instance }} {{ graphLink "up{a=\"b\"}" }} {{ tableLink "up" }} {{ urlQueryEscape "a b" }}"#,
        "host-1.example.com host-1:9100 /graph?g0.expr=up%7Ba%3D%22b%22%7D&g0.tab=0 /graph?g0.expr=up&g0.tab=1 a+b",
    );
    check(
        r#"{{ externalURL }} {{ pathPrefix }} {{ $externalURL }} {{ $externalLabels.cluster }} {{ parseDuration "1h30m" }} {{ parseDuration "-5m" }}"#,
        "http://testhost:9090/path/prefix /path/prefix http://testhost:9090/path/prefix eu1 5400 -300",
    );
    check(
        r#"{{ define "t" }}{{ .arg0 }}-{{ .arg1 }}{{ .arg2 }}{{ end }}{{ template "t" (args 1 "b") }} {{ safeHtml "<b>" }}"#,
        "1-b<no value> <b>",
    );
}

#[test]
fn times_and_durations() {
    check(
        r#"{{ $t := now | toTime }}{{ $t }} {{ $t.Format "Mon, 02 Jan 2006 15:04:05.000 MST" }} {{ $t.Unix }} {{ $t.UnixMilli }}"#,
        "2012-11-24 11:14:12.122 +0000 UTC Sat, 24 Nov 2012 11:14:12.122 UTC 1353755652 1353755652122",
    );
    check(
        r#"{{ $t := now | toTime }}{{ $t.Year }} {{ $t.Month }} {{ $t.Weekday }} {{ $t.Hour }} {{ eq $t.Weekday 6 }} {{ printf "%d" $t.Month }}"#,
        "2012 November Saturday 11 true 11",
    );
    check(
        r#"{{ $t := now | toTime }}{{ $t.Add (3600 | toDuration) }} {{ ($t.AddDate 0 1 10).Format "2006-01-02" }} {{ $t.Truncate 3600000000000 }}"#,
        "2012-11-24 12:14:12.122 +0000 UTC 2013-01-03 2012-11-24 11:00:00 +0000 UTC",
    );
    check(
        "{{ $t := now | toTime }}{{ ($t.Sub (0 | toTime)).Hours }} {{ $t.After (0 | toTime) }} {{ gt ($t.Sub (0 | toTime)) 0 }}",
        "376043.23670055554 true true",
    );
    check(
        "{{ $d := 5400.5 | toDuration }}{{ $d }} {{ $d.Hours }} {{ $d.Minutes }} {{ $d.Seconds }} {{ $d.Milliseconds }} {{ humanizeDuration $d.Seconds }}",
        "1h30m0.5s 1.500138888888889 90.00833333333334 5400.5 5400500 1h 30m 0s",
    );
}

#[test]
fn messages_of_failed_actions() {
    check_failure("{{ $labels.job.foo }}", "<$labels.job.foo>: can't evaluate field foo in type string");
    check_failure("{{ .Labels.job 1 }}", "<.Labels.job>: job is not a method but has arguments");
    check_failure(
        "{{ .Foo }}",
        "<.Foo>: can't evaluate field Foo in type struct { Labels map[string]string; ExternalLabels map[string]string; ExternalURL string; Value interface {} }",
    );
    check_failure("{{ $value.Foo }}", "<$value.Foo>: can't evaluate field Foo in type float64");
    check_failure(
        "{{ gt $value 5 }}",
        "<gt $value 5>: error calling gt: incompatible types for comparison: float64 and int",
    );
    check_failure("{{ eq 1 }}", "<eq 1>: error calling eq: missing argument for comparison");
    check_failure(r#"{{ index "abc" 4 }}"#, r#"<index "abc" 4>: error calling index: index out of range: 4"#);
    check_failure("{{ $value | title }}", "<title>: wrong type for value; expected string; got float64");
    check_failure("{{ toUpper 5 }}", "<5>: expected string; found 5");
    check_failure(
        r#"{{ humanize "one" }}"#,
        r#"<humanize "one">: error calling humanize: strconv.ParseFloat: parsing "one": invalid syntax"#,
    );
    check_failure(
        "{{ humanize $labels }}",
        "<humanize $labels>: error calling humanize: can't convert map[string]string to float",
    );
    check_failure(
        r#"{{ query "none" | first }}"#,
        "<first>: error calling first: first() called on vector with no elements",
    );
    check_failure(r#"{{ query "bad" }}"#, r#"<query "bad">: error calling query: query failed"#);
    check_failure(
        r#"{{ label "a" nil }}"#,
        r#"<label "a" nil>: error calling label: runtime error: invalid memory address or nil pointer dereference"#,
    );
    check_failure(
        r#"{{ match "[" "a" }}"#,
        r#"<match "[" "a">: error calling match: error parsing regexp: missing closing ]: `[`"#,
    );
    check_failure(
        r#"{{ reReplaceAll "(" "a" "b" }}"#,
        r#"<reReplaceAll "(" "a" "b">: error calling reReplaceAll: regexp: Compile(`(`): error parsing regexp: missing closing ): `(`"#,
    );
    check_failure("{{ len 5 }}", "<len 5>: error calling len: len of type int");
    check_failure(
        "{{ call $labels.job }}",
        "<call $labels.job>: error calling call: non-function $labels.job of type string",
    );
    check_failure("{{ range 1.5 }}{{ end }}", "<1.5>: range can't iterate over 1.5");
    check_failure(r#"{{ template "none" }}"#, r#"<{{template "none"}}>: template "none" not defined"#);
    check_failure("{{ humanize }}", "<humanize>: wrong number of args for humanize: want 1 got 0");
    check_failure("{{ (now | toTime).Format }}", "<toTime>: wrong number of args for Format: want 1 got 0");
    check_failure(r#"{{ toTime "NaN" }}"#, r#"<toTime "NaN">: error calling toTime: value is NaN or Inf"#);
    check_failure("{{ nil }}", "<nil>: nil is not a command");
    check_failure("{{ $x = 1 }}", "<1>: undefined variable: $x");
    check_failure("{{ 9223372036854775808 }}", "<9223372036854775808>: 9223372036854775808 overflows int");
}

#[test]
fn messages_of_invalid_templates() {
    check_invalid("{{ foo }}", r#"function "foo" not defined"#);
    check_invalid(r#"{{ tmpl "a" . }}"#, r#"function "tmpl" not defined"#);
    check_invalid("{{ $x }}", r#"undefined variable "$x""#);
    check_invalid("{{ if 1 }}a", "unexpected EOF");
    check_invalid("{{ if }}a{{ end }}", "missing value for if");
    check_invalid("{{ end }}", "unexpected {{end}}");
    check_invalid(r#"{{ "abc }}"#, "unterminated quoted string");
    check_invalid("{{/* abc }}", "unclosed comment");
    check_invalid("{{ 1 | 2 }}", "non executable command in pipeline stage 2");
    check_invalid("{{ (1 }}", "unclosed left paren");
    check_invalid("{{ 1) }}", "unexpected right paren");
    check_invalid(r#"{{ "a".b }}"#, r#"unexpected . after term "\"a\"""#);
    check_invalid("{{ 1a }}", r#"bad number syntax: "1a""#);
    check_invalid("{{ 089 }}", r#"integer overflow: "089""#);
    check_invalid("{{ a-b }}", "bad character U+002D '-'");
    check_invalid("{{ break }}", "{{break}} outside {{range}}");
    check_invalid("{{ $a, $b := 1 }}", "too many declarations in command");
    check_invalid("{{ template foo }}", r#"unexpected "foo" in template clause"#);
    check_invalid(
        r#"{{ define "a" }}1{{ end }}{{ define "a" }}2{{ end }}"#,
        r#"template: multiple definition of template "a""#,
    );
    check_invalid("{{ if 1 }}a{{ else }}b{{ else }}c{{ end }}", "expected end; found {{else}}");
}

#[test]
fn templates_are_shared_between_threads() {
    fn check<T: Clone + Send + Sync>(_: &T) {}
    check(&Template::parse("test", "").unwrap());
}

#[test]
fn messages_name_line_and_column() {
    let message = |text: &str| {
        Template::parse("test", text).and_then(|template| run(&template, &Value::Nil, &Environment::default()))
    };
    let failure = message("a\n{{ define \"t\" }}\n  é {{ len 5 }}{{ end }}{{ template \"t\" }}").unwrap_err();
    assert_eq!(
        failure.to_string(),
        "error executing template test: template: test:3:8: executing \"t\" at <len 5>: error calling len: len of type int"
    );
    let invalid = message("a\n\n{{ 1\n").unwrap_err();
    assert_eq!(invalid.to_string(), "error parsing template test: template: test:4: unclosed action started at test:3");
    assert_eq!(invalid.detail(), "template: test:4: unclosed action started at test:3");
}

#[test]
fn histograms_have_fields() {
    let data = Value::alert(Labels::empty(), Labels::empty(), URL, histogram());
    for (text, expected) in [
        ("{{ $value }}", "{count:6.5, sum:1e+06, [-0.5,-0.25):0.5, [-0.001,0.001]:1, (0.5,1]:2, (4,8]:3}"),
        ("{{ $value.Count }} {{ $value.Sum }} {{ .Value.Schema }}", "6.5 1e+06 0"),
        ("{{ $value.PositiveBuckets }} {{ $value.PositiveSpans }}", "[2 0 3] [{0 1} {1 2}]"),
    ] {
        let template = Template::alert("test", text).unwrap();
        assert_eq!(run(&template, &data, &Environment::default()).as_deref(), Ok(expected));
    }
}

#[test]
fn missing_keys_follow_the_environment() {
    let data = Value::alert(Labels::empty(), Labels::empty(), URL, model::Value::Float(1.0));
    let template = Template::alert("test", "{{ $labels.none }}").unwrap();
    for (missing_key, expected) in
        [(MissingKey::Zero, Some("")), (MissingKey::Default, Some("<no value>")), (MissingKey::Error, None)]
    {
        let environment = Environment { missing_key, ..Environment::default() };
        assert_eq!(run(&template, &data, &environment).ok().as_deref(), expected);
    }
}

#[test]
fn html_is_escaped() {
    let environment = Environment { format: Format::Html, ..Environment::default() };
    let text = r#"{{ define "t" }}<b>{{ . }}</b>{{ end }}{{ tmpl "t" "<&+>" }} {{ safeHtml "<i>" }} {{ "<" | html }}{{ .None }}"#;
    let template = Template::parse("test", text).unwrap();
    let found = run(&template, &Value::Nil, &environment);
    assert_eq!(found.as_deref(), Ok("<b>&lt;&amp;&#43;&gt;</b> <i> &lt;"));
    let refused = run(&template, &Value::Nil, &Environment::default()).unwrap_err();
    assert_eq!(refused.to_string(), "error parsing template test: template: test:1: function \"tmpl\" not defined");
}
