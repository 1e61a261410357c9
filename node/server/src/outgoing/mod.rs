//! The HTTP client behind the built-in `Http` service.
//!
//! It connects only to allowed hosts, including after redirects. One deadline covers the whole exchange, and the
//! response size is bounded. Scripts can see its error messages.

mod connect;
mod encoding;
mod policy;
mod pool;
mod redirect;
mod secrets;
mod stream;

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use cluster_raft::ports::http::{HttpClient, HttpError, HttpRequest, HttpResponse};
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, Request, Response};
use url::Url;

use crate::access::AddressScope;
use crate::proxy::Proxies;
use connect::{Connector, Tls};
pub use policy::EgressPolicy;
pub(crate) use pool::PooledClient;

const USER_AGENT: &str = concat!("troupe/", env!("CARGO_PKG_VERSION"));

/// The HTTP client of workers.
pub struct OutgoingClient {
    egress: Arc<EgressPolicy>,
    /// One pool for each [`AddressScope`], so that no request uses a connection that it could not have opened.
    public: PooledClient<Full<Bytes>>,
    private: PooledClient<Full<Bytes>>,
    any: PooledClient<Full<Bytes>>,
    public_url: String,
}

impl OutgoingClient {
    /// Creates a client that trusts the system's root certificates. `public_url` is the address at which external
    /// servers reach the cluster.
    #[must_use]
    pub fn new(egress: Arc<EgressPolicy>, public_url: String) -> OutgoingClient {
        let (tls, proxies) = (Tls::with_system_roots(), Proxies::from_environment());
        OutgoingClient::with(egress, public_url, &tls, &proxies)
    }

    fn with(
        egress: Arc<EgressPolicy>,
        public_url: String,
        tls: &Tls,
        proxies: &Proxies,
    ) -> OutgoingClient {
        let pool = |addresses| {
            PooledClient::new(Connector {
                addresses,
                tls: tls.clone(),
                proxies: proxies.clone(),
            })
        };
        OutgoingClient {
            egress,
            public: pool(AddressScope::Public),
            private: pool(AddressScope::Private),
            any: pool(AddressScope::Any),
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
            let pool = match self.egress.check(&request.namespace, &url)? {
                AddressScope::Public => &self.public,
                AddressScope::Private => &self.private,
                AddressScope::Any => &self.any,
            };
            let response = pool.send_repeatable(message(&url, &hop)?).await?;
            let next = match request.redirects_max {
                Some(max) => redirect::next(&url, &response)?.map(|next| (next, max)),
                None => None,
            };
            let Some((next, max)) = next else {
                let response = read(&url, response, request.response_bytes_max).await?;
                let response = encoding::decode(response, request.response_bytes_max)?;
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

/// Builds the HTTP request for the original URL or for one redirect.
fn message(url: &Url, hop: &redirect::Hop) -> Result<Request<Full<Bytes>>, HttpError> {
    let unusable = |error: &dyn std::fmt::Display| HttpError::Request(error.to_string());
    let mut builder = Request::builder().method(&hop.method).uri(url.as_str());
    let has = |wanted: &str| hop.headers.iter().any(|(name, _)| name == wanted);
    if !has("user-agent") {
        builder = builder.header("user-agent", USER_AGENT);
    }
    if !has("accept-encoding") {
        // Ranges, and the length in a response to HEAD, would refer to the compressed bytes.
        let codings = match has("range") || hop.method == Method::HEAD {
            true => "identity",
            false => encoding::ACCEPTED,
        };
        builder = builder.header("accept-encoding", codings);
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
        let frame = frame.map_err(|error| pool::broken(url.host_str().unwrap_or(""), &error))?;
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
