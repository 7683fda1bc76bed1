//! Any text as the template of an alert and of a console page, which is expanded.
#![no_main]

use model::Labels;
use template::{Answers, Environment, Expansion, Format, Template, Value};

/// How many queries of a template are answered.
const QUERIES: usize = 3;

libfuzzer_sys::fuzz_target!(|text: &str| {
    let labels = Labels::from_pairs([("instance", "a:80"), ("job", "a")]);
    let data = Value::alert(labels, Labels::empty(), "http://localhost", model::Value::Float(1.5));
    for (parsed, format) in [(Template::alert("a", text), Format::Text), (Template::parse("a", text), Format::Html)] {
        let Ok(template) = parsed else { continue };
        let environment = Environment { format, ..Environment::default() };
        let mut answers = Answers::new();
        while answers.len() <= QUERIES
            && let Ok(Expansion::Query(query)) = template.expand(&data, &environment, &answers)
        {
            assert!(answers.insert(query, Ok(Vec::new())).is_none(), "a query that has an answer is asked again");
        }
    }
});
