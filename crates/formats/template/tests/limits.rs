//! Templates that never end, or grow without end.

use proptest::prelude::*;
use template::{Answers, Environment, Template, Value};

/// A thread of a runtime has this much stack, most of which others may have used.
const STACK_BYTES: usize = 512 << 10;

#[track_caller]
fn check(text: &str, expected: &str) {
    let expand = || {
        let template = Template::parse("test", text)?;
        template.expand(&Value::Nil, &Environment::default(), &Answers::new())
    };
    let result = std::thread::scope(|scope| {
        let builder = std::thread::Builder::new().stack_size(STACK_BYTES);
        builder.spawn_scoped(scope, expand).expect("a thread can be started").join().expect("no template panics")
    });
    let message = result.expect_err("the template exceeds a limit").to_string();
    assert!(message.ends_with(expected), "{message}");
}

#[test]
fn recursion_is_limited() {
    let message = "exceeded maximum template depth (200)";
    check(r#"{{ define "a" }}{{ template "a" . }}{{ end }}{{ template "a" }}"#, message);
    check(
        r#"{{ define "a" }}{{ with 1 }}{{ if (1) }}{{ template "a" . }}{{ end }}{{ end }}{{ end }}{{ template "a" }}"#,
        message,
    );
    let argument = format!("{}1{}", "(print ".repeat(90), ")".repeat(90));
    check(
        &format!(r#"{{{{ define "a" }}}}{{{{ template "a" {argument} }}}}{{{{ end }}}}{{{{ template "a" }}}}"#),
        message,
    );
}

#[test]
fn nested_syntax_is_limited() {
    let message = "max expression depth exceeded";
    check(&format!("{{{{ {}", "(".repeat(100_000)), message);
    check(&"{{ if 1 }}".repeat(100_000), message);
    check(&r#"{{ block "a" 1 }}"#.repeat(100_000), message);
}

#[test]
fn output_and_work_are_limited() {
    check("{{ range 1000000000 }}12345678901234567890{{ end }}", "the output exceeds 4194304 bytes");
    check("{{ range 1000000000 }}{{ end }}", "the template does too much work");
    check(r#"{{ $x := "12345678" }}{{ range 100 }}{{ $x = print $x $x }}{{ end }}"#, "a text exceeds 4194304 bytes");
    check("{{ $x := 1 }}{{ range 100 }}{{ $x = args $x $x }}{{ end }}", "the arguments contain too many values");
    check(r#"{{ $x := printf "%100000d" 1 }}{{ reReplaceAll " " $x $x }}"#, "the result may exceed 67108864 bytes");
}

proptest! {
    /// Pieces of actions in any order, and any other text.
    #[test]
    fn no_text_panics(pieces in prop::collection::vec(piece(), 0..12)) {
        let text = pieces.concat();
        if let Ok(template) = Template::parse("test", &text) {
            let _ = template.expand(&Value::Nil, &Environment::default(), &Answers::new());
        }
    }
}

fn piece() -> impl Strategy<Value = String> {
    let known = [
        "{{",
        "}}",
        "{{- ",
        " -}}",
        "(",
        ")",
        "|",
        "$",
        ".",
        ":=",
        "if ",
        "range ",
        "with ",
        "end",
        "else ",
        "define ",
        "\"a\" ",
        "'é'",
        "`",
        "/*",
        "*/",
        "printf \"%[1]*.3é\" ",
        "slice \"é\" 1 ",
        "index ",
        "1",
        "-",
        "0x",
        "1e",
        " ",
        "\n",
    ];
    prop_oneof![3 => prop::sample::select(known.to_vec()).prop_map(str::to_owned), 1 => ".{0,3}"]
}
