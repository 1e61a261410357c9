//! Tests the stored form of async and class workers: a sample of the released formats, damage to it, and its growth.
//!
//! `tests/formats/program-4-snapshot-6` holds a program and runs that contain every class of node and every record of
//! the scheduler's table. Every later version must decode them and continue with the same results.
//! `program-5-snapshot-7` adds the ledger. `TROUPE_UPDATE_SAMPLE=1` writes it again, until those formats are released.

use std::path::{Path, PathBuf};

use vm::Semantics;
use vm::image::Class;
use vm::{
    Address, BuildLimits, CallId, Data, Effect, Input, Limits, Outcome, Program, Source, Turn,
    Worker,
};

use crate::language::snapshots::{
    Random, damage, new_worker, next_input, run, run_under, small_limits,
};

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

fn compile(text: &str) -> Program {
    let compiled = compiler::compile(&Source::new("sample.js", text), &BuildLimits::default());
    compiled.unwrap().program
}

fn json(text: &str) -> Data {
    Data::from_json(text, &Limits::default()).unwrap()
}

fn start() -> Input {
    Input::Start {
        config: Data::Null,
        outbox: None,
    }
}

fn question(body: &str) -> Input {
    Input::Message {
        body: json(body),
        sender: Some(Address::keyed("Peer", "1")),
        call: Some(CallId {
            run: [9; 16],
            number: 3,
        }),
    }
}

/// Runs a worker of the sample up to the point at which it is stored.
fn prepare(program: &Program, name: &str) -> Worker {
    let mut worker = new_worker(program, name);
    let mut inputs = vec![start(), question(r#"{"type":"deposit","args":[5]}"#)];
    inputs.extend((name == "Ending").then_some(Input::Cancel));
    for input in inputs {
        let turn = run(program, &mut worker, input, 0, &Limits::default());
        assert_eq!(turn.outcome, Outcome::Waiting, "{name}");
    }
    worker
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

fn fresh_sample() -> (Program, Vec<Worker>) {
    let program = compile(&std::fs::read_to_string(sample_file("sample.js")).unwrap());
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
    let program = compile(&std::fs::read_to_string(ledger_file("sample.js")).unwrap());
    let workers = vec![prepare(&program, "Order")];
    (program, workers)
}

#[test]
fn the_stored_ledger_decodes_and_continues() {
    if std::env::var_os("TROUPE_UPDATE_SAMPLE").is_some() {
        let write = |name: &str, bytes: &[u8]| std::fs::write(ledger_file(name), bytes).unwrap();
        let (program, workers) = fresh_ledger_sample();
        write("program.bin", &program.encode());
        write("Order.bin", &workers[0].encode(&program));
        write(
            "expected.txt",
            transcript(&program, workers, Semantics::new(5)).as_bytes(),
        );
    }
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

/// Returns `short`, or `long` in `./test fuzz`.
fn count(short: u64, long: u64) -> u64 {
    std::env::var_os("TROUPE_TEST_SECONDS").map_or(short, |_| long)
}

#[test]
fn damaged_tables_and_images_are_rejected_or_run() {
    run_damaged(fresh_sample());
    run_damaged(fresh_ledger_sample());
}

fn run_damaged((program, workers): (Program, Vec<Worker>)) {
    // The table follows the version, the program hash and the fields that trees have too.
    const HEADER_BYTES: usize = 33;
    let (mut random, limits) = (Random::from_environment(), small_limits());
    let mut decoded = 0;
    for bytes in workers.iter().map(|worker| worker.encode(&program)) {
        for _ in 0..count(200, 20_000) {
            let mut damaged = bytes[HEADER_BYTES..].to_vec();
            match (random.below(3), random.below(damaged.len())) {
                (0, _) => damage(&mut random, &mut damaged),
                // Small numbers keep the encoding valid, and so redirect references and change kinds.
                (_, at) => {
                    damaged[at] = (damaged[at] & 0x80)
                        | ((damaged[at] ^ (1 + random.below(15)) as u8) & 0x7f);
                }
            }
            let damaged = [&bytes[..HEADER_BYTES], &damaged].concat();
            let Ok(mut worker) = Worker::decode(&damaged, &program, &limits) else {
                continue;
            };
            decoded += 1;
            for step in 1..6 {
                let _ = (
                    worker.open_states(),
                    worker.waits_at(&program),
                    worker.kept_states(&program),
                );
                let input = match random.below(8) {
                    0 => Input::Cancel,
                    _ => next_input(&mut random, &worker, &[]),
                };
                run(&program, &mut worker, input, step, &limits);
            }
            worker.encode(&program);
        }
    }
    assert!(
        decoded > 25 * workers.len(),
        "only {decoded} damaged runs were executed"
    );
}

#[test]
fn lost_races_leave_the_size_and_the_turn_cost_constant() {
    let program = compile(
        "export const Test = act(async () => { for (;;) await Promise.race([receive(), sleep(10)]) });",
    );
    let (mut worker, limits) = (new_worker(&program, "Test"), Limits::default());
    run(&program, &mut worker, start(), 0, &limits);
    let mut early_cost = None;
    for round in 1..=count(10_000, 1_000_000) {
        let timer = worker.timers().next().unwrap();
        let Turn { outcome, used, .. } = run(
            &program,
            &mut worker,
            Input::Timer { timer },
            round * 10,
            &limits,
        );
        assert_eq!(outcome, Outcome::Waiting);
        if round >= 10 {
            assert_eq!(used, *early_cost.get_or_insert(used), "round {round}");
        }
        // The period is prime, so that every phase between two collections is sampled.
        if round < 100 || round % 7 == 0 {
            let bytes = worker.encode(&program).len();
            assert!(bytes < 1024, "{bytes} bytes after {round} rounds");
        }
    }
}

#[test]
fn endless_async_work_ends_with_a_coded_error() {
    let limits = Limits {
        state_bytes: 100_000,
        turn_sends: 1000,
        ..small_limits()
    };
    for (body, codes) in [
        // A divided turn stores the chain of promises, which can exceed the limit of the state first.
        (
            "const f = () => Promise.resolve().then(f); await f()",
            "E0401 E0402 E0408",
        ),
        ("for (;;) await null", "E0401 E0402"),
        (
            "const f = () => queueMicrotask(f); f(); await sleep(1)",
            "E0401 E0402",
        ),
        (
            "const loop = { then(resolve) { resolve(loop) } }; await loop",
            "E0401 E0402",
        ),
        (
            "const f = async () => await f(); await f()",
            "E0401 E0402 E0403",
        ),
        (
            "const f = async () => { await null; await f() }; await f()",
            "E0401 E0402 E0408",
        ),
        (
            "async function* f() { yield* f() } await f().next()",
            "E0401 E0402 E0403",
        ),
        ("const f = () => saga(f); await f()", "E0401 E0402 E0403"),
        (
            "const f = async () => { await sleep(1); await f() }; await f()",
            "E0408",
        ),
        ("const f = () => sleep(1).then(f); await f()", "E0408"),
    ] {
        let program = compile(&format!(
            "export const Test = act(async () => {{ {body} }});"
        ));
        let mut worker = new_worker(&program, "Test");
        let mut outcome = run(&program, &mut worker, start(), 0, &limits).outcome;
        for now_ms in 1..5_000 {
            let Some(timer) = worker
                .timers()
                .next()
                .filter(|_| outcome == Outcome::Waiting)
            else {
                break;
            };
            outcome = run(
                &program,
                &mut worker,
                Input::Timer { timer },
                now_ms,
                &limits,
            )
            .outcome;
        }
        let (Outcome::Trapped { error } | Outcome::Failed { error }) = outcome else {
            panic!("{body}: {outcome:?}");
        };
        assert!(codes.contains(&*error.code), "{body}: {error}");
    }
}
