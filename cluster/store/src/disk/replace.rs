//! Installs a raft snapshot: fills a new keyspace beside the old one, then points the group's metadata record to it.
//!
//! A crash leaves either the old or the new content. The next startup removes the unused keyspace.

use bytes::Bytes;
use cluster::store::{Pair, StoreError, check_pair};

use super::base::Base;
use super::catalog::{self, discard};
use super::damage::io_error;
use super::engine::Engine;
use super::group::Group;
use super::key;
use super::record::encode_index;
use super::table::{Separator, ingest};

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
    let filled = fill(engine, &base, index, pairs);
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

/// Writes ascending pairs directly to tables, which are durable when this returns. After an error, the caller
/// must discard the keyspace.
fn fill(
    engine: &Engine,
    base: &Base,
    index: u64,
    pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
) -> Result<(), StoreError> {
    let mut last: Option<Bytes> = None;
    let pairs = (0..).zip(pairs).map(|(count, pair)| {
        let (key, value) = pair?;
        check_pair(&key, Some(&value))?;
        match last.replace(key.clone()) {
            Some(last) if last >= key => Err(StoreError::Order { pairs: count }),
            _ => Ok((key, value)),
        }
    });
    let (mut separator, mut invalid) = (Separator::new(engine, base), None);
    let written = ingest(engine, base, |table| {
        table(key::INDEX, Some(&encode_index(index)))?;
        for (key, value) in pairs.map_while(|pair| pair.map_err(|error| invalid = Some(error)).ok())
        {
            separator.write(table, &key::stored(&key), Some(&value))?;
        }
        separator.flush(table)
    });
    separator.finish();
    invalid.map_or_else(
        || written.map_err(|error| io_error("write a snapshot", &error)),
        Err,
    )
}
