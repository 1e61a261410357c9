//! Detects that this node's disk has been rolled back, for example by a restore from a snapshot.
//!
//! Each node reports how many writes its log has flushed, and its peers store that count with the reporting process. If a peer's count
//! exceeds the one that the log had at the next start, this node may have lost entries and votes that it had acknowledged. Two nodes
//! therefore take part in an election together only once they have compared these marks.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::repairs::Repairs;
use crate::heartbeat::{FlushMark, Flushes, Remembered, Report};
use crate::log::Log;
use crate::ports::blocking;
use crate::ports::disk::Disk;
use crate::records::record_files;
use crate::types::NodeId;

const FILE: &str = "peers";
/// The interval at which the marks of other nodes are stored. A crash loses any newer marks.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);
/// The number of starts that are stored, for a peer that has been absent during several.
const STARTS_MAX: usize = 32;

/// The marks of this node and its peers.
pub(crate) struct FlushMarks {
    disk: Arc<dyn Disk>,
    log: Log,
    repairs: Arc<Repairs>,
    local: NodeId,
    /// The latest starts on this disk. The last is that of this process.
    starts: Vec<Start>,
    /// The nodes with which the previous process compared its log.
    compared_before: BTreeSet<NodeId>,
    listens_until: OnceLock<Instant>,
    state: Mutex<State>,
    /// The content of the file. It is locked while the file is written.
    saved: Mutex<Stored>,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
struct Start {
    process: u64,
    /// The mark with which the log opened.
    mark: FlushMark,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Stored {
    starts: Vec<Start>,
    remembered: Vec<Remembered>,
    compared: BTreeSet<NodeId>,
}

struct State {
    remembered: BTreeMap<NodeId, Remembered>,
    /// The process of each node whose marks have been compared.
    compared: BTreeMap<NodeId, u64>,
}

impl FlushMarks {
    /// Loads the marks, and records this start. The log must not have been written since it opened.
    pub(crate) async fn open(
        disk: Arc<dyn Disk>,
        log: Log,
        repairs: Arc<Repairs>,
        local: NodeId,
        process: u64,
    ) -> Arc<Self> {
        let stored = record_files::read::<Stored>(&*disk, FILE).unwrap_or_else(|error| {
            // The other nodes store the same marks, and their next reports replace the file's content.
            tracing::warn!(%error, "cannot read the progress of the other nodes");
            None
        });
        let stored = stored.unwrap_or_default();
        let mark = FlushMark {
            restores: repairs.restores(),
            writes: log.flushed_writes(),
        };
        let mut starts = stored.starts[stored.starts.len().saturating_sub(STARTS_MAX)..].to_vec();
        starts.push(Start { process, mark });
        let state = State {
            remembered: stored.remembered.iter().map(|it| (it.node, *it)).collect(),
            compared: BTreeMap::new(),
        };
        let marks = Arc::new(Self {
            starts,
            compared_before: stored.compared.clone(),
            listens_until: OnceLock::new(),
            state: Mutex::new(state),
            saved: Mutex::new(stored),
            disk,
            log,
            repairs,
            local,
        });
        // A process that has reported a mark, and that the file lacks, counts as evidence of a rollback.
        Arc::clone(&marks).save().await;
        marks
    }

    fn own(&self) -> FlushMark {
        FlushMark {
            restores: self.repairs.restores(),
            writes: self.log.flushed_writes(),
        }
    }

    /// Returns the marks for this node's report, omitting the nodes that `is_forgotten` selects.
    pub(crate) fn report(&self, is_forgotten: impl Fn(NodeId) -> bool) -> Flushes {
        let mut state = self.state.lock();
        state.remembered.retain(|node, _| !is_forgotten(*node));
        state.compared.retain(|node, _| !is_forgotten(*node));
        Flushes {
            own: self.own(),
            remembered: state.remembered.values().copied().collect(),
            compared: state.compared.values().copied().collect(),
        }
    }

    /// Returns whether the log has lost writes that a peer remembers, and that no detected restore explains.
    fn is_lost(&self, remembered: &Remembered) -> bool {
        let mut starts = self.starts.iter();
        let position = starts.position(|it| it.process == remembered.process);
        // An unknown process has run either before the oldest stored start, or after the copy of this disk was made.
        let next = self.starts.get(position.map_or(0, |at| at + 1));
        // This process itself returns to an earlier state if its virtual machine is reverted.
        let reached = next.map_or_else(|| self.own(), |next| next.mark);
        remembered.mark.restores >= self.repairs.restores() && remembered.mark > reached
    }

    /// Processes a node's report. Earlier releases send no marks.
    pub(crate) fn compare(&self, report: &Report, flushes: Option<&Flushes>) {
        if report.node == self.local {
            return;
        }
        let mut remembered = flushes.iter().flat_map(|it| &it.remembered);
        if let Some(lost) = remembered.find(|it| it.node == self.local && self.is_lost(it)) {
            // The previous process ran before the rollback if the witness remembers it, or has met it.
            let previous = self.starts.iter().nth_back(1);
            let is_late = previous.is_some_and(|it| it.process != lost.process)
                && !self.compared_before.contains(&report.node);
            let count = lost.mark.restores + 1;
            if let Err(error) = self.repairs.note_restore(count, &report.info.name, is_late) {
                return tracing::error!(%error, "cannot record that this node has lost data");
            }
        }
        let (node, process) = (report.node, report.process);
        let mut state = self.state.lock();
        let is_first = state.compared.insert(node, process).is_none();
        let known = state.remembered.get(&node);
        if is_first && known.is_some_and(|it| it.process != process) {
            self.repairs.note_restart(&report.info.name);
        }
        let Some(flushes) = flushes else {
            return;
        };
        // The mark of an earlier process is evidence that the node's new process must see first.
        let has_seen = self
            .starts
            .last()
            .is_some_and(|own| flushes.compared.contains(&own.process));
        let is_replaced =
            |known: &Remembered| flushes.own > known.mark && (known.process == process || has_seen);
        if state.remembered.get(&node).is_none_or(is_replaced) {
            let mark = flushes.own;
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
        self.state.lock().compared.contains_key(&node)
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
        let state = self.state.lock();
        let current = Stored {
            starts: self.starts.clone(),
            remembered: state.remembered.values().copied().collect(),
            compared: state.compared.keys().copied().collect(),
        };
        drop(state);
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
