//! Tests that replays from the start and from frames compute the same past states.

use super::scripts::{bench, send_json};
use super::*;
use crate::engine::script::ScriptEngine;
use crate::keys;
use crate::limits::{FRAME_EVERY, ShardLimits};
use crate::record::{KeptState, TurnInput};
use crate::replay::{Replay, ReplayError};
use vm::Semantics;

const PURSE: &str = "
export const Purse = act(() => withState(() => ({ coins: 0, names: [] }), purse => whileLoop(() =>
  waitFor(m => m.n, m => modifyState(purse, computeState([m], m => s =>
    ({ coins: s.coins + m.n, names: m.n % 50 ? s.names : [...s.names, m.n] })))))), { daemon: true, key: m => 'a' });
";

fn purse(steps: u64) -> Bench {
    let mut bench = bench(&[("purse.js", PURSE)]);
    bench.one(Command::SetSemantics(Semantics::new(2)));
    for n in 1..steps {
        send_json(&mut bench, "Purse", &format!("{{ \"n\": {n} }}"));
    }
    bench
}

/// Computes the state after a step, from the last frame before it or from the start.
fn state_at(bench: &Bench, at: u64, framed: bool) -> Option<Vec<KeptState>> {
    let (store, of) = (bench.shard.store(), address("Purse/a"));
    let limits = ShardLimits::default().turn;
    let mut replay = Replay::new(&ScriptEngine, of.clone(), limits);
    let program = bench.view("Purse/a").unwrap().program;
    let bytes = store.get(&keys::program(program)).unwrap().unwrap();
    replay.add_program(program, &bytes).unwrap();
    let frame = query::frame(store, &of, at).unwrap().filter(|_| framed);
    let mut next = 0;
    if let Some((step, frame)) = frame {
        assert!(step <= at && at - step < FRAME_EVERY);
        replay.resume(step, &frame).unwrap();
        next = step + 1;
    }
    while next <= at {
        for (step, record) in query::history(store, &of, next, 500).unwrap() {
            next = step + 1;
            if step <= at {
                replay.step(step, &record, &vm::tables::NoRows).unwrap();
            }
        }
    }
    assert_eq!(replay.replayed().first_difference, None);
    replay.states()
}

#[test]
fn any_past_state_is_computed_from_the_frame_before_it() {
    let steps = 2 * FRAME_EVERY + 40;
    let mut bench = purse(steps);
    for at in [1, 7, FRAME_EVERY, FRAME_EVERY + 1, steps - 1, steps] {
        let from_frame = state_at(&bench, at, true);
        assert!(from_frame.is_some());
        assert_eq!(from_frame, state_at(&bench, at, false), "step {at}");
    }
    let before = state_at(&bench, steps, true);
    bench.reopen(Arc::new(ScriptEngine));
    assert_eq!(state_at(&bench, steps, true), before);
}

#[test]
fn a_replay_that_pruning_overtakes_fails_instead_of_skipping_steps() {
    let mut bench = purse(40);
    let of = address("Purse/a");
    let mut replay = Replay::new(&ScriptEngine, of.clone(), ShardLimits::default().turn);
    let program = bench.view("Purse/a").unwrap().program;
    let bytes = bench.shard.store().get(&keys::program(program)).unwrap();
    replay.add_program(program, &bytes.unwrap()).unwrap();
    for (step, record) in query::history(bench.shard.store(), &of, 0, 10).unwrap() {
        replay.step(step, &record, &vm::tables::NoRows).unwrap();
    }

    let limits = ShardLimits {
        history_steps: 5,
        ..ShardLimits::default()
    };
    bench.one(Command::Configure(Box::new(limits)));
    for n in 1..=20 {
        send_json(&mut bench, "Purse", &format!("{{ \"n\": {n} }}"));
    }

    let next_page = query::history(bench.shard.store(), &of, 11, 10).unwrap();
    let (step, record) = &next_page[0];
    let pruned = ReplayError::Pruned { oldest: 21 };
    assert_eq!(replay.step(*step, record, &vm::tables::NoRows), Err(pruned));
    assert_eq!(replay.replayed().first_difference, None);
}

#[test]
fn a_frame_is_removed_with_the_steps_that_follow_it() {
    let mut bench = purse(2 * FRAME_EVERY + 40);
    let frames = |bench: &Bench| {
        let (from, until) = ([keys::FRAME], [keys::FRAME + 1]);
        let all = bench.shard.store().scan(&from, Some(&until), 100);
        all.unwrap().len()
    };
    assert_eq!(frames(&bench), 2);
    let limits = ShardLimits {
        history_steps: 100,
        ..ShardLimits::default()
    };
    bench.one(Command::Configure(Box::new(limits)));
    let before = bench.view("Purse/a").unwrap().history_first;
    for n in 1..=FRAME_EVERY + 100 {
        send_json(&mut bench, "Purse", &format!("{{ \"n\": {n} }}"));
    }
    let view = bench.view("Purse/a").unwrap();
    assert!(view.history_first > before);
    let kept = view.step / FRAME_EVERY - (view.history_first - 1).div_ceil(FRAME_EVERY) + 1;
    assert_eq!(frames(&bench) as u64, kept);
    let first = query::history(bench.shard.store(), &address("Purse/a"), 0, 1).unwrap();
    assert!(!matches!(first[0].1.input, TurnInput::Start { .. }));
}
