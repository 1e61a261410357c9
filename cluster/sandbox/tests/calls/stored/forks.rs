//! Tests that a fork without changes reproduces the calls of an async worker.

use super::*;
use crate::calls::forks::{answer_repeats, assert_fork_equals_history};

#[test]
fn an_unchanged_fork_equals_history() {
    for (edition, options) in [
        (1, "{}"),
        (2, "{}"),
        (1, "{ timeout: 10, retry: {} }"),
        (2, "{ timeout: 10, retry: {} }"),
        (2, "{ timeout: 10, retry: { unless: e => false } }"),
    ] {
        let request = if options == "{}" && edition == 2 {
            "worker('Ids', 'a'), new Set([1n])"
        } else {
            "Ids, { at: new Date(0) }"
        };
        let script = format!(
            "export const Main = act(async () => {{
               await sleep(1);
               const ids = [];
               while (ids.length < 20) ids.push(await call({request}, {options}));
               return ids;
             }})"
        );
        assert_fork_equals_history(World::stored(edition, &script, answer_repeats), &script);
    }
}
