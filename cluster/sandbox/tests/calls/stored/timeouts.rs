//! Tests the options `onIdle` and `onChildTimeout` of async workers.

use super::*;
use crate::calls::timeouts::{check_child_timeout, check_idle};

const SAGA: &str =
    "async () => saga(async undo => { undo(() => call(Bank, 'refund')); await receive() })";
const PARENT: &str = "async () => spawn(Child, 1, { result: true, timeout: 100, otherwise: 7 })";

#[test]
fn idle_can_complete_a_run_without_undoing_it() {
    check_idle(SAGA, |script| World::stored(1, script, |_| None));
}

#[test]
fn a_parent_can_continue_while_its_child_undoes() {
    check_child_timeout(SAGA, PARENT, |script| World::stored(1, script, |_| None));
}
