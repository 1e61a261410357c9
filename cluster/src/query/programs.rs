//! Reads the programs installed in a shard, and decodes runs with them.

use bytes::Bytes;
use transport::Namespace;

use super::instances::InstanceView;
use crate::engine::script;
use crate::keys::{self, QueryError, decode};
use crate::message::ProgramId;
use crate::record::NameRecord;
use crate::store::StateRead;

/// Returns an encoded program.
pub fn installed_program(
    reader: &dyn StateRead,
    program: ProgramId,
) -> Result<Option<Bytes>, QueryError> {
    Ok(reader.get(&keys::program(program))?)
}

/// Returns a decoded program and its encoded size. Decoding is slow, so callers should cache the result.
pub fn decoded_program(
    reader: &dyn StateRead,
    program: ProgramId,
) -> Result<Option<(vm::Program, usize)>, QueryError> {
    let key = keys::program(program);
    let Some(bytes) = reader.get(&key)? else {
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
