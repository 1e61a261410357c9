//! Tracks the progress of backups so that an interrupted download can resume.
//!
//! A resumed download is byte-identical to an uninterrupted one, so it reads its section again and skips what the client
//! already has. Progress expires together with the retained data.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::store::GroupId;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::format::Header;
use crate::types::NodeId;

/// How long a backup that is not being read remains resumable.
pub(super) const RETENTION: Duration = Duration::from_secs(300);

/// The start of a section, from which the file can be produced again.
#[derive(Clone)]
pub(super) struct ResumePoint {
    pub(super) offset: u64,
    /// The hash state of all preceding bytes.
    pub(super) hasher: blake3::Hasher,
}

/// The state needed to resume a backup.
#[derive(Clone)]
pub(super) struct Unfinished {
    pub(super) head: Header,
    /// The raft groups in file order, each with the node that retains its data.
    pub(super) groups: Vec<(GroupId, NodeId)>,
    /// The resume point of each group reached so far.
    pub(super) resume_points: Vec<ResumePoint>,
    used: Instant,
}

/// The backups that this node coordinates and has not released.
#[derive(Default)]
pub(super) struct UnfinishedBackups(Mutex<BTreeMap<u64, Unfinished>>);

impl UnfinishedBackups {
    fn backups(&self) -> MutexGuard<'_, BTreeMap<u64, Unfinished>> {
        let mut backups = self.0.lock();
        backups.retain(|_, one| one.used.elapsed() <= RETENTION);
        backups
    }

    pub(super) fn register(&self, head: &Header, groups: &[(GroupId, NodeId)]) {
        let unfinished = Unfinished {
            head: head.clone(),
            groups: groups.to_vec(),
            resume_points: Vec::new(),
            used: Instant::now(),
        };
        self.backups().insert(head.cut, unfinished);
    }

    /// Records where the section with index `number` starts.
    pub(super) fn reached(&self, cut: u64, number: usize, at: &ResumePoint) {
        if let Some(one) = self.backups().get_mut(&cut)
            && one.resume_points.len() == number
        {
            one.resume_points.push(at.clone());
        }
    }

    /// Resets the backup's expiry time.
    pub(super) fn used(&self, cut: u64) {
        if let Some(one) = self.backups().get_mut(&cut) {
            one.used = Instant::now();
        }
    }

    /// Removes a backup and returns its groups, each with the node that holds it.
    pub(super) fn finished(&self, cut: u64) -> Option<Vec<(GroupId, NodeId)>> {
        self.backups().remove(&cut).map(|one| one.groups)
    }

    /// Returns a backup and the index of the last known section that starts at or before `offset`.
    pub(super) fn at(&self, cut: u64, offset: u64) -> Option<(Unfinished, usize)> {
        let backups = self.backups();
        let one = backups.get(&cut)?;
        let number = one
            .resume_points
            .iter()
            .rposition(|at| at.offset <= offset)?;
        Some((one.clone(), number))
    }
}
