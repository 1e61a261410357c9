//! The optional files in a node's secrets directory. Their names follow Kubernetes and cert-manager.

use std::path::{Path, PathBuf};

use transport_direct::TlsFiles;

/// The key with which the node authenticates to the bus.
pub const BUS_KEY: &str = "bus.key";
/// The keys that protect the key with which the node encrypts its files.
pub const STORAGE_KEY: &str = "storage.key";
/// The node's certificate, followed by its intermediates.
pub const CERTIFICATE: &str = "tls.crt";
/// The certificate's private key.
pub const CERTIFICATE_KEY: &str = "tls.key";
/// The CA that signed the certificates of nodes, the bus and clients.
pub const AUTHORITY: &str = "ca.crt";

/// Returns the path of a file in the directory, if it exists.
#[must_use]
pub fn find(directory: &Path, name: &str) -> Option<PathBuf> {
    let path = directory.join(name);
    path.exists().then_some(path)
}

/// Returns the path of `ca.crt`, unless it is missing or empty. cert-manager writes an empty one for some issuers.
#[must_use]
pub fn authority(directory: &Path) -> Option<PathBuf> {
    // A file that cannot be read is returned, so that its user reports the error.
    let is_empty = |path: &Path| std::fs::read(path).is_ok_and(|pem| pem.trim_ascii().is_empty());
    find(directory, AUTHORITY).filter(|path| !is_empty(path))
}

/// Returns the files for mutual TLS with other nodes and the bus, if all exist.
#[must_use]
pub fn certificates(directory: &Path) -> Option<TlsFiles> {
    Some(TlsFiles {
        certificate: find(directory, CERTIFICATE)?,
        key: find(directory, CERTIFICATE_KEY)?,
        authority: authority(directory)?,
    })
}
