//! Detects that this node's disk has been rolled back, for example by a restore from a snapshot.
//!
//! Each node reports how many writes its log has flushed, and its peers store that count. If a peer's count exceeds the one that
//! the log had when it opened, this node may have lost entries and votes that it had acknowledged. Two nodes therefore take
//! part in an election together only once they have compared these marks.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::record_files;
use super::repairs::Repairs;
use crate::heartbeat::{FlushMark, Flushes, Remembered, Report};
use crate::log::Log;
use crate::ports::blocking;
use crate::ports::disk::Disk;
use crate::types::NodeId;

const FILE: &str = "peers";
/// The interval at which the marks of other nodes are stored. A crash loses any newer marks.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

/// The marks of this node and its peers.
pub(crate) struct FlushMarks {
    disk: Arc<dyn Disk>,
    log: Log,
    repairs: Arc<Repairs>,
    local: NodeId,
    process: u64,
    /// The number of writes that the log had when it opened.
    first_writes: u64,
    listens_until: OnceLock<Instant>,
    state: Mutex<State>,
    /// The content of the file. It is locked while the file is written.
    saved: Mutex<Vec<Remembered>>,
}

struct State {
    remembered: BTreeMap<NodeId, Remembered>,
    compared: BTreeSet<NodeId>,
}

impl FlushMarks {
    /// Loads the marks. The log must not have been written since it opened.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        log: Log,
        repairs: Arc<Repairs>,
        local: NodeId,
        process: u64,
    ) -> Self {
        let stored = record_files::read::<Vec<Remembered>>(&*disk, FILE).unwrap_or_else(|error| {
            // The other nodes store the same marks, and their next reports replace the file's content.
            tracing::warn!(%error, "cannot read the progress of the other nodes");
            None
        });
        let saved = stored.unwrap_or_default();
        let state = State {
            remembered: saved.iter().map(|it| (it.node, *it)).collect(),
            compared: BTreeSet::new(),
        };
        Self {
            first_writes: log.flushed_writes(),
            listens_until: OnceLock::new(),
            state: Mutex::new(state),
            saved: Mutex::new(saved),
            disk,
            log,
            repairs,
            local,
            process,
        }
    }

    /// Returns the marks for this node's report, omitting the nodes that `is_forgotten` selects.
    pub(crate) fn report(&self, is_forgotten: impl Fn(NodeId) -> bool) -> Flushes {
        let mut state = self.state.lock();
        state.remembered.retain(|node, _| !is_forgotten(*node));
        Flushes {
            own: FlushMark {
                restores: self.repairs.restores(),
                writes: self.log.flushed_writes(),
            },
            remembered: state.remembered.values().copied().collect(),
        }
    }

    /// Processes a node's report. Earlier releases send no marks.
    pub(crate) fn compare(&self, report: &Report, flushes: Option<&Flushes>) {
        if report.node == self.local {
            return;
        }
        let first = FlushMark {
            restores: self.repairs.restores(),
            writes: self.first_writes,
        };
        let mut remembered = flushes.iter().flat_map(|it| &it.remembered);
        let lost = remembered
            .find(|it| it.node == self.local && it.process != self.process && it.mark > first);
        if let Some(lost) = lost
            && let Err(error) = self
                .repairs
                .note_restore(lost.mark.restores + 1, &report.info.name)
        {
            return tracing::error!(%error, "cannot record that this node has lost data");
        }
        let mut state = self.state.lock();
        state.compared.insert(report.node);
        let known = state.remembered.get(&report.node).map(|it| it.mark);
        if let Some(mark) = flushes.map(|it| it.own).filter(|it| Some(*it) > known) {
            let (node, process) = (report.node, report.process);
            state.remembered.insert(
                node,
                Remembered {
                    node,
                    process,
                    mark,
                },
            );
        }
    }

    /// Returns whether this node has compared its log with the mark that `node` stores for it.
    pub(super) fn has_compared(&self, node: NodeId) -> bool {
        self.state.lock().compared.contains(&node)
    }

    /// Sets the time, from now, within which a report from every running node is expected.
    pub(crate) fn listen_for(&self, time: Duration) {
        self.listens_until.get_or_init(|| Instant::now() + time);
    }

    /// Waits for that time. A sole voter requests no votes, although its copy may predate the joining of other nodes.
    pub(crate) async fn listened(&self) {
        if let Some(until) = self.listens_until.get().filter(|it| Instant::now() < **it) {
            tokio::time::sleep_until(*until).await;
        }
    }

    fn write(&self) -> io::Result<()> {
        let mut saved = self.saved.lock();
        let current: Vec<Remembered> = self.state.lock().remembered.values().copied().collect();
        if current != *saved {
            record_files::write(&*self.disk, FILE, &current)?;
            self.disk.sync_directory()?;
            *saved = current;
        }
        Ok(())
    }

    /// Stores the marks of the other nodes if they have changed.
    pub(crate) async fn save(self: Arc<Self>) {
        if let Err(error) = blocking::run(move || self.write()).await.flatten() {
            tracing::debug!(%error, "cannot store the progress of the other nodes");
        }
    }

    /// Stores the marks periodically, until the node stops.
    pub(crate) async fn keep(self: Arc<Self>) {
        loop {
            tokio::time::sleep(SAVE_INTERVAL).await;
            Arc::clone(&self).save().await;
        }
    }
}
