//! The info of a query that reads a time for which some sites have not delivered their samples.
//!
//! It is added to the finished result, so no cache of results has it.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::Query;
use model::{Matcher, Timestamp};
use promql::Descend;
use promql::ast::{At, TimeShift};

use crate::app::App;
use crate::app::late_sites::{LateSender, Lookup};
use crate::caller::Caller;
use crate::caller::tenants::TENANT;
use crate::restriction::sites::is_visible;
use crate::time::rfc3339;

/// The info names this many sites, and counts the others.
const MAX_NAMED_SITES: usize = 20;
/// A sender that is late by an unknown time is taken to lack this much.
const UNKNOWN_LATENESS: Duration = Duration::from_secs(300);

/// Compares what a query reads with what its sites have delivered.
pub(super) struct DeliveryCheck {
    selections: Vec<Selection>,
    late: Lookup,
}

/// What one selector of a query reads.
struct Selection {
    matchers: Vec<Matcher>,
    /// The last time that it reads.
    end: Timestamp,
}

impl DeliveryCheck {
    /// Begins the check, which goes on while the query is evaluated. `None` if the query reads no series.
    pub(super) fn begin(app: &App, caller: &Caller, query: &Query) -> Option<Self> {
        let selections = selections_of(query);
        if selections.is_empty() {
            return None;
        }
        let late = app.late_sites.look_up(caller.tenants().cloned().collect(), &app.backend, &app.clock);
        Some(Self { selections, late })
    }

    /// The info; `None` unless the query reads an undelivered time of a site that the caller may see.
    pub(super) async fn info(self, app: &App, caller: &Caller) -> Option<String> {
        let senders = self.late.senders(&app.clock).await?;
        let mut sites: BTreeMap<&str, Option<Timestamp>> = BTreeMap::new();
        for late in senders.iter().filter(|it| is_visible(caller, it.sender.tenant.as_ref(), &it.sender.labels)) {
            let LateSender { sender, delivered } = late;
            let complete_until = delivered.unwrap_or_else(|| app.now().saturating_sub(UNKNOWN_LATENESS));
            let name = sender.labels.get(app.backend.site_label()).or(sender.ring.as_ref().map(|ring| &*ring.name));
            if let Some(name) = name
                && self.selections.iter().any(|it| it.end > complete_until && it.may_select(late, caller))
            {
                // A site with several senders is complete up to the earliest of their times.
                sites.entry(name).and_modify(|earliest| *earliest = (*earliest).min(*delivered)).or_insert(*delivered);
            }
        }
        (!sites.is_empty()).then(|| text_of(&sites))
    }
}

impl Selection {
    /// Whether series of a sender can pass the matchers. They may have any value of a label that the sender does not add.
    fn may_select(&self, late: &LateSender, caller: &Caller) -> bool {
        let value_of = |name: &str| match &late.sender.tenant {
            Some(tenant) if name == TENANT && !caller.others.is_empty() => Some(tenant.as_str()),
            _ => late.sender.labels.get(name),
        };
        self.matchers.iter().all(|matcher| value_of(matcher.name()).is_none_or(|value| matcher.matches(value)))
    }
}

fn selections_of(query: &Query) -> Vec<Selection> {
    let (start_ms, end_ms) = query.request().times.bounds();
    let shifted = |time_ms: i64, shift: &TimeShift| {
        let at_ms = match shift.at {
            None => time_ms,
            Some(At::Time(at_ms)) => at_ms,
            Some(At::Start) => start_ms,
            Some(At::End) => end_ms,
        };
        at_ms.saturating_sub(shift.offset.fixed().unwrap_or(0))
    };
    let mut selections = Vec::new();
    query.expr().walk(&mut |expr, ancestors| {
        let Some(selector) = expr.selector() else { return Descend::Into };
        // Subqueries move the times of all that they contain.
        let shifts = ancestors.iter().filter_map(|ancestor| ancestor.shift()).chain([&selector.shift]);
        selections
            .push(Selection { matchers: selector.matchers.clone(), end: Timestamp(shifts.fold(end_ms, shifted)) });
        Descend::Over
    });
    selections
}

/// `sites` has the time up to which each site has delivered, if that is known.
fn text_of(sites: &BTreeMap<&str, Option<Timestamp>>) -> String {
    let shown = |(name, delivered): (&&str, &Option<Timestamp>)| match delivered {
        Some(time) => format!("{name} (since {})", rfc3339(Timestamp(time.as_ms() / 1000 * 1000))),
        None => (*name).to_owned(),
    };
    let mut list: Vec<String> = sites.iter().take(MAX_NAMED_SITES).map(shown).collect();
    if sites.len() > MAX_NAMED_SITES {
        list.push(format!("and {} more", sites.len() - MAX_NAMED_SITES));
    }
    format!("the result may be incomplete, because samples of these sites have not arrived yet: {}", list.join(", "))
}
