//! The HTTP client behind the built-in `Http` service.
//!
//! It connects only to allowed hosts, including after redirects. One deadline covers the whole exchange, and the
//! response size is bounded. Scripts can see its error messages.

mod aws;
mod body;
mod budget;
mod compared;
mod connect;
mod credential_names;
mod decoding;
mod http2;
mod policy;
mod pool;
mod pools;
mod redirect;
mod refusals;
mod secrets;
mod sightings;
mod signing;
mod stand_ins;
mod stream;

use std::sync::Arc;

use bytes::Bytes;
use cluster_raft::ports::http::{
    BodyStream, HttpClient, HttpError, HttpRequest, HttpResponse, ReadOptions,
};
use cluster_raft::state_machine::body_pools::BodyPool;
use futures::future::BoxFuture;
use http_body_util::Full;
use hyper::{Method, Request};
use url::Url;

use crate::access::AddressScope;
use crate::proxy::Proxies;
use crate::redaction::Redactor;
use budget::Deadline;
pub(crate) use compared::ComparedSecrets;
use connect::{Connector, Tls};
pub use policy::{DevelopmentSecrets, EgressPolicy};
pub(crate) use pool::PooledClient;
use pools::Pools;
use secrets::Substitution;
pub(crate) use stand_ins::has_stand_in;

const USER_AGENT: &str = concat!("troupe/", env!("CARGO_PKG_VERSION"));

/// The HTTP client of workers.
pub struct OutgoingClient {
    egress: Arc<EgressPolicy>,
    /// One pool for each [`AddressScope`], so that no request uses a connection that it could not have opened.
    public: Pools,
    private: Pools,
    any: Pools,
    public_url: String,
    responses: BodyPool,
    /// The port of this node, if it trusts its local clients.
    trusting_port: Option<u16>,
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
            Pools::new(Connector {
                addresses,
                offers_http2: false,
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
            responses: BodyPool::new(usize::MAX),
            trusting_port: None,
        }
    }

    /// Limits the total size of the large responses that are being read or committed.
    #[must_use]
    pub fn with_response_pool(self, responses: BodyPool) -> OutgoingClient {
        OutgoingClient { responses, ..self }
    }

    /// Makes the requests to this node's own port count as forwarded, because a worker may fetch a URL for anyone.
    #[must_use]
    pub fn with_trusting_port(self, trusting_port: Option<u16>) -> OutgoingClient {
        OutgoingClient {
            trusting_port,
            ..self
        }
    }

    fn pools_for(&self, request: &HttpRequest, url: &Url) -> Result<&Pools, HttpError> {
        Ok(match self.egress.check(&request.namespace, url)? {
            AddressScope::Public => &self.public,
            AddressScope::Private => &self.private,
            AddressScope::Any => &self.any,
        })
    }

    /// An unsecured node trusts its own user, but not the workers that run as that user.
    fn mark_as_forwarded(&self, url: &Url, headers: &mut hyper::HeaderMap) {
        if self.trusting_port.is_some() && url.port_or_known_default() == self.trusting_port {
            let via = hyper::header::HeaderValue::from_static("1.1 troupe");
            headers.append(hyper::header::VIA, via);
        }
    }

    /// Sends a request and follows its redirects.
    async fn exchange(
        &self,
        request: &HttpRequest,
        options: ReadOptions,
        (redactor, deadline): (&mut Redactor, &Deadline),
    ) -> Result<body::Received, HttpError> {
        let egress = &*self.egress;
        if request.url.starts_with(signing::SCHEME) {
            return Ok((signing::answer(egress, request)?, None, None));
        }
        let mut url = redirect::parse(&request.url)?;
        let mut hop = redirect::Hop::first(request, options.is_standard)?;
        Substitution {
            egress,
            request,
            redactor,
        }
        .apply(&mut url, &mut hop)?;
        aws::sign(egress, request, &url, &mut hop)?;
        let (mut redirects, mut may_have_written) = (0, false);
        loop {
            let failed = move |error| {
                if may_have_written {
                    after_write(error, options)
                } else {
                    error
                }
            };
            let pools = self.pools_for(request, &url).map_err(failed)?;
            let pool = pools.select(options.is_standard && url.scheme() == "https");
            let mut message = message(&url, &hop)?;
            self.mark_as_forwarded(&url, message.headers_mut());
            let response = if options.is_at_most_once {
                body::within(options, pool.send_once(message)).await
            } else {
                body::within(options, pool.send_repeatable(message, options.is_standard)).await
            }
            .map_err(failed)?;
            let next = match request.redirects_max {
                Some(max) => redirect::next(&url, &response)?.map(|next| (next, max)),
                None => None,
            };
            let Some((next, max)) = next else {
                let reserve = |bytes| budget::reserve(&self.responses, bytes, deadline);
                let limits = (request.response_bytes_max, options);
                let received = body::read(&url, (response, pool), limits, reserve).await;
                let (mut response, rest, reservation) = received.map_err(failed)?;
                response.follows_write = may_have_written;
                return Ok((response, rest, reservation));
            };
            redirects += 1;
            if redirects > max {
                return Err(HttpError::Redirect(format!(
                    "the server redirects more than {max} times, last to {next}"
                )));
            }
            if next.origin() != url.origin() && redactor.text(next.as_str()) != next.as_str() {
                return Err(HttpError::Redirect(format!(
                    "a redirect would send a secret to another origin, {next}"
                )));
            }
            may_have_written |= !hop.method.is_safe() && response.status().as_u16() < 307;
            hop = hop.redirected(&url, &next, response.status())?;
            url = next;
        }
    }
}

impl HttpClient for OutgoingClient {
    fn public_url(&self) -> &str {
        &self.public_url
    }

    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>> {
        Box::pin(async move { Ok(self.open(request, ReadOptions::default()).await?.0) })
    }

    fn open(
        &self,
        request: HttpRequest,
        options: ReadOptions,
    ) -> BoxFuture<'_, Result<(HttpResponse, Option<BodyStream>), HttpError>> {
        Box::pin(async move {
            let mut redactor = Redactor::default();
            let deadline = Deadline::after(request.deadline);
            let done = tokio::select! {
                biased;
                done = self.exchange(&request, options, (&mut redactor, &deadline)) => done,
                () = deadline.expired() => Err(HttpError::Deadline(request.deadline)),
            };
            let done = done.map_err(|error| body::redact_error(&redactor, error));
            if let Some(error) = done.as_ref().err().filter(|it| it.is_refusal()) {
                self.egress.refused.note(error);
            }
            let (response, rest, reservation) = done?;
            let mut response = body::redact(&redactor, response);
            response.body = budget::attach(response.body, reservation);
            Ok((response, rest.map(|rest| rest.into_stream(redactor))))
        })
    }
}

/// Converts the error of a request that follows a redirected write, so that the write does not count as unsent.
fn after_write(error: HttpError, options: ReadOptions) -> HttpError {
    match error {
        HttpError::Unreachable(reason) => {
            HttpError::Connection(format!("after a redirect: {reason}"))
        }
        // For other callers, the code of the refusal itself is documented.
        error if error.is_refusal() && (options.is_standard || options.is_at_most_once) => {
            HttpError::Redirect(format!(
                "the server received the request and redirected it, but {error}"
            ))
        }
        error => error,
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
    if hop.is_standard && !has("accept") {
        builder = builder.header("accept", "*/*");
    }
    if !has("accept-encoding") {
        // Ranges, and the length in a response to HEAD, would refer to the compressed bytes.
        let codings = if has("range") || hop.method == Method::HEAD {
            "identity"
        } else if hop.is_standard && url.scheme() == "https" {
            "br, gzip, deflate"
        } else {
            "gzip, deflate"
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

#[cfg(test)]
mod tests;
