//! Installs a raft snapshot: fills a new keyspace beside the old one, then points the group's metadata record to it.
//!
//! A crash leaves either the old or the new content. The next startup removes the unused keyspace.

use bytes::Bytes;
use cluster::store::{Pair, StoreError, check_pair};
use fjall::Keyspace;

use super::catalog::{self, discard};
use super::damage::io_error;
use super::engine::Engine;
use super::group::Group;
use super::key;
use super::record::encode_index;

/// Replaces the content of `group` with `pairs` as of `index`.
pub(super) fn replace(
    engine: &Engine,
    group: &Group,
    index: u64,
    pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
) -> Result<(), StoreError> {
    drop(group.read()?);
    engine.check()?;
    let (base, record) = catalog::create(engine, group)?;
    // Filling takes long, so it holds no lock. The group may be closed meanwhile, which is checked afterwards.
    let filled = fill(&base, index, pairs);
    let _writing = group.writing.lock();
    if let Err(error) = filled.and_then(|()| group.read().map(drop)) {
        discard(engine, base);
        return Err(error);
    }
    let changes = [(group.id, Some(&record))];
    catalog::update(engine, "switch to a snapshot", &changes, || {
        group.switch(base, record.clone(), index);
        group.damaged.clear(group.id);
    })
}

/// Writes ascending pairs directly to tables, which are durable when this returns.
fn fill(
    base: &Keyspace,
    index: u64,
    pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
) -> Result<(), StoreError> {
    let failed = |error| io_error("write a snapshot", &error);
    let mut tables = base.start_ingestion().map_err(failed)?;
    tables
        .write(key::INDEX, &encode_index(index)[..])
        .map_err(failed)?;
    let mut last: Option<Bytes> = None;
    for (count, pair) in pairs.enumerate() {
        let (key, value) = pair?;
        check_pair(&key, Some(&value))?;
        if last.as_ref().is_some_and(|last| *last >= key) {
            return Err(StoreError::Order {
                pairs: count as u64,
            });
        }
        tables
            .write(&*key::stored(&key), &value[..])
            .map_err(failed)?;
        last = Some(key);
    }
    tables.finish().map_err(failed)
}
