//! Removed targets, whose series end or are continued by another target.

use discovery::TargetGroup;
use model::Labels;
use proto::entry::Outcome;

use super::{Server, TestResponse, World, job, shared};
use crate::job::Job;

fn group(server: &Server, instance: &str) -> Vec<TargetGroup> {
    let labels = Labels::from_pairs([("instance", instance), ("job", "j")]);
    vec![TargetGroup::new("test", [server.address.as_str()], labels)]
}

/// Replaces the target `db` of a job by another one. Returns the series that have a staleness marker once `old` has one, without
/// those about the scrape.
async fn ended(first: Job, second: Job, instance: &str, response: TestResponse) -> Vec<String> {
    let world = World::new("both 1\nold 1\nown{instance=\"own\"} 1\n").await;
    let node = world.scraper("one", vec![first], group(&world.server, "db"));
    world.until("the page is stored", || world.shard.newest("old{instance=\"db\", job=\"j\"}").is_some()).await;
    let next = Server::start(response, &world.tasks).await;
    node.groups.send_replace(shared(group(&next, instance)));
    node.apply(vec![second]);
    world.until("a series ends", || world.shard.newest("old{instance=\"db\", job=\"j\"}").is_none()).await;
    node.tasks.stop();
    let ended = world.shard.read().into_iter().filter(|(_, samples)| samples.iter().any(|(_, value)| value.is_none()));
    let names = ended.map(|(labels, _)| labels.split('{').next().unwrap().to_owned());
    names.filter(|name| !name.starts_with("scrape_")).collect()
}

fn page() -> TestResponse {
    TestResponse::page("both 2\nown{instance=\"own\"} 2\n")
}

#[tokio::test(start_paused = true)]
async fn only_series_end_that_the_successor_does_not_write() {
    assert_eq!(ended(job("j", 400), job("j", 400), "db", page()).await, ["old"]);
    let other_job = Job { metrics_path: "/other".to_owned(), ..job("renamed", 3_600_000) };
    assert_eq!(ended(job("j", 400), other_job, "db", page()).await, ["old"]);
}

#[tokio::test(start_paused = true)]
async fn a_successor_that_is_down_continues_only_the_series_about_the_scrape() {
    let down = TestResponse { status: 503, ..page() };
    assert_eq!(ended(job("j", 400), job("j", 400), "db", down).await, ["both", "old", "own"]);
}

#[tokio::test(start_paused = true)]
async fn a_target_with_other_labels_continues_series_whose_labels_are_honored() {
    assert_eq!(ended(job("j", 400), job("j", 400), "other", page()).await, ["both", "old", "own", "up"]);
    let honoring = || Job { honor_labels: true, ..job("j", 400) };
    assert_eq!(ended(honoring(), honoring(), "other", page()).await, ["both", "old", "up"]);
}

#[tokio::test(start_paused = true)]
async fn series_end_although_the_final_record_overtakes_rows_that_are_sent_again() {
    let world = World::new("a 1\n").await;
    let node = world.scraper("one", vec![job("j", 400)], vec![world.group()]);
    world.until("the page is stored", || world.newest("a", "j").is_some()).await;
    let held = world.shard.hold_answers();
    world.shard.forget();
    let has_answered = |outcome| world.shard.take_log().iter().any(|(_, it)| *it == outcome);
    world.until("a row is refused", || has_answered(Outcome::UnknownLayout)).await;
    node.groups.send_replace(shared(Vec::new()));
    world.until("the final record finds no target", || has_answered(Outcome::Duplicate)).await;
    drop(held);
    world.until("the row is stored", || !world.shard.read().is_empty()).await;
    world.until("its series end", || world.newest("a", "j").is_none()).await;
    node.tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn removed_targets_and_jobs_are_forgotten() {
    let world = World::new("").await;
    let node = world.scraper("one", Vec::new(), Vec::new());
    for number in 0..40 {
        // Nothing is requested above the limit of targets.
        let mut job = job(&format!("job-{number}"), 1_000);
        job.limits.targets = 1;
        let addresses = [format!("a-{number}:80"), format!("b-{number}:80")];
        let group = TargetGroup::new("test", addresses.iter().map(String::as_str), Labels::empty());
        node.groups.send_replace(shared(vec![group]));
        node.apply(vec![job]);
        world.clock.sleep(std::time::Duration::from_secs(10)).await;
        assert!((2..=8).contains(&node.scraper.remembered_targets()), "{number}");
        assert_eq!(node.metric("target_scrape_pool_targets"), 2.0);
    }
    node.tasks.stop();
}
