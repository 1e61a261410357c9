//! Runs a test as a package that a workflow calls. The worker is encoded and decoded between all its turns.

use std::collections::{BTreeMap, BTreeSet};

use vm::turn::{Effect, Input, Outcome, TurnContext, turn};
use vm::{Address, BuildLimits, Data, Identity, Limits, Worker};

/// Returns `Constructor: message` if the test throws, and otherwise its report, if any.
const ENTRY: &str = r#"import { sleep, workflow } from "troupe";
import test from "test";
export const Test = workflow(async () => {
  try {
    await test(async value => (await sleep(1), value), () => sleep("1h"));
  } catch (error) {
    return `${error?.constructor?.name}: ${error?.message}`;
  }
  return globalThis.$report;
});"#;

/// Runs a CommonJS module that exports `async function (pause, settle)`. Returns the worker's result.
pub(crate) fn run(source: &str, limits: &Limits) -> Result<Option<String>, String> {
    let files = [
        ("entry.js", ENTRY),
        (
            "node_modules/test/package.json",
            r#"{ "main": "index.cjs" }"#,
        ),
        ("node_modules/test/index.cjs", source),
    ];
    let files = BTreeMap::from(files.map(|(name, text)| (name.to_owned(), text.to_owned())));
    let compiled = compiler::compile_files("entry.js", &files, &BuildLimits::default());
    let program = compiled
        .map_err(|rejected| {
            let first = &rejected.diagnostics[0];
            format!("{} {}", first.code.code, first.message)
        })?
        .program;
    let identity = Identity {
        address: Address::keyed("Test", "default"),
        run: [7; 16],
    };
    let mut worker = Worker::new(&program, "Test", identity).unwrap();
    let mut input = Input::Start {
        config: Data::Null,
        outbox: None,
    };
    let (mut now_ms, mut timers) = (1_700_000_000_000, BTreeSet::new());
    loop {
        let context = TurnContext {
            now_ms,
            seed: [3; 16],
            limits,
            input: Some([4; 16]),
            cause: None,
            semantics: vm::semantics::LATEST,
            rows: &vm::tables::NoRows,
        };
        let ended = turn(&program, &mut worker, input, &context);
        for effect in ended.effects {
            match effect {
                Effect::SetTimer { timer, at_ms } => drop(timers.insert((at_ms, timer))),
                Effect::CancelTimer { timer } => timers.retain(|(_, set)| *set != timer),
                _ => {}
            }
        }
        match (ended.outcome, timers.pop_first()) {
            (Outcome::Waiting, Some((at_ms, timer))) => {
                (input, now_ms) = (Input::Timer { timer }, at_ms);
            }
            (Outcome::Completed { result }, _) => {
                return Ok(result.as_text().map(ToString::to_string));
            }
            (Outcome::Failed { error } | Outcome::Trapped { error }, _) => {
                return Err(format!("{} {}", error.code, error.message));
            }
            (other, _) => return Err(format!("the worker is {other:?}")),
        }
        worker = Worker::decode(&worker.encode(&program), &program, limits)
            .map_err(|error| format!("the worker cannot be decoded: {error}"))?;
    }
}
