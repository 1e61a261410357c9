//! Tracks the progress of backups so that an interrupted download can resume at the start of a group's section.
//!
//! A resumed download is byte-identical to an uninterrupted one. These records and the holds expire after the same
//! time.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use cluster::store::GroupId;
use tokio::time::Instant;

use super::format::Head;
use crate::types::NodeId;

/// How long an unused backup and its holds are retained.
pub(super) const KEPT: Duration = Duration::from_secs(300);

/// A position in the file at which a download can resume.
#[derive(Clone)]
pub(super) struct Beginning {
    /// The offset in the file.
    pub(super) offset: u64,
    /// The hash state of all preceding bytes.
    pub(super) hasher: blake3::Hasher,
}

/// The state needed to resume a backup.
#[derive(Clone)]
pub(super) struct Unfinished {
    pub(super) head: Head,
    /// All groups of the file in order, each with the node that holds it.
    pub(super) groups: Vec<(GroupId, NodeId)>,
    /// The resume point of each group reached so far.
    pub(super) begun: Vec<Beginning>,
    used: Instant,
}

/// The backups that this node coordinates and has not released.
#[derive(Default)]
pub(super) struct UnfinishedBackups(Mutex<BTreeMap<u64, Unfinished>>);

impl UnfinishedBackups {
    fn notes(&self) -> MutexGuard<'_, BTreeMap<u64, Unfinished>> {
        let mut notes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        notes.retain(|_, one| one.used.elapsed() <= KEPT);
        notes
    }

    /// Registers a new backup.
    pub(super) fn begin(&self, head: &Head, groups: &[(GroupId, NodeId)]) {
        let unfinished = Unfinished {
            head: head.clone(),
            groups: groups.to_vec(),
            begun: Vec::new(),
            used: Instant::now(),
        };
        self.notes().insert(head.cut, unfinished);
    }

    /// Records where the section with index `number` starts.
    pub(super) fn reached(&self, cut: u64, number: usize, at: &Beginning) {
        if let Some(one) = self.notes().get_mut(&cut)
            && one.begun.len() == number
        {
            one.begun.push(at.clone());
        }
    }

    /// Resets the backup's expiry time.
    pub(super) fn used(&self, cut: u64) {
        if let Some(one) = self.notes().get_mut(&cut) {
            one.used = Instant::now();
        }
    }

    /// Removes a backup and returns its groups, each with the node that holds it.
    pub(super) fn finished(&self, cut: u64) -> Option<Vec<(GroupId, NodeId)>> {
        self.notes().remove(&cut).map(|one| one.groups)
    }

    /// Returns a backup and the index of the section that starts at `offset`.
    pub(super) fn at(&self, cut: u64, offset: u64) -> Option<(Unfinished, usize)> {
        let notes = self.notes();
        let one = notes.get(&cut)?;
        let number = one.begun.iter().position(|at| at.offset == offset)?;
        Some((one.clone(), number))
    }
}
