//! An OIDC provider and an API server of Kubernetes, on one port.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use api::ServeConfig;
use axum::Router;
use axum::extract::State;
use axum::routing::{get, post};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use http::{HeaderMap, StatusCode};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rcgen::KeyPair;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use stdx::{Clock, Tasks};
use tokio::net::TcpListener;

pub(super) const CLIENT_SECRET: &str = "the-client-secret";

pub(super) struct Provider {
    pub(super) url: String,
    pub(super) state: Arc<Mutex<Known>>,
    _tasks: Tasks,
}

#[derive(Default)]
pub(super) struct Known {
    pub(super) keys: Vec<Value>,
    pub(super) is_down: bool,
    /// The requests for keys and for reviews.
    pub(super) request_count: usize,
    /// The PKCE challenge and the ID token of the code `the-code`.
    pub(super) login: Option<(String, String)>,
    /// The status of the review of each token.
    pub(super) reviews: HashMap<String, Value>,
}

pub(super) struct Key(String, KeyPair);

impl Key {
    pub(super) fn new(id: &str) -> Self {
        Self(id.to_owned(), KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
    }

    pub(super) fn public(&self) -> Value {
        let [x, y] = [1..33, 33..65].map(|part| URL_SAFE_NO_PAD.encode(&self.1.public_key_raw()[part]));
        json!({"kty": "EC", "crv": "P-256", "use": "sig", "kid": self.0, "x": x, "y": y})
    }

    pub(super) fn sign(&self, claims: &Value) -> String {
        let header = Header { kid: Some(self.0.clone()), ..Header::new(Algorithm::ES256) };
        jsonwebtoken::encode(&header, claims, &EncodingKey::from_ec_der(&self.1.serialize_der())).unwrap()
    }
}

type Shared = State<Arc<Mutex<Known>>>;

impl Provider {
    pub(super) async fn start(key: &Key) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let of_unknown_type = json!({"kty": "AKP", "kid": "post-quantum"});
        let state = Arc::new(Mutex::new(Known { keys: vec![of_unknown_type, key.public()], ..Known::default() }));
        let at = |path: &str| format!("{url}/{path}");
        let document = json!({"issuer": url, "jwks_uri": at("keys"), "authorization_endpoint": at("auth"), "token_endpoint": at("token")});
        let router = Router::new()
            .route("/.well-known/openid-configuration", get(document.to_string()))
            .route("/keys", get(keys))
            .route("/token", post(token))
            .route("/apis/authentication.k8s.io/v1/tokenreviews", post(review));
        let connections =
            futures::stream::unfold(listener, async |listener| Some((listener.accept().await.ok()?.0, listener)));
        let tasks = Tasks::new();
        api::serve(connections, router.with_state(state.clone()), ServeConfig::default(), &Clock::system(), &tasks);
        Self { url, state, _tasks: tasks }
    }

    pub(super) fn request_count(&self) -> usize {
        self.state.lock().unwrap().request_count
    }
}

async fn keys(State(known): Shared) -> Result<String, StatusCode> {
    let mut known = known.lock().unwrap();
    known.request_count += 1;
    if known.is_down { Err(StatusCode::BAD_GATEWAY) } else { Ok(json!({"keys": known.keys}).to_string()) }
}

async fn token(State(known): Shared, headers: HeaderMap, form: String) -> (StatusCode, String) {
    let field = |name: &str| form.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')).unwrap();
    let is_client =
        headers["authorization"] == format!("Basic {}", STANDARD.encode(format!("ringwood:{CLIENT_SECRET}")));
    let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(field("code_verifier")));
    match known.lock().unwrap().login.take() {
        Some((expected, token)) if is_client && field("code") == "the-code" && challenge == expected => {
            (StatusCode::OK, json!({"id_token": token}).to_string())
        }
        _ => {
            (StatusCode::BAD_REQUEST, json!({"error": "invalid_grant", "error_description": CLIENT_SECRET}).to_string())
        }
    }
}

async fn review(State(known): Shared, body: String) -> Result<String, StatusCode> {
    let mut known = known.lock().unwrap();
    let asked = serde_json::from_str::<Value>(&body).unwrap();
    known.request_count += 1;
    assert_eq!(asked["spec"]["audiences"], json!(["ringwood"]));
    let status = known.reviews.get(asked["spec"]["token"].as_str().unwrap());
    if known.is_down { Err(StatusCode::BAD_GATEWAY) } else { Ok(json!({"status": status}).to_string()) }
}
