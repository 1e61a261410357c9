//! TLS for the HTTP server, with the certificate from the node's secrets directory.
//!
//! A changed certificate applies to new connections. If the new certificate or key is invalid, the previous pair stays
//! in use.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use anyhow::Context;
use parking_lot::{Mutex, RwLock};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::{RootCertStore, ServerConfig};
use tokio_rustls::server::TlsStream;

use crate::access::{Access, text_file};
use crate::certificates;
use crate::secrets::{self, AUTHORITY, CERTIFICATE, CERTIFICATE_KEY as KEY};

/// How often the files are checked for changes.
const RELOAD_EVERY: Duration = Duration::from_secs(2);
/// How long a client's certificate is trusted before it is verified again.
const VERIFY_EVERY: Duration = Duration::from_secs(1);
const HANDSHAKE: Duration = Duration::from_secs(5);
/// The first byte of a TLS handshake.
const HANDSHAKE_BYTE: u8 = 0x16;

/// The response to a plain HTTP request on a TLS port.
const PLAIN: &str = "HTTP/1.1 400 Bad Request\r\ncontent-type: application/problem+json\r\nconnection: \
                     close\r\n\r\n{\"type\":\"docs/errors/E-https.md\",\"status\":400,\"code\":\"E-https\",\"title\":\"this \
                     node requires HTTPS\",\"detail\":\"use https:// in the address\"}";

#[derive(Clone, PartialEq, Eq)]
struct Files {
    certificate: Vec<u8>,
    key: Vec<u8>,
    /// The CA whose client certificates are accepted instead of a token.
    authority: Option<Vec<u8>>,
}

/// A client certificate, attached to each request of its connection.
#[derive(Clone)]
pub(super) struct ClientCertificate(Arc<ClientChain>);

struct ClientChain {
    encryption: Arc<Encryption>,
    certificate: CertificateDer<'static>,
    intermediates: Vec<CertificateDer<'static>>,
    names: Vec<String>,
    /// When the chain was last found valid.
    verified: Mutex<Instant>,
}

impl ClientCertificate {
    /// Returns the names in the certificate. Empty once it has expired or its CA has been removed, since a connection
    /// can outlive both.
    pub(super) fn names(&self) -> &[String] {
        let chain = &*self.0;
        let mut verified = chain.verified.lock();
        if verified.elapsed() >= VERIFY_EVERY {
            let verifier = chain
                .encryption
                .accepted()
                .and_then(|accepted| accepted.verifier);
            let is_valid = verifier.is_some_and(|verifier| {
                let now = UnixTime::now();
                verifier
                    .verify_client_cert(&chain.certificate, &chain.intermediates, now)
                    .is_ok()
            });
            if !is_valid {
                return &[];
            }
            *verified = Instant::now();
        }
        &chain.names
    }
}

/// The current TLS configuration, reloaded when its files change.
pub struct Encryption {
    directory: PathBuf,
    access: Option<Arc<Access>>,
    /// `None` until the directory contains a certificate.
    accepted: RwLock<Option<ActiveConfig>>,
    is_refused: AtomicBool,
}

/// A validated TLS configuration.
#[derive(Clone)]
struct ActiveConfig {
    acceptor: TlsAcceptor,
    /// Like `acceptor`, but it never asks for a client certificate.
    anonymous_acceptor: TlsAcceptor,
    /// Verifies client certificates, if the directory contains a CA.
    verifier: Option<Arc<dyn ClientCertVerifier>>,
    certificate: Arc<[u8]>,
}

impl Encryption {
    /// Returns whether a directory contains a certificate.
    #[must_use]
    pub fn is_in(directory: &Path) -> bool {
        directory.join(CERTIFICATE).exists()
    }

    /// Loads the certificate from a directory and watches it for changes. Connections are unencrypted until a
    /// certificate exists.
    ///
    /// # Errors
    /// If the files cannot be read or the key does not match the certificate.
    pub fn open(directory: &Path, access: Option<Arc<Access>>) -> anyhow::Result<Arc<Encryption>> {
        let files = if Encryption::is_in(directory) {
            Some(read(directory)?)
        } else {
            None
        };
        let accepted = files.as_ref().map(accept).transpose();
        let encryption = Arc::new(Encryption {
            directory: directory.to_owned(),
            access,
            accepted: RwLock::new(accepted.with_context(|| shown(directory))?),
            is_refused: AtomicBool::new(false),
        });
        drop(tokio::spawn(watch_files(
            Arc::downgrade(&encryption),
            files,
        )));
        Ok(encryption)
    }

    /// Returns whether the last reload failed, so that the previous files are still in use.
    pub(super) fn is_refused(&self) -> bool {
        self.is_refused.load(Ordering::Relaxed)
    }

    /// Returns the seconds until the current certificate expires: 0 if it has expired, `None` if there is none.
    pub(super) fn seconds_left(&self) -> Option<u64> {
        let left = certificates::seconds_left(&self.accepted()?.certificate);
        Some(u64::try_from(left.unwrap_or_default()).unwrap_or_default())
    }

    fn accepted(&self) -> Option<ActiveConfig> {
        self.accepted.read().clone()
    }

    /// Returns the acceptor for a new connection. Chromium abandons a WebSocket whose server asks for a client
    /// certificate, even an optional one, so the node asks only if a certificate can identify a client.
    pub(super) fn acceptor(&self) -> Option<TlsAcceptor> {
        let accepted = self.accepted()?;
        let access = self.access.as_ref();
        if access.is_some_and(|access| !access.rules().has_certificates()) {
            return Some(accepted.anonymous_acceptor);
        }
        Some(accepted.acceptor)
    }

    fn replace(&self, files: &Files) {
        let made = accept(files);
        self.is_refused.store(made.is_err(), Ordering::Relaxed);
        match made {
            Ok(accepted) => {
                tracing::info!(directory = %self.directory.display(), "TLS certificate reloaded");
                *self.accepted.write() = Some(accepted);
            }
            Err(error) => tracing::error!(
                "cannot load the TLS certificate in {}; keeping the previous one: {error:#}",
                self.directory.display()
            ),
        }
    }
}

async fn watch_files(encryption: Weak<Encryption>, mut known: Option<Files>) {
    loop {
        tokio::time::sleep(RELOAD_EVERY).await;
        let Some(encryption) = encryption.upgrade() else {
            return;
        };
        // During a rotation one file may be missing or mismatched; the next check reads both again.
        if let Ok(files) = read(&encryption.directory)
            && known.as_ref() != Some(&files)
        {
            encryption.replace(&files);
            known = Some(files);
        }
    }
}

fn shown(directory: &Path) -> String {
    format!("`{CERTIFICATE}` and `{KEY}` in `{}`", directory.display())
}

/// Performs the TLS handshake. A plain HTTP client gets an error response.
///
/// # Errors
/// If the handshake fails or times out.
pub(super) async fn encrypt(
    acceptor: &TlsAcceptor,
    mut stream: TcpStream,
) -> io::Result<TlsStream<TcpStream>> {
    let handshake = async {
        let mut first = [0];
        if stream.peek(&mut first).await? == 1 && first[0] != HANDSHAKE_BYTE {
            stream.write_all(PLAIN.as_bytes()).await?;
            return Err(io::Error::other("the client sent plain HTTP"));
        }
        acceptor.accept(stream).await
    };
    tokio::time::timeout(HANDSHAKE, handshake).await?
}

/// Returns the client's certificate, if it presented one.
pub(super) fn client_certificate(
    encryption: Arc<Encryption>,
    stream: &TlsStream<TcpStream>,
) -> Option<ClientCertificate> {
    let (certificate, intermediates) = stream.get_ref().1.peer_certificates()?.split_first()?;
    Some(ClientCertificate(Arc::new(ClientChain {
        encryption,
        names: certificates::names(certificate),
        certificate: certificate.clone(),
        intermediates: intermediates.to_vec(),
        verified: Mutex::new(Instant::now()),
    })))
}

fn read(directory: &Path) -> anyhow::Result<Files> {
    let read = |name: &str| {
        let path = directory.join(name);
        text_file::read_pem(&path).with_context(|| format!("cannot read `{}`", path.display()))
    };
    let authority = secrets::authority(directory).map(|_| read(AUTHORITY));
    Ok(Files {
        certificate: read(CERTIFICATE)?,
        key: read(KEY)?,
        authority: authority.transpose()?,
    })
}

fn accept(files: &Files) -> anyhow::Result<ActiveConfig> {
    let chain =
        CertificateDer::pem_slice_iter(&files.certificate).collect::<Result<Vec<_>, _>>()?;
    let key = PrivateKeyDer::from_pem_slice(&files.key)?;
    let provider = transport_direct::crypto_provider();
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()?;
    let verifier = match &files.authority {
        None => None,
        Some(authority) => {
            let mut roots = RootCertStore::empty();
            for root in CertificateDer::pem_slice_iter(authority) {
                roots.add(root?)?;
            }
            // A certificate is optional, because clients can authenticate with a token instead.
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider)
                .allow_unauthenticated()
                .build()?;
            Some(verifier)
        }
    };
    let anonymous = builder.clone().with_no_client_auth();
    let anonymous = anonymous.with_single_cert(chain.clone(), key.clone_key())?;
    let builder = match &verifier {
        Some(verifier) => builder.with_client_cert_verifier(Arc::clone(verifier)),
        None => builder.with_no_client_auth(),
    };
    let config = builder.with_single_cert(chain, key)?;
    Ok(ActiveConfig {
        acceptor: TlsAcceptor::from(Arc::new(config)),
        anonymous_acceptor: TlsAcceptor::from(Arc::new(anonymous)),
        verifier,
        certificate: files.certificate.as_slice().into(),
    })
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use axum::{Extension, Router};
    use tokio::net::TcpListener;
    use ureq::tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig};

    use super::super::Server;
    use super::*;

    /// Writes a self-signed certificate and returns the path of a copy to use as its CA.
    fn issue(directory: &Path, name: &str) -> PathBuf {
        let key = rcgen::KeyPair::generate().unwrap();
        let parameters = rcgen::CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
        let certificate = parameters.self_signed(&key).unwrap();
        std::fs::write(directory.join(CERTIFICATE), certificate.pem()).unwrap();
        std::fs::write(directory.join(KEY), key.serialize_pem()).unwrap();
        let authority = directory.join(name);
        std::fs::write(&authority, certificate.pem()).unwrap();
        authority
    }

    async fn fetch(url: String, authority: PathBuf) -> Result<String, String> {
        fetch_as(url, authority, None).await
    }

    async fn fetch_as(
        url: String,
        authority: PathBuf,
        client: Option<ClientCert>,
    ) -> Result<String, String> {
        let request = tokio::task::spawn_blocking(move || {
            let pem = std::fs::read(authority).unwrap();
            let authority = Certificate::from_pem(&pem).unwrap();
            let tls = TlsConfig::builder()
                .root_certs(RootCerts::new_with_certs(&[authority]))
                .client_cert(client)
                .unversioned_rustls_crypto_provider(transport_direct::crypto_provider())
                .build();
            let config = ureq::Agent::config_builder().tls_config(tls);
            let agent: ureq::Agent = config.http_status_as_error(false).build().into();
            let response = agent.get(&url).call().map_err(|error| error.to_string())?;
            let text = response.into_body().read_to_string();
            text.map_err(|error| error.to_string())
        });
        request.await.unwrap()
    }

    fn serve(listener: TcpListener, router: Router, encryption: Arc<Encryption>) -> Server {
        let service = crate::http::server::Service {
            router,
            encryption: Some(encryption),
            hosts: crate::http::Hosts::new(&[], None, listener.local_addr().unwrap()),
            trust: crate::http::Trust::Nobody,
            responses: Arc::default(),
        };
        Server::serve(listener, service).unwrap()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_new_certificate_applies_to_new_connections_and_an_invalid_one_is_ignored() {
        let directory = tempfile::tempdir().unwrap();
        let encryption = Encryption::open(directory.path(), None).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let router = Router::new().route("/", get(|| async { "hello" }));
        let server = serve(listener, router, encryption);
        let (plain, url) = (
            format!("http://{}/", server.address),
            format!("https://{}/", server.address),
        );
        let own = directory.path().join("first");
        std::fs::write(
            &own,
            rcgen::generate_simple_self_signed(vec![])
                .unwrap()
                .cert
                .pem(),
        )
        .unwrap();
        assert_eq!(fetch(plain.clone(), own).await.as_deref(), Ok("hello"));

        let first = issue(directory.path(), "first");
        while fetch(url.clone(), first.clone()).await.is_err() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        let body = fetch(plain, first.clone()).await.unwrap();
        assert!(body.contains("E-https"), "{body}");

        let second = issue(directory.path(), "second");
        while fetch(url.clone(), second.clone()).await.is_err() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        assert!(
            fetch(url.clone(), first).await.is_err(),
            "the old certificate is no longer served"
        );
        std::fs::write(directory.path().join(KEY), "broken").unwrap();
        tokio::time::sleep(RELOAD_EVERY + Duration::from_millis(500)).await;
        assert_eq!(fetch(url, second).await.as_deref(), Ok("hello"));
        server.abort().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_client_certificate_identifies_the_client() {
        let directory = tempfile::tempdir().unwrap();
        let server = issue(directory.path(), "server");
        let key = rcgen::KeyPair::generate().unwrap();
        let parameters = rcgen::CertificateParams::new(vec!["prometheus".to_owned()]).unwrap();
        let own = parameters.self_signed(&key).unwrap();
        std::fs::write(directory.path().join(AUTHORITY), own.pem()).unwrap();
        let encryption = Encryption::open(directory.path(), None).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (seen, connections) = std::sync::mpsc::channel();
        let names = |known: Option<Extension<ClientCertificate>>| async move {
            seen.send(known.clone()).unwrap();
            known.map_or("nobody".to_owned(), |Extension(client_certificate)| {
                client_certificate.names().join(",")
            })
        };
        let running = serve(listener, Router::new().route("/", get(names)), encryption);
        let url = format!("https://{}/", running.address);
        let shown = |pem: &str, key: &rcgen::KeyPair| {
            let certificate = Certificate::from_pem(pem.as_bytes()).unwrap().to_owned();
            let pem = key.serialize_pem();
            let key = PrivateKey::from_pem(pem.as_bytes()).unwrap().to_owned();
            Some(ClientCert::new_with_certs(&[certificate], key))
        };
        let known = fetch_as(url.clone(), server.clone(), shown(&own.pem(), &key)).await;
        assert_eq!(known.as_deref(), Ok("prometheus"));
        assert_eq!(
            fetch(url.clone(), server.clone()).await.as_deref(),
            Ok("nobody")
        );
        let other = rcgen::KeyPair::generate().unwrap();
        let parameters = rcgen::CertificateParams::new(vec!["prometheus".to_owned()]).unwrap();
        let foreign = parameters.self_signed(&other).unwrap();
        let refused = fetch_as(url, server, shown(&foreign.pem(), &other)).await;
        assert!(
            refused.is_err(),
            "a certificate from another CA must be rejected: {refused:?}"
        );
        let Extension(open) = connections.recv().unwrap().unwrap();
        assert_eq!(open.names(), ["prometheus"]);
        std::fs::write(directory.path().join(AUTHORITY), foreign.pem()).unwrap();
        let withdrawn = async {
            while !open.names().is_empty() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        let in_time = tokio::time::timeout(Duration::from_secs(30), withdrawn).await;
        in_time.expect("an open connection loses its identity when its CA is removed");
        running.abort().await;
    }
}
