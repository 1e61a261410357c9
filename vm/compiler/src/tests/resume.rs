//! Tests that saving and restoring a worker's branches at every instruction does not change the result of a turn.
//!
//! The scripts are those in `tests/lang`, which use every command, and random command trees. `TROUPE_TEST_SEED` sets
//! the random seed (default 0), which is printed on failure.

use std::collections::BTreeSet;

use vm::data::{Address, Data};
use vm::limits::{BuildLimits, Limits};
use vm::program::Program;
use vm::source::Source;
use vm::turn::{Input, Outcome, turn, turn_in_pieces};
use vm::worker::{CallId, Identity, Worker};

use crate::test_support::{Random, manual, turn_context, worker_script};

fn source_update(random: &mut Random, watch: CallId) -> Input {
    let known = [
        r#"{"value":3}"#,
        r#"{"value":{"apples":2,"pears":1}}"#,
        r#"{"value":true,"chain":["Other/[]"]}"#,
        r#"{"error":{"message":"broken"}}"#,
        r#"{"chain":["Other/[]","Test/default"]}"#,
        "{}",
    ];
    let text = known[random.below(known.len())];
    Input::SourceUpdate {
        watch,
        body: Data::from_json(text, &Limits::default()).unwrap(),
        version: random.below(9) as u64,
        source: Some(Address::keyed("Peer", "1")),
    }
}

/// Returns a random input that is valid for the worker's current state.
pub(crate) fn next_input(random: &mut Random, worker: &Worker, messages: &[Data]) -> Input {
    if random.below(20) == 0 {
        return Input::Cancel;
    }
    let watches: Vec<CallId> = worker.watches().collect();
    if let Some(watch) = watches.get(random.below(watches.len() * 2)) {
        return source_update(random, *watch);
    }
    let timers: Vec<u64> = worker.timers().collect();
    let calls: Vec<CallId> = worker.calls().collect();
    let sender = Some(Address::keyed("Peer", "1"));
    let body = messages
        .get(random.below(messages.len() + 1))
        .cloned()
        .unwrap_or(Data::Null);
    let choice = random.below(3);
    match (
        timers.get(random.below(timers.len())),
        calls.get(random.below(calls.len())),
    ) {
        (Some(timer), _) if choice == 0 => Input::Timer { timer: *timer },
        (_, Some(call)) if choice < 2 => Input::Reply {
            call: *call,
            body,
            sender,
        },
        (Some(timer), None) if !worker.accepts_messages() => Input::Timer { timer: *timer },
        _ => Input::Message {
            body,
            sender,
            call: None,
        },
    }
}

/// Collects the names of the instruction kinds in a program.
fn kinds(program: &Program, found: &mut BTreeSet<String>) {
    let workers = program.workers();
    for instruction in workers.flat_map(|worker| &worker.code.instructions) {
        let text = format!("{instruction:?}");
        let name = text.split([' ', '{']).next().unwrap_or_default();
        found.insert(name.to_owned());
    }
}

/// Delivers random inputs and compares normal turns with turns that are suspended at every instruction.
fn compare(random: &mut Random, program: &Program, name: &str, messages: &[Data]) {
    let limits = Limits {
        turn_instructions: 3000,
        ..Limits::default()
    };
    let identity = Identity {
        address: Address::keyed(name, "default"),
        run: [7; 16],
    };
    let mut whole = Worker::new(program, name, identity).unwrap();
    let mut pieces = whole.clone();
    let config = messages.first().cloned().unwrap_or(Data::Null);
    let outbox = None;
    let mut input = Input::Start { config, outbox };
    for step in 0..12 {
        let context = turn_context(step * 10, &limits);
        let expected = turn(program, &mut whole, input.clone(), &context);
        let actual = turn_in_pieces(program, &mut pieces, input, &context);
        let source = &program.source().text;
        assert_eq!(expected, actual, "{source}");
        assert_eq!(whole, pieces, "{source}");
        if !matches!(
            expected.outcome,
            Outcome::Waiting | Outcome::Deferred | Outcome::Trapped { .. }
        ) {
            break;
        }
        // Between turns, also encode and decode the entire worker.
        let stored = Worker::decode(&pieces.encode(program), program, &limits);
        pieces = stored.unwrap_or_else(|error| panic!("{error}\n{source}"));
        input = next_input(random, &whole, messages);
    }
}

#[test]
fn random_command_trees_can_be_suspended_at_any_instruction() {
    let mut random = Random::from_environment();
    let messages: Vec<Data> = (0..4)
        .map(|number| Data::Number(f64::from(number)))
        .collect();
    let mut found = BTreeSet::new();
    for _ in 0..600 {
        let script = worker_script(&mut random);
        let source = Source::new("random.js", script);
        let program = crate::compile(&source, &BuildLimits::default())
            .unwrap()
            .program;
        kinds(&program, &mut found);
        for _ in 0..3 {
            compare(&mut random, &program, "Random", &messages);
        }
    }
    require_all(&found);
}

#[test]
fn turns_can_be_suspended_at_any_instruction() {
    let mut random = Random::from_environment();
    let mut found = BTreeSet::new();
    for (program, messages) in manual() {
        kinds(&program, &mut found);
        let names = program.workers().map(|worker| worker.name.clone());
        for name in names.collect::<Vec<_>>() {
            compare(&mut random, &program, &name, &messages);
        }
    }
    require_all(&found);
}

fn require_all(found: &BTreeSet<String>) {
    for kind in [
        "ActorCall",
        "ActorReply",
        "AttemptBegin",
        "ParallelJoin",
        "BranchEnd",
        "EachNext",
        "UndoRecord",
        "UndoEnd",
        "BlockEnterAwait",
        "Delay",
        "ActorSpawn",
        "ActorKill",
        "SagaEnter",
        "LoopContinue",
        "BlockBreakIf",
        "StateUpdate",
        "ItemsJoin",
        "ItemEnd",
        "ActorRun",
        "BlockEnterResult",
        "ActorCancel",
        "RetryUnless",
    ] {
        assert!(found.contains(kind), "no example has {kind}: {found:?}");
    }
}
