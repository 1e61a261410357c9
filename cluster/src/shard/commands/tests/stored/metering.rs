//! Tests the limit on the scheduler's searches, and quarantined turns, under earlier semantics versions.

use super::*;
use crate::entries::command::PauseRequest;
use crate::record::TurnOutcome;
use crate::shard::commands::tests::metering::{ADD, Quarantine};
use crate::shard::commands::tests::scripts::{send_json, states};

#[test]
fn searches_are_limited_from_version_5() {
    // Each `receive` follows all enclosing scopes, which takes no instructions.
    let source = "export const W = act(async () => {
      await receive();
      const down = async n => n === 0 ? burst() : attempt(async () => { await n; await down(n - 1); });
      const burst = () => { for (let n = 0; n < 2000; n++) receive(); };
      await down(500);
    });";
    for (semantics, is_limited) in [(4, false), (5, true)] {
        let mut bench = under(Semantics::new(semantics), source);
        let turn = vm::Limits {
            turn_instructions: 200_000,
            ..Default::default()
        };
        bench.one(Command::Configure(Box::new(crate::limits::ShardLimits {
            turn,
            ..Default::default()
        })));
        send_json(&mut bench, "W/a", "{}");
        let history = query::history(bench.shard.store(), &address("W/a"), 1, 10).unwrap();
        let exceeded = history.iter().any(|(_, step)| {
            matches!(&step.outcome, TurnOutcome::Trapped(error) if error.code == "E0401")
        });
        assert_eq!(exceeded, is_limited, "version {semantics}");
    }
}

#[test]
fn before_version_5_a_quarantined_turn_leaves_a_dead_letter_and_a_pause() {
    let mut bench = under(
        Semantics::new(4),
        "export const W = act(class { n = 0; add() { this.n++; } });",
    );
    send_json(&mut bench, "W/a", ADD);
    bench.shard.set_monitor(Arc::new(Quarantine(true)));
    send_json(&mut bench, "W/a", ADD);
    bench.shard.set_monitor(Arc::new(Quarantine(false)));
    assert_eq!(bench.dead(), [crate::codes::QUARANTINED]);
    assert!(bench.view("W/a").unwrap().is_paused);
    let gateway = bench.gateway();
    bench.one(Command::Pause(PauseRequest {
        gateway,
        target: address("W/a"),
        paused: false,
    }));
    send_json(&mut bench, "W/a", ADD);
    assert_eq!(states(&bench, "W/a"), [r#"{"n":2}"#]);
}
