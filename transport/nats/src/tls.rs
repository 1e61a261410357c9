//! The TLS configuration for a server that either the cluster's own CA or one of the system's has certified.
//!
//! The client library ignores the system's roots once it is given a file. Like the library, this module reads the files
//! for each handshake, so that renewed certificates apply to the next connection.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_nats::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use async_nats::rustls::client::{ResolvesClientCert, Resumption, WebPkiServerVerifier};
use async_nats::rustls::crypto::{self, CryptoProvider};
use async_nats::rustls::pki_types::pem::PemObject;
use async_nats::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use async_nats::rustls::sign::CertifiedKey;
use async_nats::rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};

#[derive(Debug)]
struct Files {
    authority: PathBuf,
    /// This node's certificate and key.
    client: Option<(PathBuf, PathBuf)>,
    provider: Arc<CryptoProvider>,
}

pub(crate) fn config(
    authority: &Path,
    client: Option<&(PathBuf, PathBuf)>,
) -> Result<ClientConfig, Error> {
    #[expect(deprecated, reason = "the NATS client is built with ring")]
    let files = Arc::new(Files {
        authority: authority.to_owned(),
        client: client.cloned(),
        provider: Arc::new(crypto::ring::default_provider()),
    });
    let mut config = ClientConfig::builder_with_provider(Arc::clone(&files.provider))
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::clone(&files) as _)
        .with_client_cert_resolver(files);
    // A resumed session would skip the verification against the current files.
    config.resumption = Resumption::disabled();
    Ok(config)
}

fn unreadable(path: &Path, error: &dyn std::fmt::Display) -> Error {
    Error::General(format!("cannot read `{}`: {error}", path.display()))
}

/// Reads a PEM file and removes byte-order marks, which would hide the following section.
fn pem(path: &Path) -> Result<String, Error> {
    let bytes = std::fs::read(path).map_err(|error| unreadable(path, &error))?;
    Ok(String::from_utf8_lossy(&bytes).replace('\u{feff}', ""))
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let found: Result<_, _> = CertificateDer::pem_slice_iter(pem(path)?.as_bytes()).collect();
    found.map_err(|error| unreadable(path, &error))
}

impl ServerCertVerifier for Files {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates(&self.authority)?);
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        let provider = Arc::clone(&self.provider);
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider);
        // Building fails only if there is no root at all.
        let verifier = verifier.build();
        let verifier = verifier.map_err(|_| Error::from(CertificateError::UnknownIssuer))?;
        verifier.verify_server_cert(certificate, intermediates, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        crypto::verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        crypto::verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = &self.provider.signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}

impl ResolvesClientCert for Files {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let (certificate, key) = self.client.as_ref()?;
        let read = || {
            let private = PrivateKeyDer::from_pem_slice(pem(key)?.as_bytes());
            let private = private.map_err(|error| unreadable(key, &error))?;
            CertifiedKey::from_der(certificates(certificate)?, private, &self.provider)
        };
        let read = read().inspect_err(|error| {
            tracing::error!("cannot load the client certificate for the bus: {error}");
        });
        read.ok().map(Arc::new)
    }

    fn has_certs(&self) -> bool {
        self.client.is_some()
    }
}
