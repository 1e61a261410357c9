//! Compiles and deploys `workers.js`.

use std::collections::BTreeMap;

use cluster::command::{Activate, Install};
use cluster::limits::ShardLimits;
use cluster::{Command, ProgramId};
use transport::Namespace;
use vm::Semantics;

use super::scenario::{CATALOG, Retries};

const SCRIPT: &str = "workers.js";

/// `client` defines the function `request`, through which the script reaches the receiver.
pub(crate) fn compile(client: &str, _: Retries, _: Semantics) -> vm::Program {
    let files = BTreeMap::from([(SCRIPT.to_owned(), super::read_file(SCRIPT) + client)]);
    compiler::compile_files(SCRIPT, &files, &vm::BuildLimits::default())
        .unwrap_or_else(|rejected| panic!("{:?}", rejected.diagnostics))
        .program
}

/// Returns the commands that prepare a shard.
pub(crate) fn deploy(program: &vm::Program, semantics: Semantics) -> Vec<Command> {
    let limits = ShardLimits {
        turn: vm::Limits {
            turn_instructions: CATALOG.turn_instructions,
            ..vm::Limits::default()
        },
        service_backoff_max_ms: 500,
        ..ShardLimits::default()
    };
    let id = ProgramId(program.hash().0);
    let exported = program.workers().filter(|worker| worker.exported);
    vec![
        Command::SetSemantics(semantics),
        Command::Configure(Box::new(limits)),
        Command::Install(Install {
            program: program.encode().into(),
        }),
        Command::Activate(Activate {
            namespace: Namespace::default(),
            version: 1,
            names: exported.map(|worker| (worker.name.clone(), id)).collect(),
            removed: Vec::new(),
        }),
    ]
}
