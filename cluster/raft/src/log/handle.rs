//! The handle through which groups submit requests to the node's log.
//!
//! A rejected request changes nothing, and its `done` callback is not called. An accepted request is visible to reads
//! immediately, and its callback is called exactly once, in submission order within its group.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cluster::store::Cipher;

use super::config::{Completion, LogStatistics};
use super::encoding::referenced_payload;
use super::format::record_bytes;
use super::index::Location;
use super::state::{Group, Operation, Request, Shared, State};
use super::{GroupId, LogError};
use crate::types::Reference;

/// A group's metadata in the log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GroupState {
    /// Index of the first entry; meaningless if there is none.
    pub first: u64,
    /// Index of the last entry, if there is one.
    pub last: Option<u64>,
    /// The last purged index, with the marker (an encoded log id) that was passed to `purge`.
    pub purged: Option<(u64, Bytes)>,
    /// The encoded vote.
    pub vote: Option<Bytes>,
    /// The encoded id of the last committed entry.
    pub committed: Option<Bytes>,
}

/// A node's log. Clones are handles to the same log.
#[derive(Clone)]
pub struct Log {
    pub(super) shared: Arc<Shared>,
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Log(node {})", self.shared.config.node)
    }
}

impl Log {
    /// Appends consecutive entries starting at index `first`. They are readable on return and durable when `done` is
    /// called.
    ///
    /// # Errors
    /// `Order` if `first` is not the next index (an empty, unpurged group accepts any), `EntrySize`, `DiskFull`,
    /// `Poisoned`, `Closed`.
    pub fn append(
        &self,
        group: GroupId,
        first: u64,
        entries: Vec<Bytes>,
        done: Completion,
    ) -> Result<(), LogError> {
        self.check_space()?;
        self.append_decided(group, first, entries, done)
    }

    /// Like `append`, but may use the reserved free disk space. Raft stops permanently if an append fails, so a full
    /// disk must instead reject new proposals, through `check_accepting`.
    ///
    /// # Errors
    /// As for `append`, except `DiskFull`.
    pub fn append_decided(
        &self,
        group: GroupId,
        first: u64,
        mut entries: Vec<Bytes>,
        done: Completion,
    ) -> Result<(), LogError> {
        let limit = self.shared.config.limits.write_bytes_max as usize;
        for entry in &mut entries {
            // Recovery reads the references to payloads, which have no commands.
            if self.cipher().is_active() && referenced_payload(entry).is_none() {
                *entry = self.cipher().encrypt(entry).into_owned().into();
            }
            let bytes = record_bytes(entry.len());
            if bytes > limit {
                return Err(LogError::EntrySize {
                    bytes: bytes as u64,
                    limit_bytes: limit as u64,
                });
            }
        }
        if entries.is_empty() {
            done(Ok(()));
            return Ok(());
        }
        let mut state = self.shared.lock();
        state.check_writable()?;
        state.check_order(group, first)?;
        state.accept_append(group, first, entries, limit, done);
        drop(state);
        self.shared.wake_writer();
        Ok(())
    }

    /// Drops the entries from index `from` on. This takes effect on return and is durable when `done` is called.
    ///
    /// # Errors
    /// `Poisoned`, `Closed`.
    pub fn truncate_from(
        &self,
        group: GroupId,
        from: u64,
        done: Completion,
    ) -> Result<(), LogError> {
        self.change(group, done, |state| {
            let dropped = state
                .groups
                .entry(group)
                .or_default()
                .index
                .truncate_from(from);
            state.cache.truncate_from(group, from);
            Operation::Truncate { from, dropped }
        })
    }

    /// Drops the entries up to and including `index`, and stores `marker` for them. The next index is at least `index +
    /// 1`.
    ///
    /// # Errors
    /// `Poisoned`, `Closed`.
    pub fn purge(
        &self,
        group: GroupId,
        index: u64,
        marker: Bytes,
        done: Completion,
    ) -> Result<(), LogError> {
        self.change(group, done, |state| {
            let entry = state.groups.entry(group).or_default();
            let dropped = entry.index.purge_to(index);
            entry.marks.purge(index, marker.clone());
            state.cache.purge_to(group, index);
            Operation::Purge {
                index,
                marker,
                dropped,
            }
        })
    }

    /// Replaces the group's vote.
    ///
    /// # Errors
    /// `Poisoned`, `Closed`.
    pub fn save_vote(&self, group: GroupId, vote: Bytes, done: Completion) -> Result<(), LogError> {
        self.change(group, done, |state| {
            state.groups.entry(group).or_default().marks.vote = Some(vote.clone());
            Operation::Vote(vote)
        })
    }

    /// Saves the id of the group's last committed entry. It is only written with the next batch or on close, so a crash
    /// may restore an older id.
    ///
    /// # Errors
    /// `Poisoned`, `Closed`.
    pub fn save_committed(&self, group: GroupId, committed: Option<Bytes>) -> Result<(), LogError> {
        let mut state = self.shared.lock();
        state.check_writable()?;
        state.groups.entry(group).or_default().marks.committed = committed;
        state.committed_changed.insert(group);
        Ok(())
    }

    /// Removes all data of a group.
    ///
    /// # Errors
    /// `Poisoned`, `Closed`.
    pub fn remove_group(&self, group: GroupId, done: Completion) -> Result<(), LogError> {
        self.change(group, done, |state| {
            let dropped = match state.groups.remove(&group) {
                Some(mut entry) => entry.index.truncate_from(0),
                None => Default::default(),
            };
            state.cache.remove_group(group);
            state.committed_changed.remove(&group);
            Operation::RemoveGroup { dropped }
        })
    }

    /// Returns the cipher of this node's files.
    #[must_use]
    pub fn cipher(&self) -> &Cipher {
        &self.shared.config.cipher
    }

    /// Returns the groups that have data in the log, sorted.
    #[must_use]
    pub fn groups(&self) -> Vec<GroupId> {
        self.shared.lock().groups.keys().copied().collect()
    }

    /// Returns a group's metadata, or the default for an unknown group.
    #[must_use]
    pub fn group_state(&self, group: GroupId) -> GroupState {
        let state = self.shared.lock();
        let Some(entry) = state.groups.get(&group) else {
            return GroupState::default();
        };
        GroupState {
            first: entry.index.first(),
            last: (!entry.index.is_empty()).then(|| entry.index.next() - 1),
            purged: entry.marks.purged.clone(),
            vote: entry.marks.vote.clone(),
            committed: entry.marks.committed.clone(),
        }
    }

    /// Returns the external payloads that any entry refers to, which must be retained.
    #[must_use]
    pub fn payloads(&self) -> BTreeSet<Reference> {
        let state = self.shared.lock();
        let all = state.groups.values();
        all.flat_map(|group| group.index.payloads()).collect()
    }

    /// Returns the external payloads that one group's entries refer to. Applied state never refers to any.
    #[must_use]
    pub fn payloads_of(&self, group: GroupId) -> BTreeSet<Reference> {
        let state = self.shared.lock();
        let group = state.groups.get(&group);
        group.map_or_else(BTreeSet::new, |group| group.index.payloads().collect())
    }

    /// Returns the size of a group's entries in `range`, counting each as at least `entry_bytes_min`.
    #[must_use]
    pub fn bytes_of(&self, group: GroupId, range: Range<u64>, entry_bytes_min: u32) -> u64 {
        let state = self.shared.lock();
        let Some(Group { index, .. }) = state.groups.get(&group) else {
            return 0;
        };
        let locations = range.filter_map(|at| index.get(at));
        locations
            .map(|one| u64::from(one.length.max(entry_bytes_min)))
            .sum()
    }

    /// Returns whether the disk has space for entries that could be purged: eight times the reserve, so that they are
    /// gone long before appends or snapshots are rejected.
    #[must_use]
    pub fn has_ample_space(&self) -> bool {
        let wanted = self
            .shared
            .config
            .limits
            .free_bytes_reserve
            .saturating_mul(8);
        self.shared
            .disk
            .free_bytes()
            .is_ok_and(|free| free >= wanted)
    }

    /// Returns whether maintenance may still use the reserved disk space. It leaves room for one more segment, and for
    /// votes and flushes.
    #[must_use]
    pub fn has_maintenance_space(&self) -> bool {
        let limits = &self.shared.config.limits;
        let segment_bytes = u64::from(limits.segment_bytes);
        let wanted = segment_bytes + segment_bytes.min(limits.free_bytes_reserve / 4);
        self.shared
            .disk
            .free_bytes()
            .is_ok_and(|free| free >= wanted)
    }

    /// Checks whether appends are accepted. Call it before proposing, because rejecting an append that raft has
    /// accepted stops the group.
    ///
    /// # Errors
    /// `DiskFull`, `Poisoned` or `Closed`.
    pub fn check_accepting(&self) -> Result<(), LogError> {
        self.check_space()?;
        self.shared.lock().check_writable()
    }

    /// Returns the error message if the disk is too full to accept appends.
    #[must_use]
    pub fn shortage(&self) -> Option<String> {
        match self.check_accepting() {
            Err(error @ LogError::DiskFull { .. }) => Some(error.to_string()),
            _ => None,
        }
    }

    /// Measures the free disk space, which updates the result of `check_accepting`.
    pub fn measure_space(&self) {
        self.shared.measure_space();
    }

    /// Returns the size limit of one read for replication.
    #[must_use]
    pub fn read_bytes_max(&self) -> u64 {
        self.shared.config.limits.read_bytes_max
    }

    /// Returns the log's counters.
    #[must_use]
    pub fn statistics(&self) -> LogStatistics {
        let state = self.shared.lock();
        LogStatistics {
            segments: state.segments.len() as u64,
            ..state.statistics
        }
    }

    /// Returns the number of completed flushes if a request is waiting for the next one. It never touches the disk.
    #[must_use]
    pub fn awaited_flush(&self) -> Option<u64> {
        let state = self.shared.lock();
        (state.is_writing || !state.queue.is_empty()).then_some(state.statistics.flushes)
    }

    /// Returns the number of writes that the log has flushed since it was created.
    #[must_use]
    pub fn flushed_writes(&self) -> u64 {
        self.shared.lock().flushed_batch
    }

    /// Makes the writer finish the queued requests and stop. Later requests fail with `Closed`.
    pub fn close(&self) {
        self.shared.lock().closing = true;
        self.shared.work.notify_all();
        self.shared.files.notify_all();
        self.shared.waker.wake();
    }

    /// Fails if the disk is full. Measures free space only if it was full before, so the normal case costs nothing.
    fn check_space(&self) -> Result<(), LogError> {
        if self.shared.lock().shortage.is_none() {
            return Ok(());
        }
        self.shared.measure_space();
        match &self.shared.lock().shortage {
            Some(shortage) => Err(shortage.clone()),
            None => Ok(()),
        }
    }

    fn change(
        &self,
        group: GroupId,
        done: Completion,
        apply: impl FnOnce(&mut State) -> Operation,
    ) -> Result<(), LogError> {
        let mut state = self.shared.lock();
        state.check_writable()?;
        let operation = apply(&mut state);
        state.queue.push_back(Request {
            group,
            operation,
            done: Some(done),
        });
        drop(state);
        self.shared.wake_writer();
        Ok(())
    }
}

impl State {
    fn check_order(&mut self, group: GroupId, first: u64) -> Result<(), LogError> {
        let entry: &mut Group = self.groups.entry(group).or_default();
        let untouched = entry.index.is_empty() && entry.marks.purged.is_none();
        if untouched {
            entry.index.start_at(first);
        }
        let expected = entry.index.next();
        if first == expected {
            return Ok(());
        }
        Err(LogError::Order {
            group,
            expected,
            found: first,
        })
    }

    /// Queues an append in parts that each fit in one write. `done` is called after the last part.
    fn accept_append(
        &mut self,
        group: GroupId,
        first: u64,
        entries: Vec<Bytes>,
        part_bytes_max: usize,
        done: Completion,
    ) {
        let mut done = Some(done);
        let mut first = first;
        let mut rest = entries;
        while !rest.is_empty() {
            let mut bytes = 0;
            let fitting = rest
                .iter()
                .take_while(|entry| {
                    bytes += record_bytes(entry.len());
                    bytes <= part_bytes_max
                })
                .count();
            let later = rest.split_off(fitting.max(1));
            let part = std::mem::replace(&mut rest, later);
            let count = part.len() as u64;
            let done = if rest.is_empty() { done.take() } else { None };
            self.accept_part(group, first, part, done);
            first += count;
        }
    }

    fn accept_part(
        &mut self,
        group: GroupId,
        first: u64,
        entries: Vec<Bytes>,
        done: Option<Completion>,
    ) {
        let ticket = self.ticket();
        let index = &mut self.groups.entry(group).or_default().index;
        for (offset, entry) in (first..).zip(&entries) {
            index.push(Location::waiting(ticket, record_bytes(entry.len()) as u32));
            index.set_reference(offset, referenced_payload(entry));
            self.cache.push(group, offset, entry.clone());
        }
        self.queue.push_back(Request {
            group,
            operation: Operation::Append {
                first,
                ticket,
                entries,
            },
            done,
        });
    }
}
