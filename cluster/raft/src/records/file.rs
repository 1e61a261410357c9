//! Reads, replaces and removes the small files of a node.

use std::io;

use crate::ports::disk::{Disk, Fill};

/// Replaces a file atomically. The change is durable once the directory is synced.
pub(crate) fn write(disk: &dyn Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
    let next = format!("next-{name}");
    remove(disk, &next)?;
    let file = disk.create(&next, bytes.len() as u64, Fill::Reserve)?;
    file.write_at(0, bytes)?;
    file.sync_data()?;
    disk.rename(&next, name)
}

pub(crate) fn remove(disk: &dyn Disk, name: &str) -> io::Result<()> {
    match disk.remove(name) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

pub(crate) fn read(disk: &dyn Disk, name: &str) -> io::Result<Vec<u8>> {
    let file = disk.open(name)?;
    let mut bytes = vec![0; file.length_bytes()? as usize];
    file.read_at(0, &mut bytes)?;
    Ok(bytes)
}
