//! Reads the programs installed in a shard, and decodes runs with them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use transport::Namespace;

use super::instances::InstanceView;
use crate::engine::script;
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::ProgramId;
use crate::program::storage;
use crate::record::NameRecord;
use crate::store::{StateRead, successor};

/// Returns an encoded program.
pub fn installed_program(
    reader: &dyn StateRead,
    program: ProgramId,
) -> Result<Option<Bytes>, QueryError> {
    storage::read(reader, program)
}

/// Returns the version of the system state with which the shard's group has stored a program, if it has.
pub fn shared_program_version(
    reader: &dyn StateRead,
    program: ProgramId,
) -> Result<Option<u64>, QueryError> {
    storage::version(reader, program)
}

/// Returns the last `count` different programs of every name that was ever deployed.
pub fn recent_programs(
    reader: &dyn StateRead,
    count: usize,
) -> Result<BTreeSet<ProgramId>, QueryError> {
    let mut recent = BTreeMap::<Bytes, BTreeSet<ProgramId>>::new();
    let mut until = Bytes::from_static(&[keys::SERVING_SINCE + 1]);
    loop {
        let page = reader.scan_back(&[keys::SERVING_SINCE], Some(&until), PAGE_ROWS_MAX)?;
        if page.is_empty() {
            return Ok(recent.into_values().flatten().collect());
        }
        for (key, bytes) in page {
            let name = key.slice(..key.len().saturating_sub(size_of::<u64>()));
            let programs = recent.entry(name).or_default();
            if programs.len() < count {
                programs.extend(decode::<Option<ProgramId>>(&key, &bytes)?);
            }
            until = key;
        }
    }
}

/// Passes a page of the records that can refer to a program to `visit`, and returns where the next page starts. A
/// record that refers to a program contains the bytes of its id.
pub fn scan_program_users(
    reader: &dyn StateRead,
    from: &[u8],
    mut visit: impl FnMut(&[u8]),
) -> Result<Option<Vec<u8>>, QueryError> {
    let page = super::page(reader, from, None, PAGE_ROWS_MAX)?;
    for (key, value) in &page {
        match key.first() {
            Some(&family @ (keys::PROGRAM | keys::SHARED_PROGRAMS | keys::SERVING_SINCE)) => {
                return Ok(Some(vec![family + 1]));
            }
            _ => visit(value),
        }
    }
    Ok(page.last().map(|(key, _)| successor(key)))
}

/// Returns a decoded program and its encoded size. Decoding is slow, so callers should cache the result.
pub fn decoded_program(
    reader: &dyn StateRead,
    program: ProgramId,
) -> Result<Option<(vm::Program, usize)>, QueryError> {
    let key = keys::program(program);
    let Some(bytes) = installed_program(reader, program)? else {
        return Ok(None);
    };
    match script::decode(&bytes) {
        Ok(program) => Ok(Some((program, bytes.len()))),
        Err(reason) => Err(QueryError::Corrupt { key, reason }),
    }
}

/// Decodes the run of an instance of `program`, or returns `None` if it has no snapshot.
///
/// # Errors
///
/// Fails if the snapshot does not match the program.
pub fn run(
    program: &vm::Program,
    instance: &InstanceView,
) -> Result<Option<vm::Worker>, QueryError> {
    let run = instance.snapshot.as_ref();
    let run = run.map(|snapshot| script::run(program, snapshot));
    run.transpose().map_err(|reason| QueryError::Corrupt {
        key: keys::instance(&instance.address),
        reason,
    })
}

/// Returns the values of the instance's open `withState` blocks, outermost first. Empty if it has no snapshot.
///
/// # Errors
///
/// Fails if the snapshot does not match the program.
pub fn open_states(
    program: &vm::Program,
    instance: &InstanceView,
) -> Result<Vec<vm::Data>, QueryError> {
    let run = run(program, instance)?;
    Ok(run.map_or_else(Vec::new, |run| run.open_states()))
}

/// Returns the result of a reactive function in the form shown to users. Returns `None` for other instances, and before
/// the first turn.
///
/// # Errors
///
/// Fails if the snapshot does not match the program.
pub fn shown_result(
    program: &vm::Program,
    instance: &InstanceView,
) -> Result<Option<vm::Data>, QueryError> {
    let run = run(program, instance)?;
    Ok(run.and_then(|run| run.reactive_result()))
}

/// Returns the program that serves a name in this shard.
pub fn active_program(
    reader: &dyn StateRead,
    namespace: &Namespace,
    name: &str,
) -> Result<Option<ProgramId>, QueryError> {
    let key = keys::name(namespace, name);
    match reader.get(&key)? {
        Some(bytes) => {
            let (_, _, record): (Namespace, String, NameRecord) = decode(&key, &bytes)?;
            Ok(record.program)
        }
        None => Ok(None),
    }
}
