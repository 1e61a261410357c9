//! Tests the worker options `onIdle` and `onChildTimeout`, for async workers and trees.

use super::*;

/// Workers that wait inside a saga whose undo hangs.
const SAGAS: [&str; 2] = [
    "async () => saga(async undo => { undo(() => call(Bank, 'refund')); await receive() })",
    "() => saga(sequence([compensate(noop(), call(Bank, 1)), waitFor(m => true)]))",
];

#[test]
fn idle_can_complete_a_run_without_undoing_it() {
    for saga in SAGAS {
        for (option, end, undos) in [("cancel", "waiting", 1), ("complete", "completed", 0)] {
            let script =
                format!("export const Main = act({saga}, {{ idle: 100, onIdle: '{option}' }})");
            let mut world = World::new(1, &script, |_| None).fail_over();
            assert_eq!(world.at(100).result(), end, "{script}");
            assert_eq!(world.requests().len(), undos);
        }
    }
}

#[test]
fn a_parent_can_continue_while_its_child_undoes() {
    let parents = [
        "async () => spawn(Child, 1, { result: true, timeout: 100, otherwise: 7 })",
        "(self, { complete }) => spawn(Child, 1, { result: noop(), timeout: 100, otherwise: complete(7) })",
    ];
    for (saga, parent) in SAGAS.into_iter().zip(parents) {
        for (option, end) in [("wait", "waiting"), ("continue", "7")] {
            let script = format!(
                "const Child = act({saga});
                 export const Main = act({parent}, {{ onChildTimeout: '{option}' }})"
            );
            let mut world = World::new(1, &script, |_| None).fail_over();
            assert_eq!(world.at(100).result(), end, "{script}");
            assert_eq!(
                (world.requests().len(), world.sandbox.services().aborts),
                (1, 0)
            );
        }
    }
}
