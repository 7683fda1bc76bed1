//! `/status/drops`: the entries of `drop_series`, and the label explosions with what stops them.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use model::Matcher;
use series_filter::{Entry, EntryId};

use crate::answer::success;
use crate::app::App;
use crate::backend::{CountedEntry, Drops, Explosion, Scope};
use crate::caller::Caller;
use crate::description::Parameter;
use crate::error::ApiError;
use crate::json::{Json, ToJson};
use crate::params::Params;
use crate::restriction::implies;
use crate::route::Route;
use crate::time::rfc3339;

pub(crate) fn routes() -> Vec<Route> {
    let site = "List only what concerns this site. The series of an entry are still those of all sites.";
    vec![
        Route::of_tenant("/api/v1/status/drops", "List the entries of `drop_series`, and the label explosions.")
            .get(drops)
            .parameters([Parameter::text("site", site)])
            .returns_json(
                "Each entry with the number of its series, and each explosion with a command or an entry that stops it.",
            ),
    ]
}

/// `/status/drops`
async fn drops(State(app): State<Arc<App>>, caller: Caller, params: Params) -> Result<Response, ApiError> {
    let site = Some(params.first("site")).filter(|site| !site.is_empty());
    let of_site = site.map(|site| Matcher::equal(app.backend.site_label(), site));
    let mut shown = Shown::default();
    let keep = |mut drops: Drops| {
        drops.entries.retain(|it| it.entry.selector.may_overlap(of_site.as_slice()));
        let bytes = size_of_val(drops.entries.as_slice()) + size_of_val(drops.explosions.as_slice());
        shown.add(drops);
        bytes
    };
    caller.ask_each(&app, Scope::Cluster, |tenant| app.backend.drops(tenant, site), keep).await?;
    Ok(success(shown))
}

/// Whether an entry drops all series of an explosion, or sums its label away.
fn stops(entry: &Entry, explosion: &Explosion) -> bool {
    let has_all_series = entry.selector.0.iter().all(|matcher| implies(&explosion.selector.0, matcher));
    has_all_series && (!entry.is_sum() || entry.without.contains(&explosion.label))
}

#[derive(Default)]
struct Shown {
    /// Several tenants have the same default entries.
    entries: BTreeMap<EntryId, CountedEntry>,
    explosions: Vec<ShownExplosion>,
}

struct ShownExplosion {
    explosion: Explosion,
    /// The entry that stops it. Ingesters report an explosion until its sender would have offered the series again.
    entry: Option<EntryId>,
}

impl Shown {
    /// Adds the entries and the explosions of one tenant.
    fn add(&mut self, Drops { entries, explosions }: Drops) {
        for explosion in explosions {
            let entry = entries.iter().find(|it| stops(&it.entry, &explosion)).map(|it| it.entry.id);
            self.explosions.push(ShownExplosion { explosion, entry });
        }
        self.entries.extend(entries.into_iter().map(|it| (it.entry.id, it)));
    }
}

impl ToJson for Shown {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("entries", self.entries.values().collect::<Vec<_>>());
            json.member("explosions", &self.explosions);
        });
    }
}

impl ToJson for CountedEntry {
    fn write(&self, json: &mut Json) {
        let Entry { id, selector, without, reason, until, .. } = &self.entry;
        json.object(|json| {
            json.member("id", id.to_string());
            json.member("selector", selector.to_string());
            json.member("without", without);
            json.member("reason", reason);
            json.member("until", until.map(rfc3339));
            json.member("series", self.series);
        });
    }
}

impl ToJson for ShownExplosion {
    fn write(&self, json: &mut Json) {
        json.object(|json| {
            json.member("text", &self.explosion.text);
            json.member("command", self.explosion.command.as_ref().filter(|_| self.entry.is_none()));
            json.member("entry", self.entry.map(|id| id.to_string()));
        });
    }
}

#[cfg(test)]
mod tests {
    use model::Selector;

    use super::*;

    fn selector(text: &str) -> Selector {
        promql::parse_selector(text, &promql::ParseOptions::default()).unwrap().into()
    }

    #[test]
    fn only_an_entry_for_all_exploding_series_stops_an_explosion() {
        let explosion = Explosion {
            text: String::new(),
            selector: selector(r#"logins{cluster="eu",job="shop"}"#),
            label: "user".to_owned(),
            command: None,
        };
        for (text, without, expected) in [
            (r#"logins{cluster="eu",job="shop"}"#, None, true),
            (r#"{__name__=~"log.+"}"#, None, true),
            ("logins", Some("user"), true),
            ("logins", Some("path"), false),
            (r#"logins{cluster="us"}"#, None, false),
            (r#"logins{instance="a"}"#, None, false),
        ] {
            let without = Vec::from_iter(without.map(str::to_owned));
            let entry = Entry {
                id: EntryId(1),
                selector: selector(text),
                without,
                operations: BTreeMap::new(),
                reason: String::new(),
                until: None,
            };
            assert_eq!(stops(&entry, &explosion), expected, "{}", entry.description());
        }
    }
}
