//! Opens outgoing TCP and TLS connections, directly or through a proxy, after checking the server's address.
//!
//! Server certificates are verified against the host name and the system's root certificates, which `SSL_CERT_FILE`
//! overrides.

use std::error::Error;
use std::future::{Ready, ready};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use cluster_raft::ports::http::HttpError;
use futures::future::BoxFuture;
use hyper::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::Name;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use tokio::net::lookup_host;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use tower_service::Service;
use transport::TraceContext;

use super::stream::{Connection, Stream};
use crate::access::AddressScope;
use crate::proxy::Proxies;
use crate::telemetry::{child_of, operation, traced};

/// The time limit for opening a connection. The pool finishes opening one even if its request no longer needs it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// TCP keepalive keeps the entry of a silent stream in a NAT gateway, and finds a dead server within a minute.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(30);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
const KEEPALIVE_PROBES: u32 = 3;
/// How long to wait for the addresses of a host behind a proxy. Such networks often have no public DNS.
const PROXIED_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

tokio::task_local! {
    /// The trace context of the request being sent. The pool passes only the URI to its connector.
    pub(super) static TRACE: Option<TraceContext>;
}

/// The TLS client configuration. Root certificates are loaded on first use.
#[derive(Clone)]
pub(super) struct Tls(Arc<OnceLock<Result<[TlsConnector; 2], String>>>);

impl Tls {
    pub(super) fn with_system_roots() -> Tls {
        Tls(Arc::default())
    }

    /// Trusts only `roots`.
    #[cfg(test)]
    pub(super) fn with_roots(roots: RootCertStore) -> Tls {
        Tls(Arc::new(OnceLock::from(connector(roots))))
    }

    fn connector(&self, offers_http2: bool) -> Result<&TlsConnector, HttpError> {
        let made = self.0.get_or_init(|| {
            let found = rustls_native_certs::load_native_certs();
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(found.certs);
            if roots.is_empty() {
                return Err("this machine has no certificates to check https with; install ca-certificates or set SSL_CERT_FILE".to_owned());
            }
            connector(roots)
        });
        made.as_ref()
            .map(|both| &both[usize::from(offers_http2)])
            .map_err(|reason| HttpError::Unreachable(reason.clone()))
    }
}

/// Returns a connector for HTTP/1.1, and one that also offers HTTP/2.
fn connector(roots: RootCertStore) -> Result<[TlsConnector; 2], String> {
    let builder = ClientConfig::builder_with_provider(transport_direct::crypto_provider());
    let builder = builder
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?;
    let config = builder.with_root_certificates(roots).with_no_client_auth();
    let mut offering = config.clone();
    offering.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok([config, offering].map(|config| TlsConnector::from(Arc::new(config))))
}

/// Opens the connections of one pool.
#[derive(Clone)]
pub(super) struct Connector {
    pub(super) addresses: AddressScope,
    pub(super) offers_http2: bool,
    pub(super) tls: Tls,
    pub(super) proxies: Proxies,
}

impl Service<Uri> for Connector {
    type Response = Connection;
    type Error = HttpError;
    type Future = BoxFuture<'static, Result<Connection, HttpError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), HttpError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        let (connector, parent) = (self.clone(), TRACE.try_with(Clone::clone).ok().flatten());
        Box::pin(async move {
            let opened = timeout(CONNECT_TIMEOUT, connector.open(&target, parent.as_ref())).await;
            opened.map_err(|error| failed(&target, &error))?
        })
    }
}

impl Connector {
    async fn open(
        &self,
        target: &Uri,
        parent: Option<&TraceContext>,
    ) -> Result<Connection, HttpError> {
        if self.proxies.lacks_proxy_for(target) {
            let problem = "the node's proxy is not an HTTP proxy; set `https_proxy` and `http_proxy`, or list the host in `no_proxy`";
            return Err(HttpError::Unreachable(problem.to_owned()));
        }
        let Some(proxy) = self.proxies.select(target) else {
            let stream = connect(target, self.addresses, parent).await?;
            let secured = self
                .secure(target, (stream, self.offers_http2), parent)
                .await;
            return secured.map(Connection::direct);
        };
        self.check_proxied(target).await?;
        let through = self.open_proxied(target, &proxy, parent).await;
        through.map_err(|error| {
            let (host, port) = host_and_port(proxy.uri());
            HttpError::Unreachable(format!("{error} (using the proxy {host}:{port})"))
        })
    }

    /// Checks the addresses of a host that the proxy will resolve. The proxy may choose any of them, so all must be
    /// allowed. A name that this node cannot resolve is left to the proxy.
    async fn check_proxied(&self, target: &Uri) -> Result<(), HttpError> {
        if self.addresses == AddressScope::Any {
            return Ok(());
        }
        let (host, port) = host_and_port(target);
        let found = timeout(PROXIED_LOOKUP_TIMEOUT, lookup_host((bare(host), port))).await;
        let found = found.into_iter().flatten().flatten();
        let found: Vec<IpAddr> = found.map(|address| address.ip()).collect();
        if found.iter().all(|address| self.addresses.allows(*address)) {
            Ok(())
        } else {
            Err(HttpError::PrivateAddress {
                host: host.to_owned(),
            })
        }
    }

    async fn open_proxied(
        &self,
        target: &Uri,
        proxy: &Intercept,
        parent: Option<&TraceContext>,
    ) -> Result<Connection, HttpError> {
        // The operator chose the proxy, so it may have any address.
        let stream = connect(proxy.uri(), AddressScope::Any, parent).await?;
        let (stream, _) = self.secure(proxy.uri(), (stream, false), parent).await?;
        if !is_https(target) {
            return Ok(Connection::new(stream, true));
        }
        let mut tunnel = Tunnel::new(proxy.uri().clone(), Opened(Some(stream)));
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        let tunnelled = tunnel.call(target.clone()).await;
        let stream = tunnelled.map_err(|error| failed(target, &error))?;
        let secured = self
            .secure(target, (stream.into_inner(), self.offers_http2), parent)
            .await;
        secured.map(Connection::direct)
    }

    /// Performs the TLS handshake if `server` has the scheme `https`. Also returns whether it has agreed on HTTP/2.
    async fn secure(
        &self,
        server: &Uri,
        (stream, offers_http2): (Stream, bool),
        parent: Option<&TraceContext>,
    ) -> Result<(Stream, bool), HttpError> {
        if !is_https(server) {
            return Ok((stream, false));
        }
        let (host, _) = host_and_port(server);
        let handshake = async {
            let name = ServerName::try_from(bare(host).to_owned());
            let name = name.map_err(|error| failed(server, &error))?;
            let secured = Box::pin(self.tls.connector(offers_http2)?.connect(name, stream)).await;
            secured.map_err(|error| failed(server, &error))
        };
        let span = operation!("tls", server.address = host);
        let stream = traced(child_of(parent, span), handshake).await?;
        let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
        Ok((Box::new(stream), is_http2))
    }
}

/// Passes an open connection to [`Tunnel`], which expects a connector.
struct Opened(Option<Stream>);

impl Service<Uri> for Opened {
    type Response = TokioIo<Stream>;
    type Error = &'static str;
    type Future = Ready<Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let stream = self.0.take().map(TokioIo::new);
        ready(stream.ok_or("the connection is already in use"))
    }
}

/// Passes checked addresses to [`HttpConnector`], which tries IPv6 and IPv4 side by side (RFC 8305).
#[derive(Clone)]
struct Resolved(Vec<SocketAddr>);

impl Service<Name> for Resolved {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = std::convert::Infallible;
    type Future = Ready<Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Name) -> Self::Future {
        ready(Ok(self.0.clone().into_iter()))
    }
}

async fn connect(
    server: &Uri,
    addresses: AddressScope,
    parent: Option<&TraceContext>,
) -> Result<Stream, HttpError> {
    let (host, port) = host_and_port(server);
    let connect = async {
        // Resolve once and connect to the checked addresses, which prevents DNS rebinding.
        let found = lookup_host((bare(host), port)).await;
        let found: Vec<SocketAddr> = found.map_err(|error| failed(server, &error))?.collect();
        let allowed = found.iter().copied();
        let allowed: Vec<SocketAddr> = allowed.filter(|at| addresses.allows(at.ip())).collect();
        if allowed.is_empty() && !found.is_empty() {
            return Err(HttpError::PrivateAddress {
                host: host.to_owned(),
            });
        }
        let mut tcp = HttpConnector::new_with_resolver(Resolved(allowed));
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(KEEPALIVE_IDLE));
        tcp.set_keepalive_interval(Some(KEEPALIVE_INTERVAL));
        tcp.set_keepalive_retries(Some(KEEPALIVE_PROBES));
        let stream = tcp.call(server.clone()).await.map(TokioIo::into_inner);
        stream.map_err(|error| failed(server, error.source().unwrap_or(&error)))
    };
    let span = operation!(
        "connect",
        server.address = host,
        server.port = i64::from(port)
    );
    Ok(Box::new(traced(child_of(parent, span), connect).await?))
}

pub(super) fn is_https(server: &Uri) -> bool {
    server.scheme_str() == Some("https")
}

fn host_and_port(server: &Uri) -> (&str, u16) {
    let default_port = if is_https(server) { 443 } else { 80 };
    let port = server.port_u16().unwrap_or(default_port);
    (server.host().unwrap_or(""), port)
}

/// Removes the brackets in which a URL encloses an IPv6 address.
fn bare(host: &str) -> &str {
    host.trim_matches(['[', ']'])
}

fn failed(server: &Uri, error: &dyn Error) -> HttpError {
    let (host, port) = host_and_port(server);
    HttpError::Unreachable(format!("cannot connect to {host}:{port}: {error}"))
}
