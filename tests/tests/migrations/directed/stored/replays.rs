//! What a replay accepts and refuses. Warnings appear as `(Kind)`, and the flags that a refusal names as `[flags]`.

use super::{check, function};

fn second_edition(script: &str) -> String {
    format!("'use edition 2'; {}", function(script))
}

const PAY: &str = "await bank.charge(1); await receive(); await shop.ship()";
const PLAN: &str = "const PRICE = 9; @@ let paid = 0; for (;;) { await bank.charge(PRICE); out(paid += PRICE); await sleep('30d') }";

#[test]
#[rustfmt::skip]
fn edition_2_needs_each_kind_of_difference_to_be_accepted() {
    const AUDIT: &str = "await shop.audit(); await bank.charge(1); await receive(); await shop.ship()";
    const TOTAL: &str = "let total = 0; for (const n of [1, 2]) total += n; await bank.charge(2); await receive(); return total";
    check(second_edition, &[
        [PAY, &PAY.replace("(1)", "(1, 'EUR')"), "", "reply |", "stays: `Bank.charge` was sent with other contents [requests]"],
        [PAY, &PAY.replace("(1)", "(1, 'EUR')"), "requests", "| reply 0", "(Changed) Shop:ship"],
        [PAY, AUDIT, "requests history", "reply |", "stays: `Shop.audit` is skipped [order]"],
        [PAY, AUDIT, "order", "| reply 0", "(Skipped) Shop:ship"],
        [AUDIT, PAY, "order", "reply | reply 0", "(Removed) Shop:ship"],
        [PAY, TOTAL, "requests", "reply | 0", "(Changed) =3"],
        [PAY, "const rate = await shop.rate(); await bank.charge(1); await receive(); return rate", "order recompute", "reply |", "stays: needs the variable `rate`"],
        [PAY, "let held = false; await shop.hold(); held = true; await bank.charge(1); await receive(); return held", "order", "reply |", "stays: [order,recompute]"],
        [PAY, &format!("if (!(await shop.screen()).verdict.ok) return; {PAY}"), "", "reply |", "stays: `Shop.screen` is skipped [history,order]"],
        ["const fee = 1; await receive(); return fee", "const fee = 2; await receive(); return fee", "", "|", "stays: `fee` has another value [values]"],
        ["const fee = 1; await receive(); return fee", "const fee = 2; await receive(); return fee", "values", "| 0", "(Value) =1"],
        ["const fee = 1; await receive(); return fee", "const fee = 2; await receive(); return fee", "recompute", "| 0", "(Value) =2"],
        ["const log = 'a'; console.log(log); await receive()", "const log = 'b'; console.log(log); await receive()", "", "| 0", "=null"],
        ["await receive(); await sleep(1)", "await receive(m => m > 5); await sleep(1)", "", "1 |", "stays: would not have led to it [history]"],
    ]);
}

#[test]
#[rustfmt::skip]
fn edition_1_warns_unless_the_rest_of_the_run_is_affected() {
    const SPLIT: &str = "await bank.deposit(3); await receive(); await bank.balance(7)";
    check(function, &[
        [PAY, "await shop.audit(); await bank.charge(1, 'EUR'); await receive(); await shop.pack()", "", "reply | 0", "(Skipped) (Changed) Shop:pack"],
        [SPLIT, &SPLIT.replace('3', "5"), "", "reply | 0", "(Changed) Bank:balance"],
        [SPLIT, &SPLIT.replace(['3', '7'], "5"), "", "reply |", "stays: [requests]"],
        ["const due = 6; await receive(); return due * 100", "const due = 600; await receive(); return due", "", "|", "stays: [values]"],
        ["await receive(); return 3", "let n = 0; n += 3; await receive(); return n", "", "prune |", "stays: [history]"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_loop_takes_a_new_price_and_keeps_its_past() {
    let dearer = PLAN.replace('9', "12");
    let renamed = format!("{dearer}>>>{}", dearer.replace("let paid", "String(); let paid"));
    let twice = format!("{dearer}>>>{}", PLAN.replace('9', "20"));
    check(second_edition, &[
        [PLAN, &dearer, "", "reply timer reply |", "stays: [requests,values]"],
        [PLAN, &dearer, "history", "reply timer reply | timer reply", "(Changed) (Output) (Value) Bank:charge 30"],
        [PLAN, &dearer, "", "reply timer reply prune |", "stays: cannot be replayed [history]"],
        [PLAN, &dearer, "history", "reply timer reply prune | timer reply", "(Unchecked) Bank:charge 30"],
        [PLAN, &renamed, "history", "reply | timer reply | timer reply", "(Changed) (Output) (Value) Bank:charge 21 Bank:charge 33"],
        [PLAN, &twice, "history", "reply | timer reply |", "stays: [requests,values]"],
        [PLAN, &format!("{dearer}>>>{}", dearer.replace("paid", "sum")), "history", "reply | timer reply |", "stays: the variable `paid`"],
    ]);
}

#[test]
#[rustfmt::skip]
fn an_edit_after_the_wait_needs_no_history() {
    const HELPER: &str = "async function pay() { await receive(); send(Mail, 1) } @@ await bank.charge(); await pay(); return 1";
    const SAGA: &str = "const id = 7; return saga(async undo => { undo(() => bank.refund(id)); await receive(); return 1 })";
    const CONSTANTS: &str = "const A = { cents: 5 }, B = 6; const cents = () => A.cents; @@ const due = cents(); await receive(); return due + B";
    check(second_edition, &[
        [HELPER, &HELPER.replace('1', "2"), "", "reply prune | 0", "Mail:2 =2"],
        [SAGA, &SAGA.replace("return 1", "const next = () => id + 1; return next()"), "", "prune | 0", "=8"],
        [CONSTANTS, &CONSTANTS.replace('6', "7"), "", "prune | 0", "=12"],
        [CONSTANTS, &CONSTANTS.replace('5', "7"), "", "prune |", "stays: [history]"],
        [&HELPER.replace("await pay();", "await pay(); await pay();"), &HELPER.replace("await pay();", "await pay(); await pay();").replace('1', "2"), "", "reply 0 prune |", "stays: [history]"],
        ["if (self.x) { out(1) } out(2); await receive()", "if (self.x) { out(1); out(2) } await receive()", "", "prune |", "stays: [history]"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_completed_step_never_runs_again() {
    const STEPS: &str = "await step('pay', () => bank.charge()); await receive()";
    const MOVED: &str = "await receive(); await step('pay', () => bank.charge())";
    const RETRY: &str = "let n = 0; await attempt(async () => { await step('pay', () => bank.charge()); await receive(); if (!n++) throw 1 }, { retry: { attempts: 2 } })";
    const SAGA: &str = "await saga(async () => { await step('pay', () => bank.charge()); await receive() })";
    check(second_edition, &[
        [STEPS, MOVED, "order history", "reply |", "stays: the step \"pay\" has moved"],
        [STEPS, MOVED, "order history", "reply prune |", "stays: the step \"pay\" has moved"],
        [RETRY, &RETRY.replace("'pay'", "'charge'"), "", "reply | 0 timer 0", "=null"],
        [RETRY, &RETRY.replace("charge()", "charge('EUR')"), "requests", "reply |", "stays: [keys]"],
        [SAGA, &SAGA.replace("charge())", "charge(), { undo: () => bank.refund() })"), "", "reply |", "stays: [undo]"],
        [SAGA, &SAGA.replace("charge())", "charge(), { undo: () => bank.refund() })"), "undo", "reply | cancel", "(Undo) Bank:refund"],
        [SAGA, &SAGA.replace("await step", "await step('hold', () => shop.hold(), { undo: () => shop.release() }); await step"), "order undo recompute", "reply | cancel", "(Skipped) (Undo) !the run was cancelled"],
    ]);
}

#[test]
#[rustfmt::skip]
fn timers_keep_their_deadlines() {
    const SLEEP: &str = "await sleep(30); return 1";
    check(second_edition, &[
        [SLEEP, "await sleep(60); return 2", "", "| timer", "(Timer) =2"],
        [SLEEP, "await sleep(1); await sleep(30); return 2", "", "|", "stays: a `sleep` is skipped"],
        [SLEEP, "await sleep(1); await sleep(30); return 2", "order", "| timer", "(Skipped) =2"],
        ["await sleep(1); await sleep(30); return 2", SLEEP, "", "timer | timer", "=1"],
        ["return receive()", "return Promise.race([receive(), sleep(5).then(() => 'late')])", "", "| timer", "(Timer) =late"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_replay_moves_what_a_plan_cannot() {
    check(second_edition, &[
        ["let n = 0; for (;;) out(n += await receive())", "let sum = 0; for (;;) { const m = await receive(); out(sum += m) }", "", "2 | 1", "3"],
        ["await Promise.all([bank.a(), bank.b()])", "const b = bank.b().then(() => out('b')); await bank.a(); out('a'); await b", "", "| reply reply", "a b =null"],
        ["await receive(); return 1", "return receive(m => m > 1)", "", "| 1 2", "Deferred =2"],
        ["const o = { a: 1 }; await receive()", "const o = { a: 1, b: 2 }; await receive(); return o", "", "| 0", "={a:1,b:2}"],
        ["class A {} const a = new A(); await receive()", "class B { f() { return 1 } } const a = new B(); await receive(); return a.f()", "", "| 0", "=1"],
        ["let n = 0; @@ n++; await receive(); return n", "let count = 0; @@ count++; await receive(); return count", "", "| 0", "=1"],
    ]);
}
