//! The labels and annotations of alerts that people published, in `shared/corpus`.

use std::fs;

use model::Labels;
use template::{Answers, Environment, Expansion, Sample, Template, Value};
use yaml::Node;

/// One folder for each collection.
const COLLECTIONS: [&str; 8] = [
    "awesome-prometheus-alerts",
    "kube-prometheus",
    "kube-prometheus-stack",
    "kube-state-metrics",
    "mixins",
    "node_exporter",
    "thanos",
    "victoriametrics",
];

#[test]
fn published_alerts_expand() {
    let folders = COLLECTIONS.map(|collection| format!("corpus/rules/{collection}"));
    let files: Vec<_> = folders.iter().flat_map(|folder| testkit::shared_files(folder, ".yaml")).collect();
    let mut templates = Vec::new();
    for file in files {
        let text = fs::read_to_string(&file).expect("rule files are text");
        let document = yaml::parse(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        document.iter().for_each(|document| collect(document, &mut templates));
    }
    testkit::check_cases("templates of published alerts", &templates, |(alert, text)| {
        expand(alert, text).map(drop).map_err(|error| format!("{alert}: {text}: {error}"))
    });
}

/// Adds the templates of all alerts in a document, with the names of the alerts.
fn collect(node: &Node, templates: &mut Vec<(String, String)>) {
    if let Some(alert) = node.get("alert").and_then(Node::text) {
        let values = ["labels", "annotations"].into_iter().filter_map(|key| node.get(key)).flat_map(Node::entries);
        templates.extend(values.filter_map(|(_, value)| Some((alert.to_owned(), value.text()?.to_owned()))));
    }
    node.items().for_each(|item| collect(item, templates));
    node.entries().for_each(|(_, value)| collect(value, templates));
}

fn expand(alert: &str, text: &str) -> Result<String, template::Error> {
    let template = Template::alert(alert, text)?;
    let labels = Labels::from_pairs([("instance", "10.0.0.1:9100"), ("job", "node"), ("namespace", "default")]);
    let data = Value::alert(labels.clone(), Labels::empty(), "http://localhost:9090", model::Value::Float(0.5));
    let mut answers = Answers::new();
    loop {
        match template.expand(&data, &Environment::default(), &answers)? {
            Expansion::Text(text) => return Ok(text),
            Expansion::Query(expression) => {
                let sample = Sample { labels: labels.clone(), value: model::Value::Float(1.0) };
                answers.insert(expression, Ok(vec![sample]));
            }
        }
    }
}
