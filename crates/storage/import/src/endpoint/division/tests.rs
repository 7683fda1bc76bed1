use model::{Labels, TimeRange, Timestamp};

use super::{Limit, Listing, Part};

/// A server with these series, which may list their labels.
struct Server {
    series: Vec<Labels>,
    lists: bool,
}

impl Server {
    fn new(labels: impl Iterator<Item = [String; 2]>, other: &str, lists: bool) -> Self {
        let series = labels.map(|[metric, value]| Labels::from_pairs([("__name__", &*metric), (other, &*value)]));
        Self { series: series.collect(), lists }
    }

    fn selected<'a>(&'a self, part: &'a Part) -> impl Iterator<Item = &'a Labels> {
        self.series.iter().filter(|labels| part.selector.iter().all(|matcher| matcher.matches_labels(labels)))
    }

    /// The number of requests that read all series under a limit; `None` if the division gives up.
    fn requests(&self, most_series: usize) -> Option<usize> {
        let mut parts = vec![Part::new(Vec::new(), TimeRange::new(Timestamp(0), Timestamp(7_200_000)))];
        let mut read = Vec::new();
        let mut requests = 0;
        while let Some(part) = parts.pop() {
            requests += 1;
            match self.selected(&part).count() > most_series {
                true => parts.extend(part.halves(&part.division(Limit::Series, self)?)),
                false => read.extend(self.selected(&part).cloned()),
            }
        }
        let mut all = self.series.clone();
        all.sort();
        read.sort();
        assert_eq!(read, all);
        Some(requests)
    }
}

impl Listing for Server {
    fn names(&self, part: &Part) -> Option<Vec<String>> {
        self.lists.then(|| self.selected(part).flatten().map(|(name, _)| name.to_owned()).collect())
    }

    fn values(&self, name: &str, part: &Part) -> Option<Vec<String>> {
        self.lists.then(|| self.selected(part).filter_map(|labels| labels.get(name)).map(str::to_owned).collect())
    }
}

#[test]
fn each_series_is_read_once() {
    let many_metrics = || (0..300).map(|n| [format!("m{}", n % 10), format!("host-{n}")]);
    let one_metric = || (0..300).map(|n| ["m".to_owned(), format!("]^-\\é.{n}")]);
    for server in [
        Server::new(many_metrics(), "n", true),
        Server::new(many_metrics(), "n", false),
        Server::new(one_metric(), "n", true),
        Server::new(one_metric(), "instance", false),
    ] {
        let requests = server.requests(50).unwrap();
        assert!(requests < if server.lists { 40 } else { 200 }, "{requests}");
    }
}

#[test]
fn a_limit_that_nothing_meets_ends_the_division() {
    assert_eq!(Server::new((0..9).map(|n| ["m".to_owned(), n.to_string()]), "n", false).requests(5), None);
}

#[test]
fn a_limit_of_samples_divides_the_time() {
    let part = Part::new(Vec::new(), TimeRange::new(Timestamp(0), Timestamp(200_001)));
    let halves = part.halves(&part.division(Limit::Size, &Server { series: Vec::new(), lists: true }).unwrap());
    let ends = halves.map(|half| [half.range.start().as_ms(), half.range.end().as_ms()]);
    assert_eq!(ends, [[0, 100_000], [100_000, 200_001]]);
}
