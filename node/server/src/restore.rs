//! Restores a backup into a data directory.
//!
//! Only an empty directory is written to. A marker file identifies an unfinished restore: nodes refuse to start on it,
//! and the next restore starts over.

use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail};
use api::ListedErasure;
use cluster::engine::script::ScriptEngine;
use cluster::record::{AddressHash, ErasureRecord, ErasureScope};
use cluster::store::Cipher;
use cluster_raft::backup::{NewCluster, RestorePorts, Restored, restore as take_apart};
use cluster_raft::limits::LogLimits;
use cluster_raft::ports::disk::FileDisk;
use cluster_raft::ports::{SystemClock, SystemEntropy};
use cluster_raft::types::NodeInfo;
use cluster_store::{DiskSettings, DiskStores};
use transport::ShardId;

use crate::config::Config;
use crate::data_directory::{LOCK, SUBDIRECTORIES, lock, subdirectory};
use crate::data_key::NodeKey;

/// The marker file of an unfinished restore.
const MARK: &str = "restoring";
/// The directory that a new ext4 volume contains.
const LOST_AND_FOUND: &str = "lost+found";

/// The choices of the operator who restores a backup.
#[derive(Debug)]
pub struct RestoreOptions {
    /// The name of the new cluster, if not that in the backup.
    pub cluster: Option<String>,
    /// The number of groups, if not 1.
    pub groups: Option<u32>,
    /// Whether the cluster starts paused.
    pub is_paused: bool,
    /// The exported erasures of the old cluster.
    pub erasures: Vec<ListedErasure>,
}

/// Returns whether a directory contains the data of a node, as opposed to nothing or an unfinished restore.
#[must_use]
pub fn holds_node(data: &Path) -> bool {
    let has_identity =
        std::fs::read_dir(data.join("identity")).is_ok_and(|mut files| files.next().is_some());
    has_identity && !data.join(MARK).exists()
}

/// Rejects a data directory with an unfinished restore.
///
/// # Errors
/// `E-restore-unfinished`.
pub fn check_finished(data: &Path) -> anyhow::Result<()> {
    if data.join(MARK).exists() {
        bail!(
            "E-restore-unfinished: the restore into `{}` did not finish; run it again, or remove the directory",
            data.display()
        );
    }
    Ok(())
}

/// Restores a backup as the data directory of a new cluster's first node.
///
/// # Errors
/// If the directory is not empty (`E-restore-folder`), in use or not writable, the cluster name is invalid, or the
/// backup is inconsistent.
pub async fn restore(
    from: impl Read,
    data: &Path,
    options: RestoreOptions,
    progress: impl FnMut(u64),
) -> anyhow::Result<Restored> {
    if let Some(cluster) = &options.cluster {
        let cluster = cluster.clone();
        let settings = Config::default();
        Config {
            cluster,
            ..settings
        }
        .check()?;
    }
    let erasures = options.erasures.iter().map(erasure_of);
    let erasures = erasures.collect::<anyhow::Result<_>>()?;
    check_empty(data)?;
    let _lock = lock(data)?;
    mark(data)?;
    // The node protects the new key with its storage key when it starts.
    let cipher = Cipher::new(NodeKey::open(data, None)?);
    let ports = RestorePorts {
        cipher: cipher.clone(),
        identity_disk: Arc::new(FileDisk::open(&subdirectory(data, "identity")?)?),
        log_disk: Arc::new(FileDisk::open(&subdirectory(data, "log")?)?),
        stores: Arc::new(DiskStores::open(
            &subdirectory(data, "state")?,
            DiskSettings {
                cipher,
                ..DiskSettings::default()
            },
        )?),
        engine: Arc::new(ScriptEngine),
        entropy: Arc::new(SystemEntropy),
        clock: Arc::new(SystemClock),
    };
    let new = NewCluster {
        name: options.cluster,
        groups: options.groups,
        is_paused: options.is_paused,
        erasures,
        info: NodeInfo {
            name: Config::default().name,
            http: String::new(),
        },
        log_limits: LogLimits::default(),
    };
    let restored = take_apart(from, new, ports, progress).await?;
    unmark(data)?;
    Ok(restored)
}

fn erasure_of(listed: &ListedErasure) -> anyhow::Result<(ShardId, ErasureRecord)> {
    let hash = u128::from_str_radix(&listed.hash, 16).ok();
    let Some(hash) = hash.filter(|_| listed.hash.len() == 32) else {
        bail!(
            "the list of erasures has the invalid hash `{}`; export it again with `troupe cluster erasures`",
            listed.hash
        );
    };
    let record = ErasureRecord {
        instance: AddressHash(hash.to_be_bytes()),
        at_ms: listed.at_ms,
        scope: if listed.history_only {
            ErasureScope::History
        } else {
            ErasureScope::Instance
        },
    };
    Ok((ShardId(listed.shard), record))
}

/// Rejects a directory that contains anything other than an unfinished restore.
///
/// # Errors
/// `E-restore-folder`.
pub fn check_empty(data: &Path) -> anyhow::Result<()> {
    let entries = match std::fs::read_dir(data) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => {
            return Err(error).with_context(|| format!("cannot read `{}`", data.display()));
        }
    };
    let names: Vec<_> = entries
        .map(|entry| Ok(entry?.file_name()))
        .collect::<std::io::Result<_>>()?;
    let is_ours = names.iter().any(|name| name == MARK);
    match names
        .iter()
        .find(|name| *name != LOCK && *name != LOST_AND_FOUND)
    {
        Some(_) if is_ours => Ok(()),
        Some(name) => bail!(
            "E-restore-folder: `{}` is not empty (it contains `{}`); restore into an empty directory",
            data.display(),
            name.to_string_lossy()
        ),
        None => Ok(()),
    }
}

/// Writes the marker and removes the remains of an earlier restore.
fn mark(data: &Path) -> anyhow::Result<()> {
    let path = data.join(MARK);
    File::create(&path)
        .and_then(|file| file.sync_all())
        .and_then(|()| File::open(data)?.sync_all())
        .with_context(|| format!("cannot write `{}`", path.display()))?;
    for name in SUBDIRECTORIES {
        match std::fs::remove_dir_all(data.join(name)) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(error).with_context(|| format!("cannot remove `{name}`"));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Removes the marker once everything else is on disk.
fn unmark(data: &Path) -> anyhow::Result<()> {
    File::open(data)?.sync_all()?;
    std::fs::remove_file(data.join(MARK))?;
    Ok(File::open(data)?.sync_all()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_empty_directory_or_an_unfinished_restore_is_written_to() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        check_empty(&data).unwrap();
        drop(lock(&data).unwrap());
        std::fs::create_dir(data.join(LOST_AND_FOUND)).unwrap();
        check_empty(&data).unwrap();
        std::fs::create_dir(data.join("log")).unwrap();
        let refused = check_empty(&data).unwrap_err().to_string();
        assert!(refused.starts_with("E-restore-folder: "), "{refused}");
        mark(&data).unwrap();
        assert!(!data.join("log").exists());
        check_empty(&data).unwrap();
        let refused = check_finished(&data).unwrap_err().to_string();
        assert!(refused.starts_with("E-restore-unfinished: "), "{refused}");
        unmark(&data).unwrap();
        check_finished(&data).unwrap();
    }
}
