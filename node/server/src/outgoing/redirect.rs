//! Derives the next request from a redirect response.
//!
//! As in the Fetch standard, 303 changes the method to `GET`, 301 and 302 do so for a `POST`, and 307 and 308 repeat
//! the request. Headers that may carry credentials are not sent to another origin.

use bytes::Bytes;
use cluster_raft::ports::http::{HttpError, HttpRequest};
use hyper::body::Incoming;
use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, Response, StatusCode};
use url::Url;

use super::credential_names::names_credential;

/// The headers that may be sent to another origin, unless the request is standard.
const PUBLIC: [&str; 16] = [
    "accept",
    "accept-encoding",
    "accept-language",
    "cache-control",
    "content-language",
    "content-type",
    "idempotency-key",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-range",
    "if-unmodified-since",
    "range",
    "traceparent",
    "tracestate",
    "user-agent",
];
/// The headers that a standard request does not send to another origin.
const CREDENTIALS: [&str; 3] = ["authorization", "cookie", "proxy-authorization"];

/// One request in a chain of redirects.
#[derive(Clone, Debug)]
pub(super) struct Hop {
    pub(super) method: Method,
    pub(super) headers: Vec<(HeaderName, HeaderValue)>,
    pub(super) body: Bytes,
    /// The name of a secret whose value is in the body.
    pub(super) secret_in_body: Option<String>,
    pub(super) is_standard: bool,
}

impl Hop {
    /// Returns the original request.
    pub(super) fn first(request: &HttpRequest, is_standard: bool) -> Result<Hop, HttpError> {
        let (method, headers) = typed(request, is_standard)?;
        Ok(Hop {
            method,
            headers,
            body: request.body.clone(),
            secret_in_body: None,
            is_standard,
        })
    }

    /// Returns the request that follows a redirect with this status.
    pub(super) fn redirected(
        mut self,
        from: &Url,
        to: &Url,
        status: StatusCode,
    ) -> Result<Hop, HttpError> {
        let is_post = self.method == Method::POST;
        let is_read = matches!(self.method, Method::GET | Method::HEAD);
        let becomes_get = match status {
            StatusCode::SEE_OTHER => !is_read,
            StatusCode::MOVED_PERMANENTLY | StatusCode::FOUND => is_post,
            _ => false,
        };
        if becomes_get {
            self.method = Method::GET;
            (self.body, self.secret_in_body) = (Bytes::new(), None);
            self.headers
                .retain(|(name, _)| !name.as_str().starts_with("content-"));
        }
        if from.origin() != to.origin() {
            if let Some(secret) = self.secret_in_body {
                return Err(HttpError::SecretHost {
                    secret,
                    host: crate::access::hosts::host_and_port(to),
                    why: "a redirect would send the body that contains it to another origin",
                });
            }
            self.headers.retain(|(name, value)| {
                let text = String::from_utf8_lossy(value.as_bytes());
                let is_allowed = if self.is_standard {
                    !CREDENTIALS.contains(&name.as_str()) && !names_credential(name.as_str())
                } else {
                    PUBLIC.contains(&name.as_str())
                };
                is_allowed && !value.is_sensitive() && crate::known_secrets::redact(&text) == text
            });
        }
        Ok(self)
    }
}

/// Parses and validates a request URL.
pub(super) fn parse(text: &str) -> Result<Url, HttpError> {
    let url = Url::parse(text)
        .map_err(|error| HttpError::Request(format!("`{text}` is not an absolute URL: {error}")))?;
    usable(url).map_err(HttpError::Request)
}

fn usable(mut url: Url) -> Result<Url, String> {
    if !matches!(url.scheme(), "http" | "https") {
        return Err(format!("`{url}` is neither http nor https"));
    }
    if !url.username().is_empty() || url.password().is_some() {
        return Err(
            "a URL with a user or password is not used; send an `authorization` header".to_owned(),
        );
    }
    url.set_fragment(None);
    Ok(url)
}

/// Returns the redirect target of a response, if any.
pub(super) fn next(from: &Url, response: &Response<Incoming>) -> Result<Option<Url>, HttpError> {
    if !matches!(response.status().as_u16(), 301 | 302 | 303 | 307 | 308) {
        return Ok(None);
    }
    let Some(location) = response.headers().get("location") else {
        return Ok(None);
    };
    let bad =
        |why: String| HttpError::Redirect(format!("{from} returned an invalid redirect: {why}"));
    // Servers do not always percent-encode a path, and browsers accept that.
    let text = String::from_utf8_lossy(location.as_bytes());
    let url = from.join(&text).map_err(|error| bad(error.to_string()))?;
    usable(url).map(Some).map_err(bad)
}

pub(super) fn header_name(name: &str) -> Result<HeaderName, HttpError> {
    HeaderName::from_bytes(name.as_bytes())
        .map_err(|_| HttpError::Request(format!("`{name}` is not a valid header name")))
}

/// Validates and converts the method and headers.
fn typed(
    request: &HttpRequest,
    is_latin1: bool,
) -> Result<(Method, Vec<(HeaderName, HeaderValue)>), HttpError> {
    let method = Method::from_bytes(request.method.as_bytes());
    let method = method
        .ok()
        .filter(|method| *method != Method::CONNECT)
        .ok_or_else(|| HttpError::Request(format!("`{}` is not an HTTP method", request.method)))?;
    let mut headers = Vec::with_capacity(request.headers.len());
    for (name, value) in &request.headers {
        let named = header_name(name)?;
        let latin1: Option<Vec<u8>> = value
            .chars()
            .map(|one| u8::try_from(one).ok().filter(|_| is_latin1))
            .collect();
        let value = HeaderValue::from_bytes(latin1.as_deref().unwrap_or(value.as_bytes()))
            .map_err(|_| HttpError::Request(format!("invalid value for the header `{name}`")))?;
        headers.push((named, value));
    }
    Ok((method, headers))
}
