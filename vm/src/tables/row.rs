//! The stored form of rows and of their changes.

use bytes::Bytes;
use js::data::Data;
use serde::{Deserialize, Serialize};

use super::keys;

/// A row: its keys in the indexes, and then its value. Each index has a copy, so that a range is one scan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row(pub Bytes);

impl Row {
    pub(super) fn new(index_keys: &[Vec<u8>], value: &Data) -> Row {
        let mut bytes = postcard::to_allocvec(index_keys).unwrap_or_default();
        bytes.extend_from_slice(&value.encode_compact());
        Row(bytes.into())
    }

    fn parts(&self) -> (Vec<&[u8]>, &[u8]) {
        postcard::take_from_bytes(&self.0).unwrap_or_default()
    }

    /// Returns its size in bytes.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.0.len() as u64
    }

    /// Decodes its value, whose dates and BigInts are tagged.
    pub fn value(&self) -> Result<Data, String> {
        Data::decode(self.parts().1).map_err(|error| format!("a row is damaged: {error}"))
    }

    /// Returns all keys under which the row is stored, given its own.
    #[must_use]
    pub fn keys(&self, own: &Bytes) -> Vec<Bytes> {
        let in_indexes = self.parts().0.into_iter().map(|it| self.0.slice_ref(it));
        in_indexes.chain([own.clone()]).collect()
    }
}

/// A row under its own key or that of an index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The encoded key. Its first byte is the number of the index, or zero.
    pub key: Bytes,
    /// The row.
    pub row: Row,
}

impl Entry {
    /// Decodes the row's own key.
    #[must_use]
    pub fn own_key(&self) -> Data {
        keys::decode(&self.key).unwrap_or_default()
    }
}

/// The change of one row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Its own key.
    pub key: Bytes,
    /// The row before.
    pub old: Option<Row>,
    /// The row afterwards.
    pub new: Option<Row>,
}

impl Change {
    /// Returns the changed keys of the table and its indexes, each with its new row.
    #[must_use]
    pub fn entries(&self) -> Vec<(Bytes, Option<Row>)> {
        let keys_of =
            |row: &Option<Row>| row.as_ref().map_or_else(Vec::new, |it| it.keys(&self.key));
        let (mut removed, added) = (keys_of(&self.old), keys_of(&self.new));
        removed.retain(|key| !added.contains(key));
        let added = added.into_iter().map(|key| (key, self.new.clone()));
        removed
            .into_iter()
            .map(|key| (key, None))
            .chain(added)
            .collect()
    }
}
