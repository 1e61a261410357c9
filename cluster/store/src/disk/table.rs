//! Adds sorted rows to a keyspace as table files, bypassing fjall's journal and memtable.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use cluster::store::Cipher;
use fjall::AbstractTree;

use super::base::Base;
use super::encryption;
use super::engine::Engine;
use super::values::{NewFile, Reference};
use crate::limits::{SPARE_BYTES, UNMERGED_TABLES_ON_FULL_DISK};

/// Receives the stored keys in ascending order, each with its value, or with `None` to delete it.
pub(super) type Sink<'a> = dyn FnMut(&[u8], Option<&[u8]>) -> fjall::Result<()> + 'a;

/// Writes the rows that `fill` passes to its sink. They become visible together, and are durable when this returns.
pub(super) fn ingest(
    engine: &Engine,
    base: &Base,
    fill: impl FnOnce(&mut Sink<'_>) -> fjall::Result<()>,
) -> fjall::Result<()> {
    // The keyspace's ingestion starts a compaction, and the tree's does not.
    if may_merge(engine, base) {
        let mut table = base.start_ingestion()?;
        fill(&mut |key, value| match value {
            Some(value) => table.write(key, value),
            None => table.write_tombstone(key),
        })?;
        table.finish()
    } else {
        let mut table = base.tree.ingestion()?;
        fill(&mut |key, value| match value {
            Some(value) => Ok(table.write(key, value)?),
            None => Ok(table.write_tombstone(key)?),
        })?;
        Ok(table.finish()?)
    }
}

/// Returns whether a compaction may start. One that fills the disk stops the store, and with it the deletions that
/// would free space.
fn may_merge(engine: &Engine, base: &Base) -> bool {
    let settings = &engine.settings;
    let level_bytes = settings.table_bytes * u64::from(settings.merged_tables);
    let largest = base.tree.current_version().l0().size() + 2 * level_bytes;
    engine.free_bytes() >= largest.min(base.disk_space()) + SPARE_BYTES
        || base.l0_table_count() >= UNMERGED_TABLES_ON_FULL_DISK
}

/// Passes rows on to a table, and replaces their large values by references to new value files. Encrypts the others.
pub(super) struct Separator<'a> {
    base: &'a Base,
    cipher: Cipher,
    /// The size from which a value is stored in a file.
    value_bytes_min: usize,
    file_bytes: usize,
    /// The rows since the first large value that has no file yet.
    rows: Vec<(Bytes, Option<Bytes>)>,
    bytes: usize,
    files: Vec<NewFile>,
}

impl<'a> Separator<'a> {
    pub(super) fn new(engine: &Engine, base: &'a Base) -> Self {
        let is_enabled = engine.uses_value_files.load(Ordering::Relaxed);
        let large_value_bytes = engine.settings.large_value_bytes;
        Self {
            base,
            cipher: engine.settings.cipher.clone(),
            value_bytes_min: if is_enabled {
                large_value_bytes
            } else {
                usize::MAX
            },
            file_bytes: engine.settings.value_file_bytes,
            rows: Vec::new(),
            bytes: 0,
            files: Vec::new(),
        }
    }

    fn is_separate(&self, value: &[u8]) -> bool {
        value.len() >= self.value_bytes_min
            || Reference::resembles(value)
            || Cipher::is_encrypted(value)
    }

    fn write_small(
        &self,
        table: &mut Sink<'_>,
        key: &[u8],
        value: Option<&Bytes>,
    ) -> fjall::Result<()> {
        let row = value.map(|value| encryption::row(&self.cipher, value));
        table(key, row.as_deref())
    }

    pub(super) fn write(
        &mut self,
        table: &mut Sink<'_>,
        key: &[u8],
        value: Option<&Bytes>,
    ) -> fjall::Result<()> {
        if self.rows.is_empty() && !value.is_some_and(|value| self.is_separate(value)) {
            return self.write_small(table, key, value);
        }
        self.bytes += size_of::<(Bytes, Bytes)>() + key.len() + value.map_or(0, Bytes::len);
        self.rows
            .push((Bytes::copy_from_slice(key), value.cloned()));
        if self.bytes >= self.file_bytes {
            self.flush(table)?;
        }
        Ok(())
    }

    /// Writes the buffered rows. Call it after the last one.
    pub(super) fn flush(&mut self, table: &mut Sink<'_>) -> fjall::Result<()> {
        let rows = std::mem::take(&mut self.rows);
        if rows.is_empty() {
            return Ok(());
        }
        self.bytes = 0;
        let large = rows.iter().filter_map(|(key, value)| {
            let value = value.as_ref().filter(|value| self.is_separate(value))?;
            Some((key.clone(), value.clone()))
        });
        let (file, references) = self.base.values.create(&Vec::from_iter(large))?;
        self.files.push(file);
        let mut references = references.iter().map(Reference::encode);
        for (key, value) in &rows {
            let large = value.as_ref().filter(|value| self.is_separate(value));
            match large.and_then(|_| references.next()) {
                Some(reference) => table(key, Some(&reference))?,
                None => self.write_small(table, key, value.as_ref())?,
            }
        }
        Ok(())
    }

    /// Hands the new files to the collector. Call it once the table is visible.
    pub(super) fn finish(self) {
        self.base.values.register(self.files);
    }
}
