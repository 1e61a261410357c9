//! What a replay accepts and refuses. Warnings appear as `(Kind)`, and the flags that a refusal names as `[flags]`.

use super::{check, function};

#[test]
#[rustfmt::skip]
fn a_new_undo_of_a_completed_step_must_be_accepted() {
    check(function, &[
        [
            "await saga(async () => { await step('pay', () => bank.charge()); await inbox.next() })",
            "await saga(async () => { await step('pay', () => bank.charge(), { undo: () => bank.refund() }); await inbox.next() })",
            "", "reply |", "stays: [undo]",
        ],
        [
            "await saga(async () => { await step('pay', () => bank.charge()); await inbox.next() })",
            "await saga(async () => { await step('pay', () => bank.charge(), { undo: () => bank.refund() }); await inbox.next() })",
            "undo", "reply | cancel", "(Undo) Bank:refund",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_loop_takes_a_new_price_and_keeps_its_past() {
    check(function, &[
        [
            "const PRICE = 9; @@ let paid = 0; for (;;) { await bank.charge(PRICE); out(paid += PRICE); await sleep('30d') }",
            "const PRICE = 12; @@ let paid = 0; for (;;) { await bank.charge(PRICE); out(paid += PRICE); await sleep('30d') }",
            "", "reply timer reply |", "stays: [requests,values]",
        ],
        [
            "const PRICE = 9; @@ let paid = 0; for (;;) { await bank.charge(PRICE); out(paid += PRICE); await sleep('30d') }",
            "const PRICE = 12; @@ let paid = 0; for (;;) { await bank.charge(PRICE); out(paid += PRICE); await sleep('30d') }",
            "history", "reply timer reply prune | timer reply", "(Unchecked) Bank:charge 30",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_replay_moves_what_a_plan_cannot() {
    check(function, &[
        ["let n = 0; for (;;) out(n += await inbox.next())", "let sum = 0; for (;;) { const m = await inbox.next(); out(sum += m) }", "", "2 | 1", "3"],
        ["class A {} const a = new A(); await inbox.next()", "class B { f() { return 1 } } const a = new B(); await inbox.next(); return a.f()", "", "| 0", "=1"],
    ]);
}

#[test]
#[rustfmt::skip]
fn an_edit_after_the_wait_needs_no_history() {
    check(function, &[
        [
            "async function pay() { await inbox.next(); send('Mail', 1) } @@ await bank.charge(); await pay(); return 1",
            "async function pay() { await inbox.next(); send('Mail', 2) } @@ await bank.charge(); await pay(); return 2",
            "", "reply prune | 0", "Mail:2 =2",
        ],
        [
            "async function pay() { await inbox.next(); send('Mail', 1) } @@ await bank.charge(); await pay(); await pay(); return 1",
            "async function pay() { await inbox.next(); send('Mail', 2) } @@ await bank.charge(); await pay(); await pay(); return 2",
            "", "reply 0 prune |", "stays: [history]",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_difference_that_affects_the_rest_of_the_run_is_refused() {
    check(function, &[
        [
            "await bank.deposit(3); await inbox.next(); await bank.balance(7)",
            "await bank.deposit(5); await inbox.next(); await bank.balance(5)",
            "", "reply |", "stays: [requests]",
        ],
        ["const due = 6; await inbox.next(); return due * 100", "const due = 600; await inbox.next(); return due", "", "|", "stays: [values]"],
    ]);
}

#[test]
#[rustfmt::skip]
fn each_kind_of_difference_must_be_accepted() {
    check(function, &[
        [
            "await bank.charge(1); await inbox.next(); await shop.ship()",
            "await bank.charge(1, 'EUR'); await inbox.next(); await shop.ship()",
            "", "reply |", "stays: `Bank.charge` was sent with other contents [requests]",
        ],
        [
            "await bank.charge(1); await inbox.next(); await shop.ship()",
            "await shop.audit(); await bank.charge(1); await inbox.next(); await shop.ship()",
            "order", "| reply 0", "(Skipped) Shop:ship",
        ],
        [
            "await bank.charge(1); await inbox.next(); await shop.ship()",
            "const rate = await shop.rate(); await bank.charge(1); await inbox.next(); return rate",
            "order recompute", "reply |", "stays: needs the variable `rate`",
        ],
        ["const fee = 1; await inbox.next(); return fee", "const fee = 2; await inbox.next(); return fee", "", "|", "stays: `fee` has another value [values]"],
        ["const log = 'a'; console.log(log); await inbox.next()", "const log = 'b'; console.log(log); await inbox.next()", "", "| 0", "=null"],
    ]);
}

#[test]
#[rustfmt::skip]
fn timers_keep_their_deadlines() {
    check(function, &[
        ["await sleep(30); return 1", "await sleep(60); return 2", "", "| timer", "(Timer) =2"],
        ["await sleep(1); await sleep(30); return 2", "await sleep(30); return 1", "", "timer | timer", "=1"],
    ]);
}
