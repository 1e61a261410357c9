//! Verifies a program before the system group or a shard stores it.

pub(crate) mod storage;
pub(crate) mod stored;

use std::collections::BTreeMap;

use crate::codes;
use crate::engine::script;
use crate::entries::outcome::Rejection;
use crate::message::ProgramId;
use stored::check_semantics;
use vm::Semantics;
use vm::options::Subscription;

/// The metadata that the system group stores for a program.
pub(crate) struct Inspected {
    /// Its hash.
    pub id: ProgramId,
    /// The names of the workers that it exports.
    pub workers: Vec<String>,
    /// The bus subscriptions of the exported workers.
    pub subscriptions: Vec<(String, Subscription)>,
    /// The later names of the exported workers that were renamed.
    pub later_names: BTreeMap<String, Vec<String>>,
}

/// Rejects a command tree that a node of an earlier release would take for a workflow or an actor.
pub(crate) fn check_mixed(is_mixed: bool, semantics: Semantics) -> Result<(), Rejection> {
    if !is_mixed || semantics.runs_mixed_programs() {
        return Ok(());
    }
    let message = format!(
        "a command tree in a script with workflows, actors or standard JavaScript needs semantics version 8, but \
         version {semantics} is active; finish the upgrade of all nodes and deploy again"
    );
    Err(Rejection::new(codes::SEMANTICS, message))
}

/// Rejects the options that nodes of an earlier release cannot decode.
fn check_timeout_options(program: &vm::Program, semantics: Semantics) -> Result<(), Rejection> {
    if semantics.has_timeout_options()
        || program
            .workers()
            .all(|worker| worker.timeout_options().is_none() && worker.budget().is_none())
    {
        return Ok(());
    }
    Err(Rejection::new(
        codes::SEMANTICS,
        format!(
            "the options `budget`, `onIdle` and `onChildTimeout` need semantics version 5, but version {semantics} is active; \
             finish the upgrade of all nodes and deploy again"
        ),
    ))
}

/// Returns the later names of the renamed workers. Nodes of an earlier release cannot decode them.
fn later_names(
    program: &vm::Program,
    semantics: Semantics,
) -> Result<BTreeMap<String, Vec<String>>, Rejection> {
    let mut all = BTreeMap::new();
    for worker in program.workers() {
        let Some(names) = worker.later_names() else {
            continue;
        };
        if !semantics.renames_workers() {
            let message = format!(
                "the option `formerNames` needs semantics version 7, but version {semantics} is active; finish the \
                 upgrade of all nodes and deploy again"
            );
            return Err(Rejection::new(codes::SEMANTICS, message));
        }
        if worker.exported && !names.is_empty() {
            all.insert(worker.name.clone(), names.to_vec());
        }
    }
    Ok(all)
}

/// Verifies an encoded program and extracts its metadata.
pub(crate) fn inspect(bytes: &[u8], semantics: Semantics) -> Result<Inspected, Rejection> {
    let id = ProgramId(*blake3::hash(bytes).as_bytes());
    if bytes.first() == Some(&vm::program::COMPRESSED_PROGRAM_VERSION)
        && !semantics.has_program_rules()
    {
        let message = format!(
            "a program of more than 16 MiB needs semantics version 5, but version {semantics} is active; finish the \
             upgrade of all nodes and deploy again"
        );
        return Err(Rejection::new(codes::SEMANTICS, message));
    }
    if bytes.first() == Some(&vm::program::DEFLATED_PROGRAM_VERSION)
        && !semantics.deflates_programs()
    {
        // A node of the previous release gives this reason.
        return Err(invalid(
            "unsupported program format 7; this version reads formats 3 to 6",
        ));
    }
    match script::decode(bytes) {
        Ok(program) => {
            check_semantics(program.is_standard(), program.rules(), semantics)?;
            check_mixed(program.is_mixed(), semantics)?;
            check_timeout_options(&program, semantics)?;
            let exported = || program.workers().filter(|worker| worker.exported);
            let subscription = |worker: &vm::WorkerDefinition| {
                let subscription = worker.options.subscribe.clone()?;
                Some((worker.name.clone(), subscription))
            };
            Ok(Inspected {
                id,
                workers: exported().map(|worker| worker.name.clone()).collect(),
                subscriptions: exported().filter_map(subscription).collect(),
                later_names: later_names(&program, semantics)?,
            })
        }
        Err(reason) => Err(invalid(&reason)),
    }
}

/// Returns the rejection of a program that cannot be decoded.
pub(crate) fn invalid(reason: &str) -> Rejection {
    Rejection::new(
        codes::BAD_PROGRAM,
        format!("invalid or unsupported program: {reason}"),
    )
}
