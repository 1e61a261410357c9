//! Compiles and deploys `workers.js`.

use cluster::command::{Activate, Install};
use cluster::limits::ShardLimits;
use cluster::{Command, ProgramId};
use stored_programs::Sources;
use transport::Namespace;
use vm::Semantics;

use super::scenario::{CATALOG, Retries};
use crate::checkouts::programs;

const SCRIPT: &str = "workers.js";

/// `client` defines the function `request`, through which the script reaches the receiver.
pub(crate) fn compile(client: &str, retries: Retries, semantics: Semantics) -> vm::Program {
    let text = super::read_file(SCRIPT) + client;
    match retries {
        Retries::Requests => programs::compile(SCRIPT, &text),
        Retries::Functions => Sources::script(SCRIPT, &text)
            .for_semantics(semantics)
            .program("accepted-work"),
    }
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
