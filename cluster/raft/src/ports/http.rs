//! The port to HTTP servers outside. The driver's service `Http` comes before it, a client that `node`
//! gives after it. Guarantees asked of a client: it ends within the deadline, reads no more than it
//! may, and speaks only to hosts that this node allows, also when it is redirected. Left to others:
//! what a worker's request looks like (`leadership::services`), trying again (workers).

pub mod charset;

use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use transport::Namespace;

/// The code of a request that has not the shape of its service.
pub(crate) const BAD_REQUEST: &str = "E-service-request";

/// One request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpRequest {
    /// The namespace of the worker that asks.
    pub namespace: Namespace,
    /// `GET`, `POST`, …
    pub method: String,
    /// Absolute, `http` or `https`.
    pub url: String,
    /// Names in small letters, and values.
    pub headers: Vec<(String, String)>,
    /// Headers whose text is a secret of the node.
    pub secrets: Vec<SecretHeader>,
    /// What is sent; empty for nothing.
    pub body: Bytes,
    /// For everything: connecting, sending, redirects, reading.
    pub deadline: Duration,
    /// Bytes of a response's body; more is an error.
    pub response_bytes_max: usize,
    /// Redirects that are followed; more is an error.
    pub redirects_max: u32,
}

/// A header whose text stands in a file of the node, so that no state and no log holds it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretHeader {
    /// The header, in small letters.
    pub name: String,
    /// What stands before the secret, such as `Bearer `.
    pub prefix: String,
    /// The name of the secret.
    pub secret: String,
}

/// What the server said.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpResponse {
    /// The status.
    pub status: u16,
    /// Where the response came from, after redirects.
    pub url: String,
    /// Names in small letters, and values; what came twice is joined with a comma.
    pub headers: Vec<(String, String)>,
    /// The body, whole.
    pub body: Bytes,
}

/// What `Retry-After` says, in milliseconds from `now_ms`: seconds, or a date as HTTP writes it.
pub(crate) fn retry_after_ms(text: &str, now_ms: u64) -> Option<u64> {
    let text = text.trim();
    if let Ok(seconds) = text.parse::<u64>() {
        return seconds.checked_mul(1000);
    }
    let date = chrono::DateTime::parse_from_rfc2822(text).ok()?;
    let at_ms = u64::try_from(date.timestamp_millis()).ok()?;
    Some(at_ms.saturating_sub(now_ms))
}

/// Why there is no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HttpError {
    /// The request cannot be one.
    #[error("{0}")]
    Request(String),
    /// The settings of this node do not allow the host.
    #[error(
        "this node does not allow requests to {host}; allow it on every node with `http_allow = [\"{host}\"]` in the configuration file, `--http-allow {host}` or TROUPE_HTTP_ALLOW={host}"
    )]
    NotAllowed {
        /// The host, with its port where that is not the usual one.
        host: String,
    },
    /// The rules of the namespace do not allow the host.
    #[error(
        "workers of the namespace `{namespace}` may not make requests to {host}; an administrator allows it with `http = [\"{host}\"]` in [namespace.{namespace}] of access.toml"
    )]
    NotAllowedHere {
        /// The namespace.
        namespace: String,
        /// The host, with its port where that is not the usual one.
        host: String,
    },
    /// The host's name leads to an address that the rules of the namespace do not allow.
    #[error(
        "{host} leads to a private address: name the host in `http` of its namespace in access.toml, or the address itself where clouds tell machines their secrets"
    )]
    PrivateAddress {
        /// The host.
        host: String,
    },
    /// No secret of that name is here for this namespace.
    #[error(
        "the namespace `{namespace}` has no secret `{secret}`: it needs a file of that name in the node's folder of secrets, and a host in `secrets` of [namespace.{namespace}]"
    )]
    SecretUnknown {
        /// The namespace.
        namespace: String,
        /// The name.
        secret: String,
    },
    /// A secret goes to its own hosts only, and encrypted.
    #[error("the secret `{secret}` does not go to {host}: {why}")]
    SecretHost {
        /// The name.
        secret: String,
        /// Where it was to go.
        host: String,
        /// Why not.
        why: &'static str,
    },
    /// No connection: the server has heard nothing.
    #[error("{0}")]
    Unreachable(String),
    /// The connection broke; whether the server did something is not known.
    #[error("{0}")]
    Connection(String),
    /// The deadline is over; whether the server did something is not known.
    #[error("no response within {} ms", .0.as_millis())]
    Deadline(Duration),
    /// The response's body is too large.
    #[error("the response has more than {max} bytes")]
    TooLarge {
        /// What is allowed.
        max: usize,
    },
    /// The server redirects in a way that is not followed.
    #[error("{0}")]
    Redirect(String),
}

impl HttpError {
    /// The stable code, with a page under `docs/errors`.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Request(_) => BAD_REQUEST,
            Self::SecretUnknown { .. } => "E-secret-unknown",
            Self::SecretHost { .. } => "E-secret-host",
            Self::NotAllowed { .. } | Self::NotAllowedHere { .. } | Self::PrivateAddress { .. } => {
                "E-http-not-allowed"
            }
            Self::Unreachable(_) | Self::Connection(_) => "E-http-connection",
            Self::Deadline(_) => "E-http-deadline",
            Self::TooLarge { .. } => "E-http-too-large",
            Self::Redirect(_) => "E-http-redirect",
        }
    }

    /// Whether the same request may succeed later.
    #[must_use]
    pub const fn is_passing(&self) -> bool {
        matches!(self, Self::Unreachable(_)) || self.leaves_unknown()
    }

    /// Whether the server may have taken the request.
    #[must_use]
    pub const fn leaves_unknown(&self) -> bool {
        matches!(self, Self::Connection(_) | Self::Deadline(_))
    }
}

/// Makes requests.
pub trait HttpClient: Send + Sync + 'static {
    /// Where servers outside reach the cluster: a scheme, a host and a port.
    fn public_url(&self) -> &str;

    /// Makes one request. Dropping the future gives the request up.
    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>>;
}

/// A client that allows no host: for tests and simulations without a network.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoHttp;

impl HttpClient for NoHttp {
    fn public_url(&self) -> &str {
        "http://127.0.0.1"
    }

    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>> {
        let host = request.url;
        Box::pin(std::future::ready(Err(HttpError::NotAllowed { host })))
    }
}
