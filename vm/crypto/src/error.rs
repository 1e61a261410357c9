//! The errors of this crate. Scripts see their text, so a change needs a new semantics version.

/// The reason why an operation has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The meter refused a payment.
    #[error("the operation exceeds the budget")]
    Exhausted,
    /// The key is malformed, or its parts do not belong together.
    #[error("the key is invalid")]
    InvalidKey,
    /// The key does not suit the operation or the format.
    #[error("the key has the wrong type for this operation")]
    WrongKeyType,
    /// The key is of an unknown algorithm or curve.
    #[error("the type of key is not supported; use RSA, P-256, P-384, P-521, Ed25519 or X25519")]
    UnsupportedKeyType,
    /// The size of an RSA key is outside the limits.
    #[error("an RSA key must have from 512 to 4096 bits")]
    UnsupportedKeySize,
    /// The named argument is unknown or out of range.
    #[error("the {0} is invalid")]
    InvalidArgument(&'static str),
    /// The data and its padding do not fit into an RSA block.
    #[error("the data is too long for the key")]
    DataTooLong,
    /// The cause is not given, because it would reveal something about the plaintext.
    #[error("the data cannot be decrypted with this key")]
    Decryption,
}
