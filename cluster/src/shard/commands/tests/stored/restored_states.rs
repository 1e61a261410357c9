//! Tests the states that the next run of a stored async daemon or class inherits.

use vm::semantics::LATEST;

use super::*;
use crate::shard::commands::tests::next_runs::restart;
use crate::shard::commands::tests::restored_states::{PURSE, shown};
use crate::shard::commands::tests::scripts::send_json;

fn started(script: &str, message: &str) -> Bench {
    let mut bench = under(LATEST, script);
    send_json(&mut bench, PURSE, message);
    bench
}

#[test]
fn the_states_of_a_function_share_objects_and_may_use_local_classes() {
    let script = "function Point(x) { this.x = x; }
    export const Purse = act(async (self, { outbox }) => {
      class Item { #n = 7; n() { return this.#n; } }
      const first = state({ stale: 1 }), second = state([], { as: 'list' });
      for (;;) {
        if ((await receive()).type === 'show') {
          send(outbox, [first.item.n(), first.list === second, second[0] instanceof Point, 'stale' in first]);
        } else {
          Object.assign(first, { item: new Item(), list: second });
          second.push(new Point(1));
          delete first.stale;
        }
      }
    }, { daemon: true });";
    let mut bench = started(script, "{}");
    deploy(&mut bench, &format!("// Changed.\n{script}"), LATEST);
    restart(&mut bench, PURSE);
    assert_eq!(shown(&mut bench), "[7,true,true,false]");
}

/// As with a daemon tree, only a run that has failed for good passes its state on without `troupe restart`.
#[test]
fn a_class_keeps_its_state_after_a_failure_but_not_after_idle_or_a_restart_from_the_start() {
    for (options, message, expected) in [
        ("{ restart: { attempts: 1 } }", r#"{ "type": "fail" }"#, "1"),
        (
            "{ restart: { from: 'start' } }",
            r#"{ "type": "fail" }"#,
            "0",
        ),
        ("{ idle: 500 }", r#"{ "type": "show" }"#, "0"),
    ] {
        let script = format!(
            "export const Purse = act(class {{
              #n = 0;
              constructor(self, {{ outbox }}) {{ this.outbox = outbox; }}
              add() {{ this.#n++; }}
              fail() {{ setTimeout(() => {{ throw new Error('broken'); }}, 10); }}
              show() {{ send(this.outbox, this.#n); }}
            }}, {options});"
        );
        let mut bench = started(&script, r#"{ "type": "add" }"#);
        let first = bench.view(PURSE).unwrap().run;
        send_json(&mut bench, PURSE, message);
        for _ in 0..5 {
            bench.advance(300);
        }
        assert_eq!(shown(&mut bench), expected, "{options}");
        assert_ne!(bench.view(PURSE).unwrap().run, first, "{options}");
    }
}
