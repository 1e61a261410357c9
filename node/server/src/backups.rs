//! Takes scheduled backups while this node leads the system group, and expires old ones.
//!
//! The bucket is the only record of which backups exist, so a new leader continues the schedule from its listing. Every
//! node lists it, so that each can report the age of the newest backup.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use api::{BackupStatus, StoredBackup};
use cluster_raft::backup::Backup;
use cluster_raft::backup::incremental::Base;
use cluster_raft::ports::{Clock, SystemClock};
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use transport::ClusterId;

use crate::gateway::Gateway;
use crate::object_storage::{BackupName, Bucket, Contents, Policy};

const POLL_EVERY: Duration = Duration::from_millis(250);
/// How often the bucket is listed while no backup is due, to notice that backups were deleted or access was lost.
const LIST_EVERY: Duration = Duration::from_secs(5 * 60);
/// The bounds of the delay between attempts while a backup is due, in milliseconds.
const RETRY_MS: (u64, u64) = (1_000, 60_000);
/// A backup that is dated further ahead was taken under a wrong clock, and must not postpone the next one.
const FUTURE_MS: u64 = 60_000;
const MISSED_MAX: usize = 100;
const FAILED_DELETIONS_MAX: usize = 5;

/// The scheduled backups of a node.
pub struct ScheduledBackups {
    policy: Policy,
    bucket: Bucket,
    started_ms: u64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    latest: Option<StoredBackup>,
    /// Since when the cluster has been known to have programs. Before that, a backup would be empty.
    has_data_since_ms: Option<u64>,
    error: Option<String>,
    /// Set once the bucket has shown that backups without a decision about encryption were taken before.
    warning: Option<String>,
    failures: u64,
    /// The last full backup that this process has taken, with its signatures.
    base: Option<Arc<Contents>>,
}

impl ScheduledBackups {
    /// Prepares the backups. An unreachable bucket does not keep a node from starting; it is reported as a problem.
    ///
    /// # Errors
    /// If an `AWS_*` variable is invalid.
    pub fn new(policy: Policy) -> anyhow::Result<Arc<ScheduledBackups>> {
        Ok(Arc::new(ScheduledBackups {
            // While an upload is retried, no error is reported and no newer backup starts.
            bucket: Bucket::with_patience(policy.to.clone(), 10 * retry_delay(&policy))?,
            policy,
            started_ms: SystemClock.unix_ms(),
            state: Mutex::default(),
        }))
    }

    /// Returns the status as of the last listing.
    #[must_use]
    pub fn status(&self) -> BackupStatus {
        let (missed, state) = (self.missed(MISSED_MAX), self.state.lock());
        BackupStatus {
            to: self.policy.to.to_string(),
            schedule: self.policy.schedule.text.clone(),
            latest: state.latest.clone(),
            missed: missed as u64,
            error: state.error.clone(),
        }
    }

    /// Returns the age of the newest backup, or the time since this node started if it knows none.
    #[must_use]
    pub fn age(&self) -> Duration {
        let at_ms = self
            .state
            .lock()
            .latest
            .as_ref()
            .map_or(self.started_ms, |latest| latest.at_ms);
        Duration::from_millis(SystemClock.unix_ms().saturating_sub(at_ms))
    }

    /// Returns why the last attempt failed, if it did.
    #[must_use]
    pub fn error(&self) -> Option<String> {
        self.state.lock().error.clone()
    }

    /// Returns a warning if the backups are not encrypted, and nobody has confirmed that.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        self.state.lock().warning.clone()
    }

    /// Returns the number of failed attempts.
    #[must_use]
    pub fn failures(&self) -> u64 {
        self.state.lock().failures
    }

    /// Counts the scheduled times without a backup, up to `most`. The first backup is due at once.
    fn missed(&self, most: usize) -> usize {
        let (state, now_ms) = (self.state.lock(), SystemClock.unix_ms());
        let (first, since_ms) = match (&state.latest, state.has_data_since_ms) {
            (Some(latest), _) => (0, latest.at_ms),
            (None, Some(since_ms)) => (1, since_ms),
            (None, None) => return 0,
        };
        let times = self.policy.schedule.after(since_ms).take(most - first);
        first + times.take_while(|at_ms| *at_ms <= now_ms).count()
    }

    async fn run(&self, gateway: &Gateway) {
        let mut attempted_at: Option<Instant> = None;
        loop {
            if !gateway.system().programs.is_empty() {
                self.state
                    .lock()
                    .has_data_since_ms
                    .get_or_insert_with(|| SystemClock.unix_ms());
            }
            let is_pending = self.missed(1) > 0 || self.error().is_some();
            let delay = if is_pending {
                retry_delay(&self.policy)
            } else {
                LIST_EVERY
            };
            if attempted_at.is_none_or(|at| at.elapsed() >= delay) {
                let error = self
                    .attempt(gateway)
                    .await
                    .err()
                    .map(|error| format!("{error:#}"));
                attempted_at = Some(Instant::now());
                let mut state = self.state.lock();
                if let Some(error) = &error {
                    tracing::error!(%error, "a scheduled backup failed; retrying");
                    state.failures += 1;
                }
                state.error = error;
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    /// Lists the bucket and, on the system leader, takes a backup if one is due and deletes the expired ones.
    async fn attempt(&self, gateway: &Gateway) -> anyhow::Result<()> {
        let Some(owner) = gateway.groups().cluster().map(owner) else {
            return Ok(());
        };
        let mut backups = self.list(&owner).await?;
        if !gateway.groups().leads_system() {
            return Ok(());
        }
        if self.policy.recipients.is_undecided() && self.warning().is_none() {
            let warning = self.bucket.check_undecided("backup_recipients").await?;
            self.state.lock().warning = Some(warning);
        }
        if self.missed(1) > 0 {
            self.take(gateway, self.next_contents(&backups)?).await?;
            backups = self.list(&owner).await?;
        }
        self.expire(expired(&backups, self.policy.keep)).await
    }

    /// Decides what the backup after these contains. An incremental one is always based on the newest full one.
    fn next_contents(&self, backups: &[StoredBackup]) -> anyhow::Result<Arc<Contents>> {
        if self.policy.full_every == 1 {
            return Ok(Arc::new(Contents::Full));
        }
        let known = self.state.lock().base.clone();
        if let Some(Contents::Incremental(base, _)) = known.as_deref()
            && let Some([full, later @ ..]) =
                backups.iter().rposition(is_full).map(|at| &backups[at..])
            && full.name == base.name
            && later.len() + 1 < self.policy.full_every
            && later.last().is_none_or(|last| last.bytes < full.bytes / 2)
            && let Some(known) = known.clone()
        {
            return Ok(known);
        }
        let file = tempfile::tempfile_in(&self.policy.directory);
        Ok(Arc::new(Contents::FullWithSignatures(
            file.context("cannot create a temporary file")?,
        )))
    }

    /// Deletes backups, oldest first. One that is locked must not keep the others, but a few failures end the attempt.
    async fn expire(&self, backups: Vec<&StoredBackup>) -> anyhow::Result<()> {
        let mut errors = Vec::new();
        for backup in backups {
            match self.bucket.delete(backup).await {
                Ok(()) => tracing::info!(
                    url = self.bucket.url(&backup.name),
                    "expired backup deleted"
                ),
                Err(error) => errors.push(error),
            }
            if errors.len() == FAILED_DELETIONS_MAX {
                break;
            }
        }
        errors.into_iter().next().map_or(Ok(()), Err)
    }

    /// Returns this cluster's scheduled backups, oldest first, and records the newest.
    async fn list(&self, owner: &str) -> anyhow::Result<Vec<StoredBackup>> {
        let mut backups = self.bucket.list().await?;
        let until_ms = SystemClock.unix_ms() + FUTURE_MS;
        backups.retain(|(name, _)| name.owner.as_deref() == Some(owner) && name.at_ms <= until_ms);
        let backups: Vec<StoredBackup> = backups.into_iter().map(|(_, stored)| stored).collect();
        self.state.lock().latest = backups.last().cloned();
        Ok(backups)
    }

    async fn take(&self, gateway: &Gateway, contents: Arc<Contents>) -> anyhow::Result<()> {
        let (groups, recipients) = (gateway.groups(), self.policy.recipients.clone());
        let backup = groups.begin_backup(env!("CARGO_PKG_VERSION")).await;
        let backup = backup
            .map_err(|error| anyhow::anyhow!("{}: {error}", cluster::codes::BACKUP_FAILED))?;
        let head = backup.head().clone();
        let name = BackupName {
            cluster: head.name.clone(),
            at_ms: head.unix_ms,
            owner: Some(owner(head.cluster)),
            is_incremental: matches!(*contents, Contents::Incremental(..)),
            is_encrypted: recipients.encrypts(),
        };
        let chunks = futures::stream::try_unfold(backup, |mut backup: Backup| async move {
            let bytes = backup.read().await.map_err(std::io::Error::other)?;
            Ok(bytes.map(|bytes| (bytes, backup)))
        });
        let name = name.to_string();
        let uploaded = Box::pin(self.bucket.upload(
            &name,
            chunks,
            (Arc::clone(&contents), recipients),
        ))
        .await;
        // False means that it has expired already.
        let _ = groups.release_backup(head.cut);
        let bytes = uploaded?.bytes;
        tracing::info!(
            url = self.bucket.url(&name),
            bytes,
            "scheduled backup complete"
        );
        if let Contents::FullWithSignatures(file) = &*contents {
            let base = Contents::Incremental(Base { name, head }, file.try_clone()?);
            self.state.lock().base = Some(Arc::new(base));
        }
        Ok(())
    }
}

fn is_full(backup: &StoredBackup) -> bool {
    BackupName::parse(&backup.name).is_some_and(|name| !name.is_incremental)
}

/// Returns the backups other than the newest `keep` and the full one that those need, oldest first. A full one follows
/// its incremental ones, so that an interruption leaves none of them without its base.
fn expired(backups: &[StoredBackup], keep: usize) -> Vec<&StoredBackup> {
    let (old, kept) = backups.split_at(backups.len().saturating_sub(keep));
    let needs_base = kept.first().is_some_and(|oldest| !is_full(oldest));
    let base = old.iter().rfind(|backup| needs_base && is_full(backup));
    let chains = old.chunk_by(|_, next| !is_full(next));
    let ordered = chains.flat_map(|chain| chain[1..].iter().chain(&chain[..1]));
    ordered
        .filter(|backup| base.is_none_or(|base| base.name != backup.name))
        .collect()
}

/// Returns a tenth of the time between two backups, within [`RETRY_MS`].
fn retry_delay(policy: &Policy) -> Duration {
    let mut times = policy.schedule.after(SystemClock.unix_ms());
    let period_ms = times
        .next()
        .zip(times.next())
        .map_or(u64::MAX, |(one, next)| next - one);
    Duration::from_millis((period_ms / 10).clamp(RETRY_MS.0, RETRY_MS.1))
}

/// Returns the part of a cluster's id that marks its backups.
fn owner(cluster: ClusterId) -> String {
    transport::hex(&cluster.0[..4])
}

/// Starts the task that takes the scheduled backups, if there are any.
pub fn run_backups(
    backups: Option<Arc<ScheduledBackups>>,
    gateway: &Arc<Gateway>,
) -> JoinHandle<()> {
    let gateway = Arc::clone(gateway);
    tokio::spawn(async move {
        if let Some(backups) = backups {
            backups.run(&gateway).await;
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_backup_outlives_the_incremental_ones_that_need_it() {
        let backups = Vec::from_iter((0..).zip("FiiFii".chars()).map(|(at_ms, kind)| {
            StoredBackup {
                name: BackupName {
                    cluster: "shop".to_owned(),
                    at_ms,
                    owner: None,
                    is_incremental: kind == 'i',
                    is_encrypted: false,
                }
                .to_string(),
                at_ms,
                bytes: 1,
            }
        }));
        let expired = |keep| Vec::from_iter(expired(&backups, keep).iter().map(|it| it.at_ms));
        assert_eq!(expired(1), [1, 2, 0, 4]);
        assert_eq!(expired(3), [1, 2, 0]);
        assert_eq!(expired(4), [1]);
        assert!(expired(5).is_empty() && expired(9).is_empty());
    }
}
