//! The port through which the `Http` service reaches external servers.
//!
//! An implementation must respect the deadline and the size limit, and contact only allowed hosts, including after
//! redirects.

pub mod charset;

use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use transport::Namespace;

/// The error code for a malformed request to a built-in service.
pub(crate) const BAD_REQUEST: &str = "E-service-request";

/// An HTTP request made by a worker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpRequest {
    /// The namespace of the calling worker.
    pub namespace: Namespace,
    /// `GET`, `POST`, …
    pub method: String,
    /// The absolute `http` or `https` URL.
    pub url: String,
    /// The headers, with lower-case names.
    pub headers: Vec<(String, String)>,
    /// The headers whose values are secrets of the node.
    pub secrets: Vec<SecretHeader>,
    /// The texts that contain all placeholders which the URL and the body may use, or `None` if they may use any.
    pub placeholders: Option<Vec<String>>,
    /// The body, which may be empty.
    pub body: Bytes,
    /// The total timeout for connecting, sending, redirects and reading.
    pub deadline: Duration,
    /// The maximum size of the response body.
    pub response_bytes_max: usize,
    /// The maximum number of redirects, or `None` to return a redirect as the response.
    pub redirects_max: Option<u32>,
}

/// A header whose value is read from a file on the node, so that it never enters the state or the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretHeader {
    /// The lower-case header name.
    pub name: String,
    /// The text before the secret, such as `Bearer `.
    pub prefix: String,
    /// The name of the secret.
    pub secret: String,
}

/// An HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpResponse {
    /// The status.
    pub status: u16,
    /// The reason phrase, if the request is standard and the phrase is not the usual one.
    pub status_text: Option<String>,
    /// The final URL, after redirects.
    pub url: String,
    /// Whether a write has led here by a redirect that does not repeat it. The status is then not that of the write.
    pub follows_write: bool,
    /// The headers, with lower-case names. Repeated headers are joined with commas.
    pub headers: Vec<(String, String)>,
    /// The complete body.
    pub body: Bytes,
}

/// How a request is sent, and how a response that may take minutes is read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ReadOptions {
    /// The longest wait for the next byte.
    pub idle: Option<Duration>,
    /// Whether an event stream, or a body above the size limit, is returned in parts.
    pub may_stream: bool,
    /// Whether a connection that breaks before the response fails the request even if its method is idempotent.
    pub is_at_most_once: bool,
    /// Whether headers and redirects follow the Fetch standard, and HTTP/2 is offered, as for `fetch`.
    pub is_standard: bool,
}

/// The parts of a body. The deadline of the request does not apply to them.
pub type BodyStream = BoxStream<'static, Result<Bytes, HttpError>>;

/// Parses a `Retry-After` value (seconds or an HTTP date) into milliseconds from `now_ms`.
pub fn retry_after_ms(text: &str, now_ms: u64) -> Option<u64> {
    let text = text.trim();
    if let Ok(seconds) = text.parse::<u64>() {
        return seconds.checked_mul(1000);
    }
    let date = chrono::DateTime::parse_from_rfc2822(text).ok()?;
    let at_ms = u64::try_from(date.timestamp_millis()).ok()?;
    Some(at_ms.saturating_sub(now_ms))
}

/// An error from an HTTP request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HttpError {
    /// The request is invalid.
    #[error("{0}")]
    Request(String),
    /// The settings of this node do not allow the host.
    #[error(
        "this node does not allow requests to {host}; allow it on every node with `http_allow = [\"{host}\"]` in the configuration file, `--http-allow {host}` or TROUPE_HTTP_ALLOW={host}"
    )]
    NotAllowed {
        /// The host, with its port unless that is the default.
        host: String,
    },
    /// The rules of the namespace do not allow the host.
    #[error(
        "workers of the namespace `{namespace}` may not make requests to {host}; an administrator can allow it \
         with `http = [\"{host}\"]` in [namespace.{namespace}] of access.toml"
    )]
    NotAllowedInNamespace {
        /// The namespace.
        namespace: String,
        /// The host, with its port unless that is the default.
        host: String,
    },
    /// The host resolves to an address that the namespace's rules do not allow.
    #[error(
        "{host} resolves to a private address; list the host in `http` of its namespace in access.toml, or, for a \
         cloud metadata service, list the address itself"
    )]
    PrivateAddress {
        /// The host.
        host: String,
    },
    /// The namespace has no secret with that name.
    #[error(
        "the namespace `{namespace}` has no secret `{secret}`, or it is empty; add a file with that name to the node's \
         secrets directory, and a host to `secrets` in [namespace.{namespace}]; `troupe dev` reads it from `.env`"
    )]
    SecretUnknown {
        /// The namespace.
        namespace: String,
        /// The name.
        secret: String,
    },
    /// The secret is not configured for this host, or the connection is not encrypted.
    #[error("the secret `{secret}` may not be sent to {host}: {why}")]
    SecretHost {
        /// The name.
        secret: String,
        /// The requested host.
        host: String,
        /// The reason.
        why: &'static str,
    },
    /// The secret is in a part of the request that its rule does not name.
    #[error(
        "the secret `{secret}` may not be used {place}; an administrator can allow it with `{setting}` in its rule in access.toml"
    )]
    SecretPlace {
        /// The name.
        secret: String,
        /// The part of the request.
        place: String,
        /// The field of the rule that would allow it.
        setting: String,
    },
    /// The connection could not be established, or HTTP/2 refused the request. The server has processed nothing.
    #[error("{0}")]
    Unreachable(String),
    /// The connection broke. The server may have processed the request.
    #[error("{0}")]
    Connection(String),
    /// The request timed out. The server may have processed it.
    #[error("no response within {} ms", .0.as_millis())]
    Deadline(Duration),
    /// A streamed response began, but then sent nothing for too long.
    #[error("the response sent no data for {} ms", .0.as_millis())]
    Stalled(Duration),
    /// A streamed response did not end in time.
    #[error("the response did not end within {} minutes", .0.as_secs() / 60)]
    Endless(Duration),
    /// The response's body is too large.
    #[error("the response exceeds {max} bytes")]
    TooLarge {
        /// The limit.
        max: usize,
    },
    /// A redirect cannot be followed.
    #[error("{0}")]
    Redirect(String),
}

impl HttpError {
    /// Returns the stable error code, which has a page under `docs/errors`.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Request(_) => BAD_REQUEST,
            Self::SecretUnknown { .. } => "E-secret-unknown",
            Self::SecretHost { .. } => "E-secret-host",
            Self::SecretPlace { .. } => "E-secret-place",
            Self::NotAllowed { .. }
            | Self::NotAllowedInNamespace { .. }
            | Self::PrivateAddress { .. } => "E-http-not-allowed",
            Self::Unreachable(_) | Self::Connection(_) => "E-http-connection",
            Self::Deadline(_) | Self::Stalled(_) | Self::Endless(_) => "E-http-deadline",
            Self::TooLarge { .. } => "E-http-too-large",
            Self::Redirect(_) => "E-http-redirect",
        }
    }

    /// Returns whether a retry may succeed.
    #[must_use]
    pub const fn is_retryable(&self) -> bool {
        matches!(self, Self::Unreachable(_)) || self.is_outcome_unknown()
    }

    /// Returns whether the settings of the node have refused the request.
    #[must_use]
    pub const fn is_refusal(&self) -> bool {
        matches!(
            self,
            Self::NotAllowed { .. }
                | Self::NotAllowedInNamespace { .. }
                | Self::PrivateAddress { .. }
                | Self::SecretUnknown { .. }
                | Self::SecretHost { .. }
                | Self::SecretPlace { .. }
        )
    }

    /// Returns whether the server of `url` has certainly received nothing. Another host is that of a redirect.
    #[must_use]
    pub fn is_unsent(&self, url: &str) -> bool {
        match self {
            Self::NotAllowed { host }
            | Self::NotAllowedInNamespace { host, .. }
            | Self::PrivateAddress { host } => {
                let authority = url.split(['/', '?']).nth(2).unwrap_or_default();
                authority.to_ascii_lowercase().contains(host.as_str())
            }
            other => other.is_refusal() || matches!(other, Self::Unreachable(_)),
        }
    }

    /// Returns whether the server may have processed the request.
    #[must_use]
    pub const fn is_outcome_unknown(&self) -> bool {
        matches!(
            self,
            Self::Connection(_) | Self::Deadline(_) | Self::Stalled(_) | Self::Endless(_)
        )
    }
}

/// A client for external HTTP servers.
pub trait HttpClient: Send + Sync + 'static {
    /// Returns the scheme, host and port at which external servers reach the cluster.
    fn public_url(&self) -> &str;

    /// Sends one request. Dropping the future cancels it.
    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>>;

    /// Like `send`. If it also returns a stream, the response's own `body` is empty.
    fn open(
        &self,
        request: HttpRequest,
        _: ReadOptions,
    ) -> BoxFuture<'_, Result<(HttpResponse, Option<BodyStream>), HttpError>> {
        Box::pin(async move { Ok((self.send(request).await?, None)) })
    }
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
