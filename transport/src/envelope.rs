//! The envelope of a message: stamp, sender, target, program and body. The body is opaque to this crate.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::address::Address;
use crate::codec::{self, DecodeError, EncodeError};
use crate::limits::ENVELOPE_BYTES_MAX;
use crate::stamp::Stamp;

/// A message in transit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The message's id, the id of the message that caused it, and its send time.
    pub stamp: Stamp,
    /// The sender, or `None` if it came from a client.
    pub from: Option<Address>,
    /// The target: an instance, or a bare name.
    pub to: Address,
    /// If this message starts a run: the hash of the program that the sender requires the run to use, if any.
    pub program: Option<[u8; 32]>,
    /// The message body.
    pub body: Bytes,
}

impl Envelope {
    /// Encodes the envelope. Fails if it exceeds [`ENVELOPE_BYTES_MAX`].
    pub fn encode(&self) -> Result<Bytes, EncodeError> {
        codec::encode(self, ENVELOPE_BYTES_MAX)
    }

    /// Decodes the output of `encode`. Never panics.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode(bytes, ENVELOPE_BYTES_MAX)
    }
}

#[cfg(test)]
mod tests;
