//! Holds the token and TLS configuration for `--secrets`. They are global, because all nodes use the same secrets.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use anyhow::Context;
use hyper::header::HeaderValue;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// The environment variable with the path of the token file.
const TOKEN_FILE: &str = "TROUPE_TOKEN_FILE";

static SECURED: OnceLock<Secured> = OnceLock::new();

/// The credentials for secured nodes.
pub(crate) struct Secured {
    /// The `Authorization` header.
    pub bearer: HeaderValue,
    /// The TLS connector, if the nodes have certificates.
    pub tls: Option<TlsConnector>,
}

/// Returns the credentials, if `secure` has been called.
pub(super) fn secured() -> Option<&'static Secured> {
    SECURED.get()
}

/// Loads the token, and the certificates of a secrets directory. Must be called before the first connection.
pub(crate) fn secure(directory: &Path) -> anyhow::Result<()> {
    let file = std::env::var(TOKEN_FILE)
        .with_context(|| format!("set {TOKEN_FILE} to a file with an administrator's token"))?;
    let token = std::fs::read_to_string(&file).with_context(|| format!("cannot read `{file}`"))?;
    let tls = if directory.join("tls.crt").exists() {
        Some(connector(directory)?)
    } else {
        None
    };
    let bearer = HeaderValue::from_str(&format!("Bearer {}", token.trim()))?;
    // `set` cannot fail, because this function is called only once.
    let _ = SECURED.set(Secured { bearer, tls });
    Ok(())
}

/// Creates a connector that trusts `ca.crt`, or `tls.crt` if there is no CA certificate.
fn connector(directory: &Path) -> anyhow::Result<TlsConnector> {
    let authority = directory.join("ca.crt");
    let trusted = if std::fs::read(&authority).is_ok_and(|pem| !pem.trim_ascii().is_empty()) {
        authority
    } else {
        directory.join("tls.crt")
    };
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(&trusted)? {
        roots.add(certificate?)?;
    }
    #[expect(deprecated, reason = "nodes also use ring")]
    let provider = tokio_rustls::rustls::crypto::ring::default_provider();
    let config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}
