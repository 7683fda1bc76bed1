//! The cost of expanding the templates of alerts.

use divan::{Bencher, black_box};
use model::Labels;
use template::{Answers, Environment, Template, Value};

fn main() {
    divan::main();
}

const TEMPLATES: [(&str, &str); 4] = [
    ("plain", "The disk is almost full."),
    ("label", "{{ $labels.instance }}"),
    ("sentence", "{{ $labels.instance }} of {{ $labels.job }} is at {{ $value | humanizePercentage }}."),
    ("printf", "{{ if gt $value 0.5 }}{{ printf \"%.2f\" $value }}{{ else }}low{{ end }}"),
];

#[divan::bench(args = TEMPLATES.iter().map(|template| template.0))]
fn expand(bencher: Bencher, name: &str) {
    let (_, text) = TEMPLATES.iter().find(|template| template.0 == name).expect("names are those of the templates");
    let template = Template::alert("DiskFull", text).expect("the templates are valid");
    let labels = Labels::from_pairs([
        ("__name__", "node_filesystem_avail_bytes"),
        ("device", "/dev/sda1"),
        ("instance", "10.0.12.7:9100"),
        ("job", "node"),
        ("mountpoint", "/"),
    ]);
    let environment = Environment::default();
    let answers = Answers::new();
    bencher.bench_local(|| {
        let data = Value::alert(labels.clone(), Labels::empty(), "", model::Value::Float(0.9));
        template.expand(black_box(&data), &environment, &answers)
    });
}
