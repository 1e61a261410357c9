//! Takes backups during faults, then restores and checks each one.
//!
//! A backup must contain exactly once each `add` request acknowledged before the backup started, along with the message
//! that the request caused. It may contain any other request at most once. A deploy is in all shards or in none.

use std::collections::BTreeSet;

use cluster_raft::Groups;
use futures::FutureExt;
use tests::random::Random;
use tokio::sync::oneshot;

use crate::SHARDS;
use crate::bug::Bug;
use crate::checks;
use crate::client::{Add, Client, Verdict};
use crate::machine::Machine;
use crate::trace::{Trace, digest};
use crate::world::World;

/// The mean time between backups, in milliseconds.
const BACKUP_EVERY_MS: usize = 900;
/// The maximum number of backups in a run.
const BACKUPS_MAX: usize = 2;

struct PendingBackup {
    before: BTreeSet<u64>,
    file: oneshot::Receiver<Option<Vec<u8>>>,
}

struct FinishedBackup {
    file: Vec<u8>,
    /// The ids of the `add` requests that were acknowledged before the backup started.
    before: BTreeSet<u64>,
    /// The number of groups to restore into.
    groups: u32,
}

pub(crate) struct Backups {
    random: Random,
    trace: Trace,
    /// Whether this run takes backups.
    enabled: bool,
    under_way: Option<PendingBackup>,
    taken: Vec<FinishedBackup>,
}

impl Backups {
    pub(crate) fn new(mut random: Random, trace: Trace, bug: Bug) -> Self {
        Self {
            enabled: random.below(2) == 0 && bug == Bug::None || bug.needs_backups(),
            random,
            trace,
            under_way: None,
            taken: Vec::new(),
        }
    }

    /// Runs one millisecond, and may start a backup. Returns whether it did.
    pub(crate) fn step(&mut self, machines: &[Machine], clients: &[Client]) -> bool {
        if self.is_running() {
            self.poll();
            return false;
        }
        let is_enough = !self.enabled || self.count() == BACKUPS_MAX;
        if is_enough || self.random.below(BACKUP_EVERY_MS) > 0 {
            return false;
        }
        let at = self.random.below(machines.len());
        self.begin(&machines[at], clients)
    }

    pub(crate) fn is_running(&self) -> bool {
        self.under_way.is_some()
    }

    /// Returns the number of complete backups.
    pub(crate) fn count(&self) -> usize {
        self.taken.len()
    }

    /// Takes the result of the running backup, if it has ended.
    pub(crate) fn poll(&mut self) {
        if let Some(mut under_way) = self.under_way.take() {
            let file = match under_way.file.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => {
                    self.under_way = Some(under_way);
                    return;
                }
                Ok(file) => file,
                // The node has crashed.
                Err(oneshot::error::TryRecvError::Closed) => None,
            };
            let file_is = file.as_deref().map(digest);
            self.trace.record(format_args!("backup {file_is:?}"));
            let before = under_way.before;
            let groups = 1 + self.random.below(SHARDS as usize) as u32;
            self.taken.extend(file.map(|file| FinishedBackup {
                file,
                before,
                groups,
            }));
        }
    }

    /// Starts a backup, unless the machine is down. Returns whether it did.
    pub(crate) fn begin(&mut self, machine: &Machine, clients: &[Client]) -> bool {
        let at = machine.number;
        let (Some(groups), Some(incarnation)) = (machine.groups(), &machine.incarnation) else {
            return false;
        };
        let (sender, file) = oneshot::channel();
        incarnation.runtime.spawn(async move {
            // The receiver is gone if the simulation has ended.
            let _ = sender.send(read(&groups).await);
        });
        let finished = clients.iter().flat_map(|client| &client.finished);
        let known = finished.filter(|add| add.verdict == Verdict::Acknowledged);
        let before = known.map(|add| add.id).collect();
        self.under_way = Some(PendingBackup { before, file });
        self.trace.record(format_args!("begin a backup at {at}"));
        true
    }

    /// Restores and checks each backup. Returns how many there were.
    pub(crate) fn check(&self, adds: &[Add]) -> usize {
        for taken in &self.taken {
            let mut world = World::restored(&taken.file, taken.groups);
            let mut adds = adds.to_vec();
            let later = |add: &&mut Add| !taken.before.contains(&add.id);
            for add in adds.iter_mut().filter(later) {
                if add.verdict == Verdict::Acknowledged {
                    // The request was acknowledged after the backup started, so the backup may or may not contain it.
                    add.verdict = Verdict::Unknown;
                }
            }
            checks::check_adds(&mut world, &adds);
            checks::check_programs(&mut world);
        }
        self.taken.len()
    }
}

/// Reads a whole backup. Returns `None` if a fault interrupts it.
async fn read(groups: &Groups) -> Option<Vec<u8>> {
    // Boxed, because this large future is nested in others.
    let mut backup = groups.begin_backup("simulated").boxed().await.ok()?;
    let mut file = Vec::new();
    while let Some(bytes) = backup.read().await.ok()? {
        file.extend_from_slice(&bytes);
    }
    Some(file)
}
