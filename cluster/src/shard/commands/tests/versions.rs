//! Tests of shards with different semantics versions, side by side or across an upgrade.

use super::calls::{Pair, history, replay};
use super::dispatch::result;
use super::next_runs::emitted;
use super::properties::check_counts;
use super::scripts::{bench, body, send_json};
use super::*;
use crate::engine::script::ScriptEngine;
use crate::entries::command::{EffectDone, EffectResult};
use crate::limits::ShardLimits;
use crate::record::{HistoryRecord, TurnInput, TurnOutcome};
use crate::replay::Replay;
use vm::Semantics;

#[test]
fn a_call_is_answered_by_a_shard_in_an_earlier_version() {
    let mut names = (0..).map(|at| format!("Bank{at}"));
    let in_other = |name: &String| crate::shard_of(&address(name), 2) == ShardId(1);
    let service = names.find(in_other).unwrap();
    let source = format!(
        "export const Asker = act((self, {{ complete }}) => waitFor(m => m.go, m =>
           call({service}, m, r => complete(r))));"
    );
    let mut pair = Pair::new(&[("asker.js", &source)]);
    pair.0[1].shard.workers.routing.records.semantics = Semantics::new(1);
    let key = Pair::key_in("Asker", 0);
    let answers = [
        (EffectResult::Acknowledged, "null"),
        (EffectResult::Answer(body("125")), "125"),
    ];
    for (answer, expected) in answers {
        // The group in braces determines the shard.
        let asker = format!("Asker/{{{key}}}{expected}");
        send_json(&mut pair.0[0], &asker, r#"{ "go": true }"#);
        pair.settle(false);
        let owed = pair.0[1].shard.rebuild_actions().unwrap();
        let call = owed.into_iter().find_map(|action| match action {
            Action::Perform(call) => Some(call),
            _ => None,
        });
        let call = call.expect("the request uses the version 1 queue");
        pair.0[1].one(Command::EffectDone(EffectDone {
            service: call.service,
            message: call.stamp.id,
            attempt: call.attempt,
            result: answer,
        }));
        pair.settle(false);
        assert_eq!(result(&pair.0[0], &asker), expected);
    }
}

#[test]
fn a_history_from_an_earlier_version_can_be_replayed() {
    const STUBBORN: &str = "
export const Stubborn = act((self, { complete, fail }) => waitFor(m => m.go, m =>
  attempt(fail({ message: 'no', passing: false }),
    { retry: { attempts: 3, backoff: 10 }, otherwise: complete('given up') })));
";
    let mut bench = bench(&[("stubborn.js", STUBBORN)]);
    let timers = |bench: &Bench| {
        let steps = history(bench, "Stubborn/a").into_iter();
        let timers = steps.filter(|step| matches!(step.input, TurnInput::Timer { .. }));
        timers.count()
    };
    send_json(&mut bench, "Stubborn/a", r#"{ "go": true }"#);
    bench.advance(1000);
    bench.advance(1000);
    assert_eq!(timers(&bench), 2, "version 1 tried again");
    bench.one(Command::SetSemantics(Semantics::new(2)));
    send_json(&mut bench, "Stubborn/a", r#"{ "go": true }"#);
    assert_eq!(timers(&bench), 2, "version 2 did not");
    assert_eq!(result(&bench, "Stubborn/a"), "\"given up\"");
    let replayed = replay(&bench, "Stubborn/a", "stubborn.js", STUBBORN);
    assert_eq!(replayed.first_difference, None);
    assert_eq!(replayed.turns, history(&bench, "Stubborn/a").len() as u64);
}

#[test]
fn a_race_that_is_lost_undoes_its_steps_from_the_third_version_on() {
    const TRIP: &str = "
export const Trip = act((self, { outbox }) => sequence(() => [
  race([
    saga(() => sequence(() => [
      compensate(send(outbox, 'hotel'), sequence(() => [delay(10), send(outbox, 'no hotel')])),
      waitFor(m => m.paid),
    ])),
    waitFor(m => m.stop),
  ]),
  send(outbox, 'over'),
]));
";
    let mut bench = bench(&[("trip.js", TRIP)]);
    bench.one(Command::SetSemantics(Semantics::new(2)));
    let ends = [
        (r#""hotel" "over""#, "Trip/before"),
        (r#""hotel" "no hotel" "over""#, "Trip/since"),
    ];
    for (expected, trip) in ends {
        send_json(&mut bench, trip, r#"{ "go": true }"#);
        send_json(&mut bench, trip, r#"{ "stop": true }"#);
        bench.advance(50);
        assert_eq!(bench.status(trip), "completed");
        assert_eq!(emitted(&bench, trip).join(" "), expected);
        bench.one(Command::SetSemantics(Semantics::new(3)));
    }
    for trip in ["Trip/before", "Trip/since"] {
        let replayed = replay(&bench, trip, "trip.js", TRIP);
        assert_eq!(replayed.first_difference, None, "{trip}");
    }
}

#[test]
fn instances_of_earlier_versions_are_counted_as_well() {
    let mut bench = Bench::new();
    bench.shard.workers.routing.records.semantics = Semantics::new(2);
    for number in 0..700 {
        let step = [Do::Add(1), Do::Fail][usize::from(number % 50 == 0)].clone();
        bench.send(&format!("Task/{number}"), &[step]);
    }
    let limits = ShardLimits {
        command_instructions: 300 * ShardLimits::default().delivery_instructions,
        ..ShardLimits::default()
    };
    bench.one(Command::Configure(Box::new(limits)));
    bench.one(Command::SetSemantics(Semantics::new(3)));
    assert_eq!(check_counts(&bench.shard), 0, "not all are counted yet");
    bench.send("Task/first", &[Do::Fail]);
    bench.one(Command::Continue);
    bench.reopen(Arc::new(ModelEngine));
    bench.one(Command::Continue);
    assert_eq!(check_counts(&bench.shard), 15);
}

#[test]
fn a_step_is_replayed_with_the_limits_of_its_time() {
    const BUSY: &str = "
export const Busy = act(() => withState(() => 0, n => whileLoop(() => waitFor(m => m.times, m =>
  modifyState(n, computeState([m], m => n => { let k = 0; for (let i = 0; i < m.times; i++) k += i; return k; }))))),
  { daemon: true, key: m => 'a' });
";
    let mut bench = bench(&[("busy.js", BUSY)]);
    let limited = |instructions: u64| {
        let mut limits = ShardLimits::default();
        limits.turn.turn_instructions = instructions;
        Command::Configure(Box::new(limits))
    };
    bench.one(Command::SetSemantics(Semantics::new(3)));
    for instructions in [5_000, 5_000_000] {
        bench.now_ms += 1000;
        bench.one(limited(instructions));
        send_json(&mut bench, "Busy", r#"{ "times": 10000 }"#);
    }
    let steps = history(&bench, "Busy/a");
    let is_trapped = |step: &&HistoryRecord| matches!(step.outcome, TurnOutcome::Trapped(_));
    assert_eq!(steps.iter().filter(is_trapped).count(), 1);
    let store = bench.shard.store();
    let mut replay = Replay::new(
        &ScriptEngine,
        address("Busy/a"),
        ShardLimits::default().turn,
    );
    replay.set_past_limits(query::limits_since(store).unwrap());
    let program = bench.view("Busy/a").unwrap().program;
    let bytes = query::installed_program(store, program).unwrap().unwrap();
    replay.add_program(program, &bytes).unwrap();
    for (number, step) in steps.iter().enumerate() {
        replay
            .step(number as u64 + 1, step, &vm::tables::NoRows)
            .unwrap();
    }
    assert_eq!(replay.replayed().first_difference, None);
}

#[test]
fn the_program_that_served_a_name_is_known_for_any_time() {
    let mut bench = bench(&[]);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    let name = address("Worker");
    let mut seen = Vec::new();
    for reply in ["1", "2"] {
        let script =
            format!("export const Worker = act(() => waitFor(m => true, m => reply(m, {reply})));");
        super::scripts::deploy(&mut bench, "worker.js", &script);
        let program = query::active_program(bench.shard.store(), name.namespace(), name.name());
        seen.push((bench.shard.workers.routing.records.tick(), program.unwrap()));
        bench.now_ms += 1000;
    }
    let served = |at| query::served_at(bench.shard.store(), &name, at).unwrap();
    assert_eq!(served(HybridTime::new(1, 0)), None);
    for (at, program) in seen {
        assert!(program.is_some());
        assert_eq!(served(at), Some(program));
    }
}

#[test]
fn stored_messages_change_their_text_with_version_4() {
    let mut bench = Bench::new();
    bench.shard.workers.routing.records.semantics = Semantics::new(3);
    let (gateway, target) = (bench.gateway(), address("Task/a"));
    let kill = Command::Kill(KillRequest { gateway, target });
    let old = rejection(bench.one(kill.clone()));
    assert_eq!(old.message, "Task/a is no instance");
    bench.one(Command::SetSemantics(Semantics::new(4)));
    assert_eq!(
        rejection(bench.one(kill)),
        old,
        "a repeat gets the stored text"
    );
    let new = rejection(bench.kill("Task/a"));
    assert_eq!(new.message, "there is no instance Task/a");
}
