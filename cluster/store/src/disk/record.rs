//! The metadata of a raft group: a record of which keyspace holds its data, and the log index of that data.
//!
//! The index is stored inside the keyspace, so it is written atomically with the data. The record points to a new
//! keyspace only once that keyspace is durable, so installing a snapshot switches data and index atomically.

use cluster::store::{GroupId, StoreError};
use fjall::Keyspace;

use super::damage::DamagedGroups;
use super::key;

/// The name of the keyspace that holds each group's [`Record`]. Unlike the data keyspaces it uses fjall's journal,
/// because it is small and changes only when a group is created, removed or replaced.
pub(super) const RECORDS: &str = "groups";

/// A dummy key in the `RECORDS` keyspace. Each startup writes it to persist fjall's advanced sequence number.
pub(super) const STARTED: &[u8] = b"started";

/// The version of the record encoding.
const VERSION: u8 = 2;

/// Identifies the keyspace of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Record {
    /// The number in the keyspace's name. Incremented each time a snapshot replaces the group's data.
    pub(super) generation: u64,
}

impl Record {
    pub(super) fn encode(self) -> [u8; 9] {
        let mut bytes = [VERSION; 9];
        bytes[1..].copy_from_slice(&self.generation.to_be_bytes());
        bytes
    }

    pub(super) fn decode(group: GroupId, bytes: &[u8]) -> Result<Self, StoreError> {
        match bytes.split_first() {
            Some((&VERSION, generation)) => number(generation),
            _ => None,
        }
        .map(|generation| Self { generation })
        .ok_or_else(|| StoreError::Corrupt {
            group,
            reason: format!(
                "its record of {} bytes is not of version {VERSION}",
                bytes.len()
            )
            .into(),
        })
    }
}

/// Encodes the value of [`key::INDEX`].
pub(super) fn encode_index(index: u64) -> [u8; 8] {
    index.to_be_bytes()
}

/// Decodes the value of [`key::INDEX`].
pub(super) fn decode_index(group: GroupId, bytes: &[u8]) -> Result<u64, StoreError> {
    number(bytes).ok_or_else(|| StoreError::Corrupt {
        group,
        reason: format!("its index has {} bytes", bytes.len()).into(),
    })
}

/// Reads the log index stored in a group's keyspace. Marks the group as damaged if the index is missing.
pub(super) fn index_of(
    group: GroupId,
    base: &Keyspace,
    damaged: &DamagedGroups,
) -> Result<u64, StoreError> {
    let bytes = base
        .get(key::INDEX)
        .map_err(|error| damaged.read_error(group, "read a group's index", &error))?;
    let bytes = bytes.ok_or_else(|| {
        damaged.record(
            group,
            format!("its files {} have no index", &**base.name()).into(),
        )
    })?;
    decode_index(group, &bytes)
}

fn number(bytes: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(bytes.try_into().ok()?))
}

pub(super) fn record_key(group: GroupId) -> [u8; 4] {
    group.0.to_be_bytes()
}

pub(super) fn record_group(key: &[u8]) -> Option<GroupId> {
    Some(GroupId(u32::from_be_bytes(key.try_into().ok()?)))
}

/// Returns the name of the keyspace for one generation of a group. `set_aside` does not rename a keyspace, so the group
/// must go on to use higher generations than that of its set-aside copy.
pub(super) fn keyspace_name(group: GroupId, generation: u64) -> String {
    format!("group-{}-{generation}", group.home())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_survive_encoding_and_other_bytes_are_corrupt() {
        let record = Record {
            generation: u64::MAX - 7,
        };
        let group = GroupId(3);
        assert_eq!(Record::decode(group, &record.encode()), Ok(record));
        for wrong in [&[][..], &[2; 8], &[1; 9], &[1; 17], &[2; 10]] {
            let refused = Record::decode(group, wrong);
            assert!(matches!(refused, Err(StoreError::Corrupt { .. })));
        }
        assert_eq!(record_group(&record_key(group)), Some(group));
        assert_eq!(record_group(b"toolong"), None);
    }

    #[test]
    fn an_index_survives_encoding_and_other_bytes_are_corrupt() {
        let group = GroupId(3);
        assert_eq!(decode_index(group, &encode_index(700)), Ok(700));
        for wrong in [&[][..], &[0; 7], &[0; 9]] {
            let refused = decode_index(group, wrong);
            assert!(matches!(refused, Err(StoreError::Corrupt { .. })));
        }
    }
}
