//! The page `docs/reference/chart-values.md`, generated from `values.yaml`. `UPDATE_EXPECT=1` rewrites it.
//!
//! The comment directly above a key describes it. A mapping in block style at the top becomes a section, and the values below it rows.

use std::fs;

use yaml::{Content, Node};

use crate::release::{chart, to_json};

const INTRODUCTION: &str = "\
<!-- Generated from values.yaml by: UPDATE_EXPECT=1 cargo test --workspace --test chart values_page:: -->

# Values of the Helm chart

These are the chart's own values, from [values.yaml](../../deploy/helm/ringwood/values.yaml).
One without a description has the meaning that its name has in Kubernetes or in kube-prometheus-stack.
[The chart's page](../../deploy/helm/ringwood/README.md#values) says which values to set for a task, and which further values of kube-prometheus-stack are applied.
";

const COLUMNS: &str = "| value | default | meaning |\n| --- | --- | --- |\n";

#[test]
fn the_page_of_values_matches_the_file() {
    let values = fs::read_to_string(chart().join("values.yaml")).unwrap();
    testkit::check_generated("docs/reference/chart-values.md", &format!("{INTRODUCTION}{}", sections(&values)));
}

#[test]
fn comments_and_defaults_become_cells() {
    let values = "# Of the file.\n\n# A or B:\n# - a: one\n# - b: two\nmode: a\n# Pods.\npod:\n  # In <unit>.\n  disk:\n    \
                  size: {a: 1}\n  list:\n    - x|y\n";
    let expected = format!(
        "\n## General\n\n{COLUMNS}| `mode` | `a` | A or B:<br>a: one<br>b: two |\n\n## `pod`\n\nPods.\n\n{COLUMNS}\
         | `pod.disk` |  | In &lt;unit>. |\n| `pod.disk.size` | `{{a: 1}}` |  |\n| `pod.list` | `[\"x\\|y\"]` |  |\n"
    );
    assert_eq!(sections(values), expected);
}

fn sections(values: &str) -> String {
    let file = Source(values.lines().collect());
    let root = yaml::parse(values).unwrap().unwrap();
    let mut general = format!("\n## General\n\n{COLUMNS}");
    let mut sections = String::new();
    for (key, value) in root.entries() {
        if !file.is_block_mapping(key, value) {
            general += &file.rows("", key, value);
            continue;
        }
        let name = key.text().unwrap();
        let comment = file.comment(key);
        let paragraph = if comment.is_empty() { comment } else { format!("{comment}\n\n") };
        sections += &format!("\n## `{name}`\n\n{paragraph}{COLUMNS}");
        sections.extend(value.entries().map(|(key, value)| file.rows(&format!("{name}."), key, value)));
    }
    general + &sections
}

/// The lines of the file, which have what its tree lacks: comments, and the spelling of values.
struct Source<'a>(Vec<&'a str>);

impl Source<'_> {
    /// The rows of a value and of those below it.
    fn rows(&self, prefix: &str, key: &Node, value: &Node) -> String {
        let path = format!("{prefix}{}", key.text().unwrap());
        let comment = self.comment(key);
        let row = |default: &str| format!("| `{path}` | {} | {comment} |\n", default.replace('|', "\\|"));
        if self.is_block_mapping(key, value) {
            let own = if comment.is_empty() { String::new() } else { row("") };
            return value.entries().fold(own, |rows, (key, value)| rows + &self.rows(&format!("{path}."), key, value));
        }
        match self.rest_of_line(key) {
            "" => row(&format!("`{}`", to_json(value))),
            default => row(&format!("`{default}`")),
        }
    }

    fn is_block_mapping(&self, key: &Node, value: &Node) -> bool {
        matches!(value.content, Content::Mapping(_)) && self.rest_of_line(key).is_empty()
    }

    fn rest_of_line(&self, key: &Node) -> &str {
        self.0[key.line - 1].split_once(':').unwrap().1.trim()
    }

    /// The comment above a key as one line of Markdown, in which the items of a list begin with a line break.
    fn comment(&self, key: &Node) -> String {
        let above = self.0[..key.line - 1].iter().rev().map_while(|line| line.trim().strip_prefix("# "));
        let lines: Vec<&str> = above.collect::<Vec<_>>().into_iter().rev().collect();
        lines.join("\n").replace('<', "&lt;").replace('|', "\\|").replace("\n- ", "<br>").replace('\n', " ")
    }
}
