//! Divided turns on a node, whose clock, unlike that of `troupe test`, advances between their parts.

use super::*;

/// Each item uses about a fifth of a turn's memory before its step.
const SOURCE: &str = "import { actor, remote, step, workflow } from 'troupe';
const TEXT = 'a'.repeat(1e6);
export const Outbox = actor(class { count = 0; add() { return ++this.count; } });
export const Mailing = workflow(async () => {
  await Promise.all(Array.from({ length: 12 }, async () => {
    await null;
    for (let round = 0; round < 4; round++) TEXT.toUpperCase();
    await step('send', () => remote(Outbox, 1).add());
  }));
});";

#[test]
fn steps_of_one_name_begin_together_although_their_turn_is_divided() {
    let shop = Shop::with(SOURCE);
    shop.troupe("start Mailing --key 1").expect_code(0);
    let view = until("the end of the run", TIMEOUT, || {
        let view = shop.troupe("get Mailing/1 -o json").json();
        let has_stopped = view["status"] == "completed" || view["status"] == "suspended";
        has_stopped.then_some(view)
    });
    assert_eq!(view["status"], "completed", "{view}");
    assert_eq!(shop.call("Outbox/1 add"), 13);
}
