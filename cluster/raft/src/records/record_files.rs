//! Stores a record in a small file, with a version and a checksum.

use std::io;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::file;
use crate::ports::disk::Disk;
use crate::rpc::encoding;

/// Replaces a file atomically. The change is durable once the directory is synced.
pub(crate) fn write<T: Serialize>(disk: &dyn Disk, name: &str, record: &T) -> io::Result<()> {
    let record = encoding::encode(record);
    file::write(
        disk,
        name,
        &[&record[..], &crc32fast::hash(&record).to_le_bytes()].concat(),
    )
}

/// Returns `None` if there is no file.
pub(crate) fn read<T: DeserializeOwned>(disk: &dyn Disk, name: &str) -> io::Result<Option<T>> {
    let bytes = match file::read(disk, name) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        other => other?,
    };
    let parts = bytes.split_last_chunk::<4>();
    let intact = parts.filter(|(record, sum)| crc32fast::hash(record).to_le_bytes() == **sum);
    let decoded = intact.and_then(|(record, _)| encoding::decode(record).ok());
    decoded
        .map(Some)
        .ok_or_else(|| io::Error::other(format!("the file `{name}` is damaged")))
}
