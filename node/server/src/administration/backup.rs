//! Starts, resumes and releases cluster backups. `cluster_raft::backup` captures the state and encodes the file.

use cluster::codes;
use cluster::outcome::Rejection;
use cluster_raft::backup::Backup;

use super::Administration;
use crate::gateway::GatewayError;

/// The suggested retry delay, long enough for a leader election.
const RETRY_AFTER_MS: u64 = 1_000;

impl Administration {
    /// Captures a consistent state (a cut) of all shards and returns a reader for the backup file.
    ///
    /// # Errors
    /// `E-backup-failed` if a shard has no leader or the cluster kept changing during the capture.
    pub async fn backup(&self) -> Result<Backup, GatewayError> {
        let started = self
            .gateway
            .groups()
            .begin_backup(env!("CARGO_PKG_VERSION"))
            .await;
        started.map_err(|error| {
            GatewayError::Refused(Rejection {
                code: codes::BACKUP_FAILED.to_owned(),
                message: error.to_string(),
                retry_after_ms: Some(RETRY_AFTER_MS),
            })
        })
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
