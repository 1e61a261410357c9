//! Prepares the next segment file ahead of time, and recycles or deletes ("retires") those without live entries.
//!
//! It runs on the housekeeper thread, or on the writer if there is none. A segment gets its name only after its header
//! is flushed. Segments are retired oldest first, each durably before the next.

use std::io;
use std::sync::Arc;

use super::LogError;
use super::format::{SegmentHeader, segment_name, spare_name};
use super::state::{ReadySegment, Shared, State};
use crate::ports::disk::{DiskFile, Fill};

/// The urgency of creating a new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    /// The file is prepared in advance, so create it only if the reserved disk space stays free.
    Ahead,
    /// An accepted request needs the file, so create it even if that uses the reserved disk space.
    Now,
}

impl State {
    /// Returns whether `maintain` has work to do.
    pub(super) fn needs_maintenance(&self) -> bool {
        let files = &self.files;
        let prepares = files.wanted && files.ready.is_none() && self.shortage.is_none();
        let has_used_spares = files.wipe_below.is_some() && !files.spares.is_empty();
        prepares || ((!files.retired.is_empty() || has_used_spares) && !files.stuck)
    }
}

impl Shared {
    /// Compares the free space with the reserve, and updates whether appends are accepted.
    pub(super) fn measure_space(&self) {
        let Ok(free_bytes) = self.disk.free_bytes() else {
            return;
        };
        let mut state = self.lock();
        let files = &state.files;
        let has_next = files.ready.is_some() || !files.spares.is_empty();
        let needed_bytes = self.needed_bytes(has_next || !files.retired.is_empty());
        if free_bytes < needed_bytes {
            state.shortage = Some(LogError::DiskFull {
                free_bytes,
                needed_bytes,
            });
        } else if state.shortage.take().is_some() {
            drop(state);
            self.files.notify_all();
        }
    }

    fn needed_bytes(&self, has_next_file: bool) -> u64 {
        let limits = &self.config.limits;
        let file_bytes = if has_next_file {
            0
        } else {
            u64::from(limits.segment_bytes)
        };
        limits.free_bytes_reserve + file_bytes
    }

    /// Retires dead segments, then prepares the next one if needed. Concurrent calls are serialized.
    ///
    /// # Errors
    /// `DiskFull` or `Io` if the next segment cannot be prepared. Appends are then rejected.
    pub(super) fn maintain(&self, need: Need) -> Result<(), LogError> {
        let mut state = self.lock();
        while state.files.preparing {
            self.files.wait(&mut state);
        }
        state.files.preparing = true;
        drop(state);
        let retired = self.retire_all().and_then(|()| self.wipe_spares());
        let prepared = self.prepare(need);
        let mut state = self.lock();
        state.files.preparing = false;
        state.files.stuck |= retired.is_err();
        if let Err(error) = &prepared {
            state.shortage = Some(error.clone());
        }
        let has_work = state.continue_wipe();
        drop(state);
        if has_work {
            self.wake_writer();
        }
        self.files.notify_all();
        if let Err(error) = retired {
            tracing::warn!(%error, "failed to retire a log segment; it stays on disk");
        }
        prepared
    }

    fn retire_all(&self) -> Result<(), LogError> {
        loop {
            let (sequence, keep) = {
                let state = self.lock();
                let Some(sequence) = state.files.retired.front().copied() else {
                    return Ok(());
                };
                if state.files.stuck {
                    return Ok(());
                }
                let spares_max = self.config.limits.segments_spare_max as usize;
                let is_reusable = state.files.wipe_below.is_none();
                (
                    sequence,
                    is_reusable && state.files.spares.len() < spares_max,
                )
            };
            let name = segment_name(sequence);
            let spare = spare_name(sequence);
            let retired = if keep {
                self.disk.rename(&name, &spare)
            } else {
                self.disk.remove(&name)
            };
            retired
                .and_then(|()| self.disk.sync_directory())
                .map_err(|cause| LogError::io("retiring", &name, &cause))?;
            let mut state = self.lock();
            state.files.retired.pop_front();
            state.statistics.segments_retired += 1;
            if keep {
                state.files.spares.push(spare);
            }
        }
    }

    fn wipe_spares(&self) -> Result<(), LogError> {
        loop {
            let name = {
                let files = &self.lock().files;
                files.wipe_below.and(files.spares.last().cloned())
            };
            let Some(name) = name else { return Ok(()) };
            let removed = self.disk.remove(&name);
            removed
                .and_then(|()| self.disk.sync_directory())
                .map_err(|cause| LogError::io("removing", &name, &cause))?;
            self.lock().files.spares.pop();
        }
    }

    fn prepare(&self, need: Need) -> Result<(), LogError> {
        let sequence = {
            let state = self.lock();
            let later = need == Need::Ahead && !state.files.wanted;
            if later || state.files.ready.is_some() {
                return Ok(());
            }
            state.files.next_sequence
        };
        let (name, file) = self.obtain_file(sequence, need)?;
        match self.begin_segment(sequence, &name, file) {
            Ok(ready) => {
                let mut state = self.lock();
                state.files.next_sequence = sequence + 1;
                state.files.ready = Some(ready);
                Ok(())
            }
            Err(error) => {
                self.lock().files.spares.push(name);
                Err(error)
            }
        }
    }

    /// Returns a spare file of the right length, reusing one or creating it.
    fn obtain_file(
        &self,
        sequence: u32,
        need: Need,
    ) -> Result<(String, Arc<dyn DiskFile>), LogError> {
        let length_bytes = u64::from(self.config.limits.segment_bytes);
        while let Some(name) = self.take_spare() {
            let usable = self.disk.open(&name).and_then(|file| {
                let fits = file.length_bytes()? == length_bytes;
                Ok(fits.then_some(file))
            });
            if let Ok(Some(file)) = usable {
                return Ok((name, file));
            }
            // The file has the wrong length or is unreadable.
            if let Err(cause) = self.disk.remove(&name)
                && cause.kind() != io::ErrorKind::NotFound
            {
                return Err(LogError::io("removing", &name, &cause));
            }
        }
        if need == Need::Ahead {
            self.check_free_space()?;
        }
        let name = spare_name(sequence);
        // The first segment is needed immediately, so it is not zero-filled.
        let fill = if sequence == 1 {
            Fill::Reserve
        } else {
            Fill::Zero
        };
        match self.disk.create(&name, length_bytes, fill) {
            Ok(file) => Ok((name, file)),
            Err(cause) if cause.kind() == io::ErrorKind::StorageFull => Err(LogError::DiskFull {
                free_bytes: self.disk.free_bytes().unwrap_or(0),
                needed_bytes: length_bytes,
            }),
            Err(cause) => Err(LogError::io("creating", &name, &cause)),
        }
    }

    fn take_spare(&self) -> Option<String> {
        let files = &mut self.lock().files;
        if files.wipe_below.is_some() {
            return None;
        }
        files.spares.pop()
    }

    fn check_free_space(&self) -> Result<(), LogError> {
        let needed_bytes = self.needed_bytes(false);
        match self.disk.free_bytes() {
            Ok(free_bytes) if free_bytes < needed_bytes => Err(LogError::DiskFull {
                free_bytes,
                needed_bytes,
            }),
            // If the free space is unknown, creating the file will detect a full disk.
            _ => Ok(()),
        }
    }

    fn begin_segment(
        &self,
        sequence: u32,
        spare: &str,
        file: Arc<dyn DiskFile>,
    ) -> Result<ReadySegment, LogError> {
        let header = SegmentHeader {
            sequence,
            node: self.config.node,
            stamp: self.config.stamp,
            segment_bytes: self.config.limits.segment_bytes,
            write_bytes_max: self.config.limits.write_bytes_max,
        };
        file.write_at(0, &header.encode())
            .and_then(|()| file.sync_data())
            .and_then(|()| self.disk.rename(spare, &segment_name(sequence)))
            .and_then(|()| self.disk.sync_directory())
            .map_err(|cause| LogError::io("preparing", spare, &cause))?;
        Ok(ReadySegment { file, header })
    }
}
