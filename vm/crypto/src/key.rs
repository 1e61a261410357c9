//! Asymmetric keys as lists of byte strings, which a script can store.

use crate::error::Error;

/// The algorithm or curve of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are standard")]
pub enum KeyType {
    Rsa,
    P256,
    P384,
    P521,
    Ed25519,
    X25519,
}

impl KeyType {
    pub(crate) const ALL: [KeyType; 6] = [
        Self::Rsa,
        Self::P256,
        Self::P384,
        Self::P521,
        Self::Ed25519,
        Self::X25519,
    ];

    /// The inverse of [`KeyType::name`].
    pub fn from_name(name: &str) -> Result<KeyType, Error> {
        let found = Self::ALL.into_iter().find(|known| known.name() == name);
        found.ok_or(Error::UnsupportedKeyType)
    }

    /// Returns `RSA`, or the name of the curve in a JSON Web Key.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Rsa => "RSA",
            Self::P256 => "P-256",
            Self::P384 => "P-384",
            Self::P521 => "P-521",
            Self::Ed25519 => "Ed25519",
            Self::X25519 => "X25519",
        }
    }
}

/// A public or private key. It may be invalid; every operation checks the parts that it uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Key {
    /// Determines the meaning of the parts.
    pub key_type: KeyType,
    /// For RSA, the big-endian numbers `n` and `e`, followed in a private key by `d`, `p`, `q`, `dp`, `dq` and `qi`. For
    /// a curve, the encoded point, followed in a private key by the secret.
    pub parts: Vec<Vec<u8>>,
}

impl Key {
    pub(crate) fn part(&self, index: usize) -> Result<&[u8], Error> {
        self.parts
            .get(index)
            .map(Vec::as_slice)
            .ok_or(Error::WrongKeyType)
    }
}
