//! Selects the cryptography for TLS connections.

use std::sync::Arc;

use tokio_rustls::rustls::crypto::{CryptoProvider, ring};

/// Returns the cryptography for TLS connections.
#[must_use]
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but its alternative is a large C library"
)]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}
