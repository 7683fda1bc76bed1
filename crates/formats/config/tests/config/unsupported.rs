//! Valid settings of Prometheus that Ringwood refuses.

use std::fs;
use std::path::Path;

use config::{Errors, Mode, Problem, RealFiles};

/// The paths of the refused settings. Any other problem fails the test.
pub(crate) fn refused_paths(errors: &Errors) -> Vec<&str> {
    assert!(errors.0.iter().all(|error| matches!(error.problem, Problem::Unsupported(_))), "{errors}");
    errors.mistakes().map(|(_, mistake)| mistake.path.as_str()).collect()
}

#[track_caller]
fn check(text: &str, expected: &[&str]) {
    let errors = config::parse(text, Path::new("main.yml"), Mode::Server, &RealFiles).err();
    assert_eq!(errors.as_ref().map(refused_paths).unwrap_or_default(), expected, "{text}");
}

fn job(settings: &str) -> String {
    format!("scrape_configs: [{{job_name: a, {settings}}}]")
}

#[test]
fn each_unsupported_discovery_is_refused_with_its_file_and_line() {
    let text = "
alerting: {alertmanagers: [{dns_sd_configs: [{names: [a]}], eureka_sd_configs: [{server: 'http://a'}]}]}
scrape_configs:
- job_name: a
  eureka_sd_configs:
  - server: http://a
";
    let errors = config::parse(text, Path::new("main.yml"), Mode::Server, &RealFiles).unwrap_err();
    let message = "Ringwood does not support eureka_sd_configs: \
                   remove it, and list the targets with file_sd_configs or http_sd_configs";
    assert_eq!(
        errors.to_string(),
        format!(
            "main.yml: line 2: alerting.alertmanagers[0].eureka_sd_configs: {message}\n\
             main.yml: line 5: scrape_configs[0].eureka_sd_configs: {message}"
        )
    );
}

#[test]
fn unsupported_authentication_is_refused() {
    let oauth2 = |settings: &str| format!("oauth2: {{client_id: a, token_url: 'http://a', {settings}}}");
    for (settings, path) in [
        ("basic_auth: {username_ref: a}".to_owned(), "basic_auth.username_ref"),
        ("authorization: {credentials_ref: a}".to_owned(), "authorization.credentials_ref"),
        ("tls_config: {ca_ref: a}".to_owned(), "tls_config.ca_ref"),
        (
            "http_sd_configs: [{url: 'http://a', basic_auth: {password_ref: a}}]".to_owned(),
            "http_sd_configs[0].basic_auth.password_ref",
        ),
        (oauth2("client_secret_ref: a"), "oauth2.client_secret_ref"),
        (oauth2("grant_type: 'urn:ietf:params:oauth:grant-type:jwt-bearer'"), "oauth2.grant_type"),
        (oauth2("client_certificate_key_file: a"), "oauth2.client_certificate_key_file"),
        (oauth2("claims: {a: b}"), "oauth2.claims"),
    ] {
        check(&job(&settings), &[&format!("scrape_configs[0].{path}")]);
    }
    check("alerting: {alertmanagers: [{sigv4: {}}]}", &["alerting.alertmanagers[0].sigv4"]);
    let id = "00000000-0000-0000-0000-000000000000";
    let certificate = format!("{{client_id: {id}, tenant_id: {id}, certificate_path: a, certificate_password: b}}");
    check(
        &format!("remote_write: [{{url: 'http://a', azuread: {{certificate: {certificate}}}}}]"),
        &["remote_write[0].azuread.certificate.certificate_password"],
    );
}

#[test]
fn values_that_ask_for_nothing_are_accepted() {
    check(&job("eureka_sd_configs: [], linode_sd_configs: null, basic_auth: {username: a, password_ref: ''}"), &[]);
    check(&job("oauth2: {client_id: a, token_url: 'http://a', grant_type: client_credentials, claims: {}}"), &[]);
    check("alerting: {alertmanagers: [{sigv4: null}]}", &[]);
    check("remote_write: [{url: 'http://a', mode: none, sigv4: {region: a}}]", &[]);
}

#[test]
fn labels_and_parameters_may_have_the_names_of_refused_settings() {
    check("global: {external_labels: {git_ref: a, password_ref: b}}", &[]);
    check(&job("params: {ca_ref: [a]}, static_configs: [{labels: {eureka_sd_configs: a, sigv4: b}}]"), &[]);
}

#[test]
fn merged_settings_are_refused() {
    let text = "scrape_configs: [{job_name: a, <<: {linode_sd_configs: [{}], tls_config: {<<: [{ca_ref: a}]}}}]";
    check(text, &["scrape_configs[0].linode_sd_configs", "scrape_configs[0].tls_config.ca_ref"]);
}

#[test]
fn included_files_and_those_of_clients_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let [main, jobs, client] = ["main.yml", "jobs.yml", "client.yml"].map(|name| folder.path().join(name));
    fs::write(&jobs, job("linode_sd_configs: [{}]")).unwrap();
    let errors = config::parse("scrape_config_files: [jobs.yml]", &main, Mode::Server, &RealFiles).unwrap_err();
    assert_eq!((&errors.0[0].file, refused_paths(&errors)), (&jobs, vec!["scrape_configs[0].linode_sd_configs"]));

    fs::write(&client, "basic_auth: {username: a, password_ref: b}").unwrap();
    assert_eq!(refused_paths(&config::load_http(&client, &RealFiles).unwrap_err()), ["basic_auth.password_ref"]);
}
