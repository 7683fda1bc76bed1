//! Remote read settings.

use std::collections::BTreeMap;
use std::time::Duration;

use yaml::{At, record};

use crate::http::HttpSettings;
use crate::remote_write::check_headers;
use crate::tenants;
use crate::url::Url;
use crate::values::LabelName;

record! {
    /// A remote read endpoint.
    pub struct RemoteRead: plain "*config.RemoteReadConfig", check = check_own {
        /// The URL.
        pub url: Option<Url> => always,
        /// The timeout of a request.
        pub remote_timeout: Duration = Duration::from_secs(60),
        /// The maximum frame size of a streamed response, in bytes.
        pub chunked_read_limit: u64 = 50_000_000,
        /// Headers of each request.
        pub headers: BTreeMap<String, String>,
        /// Whether to query it even for time ranges that local storage has.
        pub read_recent: bool,
        /// A name for logs and metrics; unique unless empty.
        pub name: String,
        /// The HTTP client settings.
        pub http: HttpSettings => inline,
        /// The matchers that a selector must contain to be sent to it.
        pub required_matchers: BTreeMap<LabelName, String>,
        /// Whether external labels are added as matchers.
        pub filter_external_labels: bool = true,
        /// The tenants whose queries use it; empty: that of the process.
        pub tenants: Vec<String>,
    }
}

impl RemoteRead {
    fn check_own(&mut self, at: &mut At<'_>) {
        if self.url.is_none() {
            at.invalid_key("url", "url for remote_read is empty");
        }
        let authorization = "authorization header must be changed via the basic_auth, authorization, oauth2, sigv4, azuread or google_iam parameter";
        check_headers(&self.headers, authorization, at);
        self.http.validate(at);
        tenants::check(&self.tenants, at);
    }
}
