//! The pods of all sites: their pages, and the files from which scrapers discover them.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::Amount;
use crate::harness::{Reply, serve};

pub(super) const EXPLODING_SITE: u64 = 0;
/// The number of pods with which each site begins.
pub(super) const PODS_PER_SITE: u64 = 30;
/// The number of metrics among which the ordinary series of a pod are divided.
const METRICS: u64 = 20;

#[derive(Clone, Copy)]
pub(super) struct Sizes {
    pub(super) sites: u64,
    pub(super) series_per_pod: u64,
    pub(super) exploding_series: u64,
}

/// What the pages have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// Only the ordinary series.
    Healthy,
    /// The pods of one site also have a series for each user.
    Exploding,
    /// The pages of the sites that did not explode are empty, so that their samples can be counted.
    Closed,
}

pub(super) struct Pods {
    sizes: Sizes,
    folder: PathBuf,
    port: u16,
    state: Arc<Mutex<State>>,
}

struct State {
    stage: Stage,
    /// The pods by the paths of their pages.
    pods: BTreeMap<String, Pod>,
}

struct Pod {
    site: u64,
    name: String,
    ordinary_series: u64,
    /// The number of its series of `logins_total` outside the explosion.
    healthy_logins: u64,
    /// The number of its series of `logins_total` during the explosion.
    exploding_logins: u64,
    /// How many pages with series it has served.
    pages: u64,
}

/// The contents of one page.
#[derive(Default)]
struct Page {
    ordinary_series: u64,
    logins: u64,
    /// The value of all its counters.
    value: u64,
}

pub(super) fn name_of(site: u64) -> String {
    format!("site-{site}")
}

impl Pods {
    /// Serves the first pods of all sites, and lists them in files in a folder.
    pub(super) fn serve(sizes: Sizes, folder: &Path) -> anyhow::Result<Self> {
        let state = Arc::new(Mutex::new(State { stage: Stage::Healthy, pods: BTreeMap::new() }));
        let serving = state.clone();
        let port = serve(move |path, _| {
            let page = serving.lock().next_page(path)?;
            Ok(Reply::Plain(page.text()?.into()))
        })?;
        let pods = Self { sizes, folder: folder.to_owned(), port, state };
        for site in 0..sizes.sites {
            let pod = |number| Pod {
                exploding_logins: if site == EXPLODING_SITE { share_of(number, sizes.exploding_series) } else { 0 },
                ..pods.ordinary_pod(site, number)
            };
            pods.add(site, (0..PODS_PER_SITE).map(pod))?;
        }
        Ok(pods)
    }

    /// The file that lists the pods of a site.
    pub(super) fn file_of(&self, site: u64) -> PathBuf {
        self.folder.join(name_of(site)).with_extension("json")
    }

    pub(super) fn set_stage(&self, stage: Stage) {
        self.state.lock().stage = stage;
    }

    /// Gives each site that does not explode one more pod.
    pub(super) fn add_to_other_sites(&self) -> anyhow::Result<()> {
        for site in (0..self.sizes.sites).filter(|site| *site != EXPLODING_SITE) {
            let number = self.state.lock().pods.values().filter(|pod| pod.site == site).count() as u64;
            self.add(site, [self.ordinary_pod(site, number)])?;
        }
        Ok(())
    }

    /// Ends the explosion, and gives its site new pods with about this many series of `logins_total`. Returns their exact number.
    pub(super) fn roll_back(&self, series: u64) -> anyhow::Result<u64> {
        self.set_stage(Stage::Healthy);
        let healthy_logins = series.div_ceil(PODS_PER_SITE);
        let pod = |number| Pod {
            name: format!("next-{number}"),
            ordinary_series: 0,
            healthy_logins,
            ..self.ordinary_pod(EXPLODING_SITE, number)
        };
        self.add(EXPLODING_SITE, (0..PODS_PER_SITE).map(pod))?;
        Ok(healthy_logins * PODS_PER_SITE)
    }

    /// The ordinary series of a site with one `up` for each pod, and the samples of its pages and of the scrapes that were missed.
    pub(super) fn offered_by(&self, site: u64, missed_scrapes: f64) -> Amount {
        let state = self.state.lock();
        let mut amount = Amount { series: 0.0, samples: missed_scrapes * self.sizes.series_per_pod as f64 };
        for pod in state.pods.values().filter(|pod| pod.site == site) {
            amount.series += (pod.ordinary_series + 1) as f64;
            amount.samples += (pod.ordinary_series * pod.pages) as f64;
        }
        amount
    }

    fn ordinary_pod(&self, site: u64, number: u64) -> Pod {
        Pod {
            site,
            name: format!("pod-{number}"),
            ordinary_series: self.sizes.series_per_pod,
            healthy_logins: 1,
            exploding_logins: 0,
            pages: 0,
        }
    }

    /// Adds pods to a site, and replaces its file.
    fn add(&self, site: u64, pods: impl IntoIterator<Item = Pod>) -> anyhow::Result<()> {
        let mut state = self.state.lock();
        state.pods.extend(pods.into_iter().map(|pod| (format!("/{site}/{}", pod.name), pod)));
        let address = format!("127.0.0.1:{}", self.port);
        let group = |(path, pod): (&String, &Pod)| json!({"targets": [address], "labels": {"instance": pod.name, "__metrics_path__": path}});
        let groups: Value = state.pods.iter().filter(|(_, pod)| pod.site == site).map(group).collect();
        let file = self.file_of(site);
        let unfinished = file.with_extension("tmp");
        fs::write(&unfinished, groups.to_string())
            .and_then(|()| fs::rename(&unfinished, &file))
            .with_context(|| format!("write {}", file.display()))
    }
}

impl State {
    fn next_page(&mut self, path: &str) -> io::Result<Page> {
        let pod = self.pods.get_mut(path).ok_or_else(|| io::Error::other(format!("no pod has the path {path}")))?;
        let logins = match self.stage {
            Stage::Closed if pod.site != EXPLODING_SITE => return Ok(Page::default()),
            Stage::Exploding => pod.healthy_logins + pod.exploding_logins,
            Stage::Healthy | Stage::Closed => pod.healthy_logins,
        };
        pod.pages += 1;
        Ok(Page { ordinary_series: pod.ordinary_series, logins, value: pod.pages })
    }
}

impl Page {
    fn text(&self) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        for id in 0..self.ordinary_series {
            writeln!(text, "app_{}_total{{id=\"{id}\"}} {}", id * METRICS / self.ordinary_series, self.value * id)?;
        }
        for user in 0..self.logins {
            writeln!(text, "logins_total{{user_id=\"{user}\"}} {}", self.value)?;
        }
        Ok(text)
    }
}

/// The part of `total` that one of a site's first pods has. The parts range from tiny to a tenth: large pages exceed the room that is
/// left in the heads, and small ones fill it.
fn share_of(number: u64, total: u64) -> u64 {
    let before = |number: u64| total * number.pow(3) / PODS_PER_SITE.pow(3);
    before(number + 1) - before(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shares_of_all_pods_are_the_total() {
        assert_eq!((0..PODS_PER_SITE).map(|number| share_of(number, 5_000_001)).sum::<u64>(), 5_000_001);
    }
}
