//! Checks the files that a configuration refers to, and the targets that it lists.

use std::path::{Path, PathBuf};

use config::discovery::Discovery;
use config::{Files, Loaded, RealFiles};
use discovery::{MechanismConfig, TargetGroup};
use http_client::{Authentication, HttpClientConfig, Source, TlsConfig};
use kubernetes::ApiServer;
use model::TenantId;
use promql::ParseOptions;
use scraper::{Job, Target};

use crate::jobs::{ScrapeFeatures, job_of};
use crate::rule_files;

/// What is wrong with the files of a configuration.
#[derive(Debug, Default)]
pub(super) struct Findings {
    pub(super) mistakes: Vec<String>,
    /// Files that a server can do without.
    pub(super) warnings: Vec<String>,
}

impl Findings {
    /// `syntax` is what rules may use.
    pub(super) fn of(loaded: &Loaded, syntax: ParseOptions) -> Self {
        let mut findings = Self::default();
        findings.check_rules(loaded, syntax);
        for scrape in &loaded.scrape_configs {
            let place = format!("job {}", scrape.job_name);
            let job = job_of(scrape, ScrapeFeatures::default()).ok();
            findings.check_client(&place, &scrape.http.client());
            findings.check_discovery(&place, &scrape.discovery, job.as_ref());
        }
        let config = &loaded.config;
        for (number, alertmanager) in config.alerting.alertmanagers.iter().enumerate() {
            let place = format!("alerting.alertmanagers[{number}]");
            findings.check_client(&place, &alertmanager.http.client());
            findings.check_discovery(&place, &alertmanager.discovery, None);
        }
        for (number, remote) in config.remote_write.iter().enumerate() {
            findings.check_client(&format!("remote_write[{number}]"), &remote.http.client());
        }
        for (number, remote) in config.remote_read.iter().enumerate() {
            findings.check_client(&format!("remote_read[{number}]"), &remote.http.client());
        }
        findings
    }

    fn check_rules(&mut self, loaded: &Loaded, syntax: ParseOptions) {
        let patterns = || loaded.config.rule_files.iter().map(|pattern| pattern.as_str());
        // A pattern may match nothing; a server also ignores a name without a file, but that is rarely meant.
        for name in patterns().filter(|pattern| !pattern.contains('*')) {
            if RealFiles.matching(Path::new(name)).is_ok_and(|found| found.is_empty()) {
                self.mistakes.push(format!("rule_files: {name} does not point to an existing file"));
            }
        }
        if let Err(error) = rule_files::load(patterns(), &rule_files::defaults(loaded, syntax)) {
            let mistakes = stdx::error_chain(error.as_ref());
            self.mistakes.extend(mistakes.lines().map(str::to_owned));
        }
    }

    /// `job` is that of the targets, if they are scraped.
    fn check_discovery(&mut self, place: &str, discovery: &Discovery, job: Option<&Job>) {
        for mechanism in discovery.mechanisms() {
            match mechanism {
                MechanismConfig::Static(groups) => self.check_targets(place, &groups, job),
                MechanismConfig::File(files) => {
                    files.patterns.iter().for_each(|it| self.check_target_files(place, it, job))
                }
                MechanismConfig::Http(http) => self.check_client(place, &http.client),
                MechanismConfig::Kubernetes(kubernetes) => match &kubernetes.api_server {
                    ApiServer::Url { client, .. } => self.check_client(place, client),
                    ApiServer::Kubeconfig(file) => self.check_file(place, "kubeconfig", file),
                    ApiServer::InCluster => {}
                },
                MechanismConfig::Provider(provider) => self.check_client(place, provider.client()),
            }
        }
    }

    fn check_target_files(&mut self, place: &str, pattern: &Path, job: Option<&Job>) {
        let files: Vec<PathBuf> = match RealFiles.matching(pattern) {
            Ok(files) => files,
            Err(error) => return self.mistakes.push(format!("{place}: look for {}: {error}", pattern.display())),
        };
        if files.is_empty() {
            self.warnings.push(format!("{place}: the file {} of file_sd_configs does not exist", pattern.display()));
        }
        for file in files {
            let place = format!("{place}: {}", file.display());
            match discovery::groups_in_file(&file) {
                Ok(groups) => self.check_targets(&place, &groups, job),
                Err(error) => self.mistakes.push(format!("{place}: {}", stdx::error_chain(&error))),
            }
        }
    }

    fn check_targets(&mut self, place: &str, groups: &[TargetGroup], job: Option<&Job>) {
        let Some(job) = job else { return };
        for (group, target) in groups.iter().flat_map(|group| group.targets.iter().map(move |target| (group, target))) {
            if let Err(error) = Target::populate(&TenantId::default(), job, &group.labels, target) {
                self.mistakes.push(format!("{place}: target {target}: {error}"));
            }
        }
    }

    fn check_client(&mut self, place: &str, client: &HttpClientConfig) {
        let mut sources = sources_of_tls(&client.tls);
        match &client.authentication {
            Authentication::None => {}
            Authentication::Basic { username, password } => {
                sources.extend([("user name", username.as_ref()), ("password", password.as_ref())]);
            }
            Authentication::Credentials { credentials, .. } => sources.push(("credentials", credentials.as_ref())),
            Authentication::OAuth2(oauth2) => {
                sources.push(("client secret", oauth2.client_secret.as_ref()));
                sources.extend(sources_of_tls(&oauth2.tls));
            }
        }
        sources.extend(client.headers.iter().flat_map(|(_, values)| values).map(|value| ("header", Some(value))));
        for (what, source) in sources {
            if let Some(Source::File(file)) = source {
                self.check_file(place, what, file);
            }
        }
    }

    /// The file is not read: only the user of the server may be allowed to.
    fn check_file(&mut self, place: &str, what: &str, file: &Path) {
        if let Err(error) = std::fs::metadata(file) {
            self.mistakes.push(format!("{place}: {what} file {}: {error}", file.display()));
        }
    }
}

fn sources_of_tls(tls: &TlsConfig) -> Vec<(&'static str, Option<&Source>)> {
    let (certificate, key) = tls.identity.as_ref().map(|(certificate, key)| (certificate, key)).unzip();
    vec![("CA certificate", tls.ca.as_ref()), ("client certificate", certificate), ("client key", key)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_and_missing_files_are_found() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
        write("good.rules", "groups: [{name: a, rules: [{record: b, expr: up}]}]");
        write("bad.rules", "groups: [{name: a, rules: [{record: b, expr: 'up +'}]}]");
        write("bad.json", "[{");
        write("token", "a");
        let job = |settings: &str| format!("scrape_configs: [{{job_name: j, {settings}}}]");
        for (config, expected) in [
            ("rule_files: [good.rules, '*.none']".to_owned(), ""),
            ("rule_files: ['*.rules']".to_owned(), "bad.rules: "),
            ("rule_files: [none]".to_owned(), "none does not point to an existing file"),
            (job("authorization: {credentials_file: token}, file_sd_configs: [{files: [none.json]}]"), ""),
            (job("authorization: {credentials_file: none}"), "job j: credentials file "),
            (job("bearer_token_file: none"), "job j: credentials file "),
            (job("basic_auth: {username: a, password_file: none}"), "job j: password file "),
            (job("tls_config: {cert_file: token, key_file: none}"), "job j: client key file "),
            (job("http_sd_configs: [{url: 'http://a', tls_config: {ca_file: none}}]"), "job j: CA certificate file "),
            (job("file_sd_configs: [{files: [bad.json]}]"), "bad.json: "),
            (job("static_configs: [{targets: [a], labels: {__scrape_interval__: soon}}]"), "job j: target "),
            ("remote_write: [{url: 'http://a', bearer_token_file: none}]".to_owned(), "remote_write[0]: credentials"),
        ] {
            write("prometheus.yml", &config);
            let loaded = crate::settings::load(&folder.path().join("prometheus.yml")).unwrap();
            let mistakes = Findings::of(&loaded, ParseOptions::default()).mistakes.join("\n");
            assert!(mistakes.contains(expected) && mistakes.is_empty() == expected.is_empty(), "{config}: {mistakes}");
        }
    }
}
