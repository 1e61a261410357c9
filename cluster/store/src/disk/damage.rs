//! Distinguishes file corruption from other read errors, and tracks the damaged groups for raft to rebuild.
//!
//! A possibly transient error, such as running out of file descriptors, never counts as damage.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::Arc;

use cluster::store::{GroupId, StoreError};
use fjall::LsmError;
use parking_lot::Mutex;

/// The `errno` of an unreadable sector.
const EIO: i32 = 5;

/// The raft groups with damaged files, each with the first error found. Clones share the list.
#[derive(Clone, Default)]
pub(super) struct DamagedGroups(Arc<Mutex<BTreeMap<GroupId, Arc<str>>>>);

impl DamagedGroups {
    /// Records the damage and returns the error for the caller.
    pub(super) fn record(&self, group: GroupId, reason: Arc<str>) -> StoreError {
        self.0.lock().entry(group).or_insert_with(|| {
            tracing::error!(code = "E-store-corrupt", %group, %reason, "state files are damaged");
            Arc::clone(&reason)
        });
        StoreError::Corrupt { group, reason }
    }

    /// Converts a read error of `group`, and records it if it indicates damage.
    pub(super) fn read_error(
        &self,
        group: GroupId,
        action: &'static str,
        error: &fjall::Error,
    ) -> StoreError {
        if is_damage(error) {
            self.record(
                group,
                format!("could not {action}: {}", describe(error)).into(),
            )
        } else {
            io_error(action, error)
        }
    }

    pub(super) fn reason(&self, group: GroupId) -> Option<Arc<str>> {
        self.0.lock().get(&group).cloned()
    }

    pub(super) fn clear(&self, group: GroupId) {
        self.0.lock().remove(&group);
    }
}

/// Converts an error that occurred while opening the database.
pub(super) fn open_error(action: &'static str, error: &fjall::Error) -> StoreError {
    if is_damage(error) {
        StoreError::Unreadable {
            reason: format!("could not {action}: {}", describe(error)).into(),
        }
    } else {
        io_error(action, error)
    }
}

/// Converts a fjall error that leaves the store usable.
pub(super) fn io_error(operation: &'static str, error: &fjall::Error) -> StoreError {
    StoreError::Io {
        operation,
        reason: describe(error).into(),
    }
}

pub(super) fn describe(error: &fjall::Error) -> String {
    match error {
        fjall::Error::Io(error) => error.to_string(),
        fjall::Error::Storage(LsmError::ChecksumMismatch { .. }) => {
            "a checksum does not match".to_owned()
        }
        fjall::Error::Storage(error) => error.to_string(),
        fjall::Error::Locked => "another process has the directory open".to_owned(),
        fjall::Error::Poisoned => "an earlier write of the storage engine failed".to_owned(),
        other => format!("{other:?}"),
    }
}

/// Returns whether `error` means corrupt files. An unknown format version does not: a newer release may use it.
pub(super) fn is_damage(error: &fjall::Error) -> bool {
    use fjall::Error;
    match error {
        Error::Io(error) | Error::Storage(LsmError::Io(error)) => is_io_damage(error),
        Error::Storage(LsmError::InvalidVersion(_)) => false,
        Error::Storage(_)
        | Error::JournalRecovery(_)
        | Error::Decompress(_)
        | Error::InvalidTrailer
        | Error::InvalidTag(_)
        | Error::Unrecoverable => true,
        _ => false,
    }
}

pub(super) fn is_io_damage(error: &std::io::Error) -> bool {
    let is_malformed = matches!(
        error.kind(),
        ErrorKind::UnexpectedEof
            | ErrorKind::InvalidData
            | ErrorKind::InvalidInput
            | ErrorKind::NotFound
    );
    is_malformed || error.raw_os_error() == Some(EIO)
}
