//! The HTTP client behind the built-in `Http` service.
//!
//! It connects only to allowed hosts, including after redirects. One deadline covers the whole exchange, and the
//! response size is bounded. Scripts can see its error messages.

mod connect;
mod policy;
mod redirect;
mod secrets;

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use cluster_raft::ports::http::{HttpClient, HttpError, HttpRequest, HttpResponse};
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, Request, Response};
use url::Url;

use crate::access::AddressScope;
use crate::access::hosts::host_and_port;
use connect::{Connection, Tls};
pub use policy::EgressPolicy;

const USER_AGENT: &str = concat!("troupe/", env!("CARGO_PKG_VERSION"));

/// An HTTP client that opens a new connection for each request.
pub struct OutgoingClient {
    egress: Arc<EgressPolicy>,
    tls: Tls,
    public_url: String,
}

impl OutgoingClient {
    /// Creates a client that trusts the system's root certificates. `public_url` is the address at which external
    /// servers reach the cluster.
    #[must_use]
    pub fn new(egress: Arc<EgressPolicy>, public_url: String) -> OutgoingClient {
        OutgoingClient {
            egress,
            tls: Tls::with_system_roots(),
            public_url,
        }
    }

    /// Sends a request and follows its redirects.
    async fn exchange(&self, request: &HttpRequest) -> Result<HttpResponse, HttpError> {
        let mut url = redirect::parse(&request.url)?;
        let mut hop = redirect::Hop::first(request)?;
        let secrets = self.secrets(request, &url, &mut hop)?;
        let mut redirects = 0;
        loop {
            let addresses = self.egress.check(&request.namespace, &url)?;
            let response = self.send_once(&url, addresses, &hop).await?;
            let next = match request.redirects_max {
                Some(max) => redirect::next(&url, &response)?.map(|next| (next, max)),
                None => None,
            };
            let Some((next, max)) = next else {
                let response = read(&url, response, request.response_bytes_max).await?;
                return Ok(secrets::redact(response, &secrets));
            };
            redirects += 1;
            if redirects > max {
                return Err(HttpError::Redirect(format!(
                    "the server redirects more than {max} times, last to {next}"
                )));
            }
            hop = hop.redirected(&url, &next, response.status());
            url = next;
        }
    }

    /// Adds the secret headers and returns the secret values, for redaction.
    fn secrets(
        &self,
        request: &HttpRequest,
        url: &Url,
        hop: &mut redirect::Hop,
    ) -> Result<Vec<String>, HttpError> {
        let mut texts = Vec::new();
        for header in &request.secrets {
            let name = header_name(&header.name)?;
            let secret = self.egress.secret(&request.namespace, url, header)?;
            hop.headers.push((name, secret.value));
            texts.push(secret.text);
        }
        Ok(texts)
    }

    /// Sends one request and waits for the response headers.
    async fn send_once(
        &self,
        url: &Url,
        addresses: AddressScope,
        hop: &redirect::Hop,
    ) -> Result<Response<Incoming>, HttpError> {
        let parent = hop.headers.iter().find(|(name, _)| name == "traceparent");
        let parent = parent.and_then(|(_, value)| value.to_str().ok()?.parse().ok());
        let connection = connect::open(url, addresses, &self.tls, parent.as_ref()).await?;
        let request = message(url, hop)?;
        let broke = |error: hyper::Error| broken(url, &error);
        match connection {
            Connection::Plain(stream) => {
                let (mut sender, connection) = http1::handshake(stream).await.map_err(broke)?;
                tokio::spawn(connection);
                sender.send_request(request).await.map_err(broke)
            }
            Connection::Secure(stream) => {
                let (mut sender, connection) = http1::handshake(stream).await.map_err(broke)?;
                tokio::spawn(connection);
                sender.send_request(request).await.map_err(broke)
            }
        }
    }
}

impl HttpClient for OutgoingClient {
    fn public_url(&self) -> &str {
        &self.public_url
    }

    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>> {
        Box::pin(async move {
            let done = tokio::time::timeout(request.deadline, self.exchange(&request)).await;
            done.unwrap_or(Err(HttpError::Deadline(request.deadline)))
        })
    }
}

fn broken(url: &Url, error: &dyn std::error::Error) -> HttpError {
    let host = url.host_str().unwrap_or("");
    let mut text = format!("the connection to {host} broke: {error}");
    let mut source = error.source();
    while let Some(cause) = source {
        text.push_str(&format!(": {cause}"));
        source = cause.source();
    }
    HttpError::Connection(text)
}

/// Builds the HTTP request for the original URL or for one redirect.
fn message(url: &Url, hop: &redirect::Hop) -> Result<Request<Full<Bytes>>, HttpError> {
    let unusable = |error: &dyn std::fmt::Display| HttpError::Request(error.to_string());
    let mut target = url.path().to_owned();
    if let Some(query) = url.query() {
        target.push('?');
        target.push_str(query);
    }
    let mut builder = Request::builder()
        .method(&hop.method)
        .uri(target)
        .header("host", host_and_port(url))
        .header("connection", "close");
    if !hop.headers.iter().any(|(name, _)| name == "user-agent") {
        builder = builder.header("user-agent", USER_AGENT);
    }
    // Some servers return 411 if a method that expects a body has no length, and hyper omits a length of zero.
    if hop.body.is_empty() && [Method::POST, Method::PUT, Method::PATCH].contains(&hop.method) {
        builder = builder.header("content-length", "0");
    }
    for (name, value) in &hop.headers {
        builder = builder.header(name, value);
    }
    builder
        .body(Full::new(hop.body.clone()))
        .map_err(|error| unusable(&error))
}

/// Reads a response whose body has at most `max` bytes.
async fn read(
    url: &Url,
    response: Response<Incoming>,
    max: usize,
) -> Result<HttpResponse, HttpError> {
    let (head, mut body) = response.into_parts();
    let mut bytes = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| broken(url, &error))?;
        let Ok(data) = frame.into_data() else {
            continue;
        };
        if bytes.len() + data.len() > max {
            return Err(HttpError::TooLarge { max });
        }
        bytes.extend_from_slice(&data);
    }
    let mut headers: Vec<(String, String)> = Vec::new();
    for (name, value) in &head.headers {
        let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
        match headers.iter_mut().find(|(known, _)| known == name.as_str()) {
            Some((_, before)) => *before = format!("{before}, {value}"),
            None => headers.push((name.as_str().to_owned(), value)),
        }
    }
    Ok(HttpResponse {
        status: head.status.as_u16(),
        url: url.to_string(),
        headers,
        body: bytes.freeze(),
    })
}

fn header_name(name: &str) -> Result<HeaderName, HttpError> {
    HeaderName::from_bytes(name.as_bytes())
        .map_err(|_| HttpError::Request(format!("`{name}` is not a valid header name")))
}

/// Validates and converts the method and headers.
fn typed(request: &HttpRequest) -> Result<(Method, Vec<(HeaderName, HeaderValue)>), HttpError> {
    let method = Method::from_bytes(request.method.as_bytes());
    let method = method
        .ok()
        .filter(|method| *method != Method::CONNECT)
        .ok_or_else(|| HttpError::Request(format!("`{}` is not an HTTP method", request.method)))?;
    let mut headers = Vec::with_capacity(request.headers.len());
    for (name, value) in &request.headers {
        let named = header_name(name)?;
        let value = HeaderValue::from_str(value)
            .map_err(|_| HttpError::Request(format!("invalid value for the header `{name}`")))?;
        headers.push((named, value));
    }
    Ok((method, headers))
}

#[cfg(test)]
mod tests;
