//! The template cases of `shared/conformance`.

use std::sync::Arc;

use model::Labels;
use serde_json::Value as Json;
use template::{Answers, Environment, Error, Expansion, Format, MissingKey, Sample, Template, Value};

#[test]
fn templates_match_prometheus() {
    let Some(text) = testkit::read_shared("conformance/templates/templates.json") else { return };
    let cases: Vec<Json> = serde_json::from_str(&text).expect("cases are JSON");
    testkit::check_cases("templates.json", &cases, |case| {
        let found = match expand(case) {
            Ok(text) => ("output", text),
            Err(error) => ("error", error.to_string()),
        };
        if case[found.0] == found.1 { Ok(()) } else { Err(format!("{case}: got {found:?}")) }
    });
}

fn expand(case: &Json) -> Result<String, Error> {
    let template = Template::parse("test", case["text"].as_str().unwrap_or_default())?;
    let missing_key = match case["options"].as_array().map(|options| options.first().and_then(Json::as_str)) {
        None => MissingKey::Zero,
        Some(Some("missingkey=error")) => MissingKey::Error,
        Some(_) => MissingKey::Default,
    };
    let environment = Environment {
        now_ms: 1_353_755_652_000,
        external_url: "http://testhost:9090/path/prefix".to_owned(),
        format: if case["html"] == true { Format::Html } else { Format::Text },
        missing_key,
    };
    let data = input(case);
    let mut answers = Answers::new();
    loop {
        match template.expand(&data, &environment, &answers)? {
            Expansion::Text(text) => return Ok(text),
            Expansion::Query(expression) => answers.insert(expression, Ok(samples(case))),
        };
    }
}

fn samples(case: &Json) -> Vec<Sample> {
    let samples = case["query_result"].as_array().into_iter().flatten();
    samples
        .map(|sample| {
            let labels = sample["labels"].as_object().into_iter().flatten();
            let labels: Labels =
                labels.map(|(name, value)| (name.as_str(), value.as_str().unwrap_or_default())).collect();
            Sample { labels, value: model::Value::Float(sample["value"].as_f64().unwrap_or(f64::NAN)) }
        })
        .collect()
}

fn input(case: &Json) -> Value {
    let Some(items) = case["input"].as_array() else { return Value::Nil };
    let kind = case["input_type"].as_str().unwrap_or_default();
    let item = |item: &Json| match item.as_str() {
        Some(text) if kind == "string" => text.into(),
        Some(text) => Value::Float(text.parse().unwrap_or(f64::NAN)),
        None if kind.starts_with("uint") => Value::Uint(item.as_u64().unwrap_or_default()),
        None if kind.starts_with("int") => Value::Int(item.as_i64().unwrap_or_default()),
        None => Value::Float(item.as_f64().unwrap_or(f64::NAN)),
    };
    Value::List(Arc::from_iter(items.iter().map(item)))
}
