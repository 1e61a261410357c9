//! Tests that the work of a turn is charged, and that the cost of a step does not grow with the completed ones.

use std::collections::{BTreeMap, VecDeque};

use stored_programs::Sources;
use vm::Semantics;
use vm::semantics::LATEST;
use vm::{
    Address, Data, Effect, Identity, Input, Intent, Limits, Outcome, Program, SegmentCache, Turn,
    TurnContext, Worker, turn,
};

/// The last semantics version that searched the whole ledger, and did not charge for copies.
const UNINDEXED: u32 = 5;

/// `check` fails once. `Bank` does not reply to the first request for a `slow` item.
const PRELUDE: &str = "
    const Bank = worker('Bank'), retry = { attempts: 3, backoff: 10 };
    const check = async () => { if (await call(worker('Check'), 0) === 0) throw new Error('again'); };
    const pay = n => call(Bank, { pay: n }), refund = n => call(Bank, { refund: n });
    export const Store = act(class { save(n) { return n; } });";

/// Programs by name and edition. `each` runs a function for every item.
const BATCHES: &[(&str, u32, &str)] = &[
    ("requests", 1, "attempt(async () => { await each(pay); await check(); }, { retry })"),
    ("equal requests", 2, "attempt(async () => { await each(() => pay(0)); await check(); }, { retry })"),
    ("times", 2, "attempt(async () => { await each(n => call(Bank, { n, at: Date.now() })); await check(); }, { retry })"),
    (
        "bare undos",
        1,
        "attempt(() => saga(async undo => { await each(async n => { await pay(n); undo(() => refund(n)); }); await check(); }), { retry })",
    ),
    (
        "small sagas",
        1,
        "attempt(() => each(n => saga(async undo => { undo(() => refund(n)); await pay(n); throw 0; }).catch(() => 0)), { retry })",
    ),
    (
        "steps",
        2,
        "attempt(async () => { await each(n => step('s', () => remote(Store, `k${n}`).save(n))); await check(); }, { retry })",
    ),
    (
        "changed inputs",
        2,
        "attempt(async () => { tries++; await each(n => step('s', () => pay(n + 0 * tries))); await check(); }, { retry })",
    ),
    (
        "undos",
        2,
        "saga(async () => { await each(n => step('s', () => pay(n), { undo: () => refund(n) })); await check(); }).catch(() => 0)",
    ),
    (
        "keyed undos in an attempt",
        2,
        "attempt(() => saga(async () => { await each(n => step('s', () => pay(n), { key: n, undo: () => refund(n) })); await check(); }), { retry })",
    ),
    (
        "an attempt in a saga",
        2,
        "saga(async () => { await attempt(async () => { await each(n => step('s', () => pay(n), { undo: () => refund(n) })); await check(); }, { retry }); throw 0; }).catch(() => 0)",
    ),
    (
        "timeouts",
        2,
        "saga(() => each(n => step('s', () => call(Bank, { n, slow: n % 4 === 0 }), { key: n, retry, timeout: 500, undo: () => refund(n) })))",
    ),
    (
        "detached calls",
        2,
        "attempt(() => each(n => step('s', () => call(worker(Store, 'a'), { n, slow: n % 4 === 0 }, { timeout: 500 }), { retry })), { retry })",
    ),
    (
        "a late step of a failed try",
        2,
        "attempt(async () => { if (tries++ === 0) { new Promise(go => { resume = go; }).then(() => late = step('s', first)); await each(pay); throw 0; }
            resume(); await pay(1); await late; await step('s', first); await each(pay); }, { retry })",
    ),
];

fn program(edition: u32, body: &str) -> Program {
    let script = format!(
        "'use edition {edition}'; {PRELUDE} export const Main = act(async (self, {{ config: count }}) => {{ {body} }});"
    );
    Sources::script("main.js", &script).program("metering")
}

fn batch(edition: u32, body: &str, concurrency: usize) -> Program {
    let each = format!("f => forEach(Array(count).keys(), f, {{ concurrency: {concurrency} }})");
    let state = "let tries = 0, resume, late; const first = () => pay('first');";
    program(
        edition,
        &format!("{state} const each = {each}; await {body};"),
    )
}

/// A run whose requests are answered in order. A timer fires when no reply is left.
struct Run<'a> {
    program: &'a Program,
    semantics: Semantics,
    limits: Limits,
    /// The number of turns after which the run is decoded from its snapshot, as on a replica that has restarted.
    reload_turns: Option<usize>,
    /// The number of turns that still run under [`UNINDEXED`].
    turns_before_upgrade: usize,
}

#[derive(Default)]
struct World {
    now_ms: u64,
    replies: VecDeque<Input>,
    timers: BTreeMap<u64, u64>,
    /// How often each message was sent.
    sent: BTreeMap<String, u32>,
}

impl World {
    fn perform(&mut self, effect: &Effect) {
        match effect {
            Effect::SetTimer { timer, at_ms } => drop(self.timers.insert(*timer, *at_ms)),
            Effect::CancelTimer { timer } => drop(self.timers.remove(timer)),
            Effect::Send {
                message,
                intent: Intent::Call(call) | Intent::Request(call, _),
                ..
            } => {
                let count = self.sent.entry(message.to_json()).or_default();
                if *count > 0 || message.property("slow") != Some(&Data::Boolean(true)) {
                    let body = Data::Number(f64::from(*count));
                    self.replies.push_back(Input::Reply {
                        call: *call,
                        body,
                        sender: None,
                    });
                }
                *count += 1;
            }
            _ => {}
        }
    }

    fn next_input(&mut self) -> Input {
        self.replies.pop_front().unwrap_or_else(|| {
            let (&timer, &at_ms) = self.timers.iter().min_by_key(|(_, at_ms)| **at_ms).unwrap();
            self.timers.remove(&timer);
            self.now_ms = at_ms;
            Input::Timer { timer }
        })
    }
}

impl Run<'_> {
    fn new(program: &Program, semantics: Semantics) -> Run<'_> {
        Run {
            program,
            semantics,
            limits: Limits::default(),
            reload_turns: None,
            turns_before_upgrade: 0,
        }
    }

    /// Returns all turns, and the snapshot after every eighth.
    fn record(&self, count: u32) -> (Vec<Turn>, Vec<Vec<u8>>) {
        let identity = Identity {
            address: Address::keyed("Main", "1"),
            run: [1; 16],
        };
        let mut worker = Worker::new(self.program, "Main", identity).unwrap();
        let mut world = World {
            now_ms: 1_800_000_000_000,
            ..World::default()
        };
        let mut input = Input::Start {
            config: Data::Number(count.into()),
            outbox: None,
        };
        let (mut turns, mut snapshots, mut cache) =
            (Vec::new(), Vec::new(), SegmentCache::default());
        loop {
            let context = TurnContext {
                now_ms: world.now_ms,
                seed: [0; 16],
                limits: &self.limits,
                input: None,
                cause: None,
                semantics: if turns.len() < self.turns_before_upgrade {
                    Semantics::new(UNINDEXED)
                } else {
                    self.semantics
                },
                rows: &vm::tables::NoRows,
            };
            let done = turn(self.program, &mut worker, input, &context);
            done.effects.iter().for_each(|effect| world.perform(effect));
            let has_ended = done.outcome != Outcome::Waiting;
            turns.push(done);
            if has_ended {
                return (turns, snapshots);
            }
            if turns.len().is_multiple_of(8) {
                snapshots.push(worker.encode_segments(self.program, &mut cache).concat());
            }
            if self
                .reload_turns
                .is_some_and(|period| turns.len().is_multiple_of(period))
            {
                worker.validate().unwrap();
                worker = Worker::decode(&worker.encode(self.program), self.program, &self.limits)
                    .unwrap();
            }
            input = world.next_input();
        }
    }

    fn complete(&self, count: u32) -> Vec<Turn> {
        let (turns, _) = self.record(count);
        let outcome = &turns.last().unwrap().outcome;
        assert!(matches!(outcome, Outcome::Completed { .. }), "{outcome:?}");
        turns
    }
}

/// Returns the instructions that nine of ten turns do not exceed. The others include the collections.
fn usual_cost(turns: &[Turn]) -> u64 {
    let mut costs: Vec<u64> = turns.iter().map(|turn| turn.used.instructions).collect();
    costs.sort_unstable();
    costs[costs.len() * 9 / 10]
}

#[test]
fn the_cost_of_a_turn_does_not_grow_with_the_completed_steps() {
    for (name, edition, body) in BATCHES {
        let program = batch(*edition, body, 1);
        let [few, many] =
            [40, 200].map(|count| usual_cost(&Run::new(&program, LATEST).complete(count)));
        assert!(many <= few + 2, "{name}: {few} and {many} instructions");
    }
}

#[test]
fn a_retry_and_its_undos_take_linear_time_within_one_turn() {
    let program = program(
        2,
        "let tries = 0;
         const all = async () => { for (let n = 0; n < count; n++) await step('s', () => n, { undo() {} }); };
         await saga(async () => {
             await attempt(async () => { await all(); if (tries++ === 0) throw 0; }, { retry });
             throw 0;
         }).catch(() => 0);",
    );
    let cost = |count| {
        Run::new(&program, LATEST).complete(count)[1]
            .used
            .instructions
    };
    let (few, many) = (cost(500), cost(2000));
    assert!(many * 100 <= few * 4 * 120, "{few} and {many} instructions");
}

#[test]
fn indexes_change_no_key_and_a_reloaded_run_agrees_with_a_cached_one() {
    for (name, edition, body) in BATCHES {
        let program = batch(*edition, body, 6);
        let cached = Run::new(&program, LATEST).record(48);
        let reloaded = Run {
            reload_turns: Some(5),
            ..Run::new(&program, LATEST)
        };
        assert!(cached == reloaded.record(48), "{name}");
        let (mut old, old_snapshots) = Run::new(&program, Semantics::new(UNINDEXED)).record(48);
        old.iter_mut()
            .zip(&cached.0)
            .for_each(|(old, new)| old.used = new.used);
        assert!(old == cached.0, "{name}");
        // A retry and the script's own error each leave a flag.
        assert!(
            old_snapshots == cached.1 || body.contains("retry") || body.contains("check()"),
            "{name}"
        );
    }
}

#[test]
fn an_upgrade_at_any_turn_repeats_no_late_step() {
    let (_, edition, body) = BATCHES.last().unwrap();
    let program = batch(*edition, body, 1);
    let effects = |turns_before_upgrade| {
        let run = Run {
            turns_before_upgrade,
            ..Run::new(&program, LATEST)
        };
        let turns = run.complete(2).into_iter();
        turns.map(|turn| turn.effects).collect::<Vec<_>>()
    };
    let expected = effects(0);
    for turns in 1..expected.len() {
        assert_eq!(effects(turns), expected, "after {turns} turns");
    }
}

#[test]
fn copies_of_large_values_count_towards_the_limit_of_a_turn() {
    let uses = [
        "await until(() => large.pop())",
        "await until(() => map.set(-1, 0))",
        "try { send(Bank, 0, { key: large }); } catch {}",
        "await saga(undo => { undo(() => { throw large; }); throw 0; }).catch(() => 0)",
    ];
    for body in uses {
        let values =
            "const large = Array(4000).fill(1), map = new Map(large.slice(3000).entries());";
        let program = program(
            1,
            &format!("{values} for (let n = 0; n < count; n++) {body};"),
        );
        let run = |semantics| Run {
            limits: Limits {
                turn_instructions: 100_000,
                ..Limits::default()
            },
            ..Run::new(&program, semantics)
        };
        run(Semantics::new(UNINDEXED)).complete(100);
        assert_eq!(run(LATEST).complete(10).len(), 1, "{body}");
        let (turns, _) = run(LATEST).record(100);
        if body.starts_with("await") {
            assert!(turns.len() > 1, "the turn was not divided: {body}");
        } else {
            let code = vm::codes::LIMIT_INSTRUCTIONS.code;
            assert!(
                matches!(&turns[0].outcome, Outcome::Trapped { error } if error.code == code),
                "{body}"
            );
        }
    }
}

#[test]
fn a_collection_counts_towards_the_share_but_not_the_limit() {
    let program = program(
        1,
        "const large = new Uint8Array(count); await sleep(1); return large.length;",
    );
    let run = Run {
        limits: Limits {
            turn_instructions: 200_000,
            ..Limits::default()
        },
        ..Run::new(&program, LATEST)
    };
    assert!(run.complete(2_000_000)[0].used.instructions > 2 * run.limits.turn_instructions);
}
