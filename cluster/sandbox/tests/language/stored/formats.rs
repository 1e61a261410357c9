//! Tests samples of the released formats of async and class workers, and damage to them.
//!
//! `tests/formats/program-4-snapshot-6` holds a program and runs that contain every class of node and every record of
//! the scheduler's table. Every later version must decode them and continue with the same results.
//! `program-5-snapshot-7` adds the ledger.

use std::path::{Path, PathBuf};

use vm::Semantics;
use vm::image::Class;
use vm::{Effect, Input, Limits, Outcome, Program, Worker};

use crate::language::snapshots::run_under;
use crate::language::stored_runs::{json, prepare, run_damaged};

/// The workers of the sample.
const WORKERS: [&str; 4] = ["Objects", "Waits", "Ending", "Account"];

/// The classes that a later format adds are not in this sample.
const LAST_CLASS: Class = Class::Wait;

/// Fragments of the debug output that show that a table has each kind of record.
const RECORDS: [&str; 24] = [
    "OpenWait {",
    "watch: Some",
    "calls: [Call {",
    "Retries {",
    "Request {",
    "Timer {",
    "suspended: [H",
    "State {",
    "Handler {",
    "caller: Some(Worker",
    "questions: [(",
    "Doubt {",
    "KeyLog {",
    "LoggedKey {",
    "Attempt {",
    "Saga {",
    "SagaTarget {",
    "Undo {",
    "last_undo: Some",
    "StepInDoubt {",
    "Cancellation {",
    "cancelled_children: [Call {",
    "rejected: [H",
    "ending: Some",
];

fn sample_file(name: &str) -> PathBuf {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests");
    tests.join("formats/program-4-snapshot-6").join(name)
}

/// Answers calls and fires timers until the run ends or is idle. Returns its messages, with their keys, and its end.
fn finish(program: &Program, worker: &mut Worker, semantics: Semantics) -> Vec<String> {
    let mut lines = Vec::new();
    for step in 1..100 {
        let reply = worker.calls().next().map(|call| Input::Reply {
            call,
            body: json("7"),
            sender: None,
        });
        let timer = worker.timers().min().map(|timer| Input::Timer { timer });
        let Some(input) = reply.or(timer) else { break };
        let turn = run_under(
            semantics,
            program,
            worker,
            input,
            step * 1000,
            &Limits::default(),
        );
        for effect in turn.effects {
            if let Effect::Send {
                message, intent, ..
            } = effect
            {
                lines.push(match intent {
                    vm::Intent::Request(_, options) => {
                        format!("call {} {:02x?}", message.to_json(), options.key.0)
                    }
                    _ => format!("send {}", message.to_json()),
                });
            }
        }
        match turn.outcome {
            Outcome::Waiting => continue,
            Outcome::Completed { result } => lines.push(format!("return {}", result.to_json())),
            Outcome::Failed { error } => lines.push(format!("fail {}", error.code)),
            other => panic!("{other:?}"),
        }
        break;
    }
    lines
}

fn transcript(program: &Program, workers: Vec<Worker>, semantics: Semantics) -> String {
    let mut text = String::new();
    for mut worker in workers {
        for line in finish(program, &mut worker, semantics) {
            text += &format!("{}: {line}\n", worker.name());
        }
    }
    text
}

fn decode(path: &Path) -> Program {
    Program::decode(&std::fs::read(path).unwrap(), &Limits::default()).unwrap()
}

fn fresh_sample() -> (Program, Vec<Worker>) {
    let program = decode(&sample_file("program.bin"));
    let workers = WORKERS.map(|name| prepare(&program, name)).into();
    (program, workers)
}

#[test]
fn the_stored_sample_decodes_and_continues() {
    let read = |name: &str| std::fs::read(sample_file(name)).unwrap();
    let (bytes, limits) = (read("program.bin"), Limits::default());
    assert_eq!(bytes[0], 4);
    let program = Program::decode(&bytes, &limits).unwrap();
    let workers = WORKERS.map(|name| {
        let bytes = read(&format!("{name}.bin"));
        assert_eq!(bytes[0], 6);
        Worker::decode(&bytes, &program, &limits).unwrap()
    });
    let shown = format!("{workers:?}");
    let classes = Class::ALL[..=LAST_CLASS as usize].iter();
    // Views of a tree's data exist only within a turn.
    let classes = classes.filter(|class| **class != Class::Frozen);
    let classes = classes.map(|class| format!("class: {class:?},"));
    let parts = classes.chain(RECORDS.map(str::to_owned));
    let missing: Vec<String> = parts.filter(|part| !shown.contains(part)).collect();
    assert_eq!(missing, [""; 0], "the sample is incomplete");
    let expected = String::from_utf8(read("expected.txt")).unwrap();
    assert_eq!(
        transcript(&program, workers.to_vec(), Semantics::new(4)),
        expected
    );
    // Later versions derive other keys for new requests, but keep those that the sample has stored.
    let stored = WORKERS
        .map(|name| format!("{:02x?}", read(&format!("{name}.bin"))))
        .concat();
    let without_new_keys = |text: &str| -> Vec<String> {
        let lines = text.lines().map(|line| match line.rsplit_once(" [") {
            Some((call, key))
                if line.contains(": call ") && !stored.contains(key.trim_end_matches(']')) =>
            {
                call
            }
            _ => line,
        });
        lines.map(str::to_owned).collect()
    };
    let latest = transcript(&program, workers.into(), vm::semantics::LATEST);
    assert_eq!(without_new_keys(&latest), without_new_keys(&expected));
}

fn ledger_file(name: &str) -> PathBuf {
    sample_file("../program-5-snapshot-7").join(name)
}

fn fresh_ledger_sample() -> (Program, Vec<Worker>) {
    let program = decode(&ledger_file("program.bin"));
    let workers = vec![prepare(&program, "Order")];
    (program, workers)
}

#[test]
fn the_stored_ledger_decodes_and_continues() {
    let [program, run, expected] = ["program.bin", "Order.bin", "expected.txt"]
        .map(|name| std::fs::read(ledger_file(name)).unwrap());
    assert_eq!((program[0], run[0]), (5, 7));
    let program = Program::decode(&program, &Limits::default()).unwrap();
    let worker = Worker::decode(&run, &program, &Limits::default()).unwrap();
    let shown = format!("{worker:?}");
    for record in [
        "RequestCount {",
        "SentRequest {",
        "StepRecord {",
        "Renewal {",
        "LibraryKey {",
    ] {
        assert!(shown.contains(record), "{record}");
    }
    assert_eq!(
        worker
            .encode_segments(&program, &mut Default::default())
            .concat(),
        run
    );
    assert_eq!(
        transcript(&program, vec![worker], Semantics::new(5)).as_bytes(),
        expected
    );
}

#[test]
fn damaged_tables_and_images_are_rejected_or_run() {
    run_damaged(fresh_sample());
    run_damaged(fresh_ledger_sample());
}
