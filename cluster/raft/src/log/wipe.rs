//! Wipes the log: replaces all its files by new ones, so that no file has the bytes of a dropped entry.
//!
//! During a wipe, no file is reused. The writer changes to a new file as soon as one is ready, and compaction empties
//! the older segments. No append waits for any of this. A restart forgets the wipe, so the caller must then repeat it.

use super::LogError;
use super::handle::Log;
use super::state::State;

impl Log {
    /// Starts a wipe, which covers the entries that have been dropped so far.
    ///
    /// # Errors
    /// `DiskFull`, because the spare files are then the log's last space; `Poisoned`, `Closed`.
    pub fn start_wipe(&self) -> Result<(), LogError> {
        self.check_accepting()?;
        let mut state = self.shared.lock();
        let files = &mut state.files;
        // The segment that is being prepared may have taken a used file.
        files.wipe_below = Some(files.next_sequence + u32::from(files.preparing));
        state.is_write_due = true;
        drop(state);
        self.shared.wake_writer();
        Ok(())
    }

    /// Returns whether a wipe has not finished yet.
    #[must_use]
    pub fn is_wiping(&self) -> bool {
        self.shared.lock().files.wipe_below.is_some()
    }
}

impl State {
    /// Returns whether a wipe must replace the segment.
    pub(super) fn is_wiped(&self, sequence: u32) -> bool {
        self.files.wipe_below.is_some_and(|below| sequence < below)
    }

    /// Advances a wipe after the files were maintained. Returns whether the writer must be woken.
    pub(super) fn continue_wipe(&mut self) -> bool {
        let is_wiped = |sequence: Option<&u32>| sequence.is_some_and(|it| self.is_wiped(*it));
        let is_active_wiped = is_wiped(self.segments.keys().next_back());
        let has_old_files = is_wiped(self.segments.keys().next())
            || is_wiped(self.files.retired.front())
            || !self.files.spares.is_empty();
        if !has_old_files {
            self.files.wipe_below = None;
        }
        let can_change = is_active_wiped && self.files.ready.is_some();
        self.is_write_due |= can_change;
        can_change
    }
}
