//! Tells damaged files from other read errors, and remembers which groups have them.
//!
//! Guarantees: an error that may be transient, such as a lack of file descriptors, never counts as damage. Rebuilding
//! a damaged group is left to raft.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use cluster::store::{GroupId, StoreError};
use fjall::LsmError;

/// The error number of a sector that the device cannot read.
const EIO: i32 = 5;

/// The groups whose files are damaged, each with the first reason. Clones share one list.
#[derive(Clone, Default)]
pub(super) struct DamagedGroups(Arc<Mutex<BTreeMap<GroupId, Arc<str>>>>);

impl DamagedGroups {
    fn reasons(&self) -> MutexGuard<'_, BTreeMap<GroupId, Arc<str>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the damage, and returns the error for the caller that found it.
    pub(super) fn record(&self, group: GroupId, reason: Arc<str>) -> StoreError {
        self.reasons().entry(group).or_insert_with(|| {
            tracing::error!(code = "E-store-corrupt", %group, %reason, "state files are damaged");
            Arc::clone(&reason)
        });
        StoreError::Corrupt { group, reason }
    }

    /// Converts the error of a read of `group`, and records it if it shows damage.
    pub(super) fn read_error(
        &self,
        group: GroupId,
        what: &'static str,
        error: &fjall::Error,
    ) -> StoreError {
        match is_damage(error) {
            true => self.record(
                group,
                format!("could not {what}: {}", describe(error)).into(),
            ),
            false => io_error(what, error),
        }
    }

    pub(super) fn reason(&self, group: GroupId) -> Option<Arc<str>> {
        self.reasons().get(&group).cloned()
    }

    pub(super) fn forget(&self, group: GroupId) {
        self.reasons().remove(&group);
    }
}

/// Converts an error that occurred while the whole folder was opened.
pub(super) fn open_error(what: &'static str, error: &fjall::Error) -> StoreError {
    match is_damage(error) {
        true => StoreError::Unreadable {
            reason: format!("could not {what}: {}", describe(error)).into(),
        },
        false => io_error(what, error),
    }
}

/// An error of fjall that leaves the store usable.
pub(super) fn io_error(what: &'static str, error: &fjall::Error) -> StoreError {
    StoreError::Io {
        what,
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
        fjall::Error::Locked => "another process has the folder open".to_owned(),
        fjall::Error::Poisoned => "an earlier write of the engine failed".to_owned(),
        other => format!("{other:?}"),
    }
}

/// An unknown format version is not damage: a newer release may have written the files.
fn is_damage(error: &fjall::Error) -> bool {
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
