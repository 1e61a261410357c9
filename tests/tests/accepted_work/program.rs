//! Compiles and deploys `workers.js`.

use std::collections::BTreeMap;

use cluster::command::{Activate, Install};
use cluster::limits::ShardLimits;
use cluster::{Command, ProgramId};
use compiler::{FileError, Files};
use transport::Namespace;
use vm::Semantics;

use super::scenario::{CATALOG, Retries};

const SCRIPT: &str = "workers.js";

struct Project {
    files: BTreeMap<String, String>,
    semantics: Semantics,
}

impl Files for Project {
    fn read(&self, path: &str) -> Result<String, FileError> {
        self.files.read(path)
    }

    fn list(&self, directory: &str) -> Vec<String> {
        self.files.list(directory)
    }

    fn semantics(&self) -> Semantics {
        self.semantics
    }
}

/// `client` defines the function `request`, through which the script reaches the receiver.
pub(crate) fn compile(client: &str, retries: Retries, semantics: Semantics) -> vm::Program {
    let mut files = BTreeMap::from([(SCRIPT.to_owned(), super::read_file(SCRIPT) + client)]);
    if retries == Retries::Requests {
        let (name, text) = tests::MANIFEST;
        files.insert(name.to_owned(), text.to_owned());
    }
    let project = Project { files, semantics };
    compiler::compile_files(SCRIPT, &project, &vm::BuildLimits::default())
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
