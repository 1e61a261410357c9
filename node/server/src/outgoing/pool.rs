//! An HTTP client that reuses its connections and honours the proxy variables.
//!
//! All connections of a pool have passed the same address check. Errors distinguish a request that was never sent
//! from one whose outcome is unknown.

use std::error::Error;
use std::time::Duration;

use cluster_raft::ports::http::HttpError;
use hyper::body::{Body, Incoming};
use hyper::header::PROXY_AUTHORIZATION;
use hyper::{Method, Request, Response};
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use transport::TraceContext;

use super::connect::{Connector, TRACE, Tls, is_https};
use super::http2::{self, ConnectionGuard, SerialExecutor};
use super::stream::Usage;
use crate::access::AddressScope;
use crate::proxy::Proxies;
use crate::telemetry::{child_of, operation, traced};

/// How long an idle connection is reused. Many servers close theirs after five seconds, and a request that is sent at
/// that moment has an unknown outcome.
const IDLE_TIMEOUT: Duration = Duration::from_secs(4);
/// Responses arrive in bursts, and the next requests follow a commit later. A smaller pool would close connections in
/// between, and open them again.
const IDLE_PER_HOST_MAX: usize = 256;
const HEADERS_MAX: usize = 500;
/// The bytes of an HTTP/2 response that may arrive before they are read.
const STREAM_WINDOW_BYTES: u32 = 512 << 10;
/// The silence after which an HTTP/2 connection with open requests gets a ping, and the time to answer it. A failed ping
/// leaves those requests in doubt, so a server that is only busy gets as long as with TCP keepalive.
const PING_AFTER: Duration = Duration::from_secs(20);
const PING_TIMEOUT: Duration = Duration::from_secs(40);

/// A client for requests with bodies of type `B`.
pub(crate) struct PooledClient<B> {
    pooled: Client<Connector, B>,
    /// Opens a connection for each request.
    unpooled: Client<Connector, B>,
    proxies: Proxies,
    offers_http2: bool,
}

impl<B> PooledClient<B>
where
    B: Body + Send + Unpin + 'static,
    B::Data: Send,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    /// Creates a client for the node's own requests. It connects to any address and trusts the system's roots.
    pub(crate) fn unrestricted() -> Self {
        Self::new(Connector {
            addresses: AddressScope::Any,
            offers_http2: false,
            tls: Tls::with_system_roots(),
            proxies: Proxies::from_environment(),
        })
    }

    pub(super) fn new(connector: Connector) -> Self {
        let mut builder = if connector.offers_http2 {
            Client::builder(SerialExecutor::start())
        } else {
            Client::builder(TokioExecutor::new())
        };
        builder
            .timer(TokioTimer::new())
            // Browsers and Node.js accept such responses.
            .http1_max_headers(HEADERS_MAX)
            .http1_allow_obsolete_multiline_headers_in_responses(true)
            .http1_allow_spaces_after_header_name_in_responses(true)
            .http2_initial_stream_window_size(STREAM_WINDOW_BYTES)
            // A response that waits for memory must not hold up the others on its connection.
            .http2_initial_connection_window_size(1 << 30)
            .http2_keep_alive_interval(PING_AFTER)
            .http2_keep_alive_timeout(PING_TIMEOUT)
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_max_idle_per_host(IDLE_PER_HOST_MAX);
        Self {
            proxies: connector.proxies.clone(),
            offers_http2: connector.offers_http2,
            pooled: builder.build(connector.clone()),
            unpooled: builder.pool_max_idle_per_host(0).build(connector),
        }
    }

    /// Sends a request with an absolute URI, and waits for the response headers. The caller must limit the wait.
    ///
    /// # Errors
    /// [`HttpError::Connection`] if the server may have received the request, and another error if it has not.
    pub(crate) async fn send(&self, request: Request<B>) -> Result<Response<Incoming>, HttpError> {
        let host = request.uri().host().unwrap_or("").to_owned();
        let sent = self.send_with(&self.pooled, request).await;
        sent.map_err(|error| classify(&host, &error))
    }

    /// Like [`PooledClient::send`], but resends a request that HTTP/2 has refused. The server processes it at most once.
    pub(super) async fn send_once(
        &self,
        request: Request<B>,
    ) -> Result<Response<Incoming>, HttpError>
    where
        B: Clone,
    {
        if !self.offers_http2 {
            return self.send(request).await;
        }
        let sent = self.send_until_accepted(&request).await;
        sent.map_err(|error| classify(request.uri().host().unwrap_or(""), &error))
    }

    async fn send_until_accepted(
        &self,
        request: &Request<B>,
    ) -> Result<Response<Incoming>, legacy::Error>
    where
        B: Clone,
    {
        for _ in 0..2 {
            match self.send_with(&self.pooled, request.clone()).await {
                Err(error) if http2::is_refused(&error) => {}
                sent => return sent,
            }
        }
        // On a connection of its own, no other request can use up the server's limit.
        self.send_with(&self.unpooled, request.clone()).await
    }

    /// Like [`PooledClient::send_once`], but if a reused connection breaks before the response, repeats a request with an
    /// idempotent method once on a new connection (RFC 9112, section 9.3.1).
    ///
    /// A repeated write can get 404 or 412 because the first has succeeded. With `needs_proof`, the caller gets the
    /// broken connection instead of such a status, and so knows that the write is in doubt.
    pub(super) async fn send_repeatable(
        &self,
        request: Request<B>,
        needs_proof: bool,
    ) -> Result<Response<Incoming>, HttpError>
    where
        B: Clone,
    {
        if !request.method().is_idempotent() {
            return self.send_once(request).await;
        }
        let host = request.uri().host().unwrap_or("").to_owned();
        match self.send_until_accepted(&request).await {
            Err(error) if error.connect_info().is_some_and(Usage::is_reused) => {
                let span = operation!("repeated after a broken connection");
                let span = child_of(trace_of(&request).as_ref(), span);
                let is_write = !request.method().is_safe();
                let repeated = traced(span, self.send_with(&self.unpooled, request)).await;
                let is_rejected = matches!(&repeated, Ok(it) if it.status().is_client_error());
                if needs_proof && is_write && is_rejected {
                    return Err(broken(&host, error.source().unwrap_or(&error)));
                }
                // Whatever happens now, the server may have received the first request.
                repeated.map_err(|error| broken(&host, error.source().unwrap_or(&error)))
            }
            sent => sent.map_err(|error| classify(&host, &error)),
        }
    }

    async fn send_with(
        &self,
        client: &Client<Connector, B>,
        mut request: Request<B>,
    ) -> Result<Response<Incoming>, legacy::Error> {
        // An HTTPS request goes through a tunnel, which has its own credentials. A proxy may echo a TRACE request.
        if !is_https(request.uri())
            && request.method() != Method::TRACE
            && let Some(proxy) = self.proxies.select(request.uri())
            && let Some(credentials) = proxy.basic_auth()
        {
            let headers = request.headers_mut();
            headers.insert(PROXY_AUTHORIZATION, credentials.clone());
        }
        let guard = self.offers_http2.then(|| ConnectionGuard::of(&mut request));
        let response = TRACE
            .scope(trace_of(&request), client.request(request))
            .await?;
        if let Some(guard) = guard {
            guard.keep_connection();
        }
        Usage::record(response.extensions());
        Ok(response)
    }
}

fn trace_of<B>(request: &Request<B>) -> Option<TraceContext> {
    let header = request.headers().get("traceparent")?;
    header.to_str().ok()?.parse().ok()
}

fn classify(host: &str, error: &legacy::Error) -> HttpError {
    let cause = error.source().unwrap_or(error);
    if let Some(error) = cause.downcast_ref::<HttpError>() {
        return error.clone();
    }
    if http2::is_refused(cause) {
        return HttpError::Unreachable(format!(
            "{host} has not accepted the request: {}",
            describe(cause)
        ));
    }
    // hyper cancels only requests that it has not started to write.
    let is_unsent = cause.downcast_ref().is_some_and(hyper::Error::is_canceled);
    if is_unsent || error.is_connect() {
        HttpError::Unreachable(format!("cannot connect to {host}: {}", describe(cause)))
    } else {
        broken(host, cause)
    }
}

pub(super) fn broken(host: &str, error: &dyn Error) -> HttpError {
    HttpError::Connection(format!(
        "the connection to {host} broke: {}",
        describe(error)
    ))
}

fn describe(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text.push_str(&format!(": {cause}"));
        source = cause.source();
    }
    text
}
