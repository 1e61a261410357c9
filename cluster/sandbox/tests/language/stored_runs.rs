//! Tests the stored form of workflows and actors: damage to it, and its growth.

use vm::{
    Address, BuildLimits, CallId, Data, Input, Limits, Outcome, Program, Source, Turn, Worker,
};

use crate::language::snapshots::{Random, damage, new_worker, next_input, run, small_limits};

/// Workers that wait with an undo, a step, a request, a timer, a condition and a running method.
const SAMPLE: &str = "
export const Order = workflow(class {
  deposits = new Map();
  deposit(cents) { this.deposits.set(cents, new Date()); }
  run() {
    return saga(async () => {
      await step('hold', () => 1, { undo: () => service('Bank').release() });
      await race([() => step('charge', () => service('Bank').charge()), () => sleep(50), () => until(() => false)]);
    });
  }
});
export const Account = actor(class {
  #cents = 0;
  async deposit(cents) { this.#cents += await service('Bank').check(cents); }
});";

fn compile(text: &str) -> Program {
    let imports =
        "import { actor, race, saga, service, sleep, step, until, workflow } from 'troupe';";
    let source = Source::new("sample.js", format!("{imports}{text}"));
    compiler::compile(&source, &BuildLimits::default())
        .unwrap()
        .program
}

pub(super) fn json(text: &str) -> Data {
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

/// Runs a worker of a sample up to the point at which it is stored.
pub(super) fn prepare(program: &Program, name: &str) -> Worker {
    let mut worker = new_worker(program, name);
    let mut inputs = vec![start(), question(r#"{"type":"deposit","args":[5]}"#)];
    inputs.extend((name == "Ending").then_some(Input::Cancel));
    for input in inputs {
        let turn = run(program, &mut worker, input, 0, &Limits::default());
        assert_eq!(turn.outcome, Outcome::Waiting, "{name}");
    }
    worker
}

/// Returns `short`, or `long` in `./test fuzz`.
fn count(short: u64, long: u64) -> u64 {
    std::env::var_os("TROUPE_TEST_SECONDS").map_or(short, |_| long)
}

#[test]
fn damaged_tables_and_images_are_rejected_or_run() {
    let program = compile(SAMPLE);
    let workers = ["Order", "Account"].map(|name| prepare(&program, name));
    run_damaged((program, workers.into()));
}

pub(super) fn run_damaged((program, workers): (Program, Vec<Worker>)) {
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
    assert_constant_rounds(
        &compile(
            "export const Test = workflow(async () => { for (;;) await race([() => until(() => false), () => sleep(10)]) });",
        ),
        2048,
    );
}

/// `Test` must set one timer of 10 ms in each round.
pub(super) fn assert_constant_rounds(program: &Program, bytes_max: usize) {
    let (mut worker, limits) = (new_worker(program, "Test"), Limits::default());
    run(program, &mut worker, start(), 0, &limits);
    let mut early_cost = None;
    for round in 1..=count(2_000, 1_000_000) {
        let timer = worker.timers().next().unwrap();
        let Turn { outcome, used, .. } = run(
            program,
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
            let bytes = worker.encode(program).len();
            assert!(bytes < bytes_max, "{bytes} bytes after {round} rounds");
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
            "export const Test = workflow(async () => {{ {body} }});"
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
