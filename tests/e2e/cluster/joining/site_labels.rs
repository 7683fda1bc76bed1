//! The default recorded series get the external labels of their site.

use serde_json::{Value, json};

use super::HOUR_S;
use super::centre::{Centre, succeeded};
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, query};
use crate::pages::Pages;

fn alert(centre: &Centre) -> Option<Value> {
    let answer: Value = serde_json::from_str(&get(centre.web, "/api/v1/alerts")?.1).ok()?;
    let [alert] = &answer["data"]["alerts"].as_array()?[..] else { return None };
    Some(json!([alert["labels"], alert["activeAt"]]))
}

/// Waits until `total` is one series with this label, which counts the samples of `targets` under all labels.
fn wait_for_environment(centre: &Centre, environment: &str) {
    let labeled = format!("{{cluster='east',environment='{environment}'}}");
    let whole = format!(
        "count(targets{labeled} and total{labeled} > 3) * count(targets) * count(total) \
         and on () total - on () sum(count_over_time(targets[30d])) >= -1 <= 0"
    );
    wait_until(&whole, TIMEOUT, || centre.value(&whole).filter(|count| *count == 1.0));
}

#[test]
fn recorded_series_follow_the_labels_of_their_site_and_their_readers_go_on() {
    let mut centre = Centre::start(HOUR_S);
    let pages = Pages::start(1, 1);
    let job = json!({"job_name": "app", "scrape_interval": "500ms", "static_configs": [{"targets": [format!("127.0.0.1:{}", pages.port)]}]});
    let scraper = |centre: &Centre, environment: &str| {
        let global = json!({"external_labels": {"cluster": "east", "environment": environment}});
        centre.write("scrape.yml", &json!({"global": global, "scrape_configs": [job]}).to_string());
        centre.scraper("east", "a", "")
    };
    centre.write(
        "default.yml",
        "groups: [{name: a, rules: [{record: targets, expr: 'group by (cluster) (last_over_time(up[1h]))'}, \
                                    {record: total, expr: 'count_over_time(targets[30d])'}]}]",
    );
    centre.write(
        "own.yml",
        "groups: [{name: a, rules: [{record: mine, expr: 'targets * group by (cluster) (last_over_time(up[1h]))'}, \
                                    {alert: Mine, expr: targets}]}]",
    );
    centre.restart_store(|centre| {
        centre.write("store.yml", "{global: {evaluation_interval: 1s}, rule_files: [default.yml, own.yml]}");
    });
    succeeded(centre.join("east", &centre.invite("east"), "--ring=east"));
    let first = scraper(&centre, "test");
    wait_for_environment(&centre, "");
    let before = wait_until("the alert", TIMEOUT, || alert(&centre));

    centre.more_flags = "--rules.with-site-labels=.*/default.yml".to_owned();
    centre.restart_store(|_| {});
    wait_for_environment(&centre, "test");
    drop(first);
    let _second = scraper(&centre, "live");
    wait_for_environment(&centre, "live");
    let later = "timestamp(mine) > on () (min_over_time(timestamp(targets{environment='live'})[1m:1s]) + 2)";
    wait_until("the user's rule has read the new series", TIMEOUT, || centre.value(later));

    assert_eq!(alert(&centre), Some(before));
    let mine = query(centre.web, "last_over_time(mine[1h])");
    let labels: Vec<_> = mine["data"]["result"].as_array().unwrap().iter().map(|row| &row["metric"]).collect();
    assert_eq!(labels, [&json!({"__name__": "mine", "cluster": "east"})]);
}
