//! The blocking HTTP client for the node's own requests, to token issuers and trace collectors.

use std::sync::Arc;
use std::time::Duration;

use tokio_rustls::rustls::crypto::ring;
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig, parse_pem};

/// Returns a blocking HTTP client that trusts the root certificates of this machine, and those in the PEM text
/// `authority`. Each request must select its proxy with [`crate::proxy::for_url`].
pub(crate) fn https_agent(timeout: Duration, authority: &[u8]) -> ureq::Agent {
    let found = rustls_native_certs::load_native_certs().certs.into_iter();
    let system = found.map(|certificate| Certificate::from_der(&certificate).to_owned());
    let own = parse_pem(authority).filter_map(|item| match item {
        Ok(PemItem::Certificate(certificate)) => Some(certificate),
        _ => None,
    });
    let tls = TlsConfig::builder()
        .root_certs(RootCerts::Specific(Arc::new(system.chain(own).collect())))
        .unversioned_rustls_crypto_provider(Arc::new(ring::default_provider()));
    let config = ureq::Agent::config_builder()
        .tls_config(tls.build())
        .proxy(None)
        .timeout_global(Some(timeout));
    config.build().into()
}
