//! The certificate, key and authorities of a node, reloaded when their files change.
//!
//! Unreadable or mismatched files are ignored, and the previous ones stay in use.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::provider::crypto_provider;

/// How often the files are read.
const RELOAD_EVERY: Duration = Duration::from_secs(2);

/// Paths of the PEM files for mutual TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// This node's certificate, followed by any intermediate certificates. It must name the host that other nodes
    /// connect to.
    pub certificate: PathBuf,
    /// The private key of this node's certificate.
    pub key: PathBuf,
    /// The certificates of the authorities that sign node certificates.
    pub authority: PathBuf,
}

/// The parsed content of the files.
#[derive(PartialEq)]
struct Content {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    authorities: Vec<CertificateDer<'static>>,
}

/// The TLS configuration for new connections.
#[derive(Clone)]
pub(super) struct Current {
    pub(super) acceptor: TlsAcceptor,
    pub(super) connector: TlsConnector,
    /// Set to `true` when a trusted authority is removed, which closes the connections that use this configuration.
    pub(super) is_revoked: watch::Sender<bool>,
    content: Arc<Content>,
}

/// The files and the configuration last loaded from them.
pub(crate) struct Certificates {
    files: TlsFiles,
    current: Mutex<Current>,
}

impl Certificates {
    pub(super) fn open(files: &TlsFiles) -> Result<Certificates, String> {
        Ok(Certificates {
            current: Mutex::new(configure(read(files)?)?),
            files: files.clone(),
        })
    }

    pub(super) fn current(&self) -> Current {
        self.current.lock().clone()
    }

    pub(super) async fn watch(&self) {
        let mut reported = None;
        loop {
            tokio::time::sleep(RELOAD_EVERY).await;
            let error = self.reload().err();
            if let Some(error) = error.as_ref().filter(|_| error != reported) {
                tracing::error!(
                    "cannot reload the certificates for direct connections; keeping the previous ones: \
                         {error}"
                );
            }
            reported = error;
        }
    }

    fn reload(&self) -> Result<(), String> {
        let (old, content) = (self.current(), read(&self.files)?);
        if *old.content == content {
            return Ok(());
        }
        let mut new = configure(content)?;
        let mut trusted = old.content.authorities.iter();
        if trusted.all(|authority| new.content.authorities.contains(authority)) {
            new.is_revoked = old.is_revoked;
        } else {
            old.is_revoked.send_replace(true);
        }
        *self.current.lock() = new;
        tracing::info!("certificates for direct connections reloaded");
        Ok(())
    }
}

fn read(files: &TlsFiles) -> Result<Content, String> {
    let key = PrivateKeyDer::from_pem_slice(pem(&files.key)?.as_bytes());
    Ok(Content {
        chain: certificates(&files.certificate)?,
        key: key.map_err(|error| format!("{}: {error}", files.key.display()))?,
        authorities: certificates(&files.authority)?,
    })
}

/// Reads a PEM file and removes byte-order marks, which would hide the following section.
fn pem(path: &Path) -> Result<String, String> {
    let bytes = std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?;
    if let [0xff, 0xfe, ..] | [0xfe, 0xff, ..] = bytes[..] {
        return Err(format!("{} is UTF-16: save it as UTF-8", path.display()));
    }
    Ok(String::from_utf8_lossy(&bytes).replace('\u{feff}', ""))
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let found = CertificateDer::pem_slice_iter(pem(path)?.as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| format!("{}: {error}", path.display()))?;
    if found.is_empty() {
        Err(format!("{} has no certificate", path.display()))
    } else {
        Ok(found)
    }
}

fn configure(content: Content) -> Result<Current, String> {
    let mut roots = RootCertStore::empty();
    for root in &content.authorities {
        roots.add(root.clone()).map_err(|error| error.to_string())?;
    }
    let roots = Arc::new(roots);
    let provider = crypto_provider();
    let verifier =
        WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
            .build()
            .map_err(|error| error.to_string())?;
    let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_client_cert_verifier(verifier)
        .with_single_cert(content.chain.clone(), content.key.clone_key())
        .map_err(|error| error.to_string())?;
    let client = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots)
        .with_client_auth_cert(content.chain.clone(), content.key.clone_key())
        .map_err(|error| error.to_string())?;
    Ok(Current {
        acceptor: TlsAcceptor::from(Arc::new(server)),
        connector: TlsConnector::from(Arc::new(client)),
        is_revoked: watch::Sender::new(false),
        content: Arc::new(content),
    })
}
