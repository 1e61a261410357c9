//! Reads the sections of a backup for a restore.

use std::io::Read;

use bytes::Bytes;
use cluster::shard::group::is_group_key;
use cluster::store::{Cipher, KeyPrefix, Pair, StateStore, StoreError};
use transport::{Incarnation, ShardId};

use super::format::{FormatError, Reader, Record};
use crate::encryption;

/// The metadata and log entries of a section.
pub(super) struct Section {
    /// The group's number; 0 is the system group.
    pub(super) group: u32,
    pub(super) incarnation: Incarnation,
    /// The number of log entries that its pairs reflect.
    pub(super) unit: u64,
    /// The later entries up to the backup's cut, each with its log index plus one.
    pub(super) tail: Vec<(u64, Bytes)>,
}

/// The records of a backup after its header.
pub(super) struct Source<R, P> {
    pub(super) reader: Reader<R>,
    /// Receives the number of bytes read so far.
    pub(super) progress: P,
    pub(super) cipher: Cipher,
}

impl<R: Read, P: FnMut(u64)> Source<R, P> {
    pub(super) fn next(&mut self) -> Result<Option<Record>, FormatError> {
        let record = self.reader.read()?;
        (self.progress)(self.reader.offset());
        Ok(record)
    }

    /// Fills `store` with the pairs of the next section, as of index 1.
    pub(super) fn load_system(&mut self, store: &mut dyn StateStore) -> Loaded {
        self.load(store, Keys::System)
    }

    /// Fills `store` with the pairs of all remaining sections, as of index 1, each under the prefix of its shard.
    /// `has_prefixes` says whether they have that prefix already.
    pub(super) fn load_shards(&mut self, store: &mut dyn StateStore, has_prefixes: bool) -> Loaded {
        let keys = if has_prefixes {
            Keys::Groups
        } else {
            Keys::Shards
        };
        self.load(store, keys)
    }

    fn load(&mut self, store: &mut dyn StateStore, keys: Keys) -> Loaded {
        let mut pairs = Pairs {
            source: self,
            keys,
            page: Vec::new().into_iter(),
            sections: Ok(Vec::new()),
        };
        let replaced = store.replace(1, &mut pairs);
        pairs.sections.map(|sections| replaced.map(|()| sections))
    }
}

/// The sections that were loaded, unless the file or else the store failed.
type Loaded = Result<Result<Vec<Section>, StoreError>, FormatError>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Keys {
    System,
    /// Each section is one shard, whose keys have no prefix.
    Shards,
    Groups,
}

/// An iterator over the pairs of consecutive sections, which collects the rest of those sections.
struct Pairs<'a, R, P> {
    source: &'a mut Source<R, P>,
    keys: Keys,
    page: std::vec::IntoIter<Pair>,
    sections: Result<Vec<Section>, FormatError>,
}

impl<R: Read, P: FnMut(u64)> Iterator for Pairs<'_, R, P> {
    type Item = Result<Pair, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(pair) = self.page.next() {
                return Some(Ok(pair));
            }
            let record = match self.source.next() {
                Ok(record) => record?,
                Err(error) => {
                    let reason = error.to_string().into();
                    self.sections = Err(error);
                    return Some(Err(StoreError::Source { reason }));
                }
            };
            let sections = self.sections.as_mut().ok()?;
            // The reader has checked the order of the records.
            match record {
                Record::Group {
                    group,
                    incarnation,
                    unit,
                } => sections.push(Section {
                    group,
                    incarnation,
                    unit,
                    tail: Vec::new(),
                }),
                Record::Pairs(pairs) => {
                    if self.keys == Keys::System
                        && let Err(error) = encryption::notice_pairs(&self.source.cipher, &pairs)
                    {
                        return Some(Err(StoreError::Io {
                            operation: "create its key",
                            reason: error.to_string().into(),
                        }));
                    }
                    self.page = self.keys.convert(sections.last()?.group, pairs).into_iter();
                }
                Record::Entries(entries) => sections.last_mut()?.tail.extend(entries),
                Record::GroupEnd { .. } if self.keys == Keys::System => return None,
                Record::GroupEnd { .. } | Record::Header(_) | Record::End { .. } => {}
            }
        }
    }
}

impl Keys {
    /// Gives the keys of shards their prefix, and drops those that describe the old groups.
    fn convert(self, group: u32, mut pairs: Vec<Pair>) -> Vec<Pair> {
        if self == Keys::Shards {
            let prefix = KeyPrefix::of(ShardId(group.saturating_sub(1)));
            for (key, _) in &mut pairs {
                *key = prefix.key(key).into();
            }
        }
        if self != Keys::System {
            pairs.retain(|(key, _)| !KeyPrefix::parse(key).is_some_and(|it| is_group_key(it.1)));
        }
        pairs
    }
}
