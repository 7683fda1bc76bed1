//! The centre explains the targets of edge sites by the configuration of their own scrapers.

use serde_json::{Value, json};

use super::HOUR_S;
use super::centre::{Centre, succeeded};
use crate::cluster::{TIMEOUT, wait_until};
use crate::http::{get, get_json, get_with};

#[test]
fn two_sites_have_their_own_rules_for_a_pool_with_one_name() {
    let centre = Centre::start(HOUR_S);
    let _scrapers = ["east", "west"].map(|ring| {
        let rule = json!({"source_labels": ["stage"], "regex": format!("only-{ring}"), "action": "keep"});
        let targets = json!({"targets": ["127.0.0.1:1"], "labels": {"stage": "test"}});
        let job = json!({"job_name": "app", "static_configs": [targets], "relabel_configs": [rule]});
        centre.write("scrape.yml", &json!({"scrape_configs": [job]}).to_string());
        succeeded(centre.join(ring, &centre.invite(ring), &format!("--ring={ring}")));
        let (scraper, port) = centre.scraper(ring, "a", "");
        wait_until("the scraper has its file", TIMEOUT, || {
            get(port, "/api/v1/scrape_pools")?.1.contains("app").then_some(())
        });
        scraper
    });
    let data = |path: &str| get_json(centre.web, &format!("/api/v1/{path}")).unwrap_or_default()["data"].take();
    let dropped = wait_until("both sites list their dropped target", TIMEOUT, || {
        Some(data("targets?state=dropped&owners=true")).filter(|data| data["droppedTargetCounts"]["app"] == 2)
    });
    let rings: Vec<&Value> = processes::list(&dropped["droppedTargets"]).iter().map(|target| &target["ring"]).collect();
    assert_eq!(rings, ["east", "west"]);
    assert_eq!(dropped["droppedTargetCountsByRing"], json!({"east": {"app": 1}, "west": {"app": 1}}));

    // The centre has no pool of its own, and the pool of the sites has no active target.
    assert_eq!(data("scrape_pools")["scrapePools"], json!(["app"]));
    for path in [
        "scrape_pools",
        "scrape_pools/config?scrapePool=app&ring=east",
        "targets?owners=true",
        "targets/metadata",
        "targets/relabel_steps?scrapePool=app&ring=east&labels=%7B%7D",
    ] {
        let path = format!("/api/v1/{path}");
        let of_tenant = get_with(([127, 0, 0, 1], centre.web).into(), &path, &[("X-Scope-OrgID", "anonymous")]);
        assert_eq!(of_tenant, get(centre.web, &path), "{path}");
    }

    for ring in ["east", "west"] {
        let step = data(&format!("targets/relabel_steps?scrapePool=app&ring={ring}&labels=%7B%7D"))["steps"][0].take();
        assert_eq!(json!([step["rule"]["regex"], step["keep"]]), json!([format!("only-{ring}"), false]));
        let configuration = data(&format!("scrape_pools/config?scrapePool=app&ring={ring}"));
        assert!(configuration["yaml"].as_str().unwrap().contains(&format!("only-{ring}")), "{configuration}");
    }
    assert!(data("scrape_pools/config?scrapePool=app")["yaml"].is_string());
    assert_eq!(get(centre.web, "/api/v1/scrape_pools/config?scrapePool=other&ring=east").unwrap().0, 400);
}
