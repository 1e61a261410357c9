//! The layout and the lock of a node's data directory.

use std::fs::{DirBuilder, File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};

pub(crate) const LOCK: &str = "lock";
/// A node that has just been killed keeps its lock until the kernel has freed its memory.
const LOCK_WAIT: Duration = Duration::from_secs(1);

/// The subdirectories of the data directory that a restore replaces.
pub(crate) const SUBDIRECTORIES: [&str; 4] = ["identity", "log", "received", "state"];

/// Creates the data directory if needed, and locks it until the file is dropped.
pub(crate) fn lock(data: &Path) -> anyhow::Result<File> {
    make_private(data)
        .with_context(|| format!("cannot create the data directory `{}`", data.display()))?;
    let path = data.join(LOCK);
    let file = File::create(&path).with_context(|| format!("cannot write `{}`", path.display()))?;
    let started = Instant::now();
    let locked = loop {
        match file.try_lock() {
            Err(TryLockError::WouldBlock) if started.elapsed() < LOCK_WAIT => {
                std::thread::sleep(LOCK_WAIT / 20);
            }
            result => break result,
        }
    };
    match locked {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => bail!(
            "the data directory `{}` is in use by another node; give each node its own --data",
            data.display()
        ),
        Err(TryLockError::Error(error)) => {
            Err(error).with_context(|| format!("cannot lock `{}`", path.display()))
        }
    }
}

/// Creates the directory if it is missing. It holds all messages and state, so only its owner gets access.
fn make_private(data: &Path) -> std::io::Result<()> {
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(data)
}

/// Returns a subdirectory of the data directory, creating it if it is missing.
pub(crate) fn subdirectory(data: &Path, name: &str) -> anyhow::Result<PathBuf> {
    let path = data.join(name);
    std::fs::create_dir_all(&path)
        .with_context(|| format!("cannot create `{}`", path.display()))?;
    Ok(path)
}
