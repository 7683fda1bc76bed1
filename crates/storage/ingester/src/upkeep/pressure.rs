//! Surveys the heads of a node regularly while they are under pressure, and keeps their state for a restart.

use std::sync::Arc;
use std::time::Duration;

use capacity::Variety;
use stdx::Instant;

use crate::memory::file::PressureFile;
use crate::memory::scopes::NewNames;
use crate::memory::survey::{AFTERMATH, Survey};
use crate::memory::{HeadMemory, Turn};
use crate::replicas::Replicas;

const INTERVAL: Duration = Duration::from_secs(5);

/// Keeps the reports and the file of a node current. Never returns.
pub(crate) async fn watch(replicas: Arc<Replicas>, mut file: PressureFile) {
    let (budget, clock) = (replicas.budget(), replicas.clock());
    let mut last_pressure: Option<Instant> = None;
    let reviewing = async {
        loop {
            clock.sleep_about(INTERVAL).await;
            if budget.is_pressed() {
                last_pressure = Some(clock.now());
            }
            review(&replicas, last_pressure.is_some_and(|last| clock.now() < last + AFTERMATH)).await;
        }
    };
    // Growth is saved at once. Otherwise each restart of a crash loop would give an explosion another share.
    let saving = async {
        loop {
            clock.timeout(INTERVAL, budget.grown()).await;
            if let Err(error) = file.save(budget.to_save()).await {
                tracing::warn!(%error, "can't save how full the heads are");
                clock.sleep(INTERVAL).await;
            }
        }
    };
    tokio::join!(reviewing, saving);
}

async fn review(replicas: &Replicas, needs_survey: bool) {
    let HeadMemory { budget, turn, reports, pool } = replicas.memory();
    let mut survey = None;
    if needs_survey {
        let heads = replicas.view_heads().await;
        survey = Some(Arc::new(pool.run(move || Survey::take(&heads)).await));
    }
    let variety = survey.as_ref().map_or_else(Variety::default, |survey| survey.variety);
    reports.set_survey(survey);
    let Turn { new_names, refused } = &mut *turn.lock().await;
    if !budget.forget_freed(variety) {
        *new_names = NewNames::default();
    }
    reports.set_refused(refused.report(replicas.clock().now(), &replicas.client().state().site_label()));
}
