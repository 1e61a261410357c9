//! The blocking HTTP client for the node's own requests, to token issuers and trace collectors.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use ureq::tls::{Certificate, ClientCert, PemItem, PrivateKey, RootCerts, TlsConfig, parse_pem};

/// The PEM texts that a client uses besides the root certificates of this machine.
pub(crate) struct Trust {
    pub(crate) authority: Vec<u8>,
    pub(crate) identity: Option<Identity>,
}

/// A client's certificate chain and its private key.
pub(crate) struct Identity {
    pub(crate) certificate: Vec<u8>,
    pub(crate) key: Vec<u8>,
}

fn certificates(pem: &[u8]) -> impl Iterator<Item = Certificate<'static>> {
    parse_pem(pem).filter_map(|item| match item {
        Ok(PemItem::Certificate(certificate)) => Some(certificate),
        _ => None,
    })
}

impl Identity {
    pub(crate) fn parse(&self) -> anyhow::Result<ClientCert> {
        let key = PrivateKey::from_pem(&self.key).context("the client key is not a PEM key")?;
        let chain = Vec::from_iter(certificates(&self.certificate));
        Ok(ClientCert::new_with_certs(&chain, key))
    }
}

/// Returns a blocking HTTP client that trusts the root certificates of this machine, and those in the PEM text
/// `authority`. Each request must select its proxy with [`crate::proxy::for_url`].
pub(crate) fn https_agent(
    timeout: Duration,
    authority: &[u8],
    identity: Option<ClientCert>,
) -> ureq::Agent {
    let found = rustls_native_certs::load_native_certs().certs.into_iter();
    let system = found.map(|certificate| Certificate::from_der(&certificate).to_owned());
    let roots = system.chain(certificates(authority)).collect();
    let tls = TlsConfig::builder()
        .root_certs(RootCerts::Specific(Arc::new(roots)))
        .client_cert(identity)
        .unversioned_rustls_crypto_provider(transport_direct::crypto_provider());
    let config = ureq::Agent::config_builder()
        .tls_config(tls.build())
        .proxy(None)
        .timeout_global(Some(timeout));
    config.build().into()
}
