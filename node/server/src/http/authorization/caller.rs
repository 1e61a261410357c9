//! Identifies the client of a request and checks its permissions.
//!
//! The middleware authorizes only the worker named in the path. A handler that returns data of other workers must check
//! each of those workers with [`Caller`].

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use api::Problem;
use axum::extract::FromRequestParts;
use axum::http::header;
use axum::http::request::Parts;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use transport::{Address, Namespace};

use crate::access::{Access, AccessRequest, Client, Permission, Rules};
use crate::http::tls::ClientCertificate;
use crate::http::{Context, problems};

/// How a request identifies its client.
pub(super) enum Credential {
    Token(String),
    Certificate(ClientCertificate),
    None,
}

impl Credential {
    pub(super) fn of(parts: &Parts, need: Permission) -> Credential {
        let value = |wanted: &str| {
            let value = parts.headers.get(header::AUTHORIZATION)?.to_str().ok()?;
            let (scheme, value) = value.split_once(' ')?;
            scheme.eq_ignore_ascii_case(wanted).then(|| value.trim())
        };
        let bearer = value("Bearer").map(|token| Credential::Token(token.to_owned()));
        let certificate = || parts.extensions.get().cloned().map(Credential::Certificate);
        let basic = || {
            let pair = value("Basic").filter(|_| accepts_basic(parts, need))?;
            let pair = String::from_utf8(BASE64.decode(pair).ok()?).ok()?;
            let (user, password) = pair.split_once(':').unwrap_or((&pair, ""));
            let token = if password.is_empty() { user } else { password };
            Some(Credential::Token(token.to_owned()))
        };
        bearer
            .or_else(certificate)
            .or_else(basic)
            .unwrap_or(Credential::None)
    }

    /// Returns the client that the credential currently identifies.
    pub(super) async fn client(&self, access: &Access, rules: &Rules) -> Option<Client> {
        let client = match self {
            Credential::Token(token) => access.authenticate(rules, token).await,
            Credential::Certificate(certified) => rules.by_certificate(certified.names()),
            Credential::None => None,
        };
        client.map(|client| access.with_aliases(client))
    }
}

/// Returns whether a request may present its token by Basic authentication, which exists for servers that know only a
/// URL. A browser would attach a remembered password to the requests of any page, so browsers are excluded; they send
/// one of these headers with every `POST`.
pub(super) fn accepts_basic(parts: &Parts, need: Permission) -> bool {
    let has = |name: &str| parts.headers.contains_key(name);
    need == Permission::Send && !has("origin") && !has("sec-fetch-site")
}

/// The client of a request that passed authorization.
#[derive(Debug)]
pub(super) struct Authenticated {
    pub(super) client: Client,
    /// The receiving worker, if the path names only a message id. Later permission checks apply to this worker.
    pub(super) owner: OnceLock<String>,
}

/// The client of a request; `None` on an unsecured node.
pub(in crate::http) struct Caller(pub(super) Option<Arc<Authenticated>>);

impl FromRequestParts<Context> for Caller {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, context: &Context) -> Result<Caller, Response> {
        match parts.extensions.get().cloned() {
            None if context.access.is_some() => Err(problems::response(&unknown_client())),
            known => Ok(Caller(known)),
        }
    }
}

impl Caller {
    /// Returns the client's name; `None` on an unsecured node.
    pub(in crate::http) fn name(&self) -> Option<&str> {
        self.0.as_ref().map(|known| known.client.name.as_str())
    }

    /// Returns the namespaces in which the client has a permission. A permission for all namespaces yields `known`.
    pub(in crate::http) fn namespaces<'a>(&'a self, known: BTreeSet<&'a str>) -> BTreeSet<&'a str> {
        let Some(caller) = &self.0 else { return known };
        let mut granted: BTreeSet<&str> = caller.client.namespaces().collect();
        if granted.remove("*") {
            granted.extend(known);
        }
        granted
    }

    pub(in crate::http) fn may_read(&self, owner: &Address) -> bool {
        self.may(Permission::Read, owner)
    }

    pub(in crate::http) fn may_erase(&self, owner: &Address) -> bool {
        self.may(Permission::Erase, owner)
    }

    /// Checks that the client may see outcomes of messages to `receiver`, and records `receiver` for later rechecks.
    ///
    /// # Errors
    /// If the client may neither send to the receiver nor read it. The error does not reveal the receiver.
    pub(in crate::http) fn require_outcome(&self, receiver: &Address) -> Result<(), Box<Problem>> {
        self.require(Permission::Outcome, "\"send\" or \"read\"", receiver)
    }

    /// Like [`Caller::require_outcome`], for the permission to send.
    pub(in crate::http) fn require_send(&self, receiver: &Address) -> Result<(), Box<Problem>> {
        self.require(Permission::Send, "\"send\"", receiver)
    }

    /// Checks that the client may erase the instances of a worker, or of all workers.
    pub(in crate::http) fn require_erase(
        &self,
        namespace: &Namespace,
        name: Option<&str>,
    ) -> Result<(), Box<Problem>> {
        self.require_permission(&AccessRequest {
            need: Permission::Erase,
            namespace: namespace.as_str(),
            name,
        })
    }

    /// Checks a permission that the body of a request needs.
    pub(in crate::http) fn require_permission(
        &self,
        wanted: &AccessRequest<'_>,
    ) -> Result<(), Box<Problem>> {
        let Some(known) = &self.0 else {
            return Ok(());
        };
        let Some(problem) = refusal(Some(&known.client), wanted) else {
            return Ok(());
        };
        let (who, namespace) = (known.client.name.as_str(), wanted.namespace);
        tracing::warn!(target: "audit", who, %namespace, code = problem.code, "audit: refused");
        Err(Box::new(problem))
    }

    fn require(
        &self,
        need: Permission,
        name: &str,
        receiver: &Address,
    ) -> Result<(), Box<Problem>> {
        let Some(known) = &self.0 else {
            return Ok(());
        };
        if self.may(need, receiver) {
            known.owner.get_or_init(|| receiver.name().to_owned());
            return Ok(());
        }
        let (who, subject) = (known.client.name.as_str(), known.client.subject.as_deref());
        tracing::warn!(target: "audit", who, subject, %receiver, code = "E-not-allowed", "audit: refused");
        let detail = format!("{who} needs {name} for the receiver of this message");
        Err(Box::new(not_allowed(detail)))
    }

    fn may(&self, need: Permission, owner: &Address) -> bool {
        let wanted = AccessRequest {
            need,
            namespace: owner.namespace().as_str(),
            name: Some(owner.name()),
        };
        let known = self.0.as_ref();
        known.is_none_or(|known| known.client.may(&wanted))
    }
}

/// Returns the error response if the client lacks the permission.
pub(super) fn refusal(client: Option<&Client>, wanted: &AccessRequest<'_>) -> Option<Problem> {
    match (client, wanted.need) {
        (_, Permission::Nothing) | (Some(_), Permission::Authenticated) => None,
        (None, _) => Some(unknown_client()),
        (Some(client), _) if client.may(wanted) => None,
        (Some(client), _) => Some(not_allowed(format!("{} needs \"{wanted}\"", client.name))),
    }
}

fn unknown_client() -> Problem {
    let detail = "the request has no valid token";
    let problem = Problem::new(401, "E-unknown-client", "authentication required", detail);
    problem.with_hint(
        "set TROUPE_TOKEN_FILE to a file that contains your token, or send `Authorization: Bearer TOKEN`",
    )
}

fn not_allowed(detail: String) -> Problem {
    let problem = Problem::new(403, "E-not-allowed", "permission denied", detail);
    problem.with_hint("ask an administrator to add the permission to `may` in `access.toml`")
}
