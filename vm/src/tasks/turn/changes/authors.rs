//! Determines whose code is making a write.

use crate::tasks::turn::writes::is_own;
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::HeapId;
use js::image::Class;
use js::machine::Machine;
use js::source::{Lookup, RUNTIME_PREFIX};

/// The files of the runtime whose records span the tries of a step, and so must neither be undone nor count as a change.
const RECORD_KEEPERS: [&str; 4] = [
    "api/",
    "telemetry/",
    "web/fetch/download.ts",
    "web/fetch/exchange.ts",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Author {
    Script,
    /// A package, or a class of the runtime such as `Headers`, `Hash` or `EventEmitter`.
    Library,
}

/// Returns `None` for the bookkeeping of the engine and the runtime.
pub(super) fn author_of(machine: &Machine<'_>, target: HeapId) -> Option<Author> {
    let node = machine.node(target);
    let Some(origin) = machine.running_origin() else {
        // A promise can call a built-in directly, as in `then(list.push.bind(list))`.
        let is_engine = node.is_part_of_stream() || node.class == Class::AsyncGenerator;
        return (!is_engine).then_some(Author::Library);
    };
    match origin {
        _ if node.class == Class::Table => Some(Author::Script),
        // The engine moves `lastIndex` in a mere search.
        FileOrigin::Script if node.class == Class::RegExp => Some(Author::Library),
        FileOrigin::Script => Some(Author::Script),
        FileOrigin::Package => Some(Author::Library),
        FileOrigin::Runtime if is_module_state_of_runtime(machine, target) => None,
        FileOrigin::Runtime => {
            let functions = machine.running_functions();
            let mut in_runtime = functions.take_while(|it| is_of_runtime(machine, *it));
            (!in_runtime.any(|it| keeps_records(machine, it))).then_some(Author::Library)
        }
    }
}

pub(super) fn is_of_runtime(machine: &Machine<'_>, function: FunctionIndex) -> bool {
    (machine.code.details(function)).is_some_and(|it| it.origin == FileOrigin::Runtime)
}

fn keeps_records(machine: &Machine<'_>, function: FunctionIndex) -> bool {
    let offset = machine.code.function(function).span.start;
    let file = machine.code.sources.file_at(offset);
    let path = file.and_then(|(it, _)| it.name.strip_prefix(RUNTIME_PREFIX));
    path.is_none_or(|path| RECORD_KEEPERS.iter().any(|it| path.starts_with(it)))
}

/// Only the runtime's own code can assign its variables, so their owner needs no check.
fn is_module_state_of_runtime(machine: &Machine<'_>, target: HeapId) -> bool {
    let is_in_base = (target.index() as usize) < machine.heap.nodes.base().nodes.len();
    is_in_base
        && (machine.node(target).class == Class::Variable
            || creator_of(machine, target.index()).is_none_or(|it| it == FileOrigin::Runtime))
}

/// Returns whether a node that a library has written belongs to the modules of packages, like most caches. Only a package's own
/// code can assign its variables.
pub(super) fn is_module_state_of_package(machine: &Machine<'_>, target: HeapId) -> bool {
    let is_in_base = (target.index() as usize) < machine.heap.nodes.base().nodes.len();
    match creator_of(machine, target.index()) {
        Some(creator) => creator == FileOrigin::Package,
        None => is_in_base && machine.node(target).class == Class::Variable,
    }
}

/// Returns the origin of the top-level statement that has created a base node. Built-ins and module variables have none.
pub(super) fn creator_of(machine: &Machine<'_>, index: u32) -> Option<FileOrigin> {
    let origin = machine.heap.nodes.base().origins.get(index as usize)?;
    let statements = &machine.code.standard.as_ref()?.statements;
    let statement = statements.get(origin.statement.checked_sub(1)? as usize)?;
    Some(statement.origin)
}

/// The place in the source at which a library makes a write.
#[derive(Clone, Copy)]
pub(super) struct Call {
    pub(super) offset: u32,
    /// Whether it is the script's call of the library. One that has continued by itself has only a place of its own.
    pub(super) is_own: bool,
}

impl Call {
    pub(super) fn running(machine: &Machine<'_>) -> Option<Call> {
        let sites = machine.call_sites();
        let own = sites.iter().find(|(it, _)| is_own(machine, *it));
        let &(function, site) = own.or(sites.first())?;
        Some(Call {
            offset: machine.code.offset_of(function, site)?,
            is_own: own.is_some(),
        })
    }
}
