//! Stores the programs of a group once, as compressed chunks.
//!
//! The content determines where chunks end, so the versions of a script share the chunks of their packages' sources.
//! The state hash covers none of this: an id is the hash of its program, and replicas may cut and compress differently.

use std::collections::BTreeSet;

use bytes::Bytes;
use fastcdc::v2020::FastCDC;
use serde::{Deserialize, Serialize};

use crate::keys::{self, QueryError, decode};
use crate::message::ProgramId;
use crate::store::{Pair, StateRead, StateStore, prefix_end, successor};

const MANIFESTS: [u8; 2] = [keys::SHARED_PROGRAMS, 0];
const CHUNKS: [u8; 2] = [keys::SHARED_PROGRAMS, 1];
/// The minimum, average and maximum size of a chunk in bytes.
const CHUNK_BYTES: [u32; 3] = [4 << 10, 16 << 10, 64 << 10];
const PAGE_ROWS: usize = 64;

type ChunkId = [u8; 32];

#[derive(Serialize, Deserialize)]
struct Manifest {
    /// The version of the system state at the program's latest installation.
    version: u64,
    chunks: Vec<ChunkId>,
}

fn key(family: [u8; 2], hash: &[u8; 32]) -> Vec<u8> {
    [&family[..], hash].concat()
}

fn manifest(store: &dyn StateRead, id: ProgramId) -> Result<Option<Manifest>, QueryError> {
    let key = key(MANIFESTS, &id.0);
    let bytes = store.get_shared(&key)?;
    bytes.map(|bytes| decode(&key, &bytes)).transpose()
}

/// Returns the version with which a program was stored, unless only its shard has a copy.
pub(crate) fn version(store: &dyn StateRead, id: ProgramId) -> Result<Option<u64>, QueryError> {
    Ok(manifest(store, id)?.map(|manifest| manifest.version))
}

/// Returns an encoded program. Before semantics version 5, each shard stored its own copy.
pub(crate) fn read(store: &dyn StateRead, id: ProgramId) -> Result<Option<Bytes>, QueryError> {
    let Some(manifest) = manifest(store, id)? else {
        return Ok(store.get(&keys::program(id))?);
    };
    let mut program = Vec::new();
    for chunk in &manifest.chunks {
        let key = key(CHUNKS, chunk);
        let stored = store.get_shared(&key)?.unwrap_or_default();
        let bytes = lz4_flex::decompress_size_prepended(&stored);
        program.extend(bytes.map_err(|error| QueryError::Corrupt {
            key,
            reason: error.to_string(),
        })?);
    }
    Ok(Some(program.into()))
}

/// Stores a program. `store` must be that of the group's first shard.
pub(crate) fn write(
    store: &mut dyn StateStore,
    id: ProgramId,
    program: &[u8],
    version: u64,
) -> Result<(), QueryError> {
    let mut manifest = manifest(store, id)?.unwrap_or(Manifest {
        version,
        chunks: Vec::new(),
    });
    manifest.version = manifest.version.max(version);
    if manifest.chunks.is_empty() {
        let [min, average, max] = CHUNK_BYTES;
        for chunk in FastCDC::new(program, min, average, max) {
            let bytes = &program[chunk.offset..][..chunk.length];
            let hash = *blake3::hash(bytes).as_bytes();
            let key = key(CHUNKS, &hash);
            if store.get(&key)?.is_none() {
                store.put(&key, lz4_flex::compress_prepend_size(bytes).into());
            }
            manifest.chunks.push(hash);
        }
    }
    store.put(&key(MANIFESTS, &id.0), keys::encode_record(&manifest));
    Ok(())
}

/// Removes programs that have not been installed after `version`, and the chunks that only they use.
pub(crate) fn remove(
    store: &mut dyn StateStore,
    ids: &[ProgramId],
    version: u64,
) -> Result<(), QueryError> {
    let mut unused = BTreeSet::new();
    for id in ids {
        if let Some(manifest) = manifest(store, *id)?.filter(|it| it.version <= version) {
            store.delete(&key(MANIFESTS, &id.0));
            unused.extend(manifest.chunks);
        }
    }
    each(store, &MANIFESTS, |_, (key, bytes)| {
        for chunk in decode::<Manifest>(&key, &bytes)?.chunks {
            unused.remove(&chunk);
        }
        Ok(())
    })?;
    for chunk in &unused {
        store.delete(&key(CHUNKS, chunk));
    }
    Ok(())
}

/// Copies all programs to the first shard of another group.
pub(crate) fn copy(from: &mut dyn StateStore, to: &mut dyn StateStore) -> Result<(), QueryError> {
    each(from, &[keys::SHARED_PROGRAMS], |_, (key, bytes)| {
        to.put(&key, bytes);
        Ok(())
    })
}

/// Like [`copy`], from a shard that is no longer the first of a group.
pub(crate) fn transfer(
    from: &mut dyn StateStore,
    to: &mut dyn StateStore,
) -> Result<(), QueryError> {
    each(from, &[keys::SHARED_PROGRAMS], |from, (key, bytes)| {
        from.delete(&key);
        to.put(&key, bytes);
        Ok(())
    })
}

fn each(
    store: &mut dyn StateStore,
    prefix: &[u8],
    mut visit: impl FnMut(&mut dyn StateStore, Pair) -> Result<(), QueryError>,
) -> Result<(), QueryError> {
    let (mut from, until) = (prefix.to_vec(), prefix_end(prefix));
    loop {
        let page = store.scan(&from, until.as_deref(), PAGE_ROWS)?;
        let Some((last, _)) = page.last() else {
            return Ok(());
        };
        from = successor(last);
        page.into_iter().try_for_each(|pair| visit(store, pair))?;
    }
}
