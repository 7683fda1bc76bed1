//! The access file as it is written.
//!
//! It has no secrets, only their hashes and the paths of their files, so that no message about it can show one.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;

use model::{Matcher, TenantId};
use promql::ParseOptions;
use yaml::At;

use crate::Right;
use crate::error::{InvalidFile, InvalidMatchers, InvalidUrl, SecretError};

/// The path to which the OIDC provider sends the browser back.
pub(crate) const CALLBACK: &str = "/login/callback";

/// The tenant that stands for all.
pub(crate) const ALL_TENANTS: &str = "*";

yaml::record! {
    pub(crate) struct File: "access.File", check = check_file {
        pub(crate) oidc: Option<Oidc>,
        pub(crate) kubernetes: Kubernetes,
        pub(crate) combine_matchers: bool,
        pub(crate) users: Vec<Entry>,
    }
}

yaml::record! {
    pub(crate) struct Entry: "access.User", check = check_entry {
        pub(crate) name: String,
        pub(crate) basic_auth_users: Vec<String>,
        pub(crate) certificates: Vec<String>,
        pub(crate) token_files: Vec<String>,
        pub(crate) token_hashes: Vec<String>,
        pub(crate) oidc_users: Vec<String>,
        pub(crate) oidc_groups: Vec<String>,
        pub(crate) service_accounts: Vec<String>,
        pub(crate) anonymous: bool,
        pub(crate) tenants: Vec<String>,
        pub(crate) rights: Vec<String>,
        pub(crate) matchers: String,
    }
}

yaml::record! {
    pub(crate) struct Oidc: "access.OIDC", check = check_oidc {
        pub(crate) issuer: String,
        pub(crate) other_issuers: Vec<String>,
        pub(crate) ca_file: String,
        pub(crate) audiences: Vec<String>,
        pub(crate) username_claim: String = "sub".to_owned(),
        pub(crate) groups_claim: String = "groups".to_owned(),
        pub(crate) client_id: String,
        pub(crate) client_secret_file: String,
        pub(crate) redirect_url: String,
        pub(crate) scopes: Vec<String> = vec!["profile".to_owned(), "email".to_owned()],
    }
}

yaml::record! {
    pub(crate) struct Kubernetes: "access.Kubernetes" {
        pub(crate) audiences: Vec<String>,
        pub(crate) kubeconfig_file: String,
    }
}

impl File {
    /// # Errors
    /// All mistakes, each with its line.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, InvalidFile> {
        let text = yaml::decode(bytes)?;
        let file: Self = yaml::from_single(&text).map_err(|all| InvalidFile::Mistakes(all.0))?;
        // Most likely the file is being written.
        if file.users.is_empty() { Err(InvalidFile::NoUsers) } else { Ok(file) }
    }

    fn check_file(&mut self, at: &mut At<'_>) {
        let mut names = BTreeSet::new();
        for (index, entry) in self.users.iter().enumerate() {
            if entry.name.is_empty() {
                at.invalid_item("users", index, "the entry is empty");
            } else if !names.insert(&entry.name) {
                at.invalid_item("users", index, format!("an earlier entry has the name {:?}, too", entry.name));
            }
            if self.oidc.is_none() && !(entry.oidc_users.is_empty() && entry.oidc_groups.is_empty()) {
                at.invalid_item("users", index, "oidc_users and oidc_groups need the section oidc");
            }
        }
    }
}

impl Entry {
    fn check_entry(&mut self, at: &mut At<'_>) {
        for (key, is_missing) in
            [("name", self.name.is_empty()), ("tenants", self.tenants.is_empty()), ("rights", self.rights.is_empty())]
        {
            if is_missing {
                at.invalid_key(key, "it is required");
            }
        }
        let names = [
            ("basic_auth_users", &self.basic_auth_users),
            ("certificates", &self.certificates),
            ("token_files", &self.token_files),
            ("oidc_users", &self.oidc_users),
            ("oidc_groups", &self.oidc_groups),
        ];
        let has_others = self.anonymous || !self.token_hashes.is_empty() || !self.service_accounts.is_empty();
        if !has_others && names.iter().all(|(_, names)| names.is_empty()) {
            at.invalid(
                "it applies to nobody: add basic_auth_users, certificates, token_files, token_hashes, oidc_users, \
                 oidc_groups, service_accounts or anonymous",
            );
        }
        for (key, names) in names {
            check_each(at, key, names, |name| name.is_empty().then(|| "it is empty".to_owned()));
        }
        // The text is not shown: it may be the token itself.
        let no_hash = || "expected the SHA-256 of a token, as 64 hexadecimal digits".to_owned();
        check_each(at, "token_hashes", &self.token_hashes, |hash| parse_hash(hash).is_none().then(no_hash));
        check_each(at, "service_accounts", &self.service_accounts, |account| {
            let is_name = |name: &str| !name.is_empty() && !name.contains(['/', ':', '*']);
            let is_valid =
                account.split_once('/').is_some_and(|(space, name)| is_name(space) && (name == "*" || is_name(name)));
            (!is_valid).then(|| format!("{account:?} is neither NAMESPACE/NAME nor NAMESPACE/*"))
        });
        check_each(at, "tenants", &self.tenants, |name| match TenantId::new(name) {
            None => Some(format!("{name:?} is no tenant")),
            Some(_) if name != ALL_TENANTS && name.contains('*') => {
                Some(format!("{name:?}: there are no patterns, only '*' by itself for all tenants"))
            }
            Some(_) => None,
        });
        check_each(at, "rights", &self.rights, |name| {
            Right::find(name).is_none().then(|| format!("{name:?} is none of read, write, rules, silences and admin"))
        });
        // An empty value, such as that of a template, must not lift the restriction.
        if (at.node().get("matchers").is_some() || !self.matchers.is_empty())
            && let Err(fault) = parse_matchers(&self.matchers)
        {
            at.invalid_key("matchers", fault);
        }
    }
}

impl Oidc {
    fn check_oidc(&mut self, at: &mut At<'_>) {
        if let Err(fault) = check_provider_url(&self.issuer) {
            at.invalid_key("issuer", fault);
        }
        check_each(at, "other_issuers", &self.other_issuers, |name| name.is_empty().then(|| "it is empty".to_owned()));
        if self.client_id.is_empty() && self.audiences.is_empty() {
            at.invalid("client_id or audiences is required, or the tokens of all applications would be accepted");
        }
        check_each(at, "audiences", &self.audiences, |name| name.is_empty().then(|| "it is empty".to_owned()));
        if self.username_claim.is_empty() {
            at.invalid_key("username_claim", "it is empty");
        }
        if self.redirect_url.is_empty() {
            return;
        }
        if self.client_id.is_empty() {
            at.invalid_key("redirect_url", "a login needs client_id");
        }
        let is_callback = |url: url::Url| {
            matches!(url.scheme(), "http" | "https")
                && url.query().is_none()
                && url.fragment().is_none()
                && !url.path().contains(';')
        };
        if !(self.redirect_url.ends_with(CALLBACK) && url::Url::parse(&self.redirect_url).is_ok_and(is_callback)) {
            at.invalid_key("redirect_url", "expected a URL like https://metrics.example.org/login/callback");
        }
    }
}

fn check_each(at: &mut At<'_>, key: &str, texts: &[String], fault_of: impl Fn(&str) -> Option<String>) {
    for (index, text) in texts.iter().enumerate() {
        if let Some(fault) = fault_of(text) {
            at.invalid_item(key, index, fault);
        }
    }
}

/// Whoever can change what such a URL answers can be any user, so it needs TLS unless it stays on this machine.
pub(crate) fn check_provider_url(text: &str) -> Result<(), InvalidUrl> {
    let url = url::Url::parse(text)?;
    let host = url.host_str().unwrap_or_default();
    let is_local =
        host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    match url.scheme() {
        _ if url.password().is_some() => Err(InvalidUrl::Password),
        "https" => Ok(()),
        "http" if is_local => Ok(()),
        _ => Err(InvalidUrl::Insecure),
    }
}

pub(crate) fn parse_matchers(text: &str) -> Result<Vec<Matcher>, InvalidMatchers> {
    let matchers = promql::parse_selector(text, &ParseOptions::ALL)?;
    if matchers.is_empty() {
        return Err(InvalidMatchers::Empty);
    }
    if matchers.iter().any(|matcher| matcher.name() == "__tenant_id__") {
        return Err(InvalidMatchers::TenantLabel);
    }
    Ok(matchers)
}

pub(crate) fn parse_hash(text: &str) -> Option<[u8; 32]> {
    let digits: Vec<u8> = text.chars().map(|digit| Some(digit.to_digit(16)? as u8)).collect::<Option<_>>()?;
    let digits: [u8; 64] = digits.try_into().ok()?;
    Some(std::array::from_fn(|at| digits[2 * at] << 4 | digits[2 * at + 1]))
}

/// The text of a file with a secret, without the white space around it. A relative path begins in `folder`.
///
/// A path that can't be read may be the secret itself, so the error has `setting` in its place.
pub(crate) fn read_secret(folder: &Path, setting: &str, path: &str) -> Result<String, SecretError> {
    let path = folder.join(path);
    let bytes = std::fs::read(&path).map_err(|source| SecretError::Read { setting: setting.to_owned(), source })?;
    let text = stdx::decode_text(&bytes).map_err(|error| SecretError::Encoding(path.clone(), error))?;
    match text.trim() {
        "" => Err(SecretError::Empty(path)),
        secret => Ok(secret.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENTRY: &str = "users:\n- name: a\n  anonymous: true\n  tenants: [t]\n  rights: [read]\n";

    #[track_caller]
    fn check(text: &str, expected: &str) {
        let fault = File::parse(text.as_bytes()).unwrap_err().to_string();
        assert!(fault.starts_with(expected), "{fault}");
    }

    #[test]
    fn mistakes_name_their_place() {
        check("", "there are no users");
        check(&format!("{ENTRY}---\n{ENTRY}"), "line 7: expected one document");
        check("users: [~]", "line 1: users[0]: the entry is empty");
        check(&ENTRY.replace("read", "reed"), r#"line 5: users[0].rights[0]: "reed" is none of"#);
        check(&ENTRY.replace("[t]", "[t, team-*]"), r#"line 4: users[0].tenants[1]: "team-*": there are no patterns"#);
        check(&ENTRY.replace("true", "false"), "line 2: users[0]: it applies to nobody");
        check(&format!("{ENTRY}  matcher: a"), "line 6: field matcher not found");
        check(&format!("{ENTRY}  oidc_groups: [g]"), "line 2: users[0]: oidc_users and oidc_groups need");
        check(&format!("{ENTRY}  service_accounts: ['*/a']"), "line 6: users[0].service_accounts[0]: ");
        check(&format!("{ENTRY}{}", &ENTRY[7..]), "line 6: users[1]: an earlier entry");
        check(
            &format!("{ENTRY}oidc: {{issuer: 'http://a', client_id: c}}"),
            "line 6: oidc.issuer: the URL needs https",
        );
        check(&format!("{ENTRY}oidc: {{issuer: 'https://a'}}"), "line 6: oidc: client_id or audiences is required");
    }

    #[test]
    fn empty_matchers_are_a_mistake() {
        for value in ["", "''", "'{}'", "'{a=~\"(\"}'"] {
            check(&format!("{ENTRY}  matchers: {value}"), "line 6: users[0].matchers: expected a selector");
        }
    }

    #[test]
    fn a_token_in_place_of_its_hash_is_not_shown() {
        let fault = File::parse(format!("{ENTRY}  token_hashes: [hunter2]").as_bytes()).unwrap_err().to_string();
        assert_eq!(
            fault,
            "line 6: users[0].token_hashes[0]: expected the SHA-256 of a token, as 64 hexadecimal digits"
        );
    }

    #[test]
    fn files_of_windows_are_read() {
        let windows = format!("\u{feff}{}", ENTRY.replace('\n', "\r\n"));
        assert_eq!(File::parse(windows.as_bytes()).unwrap(), File::parse(ENTRY.as_bytes()).unwrap());
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("token"), "\u{feff}secret\r\n").unwrap();
        assert_eq!(read_secret(folder.path(), "file", "token").unwrap(), "secret");
    }

    #[test]
    fn a_secret_in_place_of_its_path_is_in_no_error() {
        let fault =
            read_secret(tempfile::tempdir().unwrap().path(), "token_files[1]", "s3cret").unwrap_err().to_string();
        assert!(fault.starts_with("read the file in token_files[1]: No such") && !fault.contains("s3cret"), "{fault}");
    }
}
