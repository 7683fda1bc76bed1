//! The entries of the access file, by the names and tokens that they apply to.

use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use std::sync::Arc;

use model::TenantId;
use parking_lot::Mutex;

use crate::error::{InvalidFile, InvalidMatchers, SecretError, UnusableToken};
use crate::file::{ALL_TENANTS, Entry, parse_hash, parse_matchers, read_secret};
use crate::verified::{TokenHash, hash_of};
use crate::{Denial, Grant, Method, Right, Tenants, User};

/// Tokens are compared at full speed, so shorter ones could be guessed.
const MIN_TOKEN_BYTES: usize = 16;

/// What credentials prove.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Subject {
    Anonymous,
    Password(String),
    Certificate(String),
    OidcUser(String),
    OidcGroup(String),
    /// `NAMESPACE/NAME`, or `NAMESPACE/*`.
    ServiceAccount(String),
}

/// The entries of the access file.
#[derive(Default)]
pub(crate) struct Users {
    grants: Vec<Arc<Grant>>,
    /// The positions of the grants.
    subjects: HashMap<Subject, Vec<usize>>,
    /// A lookup takes a time that depends on the hash, which says nothing about a token.
    tokens: HashMap<TokenHash, Arc<User>>,
    /// Why some token files can't be used.
    token_faults: Mutex<Vec<UnusableToken>>,
    /// Whether a user with several entries reads what any of them allows.
    combines: bool,
}

impl Users {
    /// Reads the tokens of entries that were checked.
    ///
    /// # Errors
    /// If their matchers are invalid.
    pub(crate) fn new(entries: &[Entry], combines: bool, folder: &Path) -> Result<Self, InvalidFile> {
        let mut users = Self { combines, ..Self::default() };
        for entry in entries {
            users.add(entry, folder).map_err(|source| InvalidFile::Matchers { user: entry.name.clone(), source })?;
        }
        Ok(users)
    }

    fn add(&mut self, entry: &Entry, folder: &Path) -> Result<(), InvalidMatchers> {
        let grant = Arc::new(grant_of(entry)?);
        let mut hashes: Vec<TokenHash> = entry.token_hashes.iter().filter_map(|hash| parse_hash(hash)).collect();
        for (at, path) in entry.token_files.iter().enumerate() {
            match read_token(folder, at, path) {
                Ok(hash) => hashes.push(hash),
                Err(source) => self.token_faults.get_mut().push(UnusableToken { user: entry.name.clone(), source }),
            }
        }
        for hash in hashes {
            // An entry that repeats a token adds to its user, who has the name of the first one.
            let known = self.tokens.get(&hash);
            let name = known.map_or(&entry.name, |user| &user.name).clone();
            let grants = known.into_iter().flat_map(|user| &user.grants).chain([&grant]).cloned().collect();
            self.tokens.insert(hash, Arc::new(User { name, method: Method::Token, grants, combines: self.combines }));
        }
        let subjects = (entry.basic_auth_users.iter().cloned().map(Subject::Password))
            .chain(entry.certificates.iter().cloned().map(Subject::Certificate))
            .chain(entry.oidc_users.iter().cloned().map(Subject::OidcUser))
            .chain(entry.oidc_groups.iter().cloned().map(Subject::OidcGroup))
            .chain(entry.service_accounts.iter().cloned().map(Subject::ServiceAccount))
            .chain(entry.anonymous.then_some(Subject::Anonymous));
        subjects.for_each(|subject| self.subjects.entry(subject).or_default().push(self.grants.len()));
        self.grants.push(grant);
        Ok(())
    }

    /// Fails once if some token files can't be used. The users work without these tokens.
    pub(crate) fn take_token_faults(&self) -> Result<(), InvalidFile> {
        let faults = std::mem::take(&mut *self.token_faults.lock());
        if faults.is_empty() { Ok(()) } else { Err(InvalidFile::Tokens(faults)) }
    }

    pub(crate) fn grants(&self) -> &[Arc<Grant>] {
        &self.grants
    }

    pub(crate) fn with_token(&self, hash: &TokenHash) -> Option<Arc<User>> {
        self.tokens.get(hash).cloned()
    }

    pub(crate) fn has(&self, subject: &Subject) -> bool {
        self.subjects.contains_key(subject)
    }

    /// The user with all entries that apply to one of the subjects.
    ///
    /// # Errors
    /// If there is no such entry.
    pub(crate) fn find(
        &self,
        name: &str,
        method: Method,
        subjects: impl IntoIterator<Item = Subject>,
    ) -> Result<Arc<User>, Denial> {
        let positions: BTreeSet<&usize> =
            subjects.into_iter().filter_map(|it| self.subjects.get(&it)).flatten().collect();
        if positions.is_empty() {
            return Err(Denial::Forbidden(format!("user {name:?} is in no entry of the access file")));
        }
        let grants = positions.into_iter().map(|at| self.grants[*at].clone()).collect();
        Ok(Arc::new(User { name: name.to_owned(), method, grants, combines: self.combines }))
    }
}

fn read_token(folder: &Path, at: usize, path: &str) -> Result<TokenHash, SecretError> {
    let token = read_secret(folder, &format!("token_files[{at}]"), path)?;
    if token.len() < MIN_TOKEN_BYTES || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(SecretError::NoToken { path: path.to_owned(), min_bytes: MIN_TOKEN_BYTES });
    }
    Ok(hash_of(&token))
}

fn grant_of(entry: &Entry) -> Result<Grant, InvalidMatchers> {
    let tenants = match entry.tenants.iter().any(|name| name == ALL_TENANTS) {
        true => Tenants::All,
        false => Tenants::Some(entry.tenants.iter().filter_map(|name| TenantId::new(name)).collect()),
    };
    let matchers = if entry.matchers.is_empty() { Vec::new() } else { parse_matchers(&entry.matchers)? };
    let rights = entry.rights.iter().filter_map(|name| Right::find(name)).collect();
    Ok(Grant { name: entry.name.clone(), tenants, rights, matchers: matchers.into() })
}
