//! Encrypts the values that tables hold themselves: new ones as they are written, and older ones during a rewrite.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cluster::store::Cipher;

use super::values::Reference;

/// A value of up to this size stays plain. A group's log index is one, and no record with a credential is as short.
const PLAIN_BYTES_MAX: usize = 8;

/// Returns the row for a value that is not in a value file.
pub(super) fn row<'a>(cipher: &Cipher, value: &'a [u8]) -> Cow<'a, [u8]> {
    if value.len() > PLAIN_BYTES_MAX {
        cipher.encrypt(value)
    } else {
        Cow::Borrowed(value)
    }
}

/// Makes compactions encrypt the rows from before the cipher was active. Clones share their state.
///
/// Encrypted rows do not compress, so this happens only during a rewrite that has checked the free space.
#[derive(Clone)]
pub(super) struct RowEncryption {
    cipher: Cipher,
    is_rewriting: Arc<AtomicBool>,
}

impl RowEncryption {
    pub(super) fn new(cipher: Cipher) -> Self {
        Self {
            cipher,
            is_rewriting: Arc::default(),
        }
    }

    pub(super) fn during<T>(&self, rewrite: impl FnOnce() -> T) -> T {
        self.is_rewriting
            .store(self.cipher.is_active(), Ordering::SeqCst);
        let result = rewrite();
        self.is_rewriting.store(false, Ordering::SeqCst);
        result
    }

    pub(super) fn is_running(&self) -> bool {
        self.is_rewriting.load(Ordering::SeqCst)
    }

    /// Returns the encrypted form of a stored row, unless it stays as it is.
    pub(super) fn replacement(&self, stored: &[u8]) -> Option<Vec<u8>> {
        if Cipher::is_encrypted(stored) || Reference::resembles(stored) {
            return None;
        }
        match row(&self.cipher, stored) {
            Cow::Owned(encrypted) => Some(encrypted),
            Cow::Borrowed(_) => None,
        }
    }
}
