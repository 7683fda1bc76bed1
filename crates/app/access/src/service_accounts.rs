//! Tokens of Kubernetes service accounts, which the API server verifies in a `TokenReview`.

use std::path::Path;

use kubernetes::{ApiServer, Environment, Kubernetes, Requests, ServiceAccount};
use serde_json::json;
use stdx::{Clock, Rng, Tasks};
use telemetry::Registry;
use tokio::sync::Semaphore;

use crate::error::InvalidFile;
use crate::{Denial, file};

const REVIEWS: &str = "/apis/authentication.k8s.io/v1/tokenreviews";
/// How many reviews run at once, so that wrong tokens can't flood the API server. Others wait.
const AT_ONCE: usize = 4;

/// The API server, and the audiences that tokens must have.
pub(crate) struct ServiceAccounts {
    requests: Requests,
    audiences: Vec<String>,
    turns: Semaphore,
}

/// The namespace and the name in the subject of a token, if it is that of a service account.
pub(crate) fn account_of(subject: &str) -> Option<(&str, &str)> {
    subject.strip_prefix("system:serviceaccount:")?.split_once(':')
}

impl ServiceAccounts {
    /// # Errors
    /// If the process neither runs in a pod nor has a kubeconfig file.
    pub(crate) fn new(settings: &file::Kubernetes, folder: &Path, clock: &Clock) -> Result<Self, InvalidFile> {
        let server = match settings.kubeconfig_file.as_str() {
            "" => ApiServer::InCluster,
            path => ApiServer::Kubeconfig(folder.join(path)),
        };
        // Only watches use the tasks and the registry.
        let environment = Environment {
            clock: clock.clone(),
            rng: Rng::from_entropy(),
            tasks: Tasks::new(),
            service_account: ServiceAccount::from_environment(),
        };
        let kubernetes = Kubernetes::new(environment, &Registry::new());
        let requests = kubernetes.requests(&server)?;
        Ok(Self { requests, audiences: settings.audiences.clone(), turns: Semaphore::new(AT_ONCE) })
    }

    /// Whether a token is that of the user `subject` of Kubernetes.
    ///
    /// # Errors
    /// If the API server does not answer.
    pub(crate) async fn confirms(&self, token: &str, subject: &str) -> Result<bool, Denial> {
        let _turn = self.turns.acquire().await.expect("the semaphore is never closed");
        let spec = json!({"token": token, "audiences": self.audiences});
        let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": spec});
        let answer = self.requests.review(REVIEWS, &review).await.map_err(|failure| {
            // An error of the API server may quote the request.
            let error = failure.to_string().replace(token, "<secret>");
            tracing::warn!(error, "can't ask Kubernetes about the token of a service account");
            Denial::Unavailable(
                "Kubernetes does not verify tokens at the moment; the log of the server says why".to_owned(),
            )
        })?;
        let status = &answer["status"];
        // An API server that does not know audiences ignores them, and names none.
        let mut confirmed = status["audiences"].as_array().into_iter().flatten();
        let has_audience =
            self.audiences.is_empty() || confirmed.any(|found| self.audiences.iter().any(|own| found == own));
        Ok(status["authenticated"] == true && status["user"]["username"] == subject && has_audience)
    }
}
