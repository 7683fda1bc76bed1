//! Requests of users to the Alertmanagers that get this process' alerts.

use alertmanager::{Schedule, deliveries, statuses};
use api::{AlertmanagerError, AlertmanagerRequest as Request, BackendError};
use bytes::Bytes;
use model::TenantId;
use serde::de::IgnoredAny;
use serde_json::json;

use crate::backend::ProcessBackend;

impl ProcessBackend {
    /// Returns the status code and the body, which is JSON if the code reports success.
    pub(super) async fn ask_alertmanager(
        &self,
        tenant: &TenantId,
        request: Request<'_>,
    ) -> Result<(u16, Bytes), AlertmanagerError> {
        let ruler = self.ruler_of(tenant).map_err(AlertmanagerError::Absent)?;
        let notifier = ruler.notifiers.own(tenant).ok_or_else(|| {
            AlertmanagerError::Absent(BackendError::setup(format!(
                "tenant {tenant} has no Alertmanager of its own, and the common ones have the alerts of other tenants"
            )))
        })?;
        let needs_one = !matches!(request, Request::Delivery(_) | Request::Schedules);
        if needs_one && notifier.alertmanagers().active.is_empty() {
            let why = "there is no Alertmanager: none is configured in the section alerting, or none was discovered";
            return Err(AlertmanagerError::Absent(BackendError::setup(why)));
        }
        let schedules = ruler.silences.schedules(tenant, notifier.clone());
        let answer = match request {
            Request::Forward(method, path, body) => {
                let answer = notifier.ask(method, path, body).await.map_err(BackendError::of)?;
                return Ok(checked(answer.status, answer.body)?);
            }
            Request::Delivery(labels) => deliveries(&notifier, &labels).await,
            Request::Statuses(alerts) => statuses(&notifier, &alerts).await.map_err(BackendError::of)?,
            Request::Schedules => schedules.list().await.map_err(BackendError::of)?,
            Request::AddSchedule(body) => match Schedule::parse(&body) {
                Ok(schedule) => json!({"id": schedules.add(&schedule).await.map_err(BackendError::of)?}),
                Err(fault) => return Ok((400, fault.to_string().into())),
            },
            Request::RemoveSchedule(id) => {
                schedules.remove(id).await.map_err(BackendError::of)?;
                return Ok((204, Bytes::new()));
            }
        };
        Ok((200, answer.to_string().into()))
    }
}

fn checked(status: u16, body: Bytes) -> Result<(u16, Bytes), BackendError> {
    let is_json = body.is_empty() || serde_json::from_slice::<IgnoredAny>(&body).is_ok();
    if (200..300).contains(&status) && !is_json {
        return Err(BackendError::setup("what answers at the address of Alertmanager is another server"));
    }
    Ok((status, body))
}
