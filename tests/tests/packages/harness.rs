//! Runs a script that imports installed packages, as a worker and in Node.

use std::path::Path;
use std::process::Command;

use compiler::{FileError, Files};
use vm::{
    Address, BuildLimits, Data, Effect, Identity, Input, Limits, Outcome, Program, TurnContext,
    Worker, turn,
};

const ENTRY: &str = "main.js";

/// A script in the directory that contains `node_modules`.
struct Project<'p> {
    directory: &'p Path,
    script: String,
}

impl Files for Project<'_> {
    fn read(&self, path: &str) -> Result<String, FileError> {
        if path == ENTRY {
            return Ok(self.script.clone());
        }
        std::fs::read_to_string(self.directory.join(path)).map_err(|_| FileError::Missing)
    }

    fn list(&self, _: &str) -> Vec<String> {
        Vec::new()
    }
}

/// Returns the JSON results of three calls of the sample's function `use` in Node.
pub(crate) fn in_node(directory: &Path, sample: &str) -> Vec<String> {
    let driver = "for (const round of [0, 1, 2]) console.log(JSON.stringify(await use(round)))";
    let output = Command::new("node")
        .args([
            "--input-type=module",
            "--eval",
            &format!("{sample}\n{driver}"),
        ])
        .envs([("NODE_ENV", "production"), ("TZ", "UTC")])
        .current_dir(directory)
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(str::to_owned).collect()
}

/// Compiles a worker that sends the same three results, and sleeps after each.
pub(crate) fn compile(directory: &Path, sample: &str) -> Program {
    let driver = "import * as troupe from 'troupe';
    export const User = troupe.workflow(async () => {
        for (const round of [0, 1, 2]) {
            troupe.emit(JSON.stringify(await use(round)));
            await troupe.sleep(1);
        }
    })";
    let script = format!("{sample}\n{driver}");
    let project = Project { directory, script };
    match compiler::compile_files(ENTRY, &project, &BuildLimits::default()) {
        Ok(compiled) => Program::decode(&compiled.program.encode(), &Limits::default()).unwrap(),
        Err(rejected) => panic!(
            "{}",
            rejected.rendered(false).collect::<Vec<_>>().join("\n")
        ),
    }
}

/// The results of a worker, and the most bytes that it stored between two turns.
pub(crate) struct Run {
    pub(crate) results: Vec<String>,
    pub(crate) stored_bytes: usize,
}

/// Runs an instance to its end, encoding and decoding it after each turn.
pub(crate) fn run(program: &Program) -> Run {
    let limits = Limits::default();
    let identity = Identity {
        address: Address::keyed("User", "default"),
        run: [1; 16],
    };
    let mut worker = Worker::new(program, "User", identity).unwrap();
    let mut input = Input::Start {
        config: Data::Undefined,
        outbox: Some(Address::keyed("Client", "default")),
    };
    let (mut results, mut stored_bytes) = (Vec::new(), 0);
    for step in 0..100 {
        let context = TurnContext {
            now_ms: 1_700_000_000_000 + 1000 * u64::from(step),
            seed: [step; 16],
            limits: &limits,
            input: None,
            cause: None,
            semantics: vm::semantics::LATEST,
            rows: &vm::tables::NoRows,
        };
        let done = turn(program, &mut worker, input, &context);
        for effect in done.effects {
            if let Effect::Send { message, .. } = effect {
                results.push(message.as_text().unwrap().to_string());
            }
        }
        match done.outcome {
            Outcome::Waiting => {}
            Outcome::Completed { .. } => {
                return Run {
                    results,
                    stored_bytes,
                };
            }
            other => panic!("{other:?}"),
        }
        let bytes = worker.encode(program);
        stored_bytes = stored_bytes.max(bytes.len());
        worker = Worker::decode(&bytes, program, &limits).unwrap();
        let timer = worker.timers().next().unwrap();
        input = Input::Timer { timer };
    }
    panic!("the worker does not end");
}
