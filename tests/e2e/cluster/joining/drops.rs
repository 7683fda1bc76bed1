//! Edge sites get the entries of `ctl drop` with their leases.

use serde_json::{Value, json};

use super::HOUR_S;
use super::centre::{Centre, succeeded};
use crate::cluster::{TIMEOUT, wait_until};
use crate::pages::Pages;

#[test]
fn an_edge_gets_only_the_entries_of_its_tenant_and_keeps_them_through_an_outage() {
    let mut centre = Centre::start(HOUR_S);
    let pages = Pages::start(1, 20);
    let job = json!({"job_name": "app", "scrape_interval": "1s", "static_configs": [{"targets": [format!("127.0.0.1:{}", pages.port)]}]});
    centre.write("scrape.yml", &json!({"scrape_configs": [job]}).to_string());
    let [(east, _), _west] = ["east", "west"].map(|ring| {
        succeeded(centre.join(ring, &centre.invite(ring), &format!("--ring={ring}")));
        centre.scraper(ring, "a", "")
    });
    wait_until("both sites are scraped", TIMEOUT, || centre.value("count(page_total) == 40"));

    succeeded(centre.ctl("drop add secret_of_team --tenant=team --yes"));
    let preview = succeeded(centre.ctl(r#"drop add page_total{cluster="east"} --yes"#));
    assert!(preview.contains("20 series of 1 metric at 1 site") && preview.contains("No rule reads"), "{preview}");
    wait_until("only that site stops", TIMEOUT, || {
        centre.value(r#"count(page_total) == count(page_total{cluster="west"})"#)
    });
    let listed = |centre: &Centre| serde_json::from_str::<Value>(&succeeded(centre.ctl("drop list -o json"))).unwrap();
    wait_until("its series are counted", TIMEOUT, || {
        (listed(&centre)["entries"][0]["scrapedSeries"] == 20).then_some(())
    });
    let documents = wait_until("the edge has saved the entry", TIMEOUT, || {
        let saved: proto::meta::Filters =
            prost::Message::decode(&std::fs::read(centre.path("east/a/buffer/filters")).ok()?[..]).ok()?;
        shared_state::decompress(saved.documents.get("ctl")?)
    });
    let documents = String::from_utf8_lossy(&documents);
    assert!(documents.contains("page_total") && !documents.contains("secret_of_team"), "{documents}");

    drop(east);
    wait_until("the list names the silent site", TIMEOUT, || {
        (listed(&centre)["silentSites"] == json!(["east"])).then_some(())
    });
    let samples_of =
        |centre: &Centre, metric| centre.value(&format!(r#"sum(count_over_time({metric}{{cluster="east"}}[1h]))"#));
    let [dropped_before, scrapes_before] = ["page_total", "up"].map(|metric| samples_of(&centre, metric).unwrap());
    centre.kill();
    let _east = centre.scraper("east", "a", "");
    wait_until("the edge scrapes without the centre", TIMEOUT, || {
        centre.read("east/a/log").contains("keeping them on disk").then_some(())
    });
    centre.resume();
    wait_until("its backlog has arrived", TIMEOUT, || {
        samples_of(&centre, "up").filter(|count| *count > scrapes_before + 3.0)
    });
    assert_eq!(samples_of(&centre, "page_total"), Some(dropped_before));
}
