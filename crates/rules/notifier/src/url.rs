//! An Alertmanager that the settings of a tenant name by its URL.

use std::time::Duration;

use http_client::{Authentication, HttpClientConfig, Source, parse_url};
use model::{Labels, TenantId};
use percent_encoding::percent_decode_str;

use crate::settings::AlertmanagerSet;

/// The timeout of a request: the default of Prometheus and of Mimir.
const TIMEOUT: Duration = Duration::from_secs(10);

/// What is wrong with a URL, without the URL: it may have a password.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UrlError {
    #[error(transparent)]
    Syntax(#[from] http::uri::InvalidUri),
    #[error("it does not begin with http:// or https://")]
    Scheme,
    #[error("it has a query")]
    Query,
}

/// A set with this one Alertmanager, and its target. Requests name the tenant, which Mimir's Alertmanager needs.
pub(crate) fn set_of(name: String, url: &str, tenant: &TenantId) -> Result<(AlertmanagerSet, Labels), UrlError> {
    let uri = parse_url(url)?;
    let scheme = uri.scheme_str().filter(|scheme| ["http", "https"].contains(scheme));
    let (scheme, authority) = scheme.zip(uri.authority()).ok_or(UrlError::Scheme)?;
    if uri.query().is_some() {
        return Err(UrlError::Query);
    }
    let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let (authentication, address) = match authority.as_str().rsplit_once('@') {
        Some((user, address)) => {
            let (name, password) = user.split_once(':').unwrap_or((user, ""));
            let [username, password] = [name, password].map(|text| Some(Source::Text(decoded(text))));
            (Authentication::Basic { username, password }, address)
        }
        None => (Authentication::None, authority.as_str()),
    };
    let headers = vec![("X-Scope-OrgID".to_owned(), vec![Source::Text(tenant.to_string())])];
    let set = AlertmanagerSet {
        name,
        client: HttpClientConfig { authentication, headers, ..HttpClientConfig::default() },
        timeout: TIMEOUT,
        scheme: scheme.to_owned(),
        path_prefix: decoded(uri.path()),
        relabel: Vec::new(),
        alert_relabel: Vec::new(),
    };
    Ok((set, Labels::from_pairs([("__address__", address)])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Alertmanagers;

    #[test]
    fn passwords_leave_the_url_and_appear_in_no_error() {
        let read = |url| set_of(String::new(), url, &TenantId::default());
        let (set, target) = read("https://jo:p%40ss@am:9093/a%20b/").unwrap();
        assert_eq!(Alertmanagers::of_targets(&set, &[target]).active, ["https://am:9093/a%20b/api/v2/alerts"]);
        let [username, password] = ["jo", "p@ss"].map(|text| Some(Source::Text(text.to_owned())));
        assert_eq!(set.client.authentication, Authentication::Basic { username, password });
        for url in ["am:9093", "dns+http://jo:secret@am", "http://jo:secret@am/?a=b", "http://jo:secret@[", ""] {
            assert!(!read(url).unwrap_err().to_string().contains("secret"), "{url}");
        }
    }
}
