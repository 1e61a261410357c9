//! A simulated disk on which the machine can crash at any operation. Flushed data survives a crash; the seed decides
//! which unflushed data survives.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use cluster_raft::ports::disk::{Disk, DiskFile, Fill, MemoryDisk};

use crate::trace::{Trace, digest};
use crate::votes::{self, Change, Votes};

/// An injected bug that skips flushes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskBug {
    None,
    /// Every third flush of the log is skipped.
    SkippedFlush,
    /// The flush of a vote is skipped. A later flush may still persist it.
    EarlyVote,
}

/// Crashes a machine after a given number of disk operations.
pub(crate) struct CrashTrigger {
    doomed: AtomicBool,
    operations_left: AtomicU64,
    flushes: AtomicU64,
}

impl CrashTrigger {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self {
            doomed: AtomicBool::new(false),
            operations_left: AtomicU64::new(u64::MAX),
            flushes: AtomicU64::new(0),
        })
    }

    pub(crate) fn is_doomed(&self) -> bool {
        self.doomed.load(Ordering::Relaxed)
    }

    /// Makes the machine crash after this many more operations.
    pub(crate) fn doom_after(&self, operations: u64) {
        self.operations_left.store(operations, Ordering::Relaxed);
    }

    /// Makes the machine crash at the end of this millisecond, and its disks fail until then.
    pub(crate) fn doom(&self) {
        self.doomed.store(true, Ordering::Relaxed);
    }

    /// Counts one operation, and fails if the machine has crashed.
    fn pass(&self) -> io::Result<()> {
        if self.operations_left.fetch_sub(1, Ordering::Relaxed) == 0 {
            self.doomed.store(true, Ordering::Relaxed);
        }
        if self.is_doomed() {
            Err(io::Error::other("the simulated machine has stopped"))
        } else {
            Ok(())
        }
    }
}

/// One of a machine's disks, from one start until the next crash.
#[derive(Clone)]
pub(crate) struct SimulatedDisk {
    pub(crate) inner: MemoryDisk,
    /// The machine number and the disk's purpose, as shown in the trace.
    pub(crate) label: String,
    pub(crate) crash_trigger: Arc<CrashTrigger>,
    pub(crate) disk_bug: DiskBug,
    /// The check of the votes, if this disk holds the log.
    pub(crate) votes: Option<Votes>,
    pub(crate) trace: Trace,
}

impl SimulatedDisk {
    fn file(&self, name: &str, inner: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        Arc::new(SimulatedFile {
            disk: self.clone(),
            name: name.to_owned(),
            inner,
            unflushed: Mutex::default(),
        })
    }
}

impl Disk for SimulatedDisk {
    fn create(&self, name: &str, length_bytes: u64, fill: Fill) -> io::Result<Arc<dyn DiskFile>> {
        self.crash_trigger.pass()?;
        let label = &self.label;
        self.trace
            .record(format_args!("create {label} {name} {length_bytes}"));
        let file = self.inner.create(name, length_bytes, fill)?;
        Ok(self.file(name, file))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.inner.open(name)?;
        Ok(self.file(name, file))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.crash_trigger.pass()?;
        let label = &self.label;
        self.trace
            .record(format_args!("rename {label} {from} {to}"));
        self.inner.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.crash_trigger.pass()?;
        self.inner.remove(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.crash_trigger.pass()?;
        self.inner.sync_directory()
    }

    fn free_bytes(&self) -> io::Result<u64> {
        self.inner.free_bytes()
    }
}

struct SimulatedFile {
    disk: SimulatedDisk,
    name: String,
    inner: Arc<dyn DiskFile>,
    /// The changes of Raft votes since the last flush.
    unflushed: Mutex<Vec<Change>>,
}

impl DiskFile for SimulatedFile {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let SimulatedDisk { label, trace, .. } = &self.disk;
        let (name, length, digest) = (&self.name, bytes.len(), digest(bytes));
        trace.record(format_args!(
            "write {label} {name} {offset}+{length} {digest}"
        ));
        // Even the write that triggers the crash may be partly persisted.
        self.inner.write_at(offset, bytes)?;
        if let Some(votes) = &self.disk.votes {
            let changes = votes::changes(bytes);
            votes.written(&changes);
            self.unflushed.lock().unwrap().extend(changes);
        }
        self.disk.crash_trigger.pass()
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.inner.read_at(offset, buffer)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.disk.crash_trigger.pass()?;
        let flushes = self
            .disk
            .crash_trigger
            .flushes
            .fetch_add(1, Ordering::Relaxed);
        let changes = std::mem::take(&mut *self.unflushed.lock().unwrap());
        let skips_flush = match self.disk.disk_bug {
            DiskBug::None => false,
            DiskBug::SkippedFlush => flushes.is_multiple_of(3),
            DiskBug::EarlyVote => changes.iter().any(|(_, vote)| vote.is_some()),
        };
        let SimulatedDisk { label, trace, .. } = &self.disk;
        trace.record(format_args!("flush {label} {} {skips_flush}", self.name));
        if let Some(votes) = &self.disk.votes {
            votes.flushed(&changes);
        }
        if skips_flush {
            Ok(())
        } else {
            self.inner.sync_data()
        }
    }

    fn length_bytes(&self) -> io::Result<u64> {
        self.inner.length_bytes()
    }
}
