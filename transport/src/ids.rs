//! Ids of clusters, nodes, shards, incarnations, runs and messages.
//!
//! Each id has exactly one string form, which parses back to the same id. In JSON, shard ids and incarnations are
//! numbers, and all other ids are strings.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// A string is not a valid id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IdError {
    /// The string has the wrong length.
    #[error("{kind} has {expected} hexadecimal digits, this has {found} characters")]
    Length {
        /// The kind of id.
        kind: &'static str,
        /// The expected number of digits.
        expected: usize,
        /// The actual number of characters.
        found: usize,
    },
    /// A character is not a lower-case hexadecimal digit.
    #[error("{kind} has only the digits 0-9 and a-f")]
    Digit {
        /// The kind of id.
        kind: &'static str,
    },
    /// The string is not a decimal number in the id's range.
    #[error("{kind} is a decimal number from 0 to {max}")]
    Number {
        /// The kind of id.
        kind: &'static str,
        /// The largest value.
        max: u64,
    },
}

/// Defines a byte-array id that is formatted as fixed-width lower-case hexadecimal.
macro_rules! hex_id {
    ($(#[$doc:meta])* $name:ident, $bytes:literal, $kind:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub [u8; $bytes]);

        impl fmt::Display for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                let mut digits = [0u8; $bytes * 2];
                out.write_str(write_hex(&self.0, &mut digits))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(out, "{}({self})", stringify!($name))
            }
        }

        impl FromStr for $name {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, IdError> {
                let mut bytes = [0u8; $bytes];
                read_hex(text, &mut bytes, $kind)?;
                Ok(Self(bytes))
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
                if out.is_human_readable() {
                    out.collect_str(self)
                } else {
                    self.0.serialize(out)
                }
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                if input.is_human_readable() {
                    let text = std::borrow::Cow::<'de, str>::deserialize(input)?;
                    text.parse().map_err(de::Error::custom)
                } else {
                    <[u8; $bytes]>::deserialize(input).map(Self)
                }
            }
        }
    };
}

/// Defines a numeric id that is formatted as decimal.
macro_rules! number_id {
    ($(#[$doc:meta])* $name:ident, $kind:literal) => {
        $(#[$doc])*
        #[derive(
            Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
        )]
        #[serde(transparent)]
        pub struct $name(pub u32);

        impl fmt::Display for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(out)
            }
        }

        impl FromStr for $name {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, IdError> {
                read_decimal(text, $kind).map(Self)
            }
        }
    };
}

hex_id!(
    /// The id of a cluster. Generated when the cluster is initialized; a restored cluster gets a new one.
    ClusterId,
    16,
    "a cluster id"
);
hex_id!(
    /// The id of a run: one execution of an instance, from its start to its end.
    RunId,
    16,
    "a run id"
);
hex_id!(
    /// The id of a message. All messages of a story (a first message and everything it causes) share the first six
    /// bytes, so a prefix scan finds them; see `docs/decisions/0001-message-ids.md`.
    MessageId,
    16,
    "a message id"
);
number_id!(
    /// The number of a shard, starting at 0. The system raft group is not a shard and has no such id.
    ShardId,
    "a shard id"
);
number_id!(
    /// The generation number of a shard or node. Incremented by a restore, split, forced recovery or restart.
    Incarnation,
    "an incarnation"
);

/// The id of a node. Generated once and stored in its data directory. Formatted as 16 hexadecimal digits.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

impl fmt::Display for NodeId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut digits = [0u8; 16];
        out.write_str(write_hex(&self.0.to_be_bytes(), &mut digits))
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "NodeId({self})")
    }
}

impl FromStr for NodeId {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Self, IdError> {
        let mut bytes = [0u8; 8];
        read_hex(text, &mut bytes, "a node id")?;
        Ok(Self(u64::from_be_bytes(bytes)))
    }
}

impl Serialize for NodeId {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        // JSON numbers lose precision above 2^53, so use the string form.
        if out.is_human_readable() {
            out.collect_str(self)
        } else {
            self.0.serialize(out)
        }
    }
}

impl<'de> Deserialize<'de> for NodeId {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        if input.is_human_readable() {
            let text = std::borrow::Cow::<'de, str>::deserialize(input)?;
            text.parse().map_err(de::Error::custom)
        } else {
            u64::deserialize(input).map(Self)
        }
    }
}

/// Writes `bytes` as lower-case hexadecimal digits into `digits`, which is twice as long.
pub(crate) fn write_hex<'d>(bytes: &[u8], digits: &'d mut [u8]) -> &'d str {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    assert_eq!(digits.len(), bytes.len() * 2, "two digits for every byte");
    for (pair, byte) in digits.as_chunks_mut::<2>().0.iter_mut().zip(bytes) {
        pair[0] = DIGITS[usize::from(byte >> 4)];
        pair[1] = DIGITS[usize::from(byte & 15)];
    }
    std::str::from_utf8(digits).expect("hexadecimal digits are ASCII")
}

/// Formats bytes as lower-case hexadecimal digits.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    let mut digits = vec![0; bytes.len() * 2];
    write_hex(bytes, &mut digits).to_owned()
}

/// Parses exactly enough digits to fill `bytes`. Rejects upper case, so that every id has one string form.
pub(crate) fn read_hex(text: &str, bytes: &mut [u8], kind: &'static str) -> Result<(), IdError> {
    let digits = text.as_bytes();
    if digits.len() != bytes.len() * 2 {
        let found = text.chars().count();
        return Err(IdError::Length {
            kind,
            expected: bytes.len() * 2,
            found,
        });
    }
    for (byte, pair) in bytes.iter_mut().zip(digits.as_chunks::<2>().0) {
        let high = hex_digit(pair[0]).ok_or(IdError::Digit { kind })?;
        let low = hex_digit(pair[1]).ok_or(IdError::Digit { kind })?;
        *byte = high << 4 | low;
    }
    Ok(())
}

fn hex_digit(digit: u8) -> Option<u8> {
    match digit {
        b'0'..=b'9' => Some(digit - b'0'),
        b'a'..=b'f' => Some(digit - b'a' + 10),
        _ => None,
    }
}

fn read_decimal(text: &str, kind: &'static str) -> Result<u32, IdError> {
    let error = IdError::Number {
        kind,
        max: u64::from(u32::MAX),
    };
    let plain = text.bytes().all(|byte| byte.is_ascii_digit());
    if !plain || (text.len() > 1 && text.starts_with('0')) {
        return Err(error);
    }
    text.parse().map_err(|_| error)
}

#[cfg(test)]
mod tests;
