//! Tests the options `onIdle` and `onChildTimeout` of trees.

use super::*;

/// A worker that waits inside a saga whose undo hangs.
const SAGA: &str = "() => saga(sequence([compensate(noop(), call(Bank, 1)), waitFor(m => true)]))";
/// A worker that gives its child 100 ms, and then completes with 7.
const PARENT: &str = "(self, { complete }) => spawn(Child, 1, { result: noop(), timeout: 100, otherwise: complete(7) })";

#[test]
fn idle_can_complete_a_run_without_undoing_it() {
    check_idle(SAGA, |script| World::new(script, |_| None));
}

#[test]
fn a_parent_can_continue_while_its_child_undoes() {
    check_child_timeout(SAGA, PARENT, |script| World::new(script, |_| None));
}

pub(super) fn check_idle(saga: &str, start: fn(&str) -> World) {
    for (option, end, undos) in [("cancel", "waiting", 1), ("complete", "completed", 0)] {
        let script =
            format!("export const Main = act({saga}, {{ idle: 100, onIdle: '{option}' }})");
        let mut world = start(&script).fail_over();
        assert_eq!(world.at(100).result(), end, "{script}");
        assert_eq!(world.requests().len(), undos);
    }
}

pub(super) fn check_child_timeout(saga: &str, parent: &str, start: fn(&str) -> World) {
    for (option, end) in [("wait", "waiting"), ("continue", "7")] {
        let script = format!(
            "const Child = act({saga});
             export const Main = act({parent}, {{ onChildTimeout: '{option}' }})"
        );
        let mut world = start(&script).fail_over();
        assert_eq!(world.at(100).result(), end, "{script}");
        assert_eq!(
            (world.requests().len(), world.sandbox.services().aborts),
            (1, 0)
        );
    }
}
