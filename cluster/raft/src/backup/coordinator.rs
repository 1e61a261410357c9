//! Coordinates a backup: has nodes retain ("hold") a view of each shard, commits a marker (the "cut") to every shard's
//! log, and streams the data up to that marker as a file. An interrupted download can resume for a limited time.
//!
//! The system group is read after the cut, so no shard refers to system state that the backup lacks.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::store::GroupId;
use cluster::{Command, Outcome, SystemState};
use futures::future::{BoxFuture, join_all, try_join_all};
use tokio::time::Instant;
use tracing::Instrument;
use transport::ShardId;

use super::format::{Header, Record, VERSION, VERSION_OF_SHARDS, frame, preamble};
use super::hold::{HoldError, Holds, split_meanwhile};
use super::unfinished::ResumePoint;
use crate::errors::ProposeError;
use crate::operation::{Operation, OperationKind};
use crate::routing::Router;
use crate::rpc::{self, Request, Response};
use crate::types::{HoldRequest, HoldStep, NodeId, SYSTEM, group_of};

/// The number of attempts to start a backup. A leader change, a split or a log compaction can fail an attempt.
const ATTEMPTS: usize = 5;
const PAUSE: Duration = Duration::from_millis(300);
/// The timeout for committing the backup's marker to a log, and for each request to a node.
const DEADLINE: Duration = Duration::from_secs(15);
const SUPPORT_CHECK_DEADLINE: Duration = Duration::from_secs(3);
/// How often the nodes that retain data for a backup are asked to keep retaining it.
const RENEW_INTERVAL: Duration = Duration::from_secs(15);

/// A started backup, whose file can be read sequentially.
pub struct Backup {
    backups: Backups,
    head: Header,
    /// The raft groups in file order, each with the node that retains its data.
    parts: Vec<(GroupId, NodeId)>,
    /// The index of the current part and the offset within it.
    reading: (usize, u64),
    holders: BTreeSet<NodeId>,
    renewed_at: Instant,
    /// The length and hash of the bytes returned so far.
    written: ResumePoint,
    /// The number of bytes to leave out, because the client has them from an interrupted download.
    skipped: u64,
    stage: Stage,
    /// The span of this download, until it has ended or failed.
    operation: Option<Operation>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The backup has not started successfully.
    Failed,
    Begin,
    Groups,
    Done,
}

/// The backup coordinator of this node. Clones share state.
#[derive(Clone)]
pub(crate) struct Backups {
    pub(crate) router: Arc<Router>,
    /// The data that this node retains for backups, including backups that other nodes coordinate.
    pub(crate) holds: Arc<Holds>,
}

impl Backups {
    /// Starts a backup: retains a view of every shard, then commits the backup's marker (cut) to each shard's log.
    pub(crate) async fn start(&self, program: &str) -> Result<Backup, HoldError> {
        let operation = self.start_operation();
        match self
            .start_with_retries(program)
            .instrument(operation.span())
            .await
        {
            Ok(mut backup) => {
                backup.operation = Some(operation);
                Ok(backup)
            }
            Err(error) => {
                operation.fail(&error);
                Err(error)
            }
        }
    }

    fn start_operation(&self) -> Operation {
        Operation::start(OperationKind::BackupWrite)
            .with_nodes(Some(self.router.endpoint.local), None)
    }

    async fn start_with_retries(&self, program: &str) -> Result<Backup, HoldError> {
        let mut result = Err(HoldError::new("the backup was not attempted"));
        for attempt in 0..ATTEMPTS {
            if attempt > 0 {
                tokio::time::sleep(PAUSE).await;
            }
            result = self.try_backup(program).await;
            match &result {
                Ok(_) => return result,
                Err(error) => tracing::warn!(%error, attempt, "failed to start a backup"),
            }
        }
        result
    }

    /// Resumes a backup that this node started, at any `offset` after the header.
    ///
    /// # Errors
    /// Fails if the backup is no longer held.
    pub(crate) fn resume(&self, cut: u64, offset: u64) -> Result<Backup, HoldError> {
        let found = self.holds.unfinished.at(cut, offset);
        let (one, number) = found.ok_or_else(|| {
            HoldError::new(format!(
                "cannot resume backup {cut} at byte {offset}: it was released, has expired, or was started by \
                 another node or before a restart; start a new backup"
            ))
        })?;
        Ok(Backup {
            backups: self.clone(),
            head: one.head,
            holders: one.groups.iter().map(|(_, node)| *node).collect(),
            parts: one.groups,
            reading: (number, 0),
            renewed_at: Instant::now(),
            written: one.resume_points[number].clone(),
            skipped: offset - one.resume_points[number].offset,
            stage: Stage::Groups,
            operation: Some(self.start_operation()),
        })
    }

    /// Frees the data retained for a backup that this node coordinates. Returns false if the backup is unknown.
    pub(crate) fn release(&self, cut: u64) -> bool {
        let Some(groups) = self.holds.unfinished.finished(cut) else {
            return false;
        };
        self.release_holds(cut, &groups.iter().map(|(_, node)| *node).collect());
        true
    }

    fn release_holds(&self, backup: u64, holders: &BTreeSet<NodeId>) {
        // Without a runtime the process is exiting, and the holds will expire.
        let Ok(runtime) = tokio::runtime::Handle::try_current() else {
            return;
        };
        let (backups, holders) = (self.clone(), holders.clone());
        drop(runtime.spawn(async move {
            for node in holders {
                let step = HoldStep::Release;
                let released = backups.call_holder(node, HoldRequest { backup, step }).await;
                if let Err(error) = released {
                    tracing::debug!(node, %error, "failed to release a backup hold; it will expire");
                }
            }
        }));
    }

    async fn try_backup(&self, program: &str) -> Result<Backup, HoldError> {
        // The system state's version only increases, so it serves as a unique backup number.
        let number = self.commit_noop().await?;
        let state = Arc::clone(&self.router.states.borrow());
        if !self.holds.has_applied_cut()? {
            self.check_support(number, &state).await?;
        }
        let mut backup = Backup {
            head: self.head(number, program)?,
            backups: self.clone(),
            // The holders are not known yet, so a failure releases the backup on all members.
            holders: state.members.keys().map(|node| node.0).collect(),
            parts: Vec::new(),
            reading: (0, 0),
            renewed_at: Instant::now(),
            written: ResumePoint {
                offset: 0,
                hasher: blake3::Hasher::new(),
            },
            skipped: 0,
            stage: Stage::Failed,
            operation: None,
        };
        let shards = state.groups.keys();
        let held =
            try_join_all(shards.map(|shard| self.hold(number, state.shards_of(*shard)))).await?;
        self.cut(number, &held).await?;
        let system = (SYSTEM, self.router.endpoint.local);
        let groups = held.iter().map(|(shard, node)| (group_of(*shard), *node));
        backup.parts = std::iter::once(system).chain(groups).collect();
        backup.holders = backup.parts.iter().map(|(_, node)| *node).collect();
        backup.stage = Stage::Begin;
        let unfinished = &self.holds.unfinished;
        unfinished.register(&backup.head, &backup.parts);
        Ok(backup)
    }

    /// Checks that every member supports backups. Older releases cannot decode the log entry that marks a backup.
    async fn check_support(&self, backup: u64, state: &SystemState) -> Result<(), HoldError> {
        let others = state.members.values();
        let others = others.filter(|member| member.id.0 != self.router.endpoint.local);
        let responses = others.map(|member| async move {
            let (endpoint, step) = (&self.router.endpoint, HoldStep::Renew);
            let request = Request::Hold(HoldRequest { backup, step });
            // Any response proves support, even an error about an unknown backup.
            let response = rpc::call(endpoint, member.id.0, &request, SUPPORT_CHECK_DEADLINE).await;
            response.is_err().then(|| member.name.clone())
        });
        let silent: Vec<String> = join_all(responses).await.into_iter().flatten().collect();
        if silent.is_empty() {
            return Ok(());
        }
        let silent = silent.join(", ");
        Err(HoldError::new(format!(
            "the first backup of a cluster writes log entries that older Troupe versions cannot read, so every \
             member must confirm its version; {silent} did not respond: start it with the same version as the \
             others, or remove it from the cluster"
        )))
    }

    /// Commits the backup's marker (cut) to every shard, then retains the entries up to it and the system state.
    async fn cut(&self, backup: u64, held: &[(ShardId, NodeId)]) -> Result<(), HoldError> {
        try_join_all(held.iter().map(|(shard, _)| self.cut_shard(backup, *shard))).await?;
        let tails = held.iter().map(|(shard, node)| {
            let step = HoldStep::Tail(*shard);
            self.call_holder(*node, HoldRequest { backup, step })
        });
        try_join_all(tails).await?;
        let version = self.commit_noop().await?;
        self.holds.hold_system(backup, version).await
    }

    /// Commits a no-op in the system group and returns the resulting version.
    async fn commit_noop(&self) -> Result<u64, HoldError> {
        let version = self.router.system_version(DEADLINE).await;
        version.map_err(HoldError::new)
    }

    /// Retains a view of a group for the backup, on this node if it has a replica and otherwise on the leader.
    async fn hold(&self, backup: u64, shards: Range<u32>) -> Result<(ShardId, NodeId), HoldError> {
        let shard = ShardId(shards.start);
        let local = self.router.local(shard);
        let node = if local.is_some_and(|local| local.id == shard) {
            Some(self.router.endpoint.local)
        } else {
            self.router.leader_of(shard)
        };
        let node = node.ok_or_else(|| HoldError::new(format!("shard {shard} has no leader")))?;
        let step = HoldStep::View(shard);
        let end = self.call_holder(node, HoldRequest { backup, step }).await?;
        // Older releases do not report the end, and have one shard in each group.
        let end = (*end).try_into().map_or(shard.0 + 1, u32::from_be_bytes);
        if end == shards.end {
            Ok((shard, node))
        } else {
            Err(split_meanwhile())
        }
    }

    async fn cut_shard(&self, backup: u64, shard: ShardId) -> Result<(), HoldError> {
        let cut = vec![Command::Cut(backup)];
        let outcomes = self.router.submit(shard, cut, DEADLINE).await;
        match outcomes.map_err(HoldError::new)?.as_slice() {
            [Outcome::Cut(_)] => Ok(()),
            [Outcome::Rejected(refusal)] => Err(HoldError::new(&refusal.message)),
            other => Err(HoldError::new(format!(
                "unexpected outcome from shard {shard}: {other:?}"
            ))),
        }
    }

    async fn call_holder(&self, node: NodeId, request: HoldRequest) -> Result<Bytes, HoldError> {
        if node == self.router.endpoint.local {
            return self.holds.handle(request).await;
        }
        let endpoint = &self.router.endpoint;
        let response = rpc::call(endpoint, node, &Request::Hold(request), DEADLINE).await;
        match response.map_err(HoldError::new)? {
            Response::Held(bytes) => Ok(bytes),
            Response::Failed(ProposeError::Unavailable { reason }) => Err(HoldError::new(reason)),
            other => Err(HoldError::new(format!(
                "unexpected response from node {node:016x}: {other:?}"
            ))),
        }
    }

    fn head(&self, cut: u64, program: &str) -> Result<Header, HoldError> {
        let state = self.router.states.borrow();
        Ok(Header {
            cluster: state
                .cluster
                .ok_or_else(|| HoldError::new("the cluster has not been formed yet"))?,
            name: state.name.clone(),
            shard_count: state.shard_count,
            cut,
            unix_ms: self.router.board.time().wall() / 1_000_000,
            program: program.to_owned(),
        })
    }
}

impl Backup {
    /// Returns the backup's header.
    #[must_use]
    pub fn head(&self) -> &Header {
        &self.head
    }

    /// Returns the next bytes of the file, or `None` at the end.
    ///
    /// # Errors
    /// Fails if a node that holds a section is unreachable.
    pub fn read(&mut self) -> BoxFuture<'_, Result<Option<Bytes>, HoldError>> {
        Box::pin(async move {
            let Some(mut operation) = self.operation.take() else {
                return self.read_unsent().await;
            };
            let read = self.read_unsent().instrument(operation.span()).await;
            if let Ok(Some(bytes)) = &read {
                operation.add_bytes(bytes.len() as u64);
            }
            if read.is_err() || self.stage == Stage::Done {
                operation.finish(&read);
            } else {
                self.operation = Some(operation);
            }
            read
        })
    }

    async fn read_unsent(&mut self) -> Result<Option<Bytes>, HoldError> {
        while let Some(bytes) = self.read_next().await? {
            let skipped = self.skipped.min(bytes.len() as u64);
            self.skipped -= skipped;
            if skipped < bytes.len() as u64 {
                return Ok(Some(bytes.slice(skipped as usize..)));
            }
        }
        match self.skipped {
            0 => Ok(None),
            _ => Err(HoldError::new("cannot resume a backup after its end")),
        }
    }

    async fn read_next(&mut self) -> Result<Option<Bytes>, HoldError> {
        let bytes = match self.stage {
            Stage::Done | Stage::Failed => return Ok(None),
            Stage::Begin => {
                self.stage = Stage::Groups;
                let version = match self.backups.router.states.borrow().founding_groups {
                    Some(_) => VERSION,
                    None => VERSION_OF_SHARDS,
                };
                let mut bytes = preamble(version).to_vec();
                bytes.extend_from_slice(&frame(&Record::Header(self.head.clone())));
                Bytes::from(bytes)
            }
            Stage::Groups => match self.read_groups().await? {
                Some(bytes) => bytes,
                None => {
                    self.stage = Stage::Done;
                    let hash = *self.written.hasher.finalize().as_bytes();
                    frame(&Record::End { hash })
                }
            },
        };
        self.written.hasher.update(&bytes);
        self.written.offset += bytes.len() as u64;
        Ok(Some(bytes))
    }

    async fn read_groups(&mut self) -> Result<Option<Bytes>, HoldError> {
        self.renew_holds().await?;
        loop {
            let (number, offset) = self.reading;
            let Some((group, node)) = self.parts.get(number).copied() else {
                return Ok(None);
            };
            if offset == 0 {
                let unfinished = &self.backups.holds.unfinished;
                unfinished.reached(self.head.cut, number, &self.written);
            }
            let step = HoldStep::Read {
                group: group.0,
                offset,
            };
            let bytes = self.call_with_retry(node, step).await?;
            if !bytes.is_empty() {
                self.reading = (number, offset + bytes.len() as u64);
                return Ok(Some(bytes));
            }
            self.reading = (number + 1, 0);
        }
    }

    /// Periodically asks each node to keep retaining its data, so that none expires during a long download.
    async fn renew_holds(&mut self) -> Result<(), HoldError> {
        if self.renewed_at.elapsed() > RENEW_INTERVAL {
            self.renewed_at = Instant::now();
            self.backups.holds.unfinished.used(self.head.cut);
            let renewals = self
                .holders
                .iter()
                .map(|node| self.call_with_retry(*node, HoldStep::Renew));
            try_join_all(renewals).await?;
        }
        Ok(())
    }

    /// Sends an idempotent request to a node that retains backup data, and retries once.
    async fn call_with_retry(&self, node: NodeId, step: HoldStep) -> Result<Bytes, HoldError> {
        let request = HoldRequest {
            backup: self.head.cut,
            step,
        };
        match self.backups.call_holder(node, request.clone()).await {
            Ok(bytes) => Ok(bytes),
            Err(_) => self.backups.call_holder(node, request).await,
        }
    }
}

impl Drop for Backup {
    fn drop(&mut self) {
        match self.stage {
            Stage::Failed => self.backups.release_holds(self.head.cut, &self.holders),
            // Keep the holds: the client may resume, even if only the last bytes were lost.
            Stage::Begin | Stage::Groups | Stage::Done => {
                self.backups.holds.unfinished.used(self.head.cut);
            }
        }
    }
}
