//! Opens outgoing TCP and TLS connections.
//!
//! Server certificates are verified against the host name and the system's root certificates, which `SSL_CERT_FILE`
//! overrides.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use cluster_raft::ports::http::HttpError;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use transport::TraceContext;
use url::Url;

use crate::access::AddressScope;
use crate::telemetry::{child_of, operation, traced};

pub(super) enum Connection {
    Plain(TokioIo<TcpStream>),
    Secure(TokioIo<Box<TlsStream<TcpStream>>>),
}

/// The TLS client configuration. Root certificates are loaded on first use.
pub(super) struct Tls(OnceLock<Result<TlsConnector, String>>);

impl Tls {
    pub(super) fn with_system_roots() -> Tls {
        Tls(OnceLock::new())
    }

    /// Trusts only `roots`.
    #[cfg(test)]
    pub(super) fn with_roots(roots: RootCertStore) -> Tls {
        Tls(OnceLock::from(connector(roots)))
    }

    fn connector(&self) -> Result<&TlsConnector, HttpError> {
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
            .map_err(|reason| HttpError::Unreachable(reason.clone()))
    }
}

fn connector(roots: RootCertStore) -> Result<TlsConnector, String> {
    let builder = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let builder = builder
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?;
    let config = builder.with_root_certificates(roots).with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

pub(super) async fn open(
    url: &Url,
    addresses: AddressScope,
    tls: &Tls,
    parent: Option<&TraceContext>,
) -> Result<Connection, HttpError> {
    let host = url.host_str().unwrap_or("");
    let port = url.port_or_known_default().unwrap_or(80);
    let failed = |error: &dyn std::fmt::Display| {
        HttpError::Unreachable(format!("cannot connect to {host}:{port}: {error}"))
    };
    // A URL encloses an IPv6 address in brackets; the resolver does not.
    let name = host
        .trim_start_matches('[')
        .trim_end_matches(']')
        .to_owned();
    let connect = async {
        // Resolve once and connect to the checked addresses, which prevents DNS rebinding.
        let found = tokio::net::lookup_host((name.as_str(), port)).await;
        let found: Vec<SocketAddr> = found.map_err(|error| failed(&error))?.collect();
        let allowed = found.iter().copied();
        let allowed: Vec<SocketAddr> = allowed.filter(|at| addresses.allows(at.ip())).collect();
        if allowed.is_empty() && !found.is_empty() {
            return Err(HttpError::PrivateAddress {
                host: host.to_owned(),
            });
        }
        let stream = TcpStream::connect(allowed.as_slice())
            .await
            .map_err(|error| failed(&error))?;
        stream.set_nodelay(true).map_err(|error| failed(&error))?;
        Ok(stream)
    };
    let span = operation!(
        "connect",
        server.address = host,
        server.port = i64::from(port)
    );
    let stream = traced(child_of(parent, span), connect).await?;
    if url.scheme() == "http" {
        return Ok(Connection::Plain(TokioIo::new(stream)));
    }
    let handshake = async {
        let name = ServerName::try_from(name).map_err(|error| failed(&error))?;
        let secured = tls.connector()?.connect(name, stream).await;
        secured.map_err(|error| failed(&error))
    };
    let span = operation!("tls", server.address = host);
    let secured = traced(child_of(parent, span), handshake).await?;
    Ok(Connection::Secure(TokioIo::new(Box::new(secured))))
}
