//! Loads the CA certificates that the command line trusts in addition to the system's.

use std::path::Path;
use std::sync::Arc;

use server::access::text_file;
use server::config::expand_home;
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig, parse_pem};

/// The environment variable equivalent to `--authority`.
const VARIABLE: &str = "TROUPE_AUTHORITY";

/// A set of trusted CA certificates.
#[derive(Clone, Debug)]
pub struct Authority(Arc<Vec<Certificate<'static>>>);

impl Authority {
    /// Reads a PEM file.
    ///
    /// # Errors
    /// Fails if the file cannot be read or has content but no certificate.
    pub fn read(path: &str) -> Result<Authority, String> {
        if path.is_empty() {
            return Err(format!(
                "the path is empty; specify a file, or unset {VARIABLE}"
            ));
        }
        let path = expand_home(Path::new(path)).map_err(|error| error.to_string())?;
        let pem = text_file::read_pem(&path).map_err(|error| error.to_string())?;
        let items = parse_pem(&pem).filter_map(Result::ok);
        let certificates = items.filter_map(|item| match item {
            PemItem::Certificate(certificate) => Some(certificate),
            _ => None,
        });
        let certificates: Vec<_> = certificates.collect();
        if certificates.is_empty() && !pem.trim_ascii().is_empty() {
            Err("the file contains no certificate".to_owned())
        } else {
            Ok(Authority(Arc::new(certificates)))
        }
    }

    /// Reads the file in `TROUPE_AUTHORITY`, if that is set.
    ///
    /// # Errors
    /// See [`Authority::read`].
    pub fn from_environment() -> anyhow::Result<Option<Authority>> {
        let path = std::env::var(VARIABLE).ok().filter(|path| !path.is_empty());
        let read = path.map(|path| Authority::read(&path));
        let read = read.transpose();
        read.map_err(|error| anyhow::anyhow!("{VARIABLE}: {error}"))
    }
}

/// Returns the TLS configuration for connections to `url`.
pub(crate) fn tls_config(
    url: &str,
    proxy: Option<&ureq::Proxy>,
    authority: Option<&Authority>,
) -> TlsConfig {
    let builder = TlsConfig::builder();
    // Loading the system's certificates takes longer than a local request.
    if !url.starts_with("https://") && proxy.is_none() {
        return builder.build();
    }
    let found = rustls_native_certs::load_native_certs().certs.into_iter();
    let system = found.map(|certificate| Certificate::from_der(&certificate).to_owned());
    let own = authority
        .iter()
        .flat_map(|Authority(own)| own.iter().cloned());
    let certificates = Arc::new(own.chain(system).collect());
    builder
        .root_certs(RootCerts::Specific(certificates))
        .unversioned_rustls_crypto_provider(transport_direct::crypto_provider())
        .build()
}
