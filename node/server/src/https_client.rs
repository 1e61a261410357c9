//! The blocking HTTP client for the node's own requests, to token issuers and trace collectors.

use std::sync::Arc;
use std::time::Duration;

use tokio_rustls::rustls::crypto::ring;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

/// Returns a blocking HTTP client that trusts the root certificates of this machine.
pub(crate) fn https_agent(timeout: Duration) -> ureq::Agent {
    let found = rustls_native_certs::load_native_certs().certs.into_iter();
    let authorities = found.map(|certificate| Certificate::from_der(&certificate).to_owned());
    let tls = TlsConfig::builder()
        .root_certs(RootCerts::Specific(Arc::new(authorities.collect())))
        .unversioned_rustls_crypto_provider(Arc::new(ring::default_provider()));
    let config = ureq::Agent::config_builder()
        .tls_config(tls.build())
        .timeout_global(Some(timeout));
    config.build().into()
}
