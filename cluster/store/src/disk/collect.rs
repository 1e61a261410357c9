//! Frees the space of overwritten and deleted values in a keyspace's value files.
//!
//! A value is live if its key still refers to its file. The collector looks that up instead of keeping counts, so a
//! crash cannot mislead it. It deletes the files without live values, and moves the values of sparse ones to new files.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::base::Base;
use super::engine::Engine;
use super::references::{Relocation, relocate};
use super::unused::Gap;
use super::values::{Directory, Reference};
use crate::limits::{SMALL_FILE_DIVISOR, SMALL_FILES_MIN, SPARE_BYTES};

/// The number of values from which a file's live share is estimated.
const SAMPLES: usize = 64;

/// How much garbage a file may keep.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effort {
    /// Half. Moving the rest then writes no more bytes than it frees.
    Routine,
    /// A tenth.
    LowSpace,
    /// None. Files from before the cipher was active are replaced too.
    Complete,
}

impl Effort {
    fn tolerates(self, live: usize, total: usize) -> bool {
        match self {
            Effort::Routine => live * 2 >= total,
            Effort::LowSpace => live * 10 >= total * 9,
            Effort::Complete => false,
        }
    }
}

/// One pass over the files of a keyspace.
pub(super) struct Collector<'a> {
    engine: &'a Engine,
    base: &'a Base,
    gaps: Vec<Gap>,
    effort: Effort,
    /// The files that the next move empties, and their live values.
    sources: Vec<u64>,
    moving: BTreeMap<Bytes, (Reference, Bytes)>,
    moving_bytes: usize,
    /// The time spent on deciding what to do, as opposed to doing it.
    pub(super) search_time: Duration,
    /// Whether a file was kept because there was no space for its live values.
    pub(super) lacks_space: bool,
}

impl<'a> Collector<'a> {
    pub(super) fn new(engine: &'a Engine, base: &'a Base, gaps: &[Gap], effort: Effort) -> Self {
        Self {
            engine,
            base,
            gaps: gaps.to_vec(),
            effort,
            sources: Vec::new(),
            moving: BTreeMap::new(),
            moving_bytes: 0,
            search_time: Duration::ZERO,
            lacks_space: false,
        }
    }

    /// Visits all files, unless `is_stopped` returns true first.
    pub(super) fn run(&mut self, is_stopped: &dyn Fn() -> bool) -> fjall::Result<()> {
        let small_bytes = self.engine.settings.value_file_bytes / SMALL_FILE_DIVISOR;
        let mut small = Vec::new();
        for id in self.base.values.ids() {
            if is_stopped() {
                return Ok(());
            }
            let start = Instant::now();
            let file = self.base.values.file(id)?;
            let directory = file.directory()?;
            let live = if self.effort == Effort::Complete && file.lacks_encryption()? {
                Some(self.live(id, &directory)?)
            } else {
                self.live_if_sparse(id, &directory)?
            };
            self.search_time += start.elapsed();
            match live {
                Some(live) => self.empty(id, live)?,
                None if value_bytes(&directory) < small_bytes => small.push(id),
                None => {}
            }
        }
        if small.len() >= SMALL_FILES_MIN {
            for id in small.into_iter().take_while(|_| !is_stopped()) {
                let live = self.live(id, &self.base.values.file(id)?.directory()?)?;
                self.empty(id, live)?;
            }
        }
        self.move_values()
    }

    /// Returns a key's reference if it refers to this file.
    fn reference(&self, id: u64, key: &[u8]) -> fjall::Result<Option<Reference>> {
        if self.gaps.iter().any(|gap| gap.contains(key)) {
            return Ok(None);
        }
        let Some(stored) = self.base.get(key)? else {
            return Ok(None);
        };
        Ok(Reference::decode(&stored)?.filter(|reference| reference.file == id))
    }

    fn live(&self, id: u64, directory: &Directory) -> fjall::Result<Vec<(Bytes, Reference)>> {
        let mut live = Vec::new();
        for (key, _) in &directory.keys {
            live.extend(self.reference(id, key)?.map(|found| (key.clone(), found)));
        }
        Ok(live)
    }

    /// Returns the live values of a file that has too much garbage.
    fn live_if_sparse(
        &self,
        id: u64,
        directory: &Directory,
    ) -> fjall::Result<Option<Vec<(Bytes, Reference)>>> {
        let step = value_bytes(directory).div_ceil(SAMPLES).max(1);
        let (mut offset, mut samples, mut live_samples) = (0_usize, 0, 0);
        for (key, bytes) in &directory.keys {
            let count = (offset + bytes).div_ceil(step) - offset.div_ceil(step);
            offset += bytes;
            samples += count;
            if count > 0 && self.reference(id, key)?.is_some() {
                live_samples += count;
            }
        }
        if self.effort.tolerates(live_samples, samples) {
            return Ok(None);
        }
        let live = self.live(id, directory)?;
        let used = Reference::used_bytes(live.iter().map(|(_, reference)| reference));
        let is_dense = live.len() == directory.keys.len()
            || self.effort.tolerates(used, directory.content_bytes);
        Ok((!is_dense).then_some(live))
    }

    /// Deletes a file, after the next move if it has live values.
    fn empty(&mut self, id: u64, live: Vec<(Bytes, Reference)>) -> fjall::Result<()> {
        let values = &self.base.values;
        if live.is_empty() {
            values.retire(id);
            return Ok(());
        }
        let file_bytes = self.engine.settings.value_file_bytes;
        // While a backup or a snapshot keeps the old files, moving values only takes more space.
        let is_futile = self.engine.is_low_on_space() && values.retired_bytes() > 0;
        if is_futile || self.engine.free_bytes() < SPARE_BYTES + file_bytes as u64 {
            self.lacks_space = true;
            return Ok(());
        }
        let mut reader = values.reader();
        for (key, reference) in live {
            let value = reader.read(&key, &reference)?;
            self.moving_bytes += value.len();
            self.moving.insert(key, (reference, value));
        }
        drop(reader);
        self.sources.push(id);
        if self.moving_bytes >= file_bytes / 2 {
            self.move_values()?;
        }
        Ok(())
    }

    fn move_values(&mut self) -> fjall::Result<()> {
        let (engine, base) = (self.engine, self.base);
        let moving = std::mem::take(&mut self.moving);
        self.moving_bytes = 0;
        if moving.is_empty() {
            return Ok(());
        }
        let pairs = moving
            .iter()
            .map(|(key, (_, value))| (key.clone(), value.clone()));
        let (file, references) = base.values.create(&Vec::from_iter(pairs))?;
        let changes = moving.into_iter().zip(references);
        let changes = changes.map(|((key, (old, _)), new)| Relocation { key, old, new });
        relocate(engine, base, changes.collect())?;
        base.values.register(vec![file]);
        self.sources.drain(..).for_each(|id| base.values.retire(id));
        Ok(())
    }
}

fn value_bytes(directory: &Directory) -> usize {
    directory.keys.iter().map(|(_, bytes)| bytes).sum()
}
