//! Compacts the log: copies the oldest segment's few live entries to the newest, so that the oldest can be reused.
//!
//! Each batch moves a bounded number of bytes. Compaction stops if most of the log is live, except during a wipe.

use std::collections::VecDeque;
use std::sync::Arc;

use super::GroupId;
use super::index::Location;
use super::read::DiskEntry;
use super::state::State;
use crate::limits::LogLimits;

pub(super) struct Move {
    pub(super) source: DiskEntry,
}

/// The entries that remain to be moved out of the oldest segment.
#[derive(Default)]
pub(super) struct Compaction {
    remaining: VecDeque<(GroupId, u64, Location)>,
    /// An unreadable segment that compaction skips.
    abandoned: Option<u32>,
    /// Set when the disk is full, until the next successful write.
    pub(super) paused: bool,
}

impl Compaction {
    /// Returns the next entries to move. Never moves entries out of the `active` segment.
    pub(super) fn take(&mut self, state: &State, limits: &LogLimits, active: u32) -> Vec<Move> {
        if self.paused {
            return Vec::new();
        }
        let moves = self.take_planned(state, limits);
        if !moves.is_empty() || !self.is_due(state, limits, active) {
            return moves;
        }
        self.plan(state);
        self.take_planned(state, limits)
    }

    fn take_planned(&mut self, state: &State, limits: &LogLimits) -> Vec<Move> {
        let mut moves = Vec::new();
        let mut bytes = 0;
        let bytes_max = limits.write_bytes_max / 4;
        while bytes < bytes_max
            && let Some((group, index, location)) = self.remaining.pop_front()
        {
            let known = state
                .groups
                .get(&group)
                .and_then(|entry| entry.index.get(index));
            let Some(segment) = state.segments.get(&location.segment) else {
                continue;
            };
            if known != Some(location) {
                continue;
            }
            bytes += location.length;
            moves.push(Move {
                source: DiskEntry {
                    group,
                    index,
                    location,
                    file: Arc::clone(&segment.file),
                    seed: segment.seed,
                },
            });
        }
        moves
    }

    /// Stops compacting `segment`.
    pub(super) fn abandon(&mut self, segment: u32) {
        self.remaining.clear();
        self.abandoned = Some(segment);
    }

    fn is_due(&self, state: &State, limits: &LogLimits, active: u32) -> bool {
        let used = state.segments.len() as u64;
        let Some(oldest) = state.segments.keys().next() else {
            return false;
        };
        // If more than half of the closed segments' bytes are live, compaction would write more than it frees.
        let closed_bytes = used.saturating_sub(1) * u64::from(limits.segment_bytes);
        let is_sparse =
            used > u64::from(limits.segments_pinned_max) && state.live_bytes * 2 < closed_bytes;
        (is_sparse || state.is_wiped(*oldest))
            && *oldest != active
            && self.abandoned != Some(*oldest)
    }

    fn plan(&mut self, state: &State) {
        let Some(oldest) = state.segments.keys().next().copied() else {
            return;
        };
        for (group, entry) in &state.groups {
            let live = entry
                .index
                .iter()
                .filter(|(_, location)| location.segment == oldest)
                .map(|(index, location)| (*group, index, location));
            self.remaining.extend(live);
        }
    }
}

impl State {
    /// Sets a flushed entry's location, unless it was dropped during the write.
    pub(super) fn locate_entry(
        &mut self,
        group: GroupId,
        index: u64,
        ticket: u32,
        location: Location,
    ) {
        if let Some(entry) = self.groups.get_mut(&group)
            && let Some(known) = entry.index.get(index)
            && known.is_waiting_for(ticket)
        {
            entry.index.set(index, location);
            self.add_live(location.segment, location.length);
        }
    }

    /// Sets a moved entry's new location, unless it was dropped during the write.
    pub(super) fn locate_moved(&mut self, moved: &Move, location: Location) {
        let source = &moved.source;
        if let Some(entry) = self.groups.get_mut(&source.group)
            && entry.index.get(source.index) == Some(source.location)
        {
            entry.index.set(source.index, location);
            self.add_live(location.segment, location.length);
            let old = source.location;
            self.remove_live(old.segment, 1, u64::from(old.length));
        }
    }
}
