//! Authentication and authorization, configured by `access.toml` in the node's secrets directory.
//!
//! Access is denied by default. Changes to the file apply within seconds; an invalid file is ignored and the previous
//! rules stay in effect.

mod bus;
mod grants;
pub mod hosts;
mod in_flight;
mod jwt;
mod namespaces;
mod one_or_more;
mod refusals;
mod renames;
mod rules;
mod secret_rules;
pub mod text_file;
pub mod tokens;
pub(crate) mod user_tokens;
pub mod webhooks;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use anyhow::Context;
use cluster::SystemState;
use cluster_raft::Groups;
use cluster_raft::clock::NodeTime;
use tokio::sync::watch;

pub use bus::BusUser;
pub use grants::{AccessRequest, Permission};
pub use hosts::{AddressScope, AllowList, BadHost};
pub use in_flight::InFlight;
pub use jwt::{ExchangeError, TokenResponse};
pub use namespaces::NamespacePolicy;
pub use refusals::RefusalLog;
pub use rules::{Client, Rules};
pub use secret_rules::SecretRule;

/// The name of the rules file in the secrets directory.
pub const FILE: &str = "access.toml";

/// How often the file is checked for changes.
const RELOAD_EVERY: Duration = Duration::from_secs(2);

/// The current access rules, reloaded when their file changes.
#[derive(Debug)]
pub struct Access {
    path: PathBuf,
    rules: watch::Sender<Arc<Rules>>,
    is_refused: AtomicBool,
    /// Has the names of renamed workers. It is set once the node has joined its cluster.
    system: OnceLock<watch::Receiver<Arc<SystemState>>>,
    clock: OnceLock<Arc<NodeTime>>,
    jwt: jwt::Checker,
    providers: jwt::Providers,
    refused_tokens: refusals::RefusalLog,
    /// The in-flight requests of namespaces that have a limit.
    pub in_flight: InFlight,
}

impl Access {
    /// Loads the rules from a directory and watches them for changes.
    ///
    /// # Errors
    /// If the file is missing or invalid.
    pub fn open(directory: &Path) -> anyhow::Result<Arc<Access>> {
        let path = directory.join(FILE);
        let text = text_file::read(&path);
        let text = text.with_context(|| {
            format!(
                "cannot read `{}`; create it with `troupe secrets new {}`",
                path.display(),
                crate::terminal::shell_word(&directory.to_string_lossy())
            )
        })?;
        let rules = Rules::read(&text).with_context(|| format!("`{}`", path.display()))?;
        let access = Arc::new(Access {
            path,
            rules: watch::Sender::new(Arc::new(rules)),
            is_refused: AtomicBool::new(false),
            system: OnceLock::new(),
            clock: OnceLock::new(),
            jwt: jwt::Checker::default(),
            providers: jwt::Providers::default(),
            refused_tokens: refusals::RefusalLog::default(),
            in_flight: InFlight::default(),
        });
        access.hide_secrets();
        drop(tokio::spawn(watch_file(Arc::downgrade(&access), text)));
        Ok(access)
    }

    /// Lets permissions follow the renames in a cluster, and tokens expire by its time.
    pub(crate) fn follow(&self, groups: &Groups) {
        self.system.get_or_init(|| groups.system());
        self.clock.get_or_init(|| groups.clock());
    }

    /// Extends the permissions of a client for renamed workers to all their names.
    pub(crate) fn with_aliases(&self, mut client: Client) -> Client {
        if let Some(system) = self.system.get() {
            client.add_aliases(&system.borrow().renames.aliases);
        }
        client
    }

    /// Returns the current rules.
    #[must_use]
    pub fn rules(&self) -> Arc<Rules> {
        Arc::clone(&self.rules.borrow())
    }

    /// Subscribes to changes of the rules.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Arc<Rules>> {
        self.rules.subscribe()
    }

    /// Returns whether the last reload failed, so that the previous rules are still in effect.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        self.is_refused.load(Ordering::Relaxed)
    }

    /// Returns the client that a Troupe token or an external JWT identifies. Otherwise logs the reason.
    pub async fn authenticate(&self, rules: &Rules, token: &str) -> Option<Client> {
        if let Some(client) = rules.by_token(token) {
            return Some(client);
        }
        let claims = self
            .jwt
            .claims(self.directory(), &rules.issuers, token)
            .await;
        let now_ms = self.clock.get().map_or(0, |clock| clock.cluster_ms());
        let claims = claims.and_then(|claims| jwt::require_unexpired(claims, now_ms));
        let client = claims.and_then(|claims| rules.by_claims(&claims));
        client
            .inspect_err(|reason| self.refused_tokens.record("token", reason))
            .ok()
    }

    /// Returns the issuers at which the console can sign users in.
    pub async fn sign_in_providers(&self) -> Vec<api::SignInProvider> {
        let rules = self.rules();
        let issuers = rules.issuers.iter();
        let described = issuers.map(|issuer| self.providers.describe(self.directory(), issuer));
        let described = futures::future::join_all(described).await;
        described.into_iter().flatten().collect()
    }

    /// Forwards a token request of the console to the named issuer, with the client secret.
    ///
    /// # Errors
    /// If the issuer has no client with a secret, the request is invalid, or the issuer cannot be reached.
    pub async fn exchange_tokens(
        &self,
        name: &str,
        request: &[u8],
    ) -> Result<TokenResponse, ExchangeError> {
        let rules = self.rules();
        let issuer = rules.issuers.iter().find(|issuer| issuer.name == name);
        let issuer = issuer.ok_or(ExchangeError::UnknownProvider)?;
        let response = jwt::exchange(&self.providers, self.directory(), issuer, request).await;
        let refusal = match &response {
            Ok(response) => response.fields.get("error").map(ToString::to_string),
            Err(error) => Some(error.to_string()),
        };
        if let Some(reason) = refusal {
            let reason = format!("[issuer.{name}] {reason}");
            self.refused_tokens.record("sign-in", &reason);
        }
        response
    }

    fn directory(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// Returns the value of a secret, read from the file of that name in the secrets directory. An empty file, as
    /// a failed export leaves it, counts as missing: anyone could sign with that key.
    #[must_use]
    pub fn secret(&self, name: &str) -> Option<String> {
        let text = text_file::read(&self.path.with_file_name(name));
        text.ok()
            .map(|text| text.trim().to_owned())
            .filter(|text| !text.is_empty())
    }

    /// Returns the values of the secrets whose rules allow nothing but comparisons.
    pub(crate) fn compared_secrets(&self) -> Vec<String> {
        let rules = self.rules();
        let secrets = rules.policies().flat_map(|policy| &policy.secrets);
        let compared = secrets.filter(|(_, rule)| rule.hosts.is_empty() && !rule.hmac);
        compared.filter_map(|(name, _)| self.secret(name)).collect()
    }

    /// Hides the secrets that serve only for comparisons, because callers send them.
    fn hide_secrets(&self) {
        for value in self.compared_secrets() {
            crate::known_secrets::hide_private(&value);
        }
    }

    /// Returns the keys of user tokens.
    pub(crate) fn user_token_keys(&self) -> Result<user_tokens::Keys, String> {
        let text = self.secret(user_tokens::KEY_FILE);
        user_tokens::Keys::read(text.as_deref().unwrap_or_default())
    }

    fn replace(&self, text: &Result<String, String>) {
        let path = self.path.display();
        let read = match text {
            Ok(text) => Rules::read(text),
            Err(error) => Err(anyhow::anyhow!("cannot read the file: {error}")),
        };
        self.is_refused.store(read.is_err(), Ordering::Relaxed);
        match read {
            Ok(rules) => {
                tracing::info!(%path, clients = rules.clients.len(), "access rules reloaded");
                self.rules.send_replace(Arc::new(rules));
            }
            Err(error) => {
                tracing::error!(%path, "cannot load the access rules; keeping the previous ones: {error:#}");
            }
        }
    }
}

async fn watch_file(access: Weak<Access>, text: String) {
    let mut known = Ok(text);
    loop {
        tokio::time::sleep(RELOAD_EVERY).await;
        let Some(access) = access.upgrade() else {
            return;
        };
        // Report an unreadable file like an invalid one: it may contain a revocation that has not taken effect.
        let text = text_file::read(&access.path).map_err(|error| error.to_string());
        if text != known {
            access.replace(&text);
            known = text;
        }
        // The file of a secret can change without its rule.
        access.hide_secrets();
    }
}
