//! Asks the API server whether a user may make a request.

use std::collections::HashMap;
use std::time::Duration;

use http::StatusCode;
use kubernetes::Requests;
use parking_lot::Mutex;
use serde_json::json;
use stdx::{Clock, Instant};

use crate::authentication::User;
use crate::path::Target;
use crate::status::Status;

const REVIEWS: &str = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
/// The group that every API server allows everything. The API server checks the availability of an API as a member of it.
const MASTERS: &str = "system:masters";
/// How long a decision is used, as by Kubernetes' own aggregated APIs.
const DECISION_LIFETIME: Duration = Duration::from_secs(10);
/// How many decisions are kept. Beyond that, the API server is asked again.
const MAX_DECISIONS: usize = 4096;

/// Makes `SubjectAccessReview`s.
pub(crate) struct Authorizer {
    requests: Requests,
    clock: Clock,
    /// Whether a review allowed its request, and when that expires.
    decisions: Mutex<HashMap<String, (bool, Instant)>>,
}

impl Authorizer {
    pub(crate) fn new(requests: Requests, clock: Clock) -> Self {
        Self { requests, clock, decisions: Mutex::default() }
    }

    /// Fails unless the request is allowed.
    pub(crate) async fn check(&self, user: &User, target: &Target, path: &str) -> Result<(), Status> {
        if user.groups.iter().any(|group| group == MASTERS) {
            return Ok(());
        }
        let mut spec = json!(user);
        match target {
            Target::Values(request) => {
                spec["resourceAttributes"] = json!({
                    "verb": if request.name.is_empty() { "list" } else { "get" },
                    "group": request.api.group(), "version": request.version, "namespace": request.namespace,
                    "resource": request.resource, "name": request.name, "subresource": request.subresource,
                });
            }
            _ => spec["nonResourceAttributes"] = json!({"verb": "get", "path": path}),
        }
        let key = spec.to_string();
        let now = self.clock.now();
        let known = self.decisions.lock().get(&key).copied().filter(|(_, expiry)| now < *expiry);
        let is_allowed = match known {
            Some((is_allowed, _)) => is_allowed,
            None => {
                let review =
                    json!({"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec});
                let answer = self.requests.review(REVIEWS, &review).await;
                let answer =
                    answer.map_err(|failure| Status::unavailable(format!("check the permission: {failure}")))?;
                let is_allowed = answer["status"]["allowed"] == true;
                let mut decisions = self.decisions.lock();
                if decisions.len() >= MAX_DECISIONS {
                    decisions.clear();
                }
                decisions.insert(key, (is_allowed, now + DECISION_LIFETIME));
                is_allowed
            }
        };
        let forbidden = || Status::new(StatusCode::FORBIDDEN, format!("user {:?} may not get {path}", user.name));
        is_allowed.then_some(()).ok_or_else(forbidden)
    }
}
