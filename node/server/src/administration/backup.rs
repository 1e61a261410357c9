//! Starts, resumes and releases cluster backups. `cluster_raft::backup` captures the state and encodes the file.

use cluster::codes;
use cluster::outcome::Rejection;
use cluster_raft::backup::Backup;
use vm::Semantics;

use super::Administration;
use crate::gateway::GatewayError;

/// The suggested retry delay, long enough for a leader election.
const RETRY_AFTER_MS: u64 = 1_000;

/// A backup whose state has been captured.
pub struct StartedBackup {
    /// The reader of its file.
    pub backup: Backup,
    /// Whether it has credentials that the client has not asked for.
    pub is_undecided: bool,
}

impl Administration {
    /// Captures a consistent state (a cut) of all shards and returns a reader for the backup file.
    /// `accepts_credentials` confirms that the client encrypts it, or that its operator has waived that.
    ///
    /// # Errors
    /// `E-backup-failed` if a shard has no leader or the cluster kept changing during the capture.
    /// `E-backup-key` if the cluster holds credentials that the client does not accept.
    pub async fn backup(&self, accepts_credentials: bool) -> Result<StartedBackup, GatewayError> {
        self.check_credentials(accepts_credentials)?;
        let started = self
            .gateway
            .groups()
            .begin_backup(env!("CARGO_PKG_VERSION"))
            .await;
        let backup = started.map_err(|error| {
            GatewayError::Refused(Rejection {
                code: codes::BACKUP_FAILED.to_owned(),
                message: error.to_string(),
                retry_after_ms: Some(RETRY_AFTER_MS),
            })
        })?;
        // The first credential may have arrived during the capture.
        let checked = self.check_credentials(accepts_credentials);
        let is_undecided = checked.inspect_err(|_| drop(self.release_backup(backup.head().cut)))?;
        Ok(StartedBackup {
            backup,
            is_undecided,
        })
    }

    /// Returns whether a backup continues although the client has not accepted its credentials.
    fn check_credentials(&self, is_accepted: bool) -> Result<bool, GatewayError> {
        let system = self.gateway.system();
        let is_undecided = system.holds_credentials && !is_accepted;
        // An older cluster may have backup scripts, which an upgrade must not stop.
        if is_undecided
            && system
                .founding_semantics
                .is_some_and(Semantics::encrypts_credentials)
        {
            let reason = "the cluster holds credentials, such as a readable secret or an OAuth token, and this backup would \
                          have them in plain text";
            return Err(GatewayError::Refused(Rejection::new(
                codes::BACKUP_KEY,
                reason,
            )));
        }
        Ok(is_undecided)
    }

    /// Releases the state that this node retains for a backup.
    ///
    /// # Errors
    /// `E-backup-gone` if the backup is not retained.
    pub fn release_backup(&self, cut: u64) -> Result<(), GatewayError> {
        if self.gateway.groups().release_backup(cut) {
            Ok(())
        } else {
            Err(gone(format!("backup {cut} is not retained on this node")))
        }
    }

    /// Resumes an interrupted download of a backup that this node started, at byte offset `from`.
    ///
    /// # Errors
    /// `E-backup-gone` if the backup is no longer retained or `from` is not the start of a part.
    pub fn resume_backup(&self, cut: u64, from: u64) -> Result<Backup, GatewayError> {
        let resumed = self.gateway.groups().resume_backup(cut, from);
        resumed.map_err(|error| gone(error.to_string()))
    }
}

fn gone(reason: String) -> GatewayError {
    GatewayError::Refused(Rejection::new(codes::BACKUP_GONE, reason))
}
