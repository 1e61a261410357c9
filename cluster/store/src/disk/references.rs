//! Checks and replaces the references that a keyspace's tables hold.
//!
//! The references are the only record of the files that a keyspace needs. A second list could itself be lost or stale.

use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use super::base::Base;
use super::checksums::CHUNK_BYTES;
use super::engine::Engine;
use super::table::ingest;
use super::values::Reference;
use super::writer::{is_behind, prune_table_lists};

/// The number of references that get their checksum in one table.
const UPGRADES_PER_TABLE: usize = 16_384;

/// A new reference to the same value.
pub(super) struct Relocation {
    pub(super) key: Bytes,
    pub(super) old: Reference,
    pub(super) new: Reference,
}

/// Replaces the references whose keys have not been written meanwhile. The keys must be ascending.
pub(super) fn relocate(
    engine: &Engine,
    base: &Base,
    changes: Vec<Relocation>,
) -> fjall::Result<()> {
    if changes.is_empty() {
        return Ok(());
    }
    while is_behind(engine, base) {
        std::thread::sleep(engine.settings.retry_interval);
    }
    let writing = base.values.writing.lock();
    let mut rows = Vec::new();
    for Relocation { key, old, new } in changes {
        let stored = base.get(&key)?;
        let current = stored.map(|row| Reference::decode(&row)).transpose()?;
        // The scrubber may have added a checksum, so only the files are compared.
        if current.flatten().is_some_and(|it| it.file == old.file) && is_owned(engine, base, &key) {
            rows.push((key, new.encode()));
        }
    }
    if !rows.is_empty() {
        ingest(engine, base, |table| {
            (rows.iter()).try_for_each(|(key, row)| table(key, Some(row)))
        })?;
    }
    drop(writing);
    prune_table_lists(engine, base);
    Ok(())
}

/// Returns whether a group owns a key. The files of other keys may have been deleted.
fn is_owned(engine: &Engine, base: &Base, key: &[u8]) -> bool {
    let gaps = engine.unused.of(base.name());
    !gaps.iter().any(|gap| gap.contains(key))
}

/// One pass over the rows of a keyspace. It reads a value of each file that they refer to, which fails if the file is
/// missing or is another one with the same name. References without a checksum are all read, and get one.
pub(super) struct ReferenceCheck<'a> {
    engine: &'a Engine,
    base: &'a Base,
    /// The last key that has been checked.
    after: Option<fjall::UserKey>,
    verified_files: BTreeSet<u64>,
    upgrades: Vec<Relocation>,
}

impl<'a> ReferenceCheck<'a> {
    pub(super) fn new(engine: &'a Engine, base: &'a Base) -> Self {
        Self {
            engine,
            base,
            after: None,
            verified_files: BTreeSet::new(),
            upgrades: Vec::new(),
        }
    }

    /// Checks all rows. `pace` runs after each chunk, to throttle or abort.
    pub(super) fn run(mut self, mut pace: impl FnMut() -> ControlFlow<()>) -> fjall::Result<()> {
        loop {
            let has_more = self.check_chunk()?;
            if !has_more || self.upgrades.len() >= UPGRADES_PER_TABLE {
                let upgrades = std::mem::take(&mut self.upgrades);
                // A later pass adds the checksums that do not fit now.
                if !self.engine.is_low_on_space() {
                    relocate(self.engine, self.base, upgrades)?;
                }
            }
            if !has_more || pace().is_break() {
                return Ok(());
            }
        }
    }

    /// Returns whether rows remain. Each chunk has its own iterator, so that a pass keeps no deleted data on the disk.
    fn check_chunk(&mut self) -> fjall::Result<bool> {
        let mut values = self.base.values.reader();
        let from = self.after.take().map_or(Bound::Unbounded, Bound::Excluded);
        let mut bytes = 0;
        for row in self.base.range((from, Bound::Unbounded)) {
            let (key, stored) = row.into_inner()?;
            bytes += key.len() + stored.len();
            if let Some(reference) = Reference::decode(&stored)?
                && !(reference.checksum.is_some() && self.verified_files.contains(&reference.file))
                && is_owned(self.engine, self.base, &key)
            {
                let value = values.read(&key, &reference)?;
                bytes += value.len();
                self.note_verified(&key, reference, &value);
            }
            if bytes >= CHUNK_BYTES {
                self.after = Some(key);
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn note_verified(&mut self, key: &[u8], reference: Reference, value: &[u8]) {
        if reference.checksum.is_some() {
            self.verified_files.insert(reference.file);
            return;
        }
        self.upgrades.push(Relocation {
            key: Bytes::copy_from_slice(key),
            new: reference.clone().with_checksum_of(value),
            old: reference,
        });
    }
}
