//! Pages that do not fit into the memory of their scraper.

use std::io::Write;

use stdx::ByteSize;

use super::*;
use crate::memory::MemoryLimits;

fn page(series: usize) -> String {
    (0..series).map(|user| format!("logins_total{{user=\"{user}\"}} 1\n")).collect()
}

fn gzip(page: &str) -> TestResponse {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(page.as_bytes()).unwrap();
    let mut response = TestResponse::page(encoder.finish().unwrap());
    response.headers.push(("content-encoding", "gzip".to_owned()));
    response
}

/// A protobuf page with one gauge.
fn protobuf(series: usize) -> TestResponse {
    let field = |number: u8, content: &[u8]| {
        let mut bytes = vec![number << 3 | 2];
        prost::encode_length_delimiter(content.len(), &mut bytes).unwrap();
        [&bytes, content].concat()
    };
    let mut family = [field(1, b"logins_total"), vec![3 << 3, 1]].concat();
    for user in 0..series {
        let label = [field(1, b"user"), field(2, user.to_string().as_bytes())].concat();
        family.extend(field(4, &[field(1, &label), field(2, &[])].concat()));
    }
    let content_type = "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited";
    let body = field(0, &family).split_off(1);
    TestResponse { headers: vec![("content-type", content_type.to_owned())], ..TestResponse::page(body) }
}

async fn world_with_budget(budget: ByteSize) -> World {
    let memory = ScrapeMemory::new(MemoryLimits { budget, process: budget }, || None);
    World { memory, ..World::new("a 1\n").await }
}

#[tokio::test(start_paused = true)]
async fn each_kind_of_huge_page_fails_only_its_own_scrape() {
    let world = world_with_budget(ByteSize::mib(2)).await;
    let other = Server::start(TestResponse::page("b 1\n"), &world.tasks).await;
    let groups = vec![world.group(), TargetGroup::new("other", [other.address.as_str()], Labels::empty())];
    let node = world.scraper("one", vec![job("j", 400)], groups);
    let status = |server: &Server| {
        let mut active = node.active().into_iter();
        active.find(|it| it.target.labels.value("instance") == server.address).unwrap().status
    };
    world.until("the page is stored", || world.newest("a", "j") == Some(1.0)).await;
    for (kind, response, names_metric) in [
        ("stated length", TestResponse::page(page(100).repeat(2000)), false),
        ("endless", TestResponse { is_endless: true, ..TestResponse::page(page(1000)) }, true),
        ("gzip bomb", gzip(&page(1).repeat(200_000)), true),
        ("too many series", TestResponse::page(page(20_000)), true),
        ("protobuf", protobuf(20_000), true),
    ] {
        world.server.set(response);
        world.until(kind, || world.newest("up", "j") == Some(0.0)).await;
        let error = status(&world.server).last_error;
        assert!(error.contains("(--memory.limit): it has at least") && error.contains("budget of 2.0 MiB"), "{error}");
        assert_eq!(error.contains("mostly of the metric \"logins_total\""), names_metric, "{kind}: {error}");
        assert!(status(&world.server).lacks_memory);
        assert_eq!(status(&other).health, Health::Up, "{kind}");
        world.server.set(TestResponse::page("a 1\n"));
        world.until("the rollback is scraped", || world.newest("up", "j") == Some(1.0)).await;
        assert!(world.memory.used() < 32 << 10, "{kind}: {}", world.memory.used());
    }
    assert_eq!(node.metric("target_scrapes_exceeded_memory_limit_total"), 5.0);
    world.server.set(gzip(&page(5000)));
    world
        .until("a large page that fits is scraped", || world.newest("scrape_samples_scraped", "j") == Some(5000.0))
        .await;
    assert_eq!(world.newest("up", "j"), Some(1.0));
    node.scraper.stop().await;
    assert_eq!(world.memory.used(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_sample_limit_and_an_error_status_take_no_memory_for_the_rest_of_the_page() {
    let world = world_with_budget(ByteSize::mib(2)).await;
    world.server.set(TestResponse::page(page(20_000)));
    let mut limited = job("j", 400);
    limited.limits.samples = 100;
    let node = world.scraper("one", vec![limited], vec![world.group()]);
    world.until("the scrape fails", || world.newest("up", "j") == Some(0.0)).await;
    assert_eq!(node.only().status.last_error, "sample limit exceeded");
    assert_eq!(world.newest("scrape_samples_post_metric_relabeling", "j"), Some(20_000.0));
    world.server.set(TestResponse { status: 500, is_endless: true, ..TestResponse::page(page(1000)) });
    world.until("the status is the error", || node.only().status.last_error.contains("status 500")).await;
}
