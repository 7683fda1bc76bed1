//! Single requests to an API server.

use std::sync::Arc;

use bytes::Bytes;
use http::{Method, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use stdx::Clock;

use crate::address::ServiceAccount;
use crate::connection::{ConnectError, Connection, JSON};
use crate::failure::Failure;
use crate::kind::{Metadata, or_default};

/// Asks for the metadata of objects only. A server that can't leave out the rest sends it.
const ONLY_METADATA: &str = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";

/// Reads and writes objects as JSON, by their paths. No request is repeated.
#[derive(Clone)]
pub struct Requests {
    pub(crate) connection: Arc<Connection>,
    pub(crate) clock: Clock,
}

impl Requests {
    /// Requests with the service account of this process.
    ///
    /// # Errors
    /// If the process does not run in a pod.
    pub fn in_cluster(clock: &Clock) -> Result<Self, ConnectError> {
        let account = ServiceAccount::from_environment().ok_or(ConnectError::NotInCluster)?;
        let connection = Connection::http(&account.url(), account.client(), clock.clone())?;
        Ok(Self { connection: Arc::new(connection), clock: clock.clone() })
    }

    /// An object or a list; `None` if it does not exist.
    ///
    /// # Errors
    /// If the server does not answer, or refuses the request. The same holds for the other methods.
    pub async fn get(&self, path: &str) -> Result<Option<Value>, Failure> {
        let body = unless(StatusCode::NOT_FOUND, self.connection.get(path, &self.clock).await)?;
        let object = body.map(|body| serde_json::from_slice(&body)).transpose();
        object.map_err(|error| Failure::decode(path, error))
    }

    /// The metadata of the objects in a list.
    pub async fn list_metadata(&self, path: &str) -> Result<Vec<Metadata>, Failure> {
        #[derive(Deserialize)]
        struct List {
            #[serde(default, deserialize_with = "or_default")]
            items: Vec<Item>,
        }
        #[derive(Deserialize)]
        struct Item {
            metadata: Metadata,
        }
        let list: List = self.exchange(Method::GET, path, Bytes::new(), ONLY_METADATA).await?;
        Ok(list.items.into_iter().map(|item| item.metadata).collect())
    }

    /// Sends an object that the server answers instead of storing it, such as a `SubjectAccessReview`.
    pub async fn review(&self, collection: &str, object: &Value) -> Result<Value, Failure> {
        self.exchange(Method::POST, collection, Bytes::from(object.to_string()), JSON).await
    }

    /// Adds an object to a collection. Returns false if one with its name exists.
    pub async fn create(&self, collection: &str, object: &Value) -> Result<bool, Failure> {
        Ok(unless(StatusCode::CONFLICT, self.write(Method::POST, collection, object).await)?.is_some())
    }

    /// Replaces an object. Returns false if it has changed since the `resourceVersion` of `object`.
    pub async fn replace(&self, path: &str, object: &Value) -> Result<bool, Failure> {
        Ok(unless(StatusCode::CONFLICT, self.write(Method::PUT, path, object).await)?.is_some())
    }

    /// Applies a strategic merge patch.
    pub async fn patch(&self, path: &str, patch: &Value) -> Result<(), Failure> {
        self.write(Method::PATCH, path, patch).await
    }

    /// Begins the deletion of an object, with these `DeleteOptions`.
    pub async fn delete(&self, path: &str, options: &Value) -> Result<(), Failure> {
        self.write(Method::DELETE, path, options).await
    }

    async fn write(&self, method: Method, path: &str, body: &Value) -> Result<(), Failure> {
        self.connection.send(method, path, Bytes::from(body.to_string()), JSON, &self.clock).await.map(drop)
    }

    async fn exchange<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        accept: &'static str,
    ) -> Result<T, Failure> {
        let response = self.connection.send(method, path, body, accept, &self.clock).await?;
        let body = Connection::read(response, &self.clock).await?;
        serde_json::from_slice(&body).map_err(|error| Failure::decode(path, error))
    }
}

/// Turns the failure with an expected status into `None`.
fn unless<T>(expected: StatusCode, outcome: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match outcome {
        Err(failure) if failure.status == Some(expected) => Ok(None),
        outcome => outcome.map(Some),
    }
}
