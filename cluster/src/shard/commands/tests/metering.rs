//! Tests the cost of code outside turns, and quarantined turns.

use super::scripts::{bench, deploy, send_json, states};
use super::*;
use crate::engine::script::ScriptEngine;
use crate::entries::command::ResumeRequest;
use crate::record::DisplayStatus;
use crate::replay::Replay;
use crate::shard::TurnMonitor;

pub(super) const ADD: &str = r#"{ "type": "add", "args": [] }"#;

fn deployed(source: &str) -> Bench {
    let mut bench = bench(&[]);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    deploy(&mut bench, "w.js", source);
    bench
}

/// Quarantines all script code, or none.
pub(super) struct Quarantine(pub(super) bool);

impl TurnMonitor for Quarantine {
    fn enter(&self, _: &Address) -> bool {
        !self.0
    }

    fn leave(&self, _: bool) {}
}

#[test]
fn labels_cost_what_they_read() {
    let cost = |labels: &str| {
        let source = format!(
            "import {{ actor }} from 'troupe';
             export const W = actor(class {{ rows = Array(5000).fill(1); big = 7n; n = 0; add() {{ this.n++; }} }},
               {{ labels: s => ({labels}) }});"
        );
        let mut bench = deployed(&source);
        send_json(&mut bench, "W/a", ADD);
        send_json(&mut bench, "W/a", ADD);
        let found = query::labels(bench.shard.store(), &address("W/a")).unwrap();
        (found.labels["it"].clone(), bench.shard.spent())
    };
    let (field, cheap) = cost("{ it: s.n }");
    let (sum, dear) = cost("{ it: s.rows.reduce((a, b) => a + b) }");
    assert_eq!((field.as_str(), sum.as_str()), ("2", "5000"));
    assert!(dear > cheap + 5_000, "{dear} and {cheap}");
    assert_eq!(cost("{ it: s.big }").0, "7");
}

#[test]
fn a_quarantined_turn_holds_its_instance_until_it_is_resumed() {
    let class = "import { actor } from 'troupe'; export const W = actor(class { n = 0; add() { this.n++; } });";
    let tree = "export const W = act(() => withState(() => ({ n: 0 }), s =>
      whileLoop(() => waitFor(m => true, () => modifyState(s, s => ({ n: s.n + 1 }))))), { daemon: true });";
    for source in [class, tree] {
        let (mut bench, target) = (deployed(source), address("W/a"));
        send_json(&mut bench, "W/a", ADD);
        bench.shard.set_monitor(Arc::new(Quarantine(true)));
        send_json(&mut bench, "W/a", ADD);
        bench.shard.set_monitor(Arc::new(Quarantine(false)));
        send_json(&mut bench, "W/a", ADD);
        let view = bench.view("W/a").unwrap();
        assert_eq!(view.display_status(), DisplayStatus::Suspended);
        assert_eq!(states(&bench, "W/a"), [r#"{"n":1}"#]);

        let gateway = bench.gateway();
        bench.one(Command::Resume(ResumeRequest {
            gateway,
            target: target.clone(),
            migration: None,
        }));
        assert_eq!(states(&bench, "W/a"), [r#"{"n":3}"#]);

        let store = bench.shard.store();
        let mut replay = Replay::new(&ScriptEngine, target.clone(), vm::Limits::default());
        let bytes = query::installed_program(store, view.program).unwrap();
        replay.add_program(view.program, &bytes.unwrap()).unwrap();
        for (step, record) in query::history(store, &target, 1, 100).unwrap() {
            replay.step(step, &record, &vm::tables::NoRows).unwrap();
        }
        assert_eq!(replay.replayed().first_difference, None);
        assert_eq!(replay.snapshot(), bench.view("W/a").unwrap().snapshot);
    }
}
