//! The metadata of a raft group: a record of which keyspace and key range hold its data, and that data's log index.
//!
//! The index is stored inside the keyspace, so it is written atomically with the data. The record points to a new
//! keyspace only once that keyspace is durable, so installing a snapshot switches data and index atomically.

use bytes::Bytes;
use cluster::store::{GroupId, KeyRange, StoreError};
use fjall::UserValue;

use super::damage::DamagedGroups;
use super::key;

/// The name of the keyspace that holds each group's [`Record`]. Unlike the data keyspaces it uses fjall's journal,
/// because it is small and changes only when a group is created, split, removed or replaced.
pub(super) const RECORDS: &str = "groups";

/// A dummy key in the `RECORDS` keyspace. Each startup writes it to persist fjall's advanced sequence number.
pub(super) const STARTED: &[u8] = b"started";

/// The encoding of a group that has a whole keyspace: the version and the generation.
const VERSION_WHOLE: u8 = 2;

/// The encoding of a group that has a range: the version, `generation`, `first_index`, `creator`, the length of the
/// range's lower key in two bytes, that key, and the upper key if there is one.
const VERSION_RANGE: u8 = 3;

/// Identifies the keyspace of a group, and the group's part of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record {
    /// The group in the keyspace's name. It differs from the record's group if that was split off.
    pub(super) creator: GroupId,
    /// The number in the keyspace's name. Increases each time a snapshot replaces the group's data.
    pub(super) generation: u64,
    pub(super) range: KeyRange,
    /// The log index of a group that was split off, until it writes its first table.
    pub(super) first_index: u64,
}

impl Record {
    /// Returns the record of a group that has a keyspace to itself.
    pub(super) fn whole(group: GroupId, generation: u64) -> Self {
        Self {
            creator: group.home(),
            generation,
            range: KeyRange::default(),
            first_index: 0,
        }
    }

    pub(super) fn keyspace_name(&self) -> String {
        format!("group-{}-{}", self.creator, self.generation)
    }

    /// Returns the stored key of the group's log index, which sorts before its other keys.
    pub(super) fn index_key(&self) -> &[u8] {
        match &*self.range.after {
            [] => key::INDEX,
            split_key => split_key,
        }
    }

    /// Returns the group's log index, given the result of reading [`Record::index_key`]. Marks the group as damaged if
    /// the index is missing.
    pub(super) fn index(
        &self,
        group: GroupId,
        stored: fjall::Result<Option<UserValue>>,
        damaged: &DamagedGroups,
    ) -> Result<u64, StoreError> {
        match stored.map_err(|error| damaged.read_error(group, "read a group's index", &error))? {
            Some(bytes) => decode_index(group, &bytes),
            None if !self.range.after.is_empty() => Ok(self.first_index),
            None => {
                let reason = format!("its files {} have no index", self.keyspace_name());
                Err(damaged.record(group, reason.into()))
            }
        }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let generation = self.generation.to_be_bytes();
        if self.range.is_whole() {
            return [&[VERSION_WHOLE][..], &generation].concat();
        }
        let KeyRange { after, until } = &self.range;
        let length = u16::try_from(after.len()).expect("keys are at most 65,534 bytes long");
        [
            &[VERSION_RANGE][..],
            &generation,
            &self.first_index.to_be_bytes(),
            &self.creator.0.to_be_bytes(),
            &length.to_be_bytes(),
            after,
            until.as_deref().unwrap_or_default(),
        ]
        .concat()
    }

    pub(super) fn decode(group: GroupId, bytes: &[u8]) -> Result<Self, StoreError> {
        match bytes.split_first() {
            Some((&VERSION_WHOLE, rest)) => number(rest).map(|number| Self::whole(group, number)),
            Some((&VERSION_RANGE, rest)) => Self::decode_range(rest),
            _ => None,
        }
        .ok_or_else(|| StoreError::Corrupt {
            group,
            reason: format!(
                "its record of {} bytes is not of version {VERSION_WHOLE} or {VERSION_RANGE}",
                bytes.len()
            )
            .into(),
        })
    }

    fn decode_range(bytes: &[u8]) -> Option<Self> {
        let (generation, bytes) = bytes.split_first_chunk()?;
        let (first_index, bytes) = bytes.split_first_chunk()?;
        let (creator, bytes) = bytes.split_first_chunk()?;
        let (length, bytes) = bytes.split_first_chunk()?;
        let (after, until) = bytes.split_at_checked(u16::from_be_bytes(*length).into())?;
        Some(Self {
            creator: GroupId(u32::from_be_bytes(*creator)),
            generation: u64::from_be_bytes(*generation),
            range: KeyRange {
                after: Bytes::copy_from_slice(after),
                until: (!until.is_empty()).then(|| Bytes::copy_from_slice(until)),
            },
            first_index: u64::from_be_bytes(*first_index),
        })
    }
}

/// Encodes the value of [`Record::index_key`].
pub(super) fn encode_index(index: u64) -> [u8; 8] {
    index.to_be_bytes()
}

/// Decodes the value of [`Record::index_key`].
fn decode_index(group: GroupId, bytes: &[u8]) -> Result<u64, StoreError> {
    number(bytes).ok_or_else(|| StoreError::Corrupt {
        group,
        reason: format!("its index has {} bytes", bytes.len()).into(),
    })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_survive_encoding_and_other_bytes_are_corrupt() {
        let group = GroupId(3);
        let whole = Record::whole(group, 0x0102);
        assert_eq!(whole.encode(), [2, 0, 0, 0, 0, 0, 0, 1, 2]);
        let (lower, upper) = whole.range.split(b"at").unwrap().unwrap();
        let (middle, _) = upper.split(b"later").unwrap().unwrap();
        let halves = [lower, middle, upper].map(|range| Record {
            creator: GroupId(1),
            range,
            first_index: 700,
            ..whole
        });
        for record in halves.into_iter().chain([whole]) {
            assert_eq!(Record::decode(group, &record.encode()), Ok(record));
        }
        for wrong in [
            &[][..],
            &[2; 8],
            &[1; 9],
            &[1; 17],
            &[2; 10],
            &[3; 9],
            &[3; 40],
        ] {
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
