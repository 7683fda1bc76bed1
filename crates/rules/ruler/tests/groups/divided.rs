//! An expression that counts as divisible has the same results for each site alone as for all together.

use std::sync::Arc;

use engine::{QueryRequest, Value};
use model::{Labels, Matcher};
use series::{Queryable, Restricted};
use stdx::Rng;

use crate::site::{Link, Site};
use crate::{World, parse};

const SITES: [&str; 3] = ["east", "north", "west"];
const SELECTORS: [&str; 6] =
    ["up", "owner", "age{cluster!='east'}", "rate(requests[1m])", "owner{team='1'} offset 10s", "vector(1)"];
/// `A` and `B` stand for vectors, `G` for a grouping, and `M` for a matching.
const FORMS: [&str; 24] = [
    "sum G (A)",
    "count G (A)",
    "quantile G (0.5, A)",
    "topk G (9, A)",
    "count_values G ('team', A)",
    "count_values G ('cluster', A)",
    "(A) + M (B)",
    "(A) * M group_left () (B)",
    "(A) * M group_left (cluster) (B)",
    "(A) >= bool M (B)",
    "(A) and M (B)",
    "(A) or M (B)",
    "(A) unless M (B)",
    "(A) * scalar(B)",
    "(A) / time()",
    "-(A)",
    "clamp_max(A, scalar(B))",
    "max_over_time((A)[30s:10s])",
    "absent(A)",
    "timestamp(A)",
    "label_replace(A, 'team', '$1', 'cluster', '(.).*')",
    "label_replace(A, 'cluster', 'west', 'team', '0')",
    "label_join(A, 'cluster', '', 'team')",
    "(A) and on () hour() >= 0",
];
const LABELS: [&str; 4] = ["", "cluster", "team", "team, cluster"];

fn pick<'a>(rng: &mut Rng, choices: &[&'a str]) -> &'a str {
    choices[rng.below(choices.len() as u64) as usize]
}

fn generate(rng: &mut Rng, depth: u64) -> String {
    if depth == 0 {
        return pick(rng, &SELECTORS).to_owned();
    }
    let form = pick(rng, &FORMS);
    let fill = |letter| match letter {
        'A' => generate(rng, depth - 1),
        'B' => generate(rng, depth / 2),
        'G' => format!("{} ({})", pick(rng, &["by", "without"]), pick(rng, &LABELS)),
        'M' => format!("{} ({})", pick(rng, &["on", "ignoring"]), pick(rng, &LABELS)),
        other => other.to_string(),
    };
    form.chars().map(fill).collect()
}

/// `None` if it fails.
async fn results(world: &World, expression: &str, storage: Arc<dyn Queryable>) -> Option<Vec<(Labels, String)>> {
    let engine = world.engine();
    let query = engine.prepare(QueryRequest::instant(expression, (crate::START + 100) * 1000)).unwrap();
    let Value::Vector(found) = engine.run(query, storage).await.ok()?.value else {
        panic!("{expression} is no vector")
    };
    let mut found: Vec<_> = found.into_iter().map(|it| (it.labels, format!("{:?}", it.value))).collect();
    found.sort();
    Some(found)
}

#[tokio::test(start_paused = true)]
async fn divided_and_whole_evaluations_agree() {
    let world = World::new();
    for (number, name) in SITES.into_iter().enumerate() {
        Site::start(&world, name, Link::Up).set_owners(number);
    }
    world.sleep(2).await;
    let mut rng = Rng::from_seed(1);
    let (mut with_results, mut rightly_refused) = (0, 0);
    for number in 0..3000 {
        let expression = generate(&mut rng, 1 + number % 3);
        if promql::parse(&expression, &promql::ParseOptions::default()).is_err() {
            continue;
        }
        let whole = results(&world, &expression, world.storage.clone()).await;
        let mut divided = Some(Vec::new());
        let mut has_foreign = false;
        for site in SITES {
            let storage = Restricted::new(world.storage.clone(), [Matcher::equal("cluster", site)].into());
            let own = results(&world, &expression, Arc::new(storage)).await;
            has_foreign |= own.iter().flatten().any(|(labels, _)| labels.value("cluster") != site);
            divided = divided.zip(own).map(|(all, own)| [all, own].concat());
        }
        divided.iter_mut().for_each(|all| all.sort());
        let group = parse(&format!("{{name: g, rules: [{{record: r, expr: \"{expression}\"}}]}}")).remove(0);
        if group.divided("cluster").undivided().is_some() {
            rightly_refused += usize::from(whole != divided);
            continue;
        }
        assert!(!has_foreign, "{expression}");
        // A set that fails is evaluated again in halves. A join with an empty side does not check the other one for duplicates.
        assert!(whole.is_none() || whole == divided, "{expression}: {whole:?} and {divided:?}");
        with_results += usize::from(whole.is_some_and(|found| !found.is_empty()));
    }
    assert!(with_results > 300 && rightly_refused > 300, "{with_results} and {rightly_refused}");
}
