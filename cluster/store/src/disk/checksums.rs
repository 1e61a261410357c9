//! Verifies tables and value files against the checksums recorded when they were written.
//!
//! Reads the files directly, so that the block cache neither hides damage nor gets evicted.

use std::fs::File;
use std::io::{self, Read};
use std::ops::ControlFlow;
use std::path::Path;

use fjall::AbstractTree;
use xxhash_rust::xxh3::Xxh3;

use super::base::Base;
use super::damage::is_io_damage;

pub(super) const CHUNK_BYTES: usize = 256 << 10;

/// Returns a description of the first damaged file, if any. `pace` runs after each chunk to throttle or abort.
pub(super) fn find_damage(
    keyspace: &Base,
    mut pace: impl FnMut() -> ControlFlow<()>,
) -> Option<String> {
    // Holding fjall's current version (its list of tables) keeps the files on disk even if a compaction replaces them.
    let version = keyspace.tree.current_version();
    for table in version.iter_tables() {
        let path = table.path.display();
        match checksum(&table.path, &mut pace) {
            Ok(None) => return None,
            Ok(Some(found)) if found == table.checksum().into_u128() => {}
            Ok(Some(_)) => return Some(format!("the checksum of `{path}` does not match")),
            Err(error) if is_io_damage(&error) => {
                return Some(format!("cannot read `{path}`: {error}"));
            }
            Err(error) => tracing::warn!(%path, %error, "cannot verify a state file"),
        }
    }
    drop(version);
    let values = &keyspace.values;
    for id in values.ids() {
        let verified = (values.file(id)).and_then(|file| file.verify(CHUNK_BYTES, &mut pace));
        let path = values.path(id);
        let path = path.display();
        match verified {
            Ok(ControlFlow::Break(())) => return None,
            Ok(ControlFlow::Continue(())) => {}
            // The reclaimer has deleted it meanwhile.
            Err(_) if !values.ids().contains(&id) => {}
            Err(error) if is_io_damage(&error) => {
                return Some(format!("cannot read `{path}`: {error}"));
            }
            Err(error) => tracing::warn!(%path, %error, "cannot verify a state file"),
        }
    }
    None
}

/// Returns the checksum of a file, or `None` if `pace` aborted the check.
fn checksum(path: &Path, pace: &mut impl FnMut() -> ControlFlow<()>) -> io::Result<Option<u128>> {
    let mut file = File::open(path)?;
    let (mut hasher, mut chunk) = (Xxh3::new(), Vec::new());
    loop {
        chunk.clear();
        let mut next = (&mut file).take(CHUNK_BYTES as u64);
        let bytes = next.read_to_end(&mut chunk)?;
        hasher.update(&chunk);
        if bytes < CHUNK_BYTES {
            return Ok(Some(hasher.digest128()));
        }
        if pace().is_break() {
            return Ok(None);
        }
    }
}
