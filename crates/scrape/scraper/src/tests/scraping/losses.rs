//! Series and samples that are not stored although their target is up.

use relabel::{Action, Rule, RuleConfig};

use super::*;

#[tokio::test(start_paused = true)]
async fn rejected_samples_name_one_of_their_series_until_the_page_is_mended() {
    let world = World::new("a 1\n").await;
    let node = world.scraper("one", vec![job("j", 200)], vec![world.group()]);
    let steady = "a 1\nb 1\nc 1\nd 1\n";
    let (long_ago, tomorrow) = (START_MS - 8 * 86_400_000, START_MS + 86_400_000);
    for (lines, reason) in [
        ("e 1\ne 2\n".to_owned(), "the page repeats series, such as e{"),
        ("b 2\n".to_owned(), "the page repeats series, such as b{"),
        (format!("e 1 {START_MS}\nf 1 {tomorrow}\n"), "timestamps are in the future, such as that of f{"),
        (format!("g 1 {START_MS}\ng 1 {tomorrow}\n"), "timestamps are in the future, such as that of g{"),
        (format!("h 1 {START_MS}\ni 1 {long_ago}\n"), "timestamps are too old, such as that of i{"),
    ] {
        world.server.set(TestResponse::page(steady));
        world
            .until("nothing is rejected", || {
                world.newest("d", "j").is_some() && node.only().status.problem().is_empty()
            })
            .await;
        world.server.set(TestResponse::page(format!("{steady}{lines}")));
        let is_shown = || node.only().status.problem().starts_with(&format!("some samples are not stored: {reason}"));
        world.until(reason, is_shown).await;
        world.clock.sleep(Duration::from_millis(600)).await;
        assert!(is_shown(), "{reason}, also when the page is skimmed");
        assert_eq!((node.only().status.health, world.newest("up", "j")), (Health::Up, Some(1.0)));
    }
}

#[tokio::test(start_paused = true)]
async fn an_error_that_quotes_a_huge_line_keeps_its_beginning_and_its_end() {
    let world = World::new(&format!("a 1{}z\n", "é".repeat(100_000))).await;
    let node = world.scraper("one", vec![job("j", 200)], vec![world.group()]);
    world.until("the scrape has failed", || world.newest("up", "j") == Some(0.0)).await;
    let problem = node.only().status.problem();
    assert!(problem.len() < 2100, "{} bytes", problem.len());
    assert!(problem.contains("\"1éé") && problem.contains(" bytes ...]") && problem.contains("ééz\""), "{problem}");
}

#[tokio::test(start_paused = true)]
async fn series_that_relabelling_makes_equal_are_named() {
    let world = World::new("hits{path=\"a\"} 1\nhits{path=\"b\"} 1\n").await;
    let config =
        RuleConfig { action: Some(Action::LabelDrop), regex: Some("path".to_owned()), ..RuleConfig::default() };
    let merging =
        Job { metric_relabel_rules: vec![Rule::new(config, model::NameScheme::Utf8).unwrap()], ..job("j", 200) };
    let node = world.scraper("one", vec![merging], vec![world.group()]);
    world.until("the page is stored", || world.newest("hits", "j").is_some()).await;
    let problem = node.only().status.problem();
    assert!(problem.contains("repeats series after metric_relabel_configs, such as hits{instance="), "{problem}");
}

#[tokio::test(start_paused = true)]
async fn refused_series_keep_their_reason_and_are_counted_in_the_lease_until_they_are_stored() {
    let world = World::new("a 1\n").await;
    let node = world.scraper("one", vec![job("j", 5000)], vec![world.group()]);
    let in_lease = || *world.cluster.refused_series.lock();
    world.until("the page is stored", || world.newest("a", "j").is_some()).await;
    world.shard.refuse_new_series(Some("the heads are full"));
    for (page, count) in [("a 1\nb 1\nc 1\n", 2), ("a 1\n", 0), ("a 1\nb 1\nc 1\nd 1\n", 3)] {
        world.server.set(TestResponse::page(page));
        world.until("the lease has the number", || in_lease() == count).await;
        world.clock.sleep(Duration::from_secs(6)).await;
        let expected = if count > 0 { "some series are not stored: the heads are full" } else { "" };
        assert_eq!((node.only().status.problem().as_str(), in_lease()), (expected, count));
    }
    world.shard.refuse_new_series(None);
    // Shards request refused series again after a minute.
    world.clock.sleep(Duration::from_secs(50)).await;
    world.until("the series are stored", || world.newest("d", "j").is_some() && in_lease() == 0).await;
    assert_eq!(node.only().status.problem(), "");
}
