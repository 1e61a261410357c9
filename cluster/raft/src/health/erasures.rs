//! Wipes erased data from this node's files: the log, the state stores, set-aside replicas and incoming snapshots.
//!
//! Each shard and the system group store a mark that increases with every erasure. The node wipes if a local mark is
//! later than the one that it recorded at its last complete wipe. That covers a crash, an absence and a snapshot alike.
//! Payload files follow by themselves, once the log no longer refers to them.
//!
//! A node also wipes once after it has begun to encrypt, which replaces the files that it wrote before.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::Command;
use cluster::query::erasure_mark;
use cluster::record::ErasureMark;
use cluster::store::StoreProvider;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::backup::Holds;
use crate::errors::group_name;
use crate::group::Group;
use crate::group::replica::LocalGroup;
use crate::limits::{WIPE_CHECK, WIPE_PAUSE_FACTOR, WIPE_PAUSE_MAX, WIPE_PAUSE_MIN, WIPE_WAIT_MAX};
use crate::ports::blocking;
use crate::ports::disk::Disk;
use crate::records::record_files;
use crate::status::Overview;
use crate::types::{SYSTEM, group_of};

/// The file with the marks of the last complete wipe.
const FILE: &str = "wiped";
const SPAN_WAIT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(100);

/// Marks by the group number that their shard would have.
type Marks = BTreeMap<u32, ErasureMark>;
/// The number, which no group has, of the mark that stands for the start of encryption.
const ENCRYPTION: u32 = u32::MAX;

/// The parts of a node that a wipe needs.
pub(crate) struct Wiper {
    pub(crate) overview: Arc<Overview>,
    pub(crate) stores: Arc<dyn StoreProvider>,
    pub(crate) holds: Arc<Holds>,
    /// The identity directory.
    pub(crate) disk: Arc<dyn Disk>,
}

/// Runs until the node stops. All erasures during a pause share the next wipe.
pub(crate) async fn run(wiper: Wiper) {
    // An unreadable file only costs one more wipe.
    let recorded = record_files::read(&*wiper.disk, FILE);
    let mut done: Marks = recorded.ok().flatten().unwrap_or_default();
    let mut pause_end = Instant::now();
    loop {
        sleep(WIPE_CHECK).await;
        let is_later = |(number, mark): (&u32, &ErasureMark)| done.get(number) < Some(mark);
        if !wiper.marks().iter().any(is_later) {
            continue;
        }
        // The other steps of the same erasure follow within this time.
        sleep(WIPE_CHECK).await;
        let mut marks = done.clone();
        marks.extend(wiper.marks());
        let mut work = Duration::ZERO;
        let result = wiper.wipe(&marks, &mut work).await;
        match &result {
            Ok(()) => {
                tracing::info!(?work, "erased data was wiped from this node's files");
                done = marks;
            }
            Err(reason) => tracing::warn!(%reason, "erased data remains in this node's files"),
        }
        *wiper.overview.wipe_failure.lock() = result.err();
        // Each pause is taken one wipe late, so that the rest of an erasure need not wait after a quiet period.
        let pause = (work * WIPE_PAUSE_FACTOR).clamp(WIPE_PAUSE_MIN, WIPE_PAUSE_MAX);
        sleep_until(pause_end).await;
        pause_end = Instant::now() + pause;
    }
}

impl Wiper {
    /// Returns the marks of the local replicas. One that cannot be read is being closed or replaced.
    fn marks(&self) -> Marks {
        let router = &self.overview.router;
        let mut marks = Marks::new();
        if self.overview.log.cipher().is_active() {
            marks.insert(ENCRYPTION, ErasureMark::default());
        }
        if let Some(system) = router.system()
            && let Ok(Some(mark)) = erasure_mark(system.group.host().reader())
        {
            marks.insert(SYSTEM.0, mark);
        }
        for local in router.locals() {
            for shard in local.shards().filter(|shard| local.has_state_of(*shard)) {
                if let Ok(Some(mark)) = erasure_mark(&*local.reader(shard)) {
                    marks.insert(group_of(shard).0, mark);
                }
            }
        }
        marks
    }

    /// Wipes all files, and records `marks`. Sets `work` to the time that the stores took.
    async fn wipe(&self, marks: &Marks, work: &mut Duration) -> Result<(), String> {
        let Overview {
            router,
            network,
            log,
            ..
        } = &*self.overview;
        let has_no_spool = || network.discard_stalled_snapshots();
        wait_until(has_no_spool, "it is receiving a snapshot").await?;
        for local in router.locals() {
            self.remove_spans(&local).await?;
        }
        let system = router.system().map(|system| system.group);
        let locals = router.locals().into_iter().map(|local| local.group.clone());
        for group in Vec::from_iter(locals.chain(system)) {
            self.purge(&group).await?;
        }
        // The stores go first, because they free the space that the log may need.
        let start = Instant::now();
        let compacted = self.compact().await;
        *work = start.elapsed();
        log.start_wipe().map_err(|error| error.to_string())?;
        wait_until(|| !log.is_wiping(), "its log cannot replace its files").await?;
        compacted?;
        let (disk, marks) = (Arc::clone(&self.disk), marks.clone());
        let saved = blocking::run(move || record_files::write(&*disk, FILE, &marks)).await;
        saved.flatten().map_err(|error| error.to_string())
    }

    /// Spans have an instance's key and errors, so an erasure does not wait long for the collector to take the stored ones.
    async fn remove_spans(&self, local: &LocalGroup) -> Result<(), String> {
        let (is_exported, last) = (
            local.span_backlog.progress(),
            local.span_backlog.last_unit(),
        );
        let exported = wait_until(&is_exported, "it cannot remove its stored spans");
        if timeout(SPAN_WAIT, exported).await.is_err() {
            tracing::warn!(group = %local.id, "discarding spans that the collector has not taken, to complete an erasure");
            let discarded = self.overview.router.submit(
                local.id,
                vec![Command::SpansExported(last)],
                SPAN_WAIT,
            );
            discarded.await.map_err(|error| error.to_string())?;
        }
        wait_until(is_exported, "it cannot remove its stored spans").await
    }

    /// Drops all applied entries of a group. A member that does not respond will need a snapshot.
    async fn purge(&self, group: &Group) -> Result<(), String> {
        let stuck = format!("the log of {} cannot be purged", group_name(group.id()));
        let snapshot = timeout(WIPE_WAIT_MAX, group.snapshot_applied()).await;
        let Some(last) = snapshot.map_err(|_| stuck.clone())? else {
            return Ok(());
        };
        let is_replicated = || group.last_replicated() >= Some(last) || group.failure().is_some();
        wait_until(is_replicated, "another replica is catching up from its log").await?;
        // A backup needs the entries that follow its view, and keeps the old state files anyway.
        wait_until(|| !self.holds.is_in_use(), "a backup is reading them").await?;
        let purged = timeout(WIPE_WAIT_MAX, group.purge_through(last)).await;
        purged
            .map_err(|_| stuck)?
            .map_err(|error| error.to_string())
    }

    async fn compact(&self) -> Result<(), String> {
        let stores = Arc::clone(&self.stores);
        let removed = blocking::run(move || {
            let groups = stores.groups()?.into_iter();
            groups
                .filter(|group| group.is_aside())
                .try_for_each(|group| stores.remove(group))
        });
        let removed = removed.await.map_err(|error| error.to_string())?;
        removed.map_err(|error| error.to_string())?;
        self.stores.start_compaction();
        loop {
            let state = self.stores.compaction();
            if !state.is_running {
                return state.problem.map_or(Ok(()), Err);
            }
            sleep(POLL).await;
        }
    }
}

/// Waits for a condition. Fails with `obstacle` if it takes too long.
async fn wait_until(condition: impl Fn() -> bool, obstacle: &str) -> Result<(), String> {
    let deadline = Instant::now() + WIPE_WAIT_MAX;
    while !condition() {
        if Instant::now() >= deadline {
            return Err(obstacle.to_owned());
        }
        sleep(POLL).await;
    }
    Ok(())
}
