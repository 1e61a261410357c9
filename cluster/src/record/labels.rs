//! The stored labels of an instance.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::{DecodeError, codec};
use vm::Labels;

use crate::keys::{decode_record, encode_record};

/// The labels of an instance after its last turn.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LabelsRecord {
    /// The names and values of the valid labels.
    pub labels: Labels,
    /// The error because of which some or all labels are missing.
    pub error: Option<String>,
    /// The names of the labels that are strings, although they read like numbers. If there are any, they follow the
    /// other fields in the store. Before semantics version 8, such a label counted as a number.
    #[serde(skip)]
    pub numeric_strings: BTreeSet<String>,
}

impl LabelsRecord {
    /// Returns whether there is nothing to store.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty() && self.error.is_none()
    }

    pub(crate) fn encode(&self) -> Bytes {
        if self.numeric_strings.is_empty() {
            encode_record(self)
        } else {
            encode_record(&(self, &self.numeric_strings))
        }
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<LabelsRecord, DecodeError> {
        let (mut record, rest) = codec::decode_first::<LabelsRecord>(bytes, usize::MAX)?;
        if !rest.is_empty() {
            record.numeric_strings = decode_record(rest)?;
        }
        Ok(record)
    }
}
