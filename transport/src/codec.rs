//! The binary encoding of messages between nodes: one version byte, then postcard.
//!
//! Encoding and decoding are size-limited. Decoding never panics, and rejects unknown versions, oversized input and
//! trailing bytes. Any change to an encoded type requires a new `VERSION`.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// First byte of everything encoded here.
pub const VERSION: u8 = 5;

/// Size of the stack buffer, which holds most encoded values.
const STACK_BUFFER_BYTES: usize = 512;

/// An encoding error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// The encoded value exceeds the size limit.
    #[error("the message takes {bytes} bytes, at most {max} may travel; send less, or a reference")]
    TooLarge {
        /// Its size in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// postcard cannot encode the value, such as a sequence of unknown length.
    #[error("the value cannot be encoded: {reason}")]
    Unencodable {
        /// The encoder's error.
        reason: String,
    },
}

/// A decoding error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input is empty.
    #[error("there are no bytes to decode")]
    Empty,
    /// The input has an unknown version.
    #[error("encoded with version {found}, this program reads version {VERSION}")]
    Version {
        /// The version found.
        found: u8,
    },
    /// The input exceeds the size limit.
    #[error("{bytes} bytes arrived, at most {max} are allowed")]
    TooLarge {
        /// Its size in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// The input is truncated or not a value of the expected type.
    #[error("the bytes are no value of the expected kind: {reason}")]
    Malformed {
        /// The decoder's error.
        reason: String,
    },
    /// The input continues after the value.
    #[error("{bytes} bytes are left over after the value")]
    Trailing {
        /// The number of trailing bytes.
        bytes: usize,
    },
}

/// Encodes `value` into at most `max` bytes, including the version byte.
pub fn encode<T: Serialize + ?Sized>(value: &T, max: usize) -> Result<Bytes, EncodeError> {
    let unencodable = |error: postcard::Error| EncodeError::Unencodable {
        reason: error.to_string(),
    };
    let bytes = with_version(value, VERSION).map_err(unencodable)?;
    if bytes.len() > max {
        return Err(EncodeError::TooLarge {
            bytes: bytes.len(),
            max,
        });
    }
    Ok(bytes)
}

/// Encodes `value` after the given version byte. Small values allocate exactly their size.
pub fn with_version<T: Serialize + ?Sized>(
    value: &T,
    version: u8,
) -> Result<Bytes, postcard::Error> {
    let mut buffer = [version; STACK_BUFFER_BYTES];
    match postcard::to_slice(value, &mut buffer[1..]) {
        Ok(encoded) => {
            let length = 1 + encoded.len();
            Ok(Bytes::copy_from_slice(&buffer[..length]))
        }
        Err(postcard::Error::SerializeBufferFull) => {
            let mut bytes = Vec::with_capacity(2 * STACK_BUFFER_BYTES);
            bytes.push(version);
            Ok(Bytes::from(postcard::to_extend(value, bytes)?))
        }
        Err(error) => Err(error),
    }
}

/// Decodes the output of `encode`, of at most `max` bytes.
///
/// `T` must not contain sequences of zero-sized values, such as `Vec<()>`, because the input does not bound their
/// length.
pub fn decode<T: DeserializeOwned>(bytes: &[u8], max: usize) -> Result<T, DecodeError> {
    let (value, rest) = decode_first(bytes, max)?;
    if !rest.is_empty() {
        return Err(DecodeError::Trailing { bytes: rest.len() });
    }
    Ok(value)
}

/// Decodes a prefix of the output of `encode` and returns the remaining bytes.
pub fn decode_first<T: DeserializeOwned>(
    bytes: &[u8],
    max: usize,
) -> Result<(T, &[u8]), DecodeError> {
    if bytes.len() > max {
        return Err(DecodeError::TooLarge {
            bytes: bytes.len(),
            max,
        });
    }
    let (&version, body) = bytes.split_first().ok_or(DecodeError::Empty)?;
    if version != VERSION {
        return Err(DecodeError::Version { found: version });
    }
    postcard::take_from_bytes(body).map_err(|error| DecodeError::Malformed {
        reason: error.to_string(),
    })
}

#[cfg(test)]
mod tests;
