//! The port through which a node encrypts what it writes to its files.
//!
//! Encryption is local to a node: replicas, snapshots and backups exchange plain bytes. Encrypted bytes start with a
//! marker, so a file can have both kinds, and the data of earlier releases needs no key.

use std::borrow::Cow;
use std::io::{self, ErrorKind};
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use bytes::Bytes;

/// No log entry, payload or compressed block starts with these bytes. The last one is the format version.
const MARKER: [u8; 12] = *b"\xfe\x6b\xa3\xf9\x17\xc4\x5e\x80\x2d\xb6\x93\x01";

/// A node's key for authenticated encryption. It does not exist until the cluster holds a credential.
pub trait DataKey: Send + Sync + RefUnwindSafe {
    /// Returns whether the key exists. Once it does, it always will.
    fn exists(&self) -> bool;

    /// Creates the key durably, unless it exists. Blocks.
    fn create(&self) -> io::Result<()>;

    /// Appends the encrypted bytes to `to`. They are [`Cipher::KEY_OVERHEAD_BYTES`] longer. The key must exist.
    fn encrypt(&self, plain: &[u8], to: &mut Vec<u8>);

    /// Returns `None` if the bytes were changed, or were encrypted with another key.
    fn decrypt(&self, encrypted: &[u8]) -> Option<Vec<u8>>;
}

/// Encrypts once its key exists. The default has no key, and never encrypts.
#[derive(Clone, Default)]
pub struct Cipher(Option<Arc<dyn DataKey>>);

impl std::fmt::Debug for Cipher {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_tuple("Cipher").field(&self.is_active()).finish()
    }
}

impl Cipher {
    /// The size of a nonce and a tag.
    pub const KEY_OVERHEAD_BYTES: usize = 28;
    /// The size of the prefix that [`Cipher::is_encrypted`] needs.
    pub const MARKER_BYTES: usize = MARKER.len();
    /// The number of bytes that encryption adds.
    pub const OVERHEAD_BYTES: usize = Self::MARKER_BYTES + Self::KEY_OVERHEAD_BYTES;

    /// Creates a cipher with this key.
    #[must_use]
    pub fn new(key: Arc<dyn DataKey>) -> Cipher {
        Cipher(Some(key))
    }

    fn key(&self) -> Option<&dyn DataKey> {
        self.0.as_deref().filter(|key| key.exists())
    }

    /// Returns whether new data is encrypted.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.key().is_some()
    }

    /// Encrypts from now on, also after a restart. Releases before semantics version 8 cannot read the result.
    pub fn activate(&self) -> io::Result<()> {
        self.0.as_ref().map_or(Ok(()), |key| key.create())
    }

    /// Returns whether stored bytes are the result of encryption.
    #[must_use]
    pub fn is_encrypted(stored: &[u8]) -> bool {
        stored.starts_with(&MARKER)
    }

    /// Returns the bytes to store, which are `plain` itself while the cipher is not active.
    #[must_use]
    pub fn encrypt<'a>(&self, plain: &'a [u8]) -> Cow<'a, [u8]> {
        let Some(key) = self.key() else {
            return Cow::Borrowed(plain);
        };
        let mut stored = Vec::with_capacity(plain.len() + Self::OVERHEAD_BYTES);
        stored.extend_from_slice(&MARKER);
        key.encrypt(plain, &mut stored);
        Cow::Owned(stored)
    }

    /// The inverse of [`Cipher::encrypt`].
    ///
    /// # Errors
    /// `InvalidData` if the bytes are damaged. `Other` if there is no key, so that intact files are not discarded.
    pub fn decrypt<'a>(&self, stored: &'a [u8]) -> io::Result<Cow<'a, [u8]>> {
        let Some(encrypted) = stored.strip_prefix(&MARKER) else {
            return Ok(Cow::Borrowed(stored));
        };
        let missing =
            "E-storage-key: the data is encrypted, but the file `identity/data-key` is missing";
        let key = self.key().ok_or_else(|| io::Error::other(missing))?;
        let damaged = || {
            io::Error::new(
                ErrorKind::InvalidData,
                "encrypted data does not match this node's key",
            )
        };
        key.decrypt(encrypted).map(Cow::Owned).ok_or_else(damaged)
    }

    /// Like [`Cipher::decrypt`], without a copy of bytes that are not encrypted.
    pub fn decrypt_shared(&self, stored: Bytes) -> io::Result<Bytes> {
        if Self::is_encrypted(&stored) {
            Ok(self.decrypt(&stored)?.into_owned().into())
        } else {
            Ok(stored)
        }
    }
}
