//! Edits of suspended functions, their variables and their closures.

use super::{check, function, program};
use crate::migrations::directed::plan;

const SUM: &str = "let n = 0; for (;;) { const m = await receive(); out(n += m) }";
const PAY: &str = "await bank.charge(1); await receive(); await shop.ship()";

#[test]
#[rustfmt::skip]
fn variables_move_by_name() {
    check(function, &[
        [SUM, "let n = 0; for (;;) { const m = await receive(); out(n += 10 * m) }", "", "2 | 1", "(Output) (Value) 12"],
        [SUM, "let t = 0; for (;;) { const m = await receive(); out(t += m) }", "history", "2 prune |", "stays: the variable `n`"],
        [SUM, "let t = 0; for (;;) { const m = await receive(); out(t += m) }", "n=t", "2 | 1", "3"],
        ["let n = 0; n += await receive(); await receive(); return n", "let t = 100; t += await receive(); await receive(); return t", "n=t", "2 |", "stays: `n` has another value"],
        ["let n = 0; n += await receive(); await receive(); return n", "let t = 100; t += await receive(); await receive(); return t", "n=t values", "2 | 0", "(Value) =2"],
        [SUM, "let t = 0; for (;;) { const m = await receive(); out(t += m) }", "lost history", "2 prune | 1", "(Unchecked) 1"],
        [SUM, "const seen = new Set(), o = { a: [-1] }; let n = 0; while (true) { const m = await receive(); seen.add(m); out([n += m, seen.size, o]) }", "history", "2 prune | 1", "(Unchecked) [3,1,{a:[-1]}]"],
        [SUM, "let n = 0; const s = state({ last: 0 }); for (;;) { s.last = await receive() }", "history", "2 prune |", "stays: the expression"],
        [SUM, "let n = 0; const s = state({ last: 0 }); for (;;) { const m = await receive(); s.last = n + m }", "", "2 | 1 state", "(Output) (Value) {last:3}"],
        [SUM, "let n = 0; const add = m => n += m; for (;;) { const m = await receive(); add(m); out(n) }", "", "2 | 1 4", "3 7"],
        [SUM, "const t = Date.now(); let n = 0; for (;;) { const m = await receive(); out(n + t) }", "history", "2 prune |", "stays: needs the variable `t`"],
        [SUM, "const t = self ? 1 : 2; let n = 0; for (;;) { const m = await receive(); out(n + t) }", "history", "2 prune |", "stays: needs the variable `t`"],
        [SUM, "const t = Date.now(); let n = t; for (;;) { const m = await receive(); out(n += m) }", "", "2 | 1", "3"],
        [SUM, "const MAX = 9; @@ let n = 0, left = MAX; for (;;) { const m = await receive(); out(left -= m) }", "history", "2 prune | 1", "(Unchecked) 8"],
        ["const a = await receive(); await receive(m => m > 5); return 0", "const a = await receive(); await receive(m => m > 8); return a", "", "1 | 6 9", "Deferred =1"],
        ["await receive(); const a = 1; return a", "const a = 2; await receive(); return a", "", "| 0", "=2"],
        ["const o = { a: 1 }; await receive(); return o", "const o = { a: 1, b: 2 }; await receive(); return o", "history", "prune |", "stays: different properties"],
        ["const a = 1; { const a = 2; await receive(); out(a) } return a", "const a = 1, z = 0; { const a = 2; await receive(); out(a + z) } return a", "", "| 0", "2 =1"],
        ["const a = 1; { const a = 2; await receive(); out(a) } return a", "const a = 1; await receive(); return a", "history", "prune |", "stays: the scope of the variable `a`"],
    ]);
    check(str::to_owned, &[[
        "export const W = act(async () => { await receive() })",
        "export const W = act(async (self, { config, outbox }) => { await receive(); send(outbox, config.id); return String(self) })",
        "", "| 0", "7 =W/1",
    ]]);
}

#[test]
#[rustfmt::skip]
fn a_step_never_crosses_the_wait_unless_that_is_accepted() {
    check(function, &[
        [PAY, "out(0); await bank.charge(1, 2); await receive(); await shop.pack(); await shop.ship()", "", "reply | 0 reply", "(Output) (Changed) Shop:pack Shop:ship"],
        [PAY, "await receive(); await bank.charge(1); await shop.ship()", "", "reply |", "stays: would run twice"],
        [PAY, "await receive(); await bank.charge(1); await shop.ship()", "order", "reply | 0", "(Removed) Bank:charge"],
        [PAY, "await receive(); await bank.charge(2); await shop.ship()", "", "reply |", "stays: would run twice"],
        [PAY, "await bank.charge(1); await shop.ship(); await receive()", "", "reply |", "stays: `Shop.ship` is skipped"],
        [PAY, "await receive(); await shop.charge(1); await shop.ship()", "", "reply |", "stays: would run twice"],
        [PAY, "function pay() { return bank.charge(1) } @@ await receive(); pay(); await shop.ship()", "", "reply |", "stays: would run twice"],
        [PAY, "async function pay() { await bank.charge(1) } @@ await pay(); await receive(); await shop.ship()", "", "reply | 0", "Shop:ship"],
        [PAY, "await bank.charge(1); await shop.ship()", "", "reply |", "stays: no wait in the new script"],
        [PAY, "await bank.debit(1); await receive(); await shop.ship()", "", "|", "stays: no wait in the new script"],
        ["\nawait receive(m => m > 0);\nreturn 1", "\nawait receive(m => m >= 1);\nawait receive(m => m >= 2);\nreturn 2", "2=3", "| 2", "=2"],
        ["\nawait receive(m => m > 0);\nreturn 1", "\nawait receive(m => m >= 1);\nawait receive(m => m >= 2);\nreturn 2", "2=2", "| 1 2", "=2"],
        ["await bank.charge(1);\nreturn 1", "\nawait bank.debit(1);\nreturn 2", "1=2", "| reply", "=2"],
        ["await call(Bank, 1, { as: 'pay' }); return 1", "await call(Shop, 2, { as: 'pay' }); return 2", "history", "prune | reply", "(Unchecked) =2"],
        ["await call(Bank, 1, { as: 'pay' }); return 1", "await call(Bank, 1, { as: 'tip' }); return 2", "history", "prune |", "stays: no wait in the new script"],
        ["await receive(); return 1", "await receive(); await receive(); return 1", "history", "prune |", "stays: no wait in the new script"],
        ["const s = { n: 9 }; s.n -= 1; await receive(); return s", "const s = { n: 9 }; await receive(); s.n -= 1; return s", "", "|", "stays: `s` has another value"],
        [
            "async function a() { bank.charge(); await receive() } @@ await a(); return 1",
            "async function a() { await receive() } @@ await a(); bank.charge(); return 1",
            "", "|", "stays: would run twice",
        ],
        [
            "function a() { bank.charge() } function b() {} @@ a(); await receive(); b()",
            "function a() {} function b() { bank.charge() } @@ a(); await receive(); b()",
            "", "|", "stays: would run twice",
        ],
        [
            "async function a() { await receive(); await bank.charge() } @@ await a(); return 1",
            "async function a() { await receive(); await shop.charge() } @@ await a(); return 1",
            "", "| 0 reply", "Shop:charge =1",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn open_constructs_must_match() {
    const EACH: &str = "const xs = [1, 2]; for (const x of xs) { await receive(); out(x) }";
    const FINALLY: &str = "try { if (await receive()) return 1 } finally { await sleep(1) } return 2";
    const EDITED: &str = "try { if (await receive()) return 1 } finally { await sleep(1); out(0) } return 3";
    check(function, &[
        [EACH, "const xs = [1, 2]; let k = 5; try { for (const x of xs) { await receive(); out(x + k) } } finally { out(0) }", "", "| 0 0", "6 7 0 =null"],
        [EACH, "const xs = [1, 2], ys = [3]; for (const x of ys) { await receive(); out(x) }", "history", "prune |", "stays: a loop `for (… of xs)`"],
        [EACH, "const xs = [1, 2], x = 1; await receive(); out(x)", "history", "prune |", "stays: a loop"],
        ["await receive()", "for (const x of [1, 2]) await receive()", "history", "prune |", "stays: now inside a loop"],
        ["return 1 + await receive()", "return 1 + await receive() + 5", "", "| 1", "=7"],
        ["return 1 + await receive()", "return 2 + await receive()", "history", "prune |", "stays: the expression"],
        ["return Promise.all([await sleep(1)])", "return Promise.all([0, await sleep(1)])", "history", "prune |", "stays: the expression"],
        ["return await Promise.all([bank.a(), bank.b()])", "return await Promise.all([bank.b(), bank.a()])", "history", "prune |", "stays: no wait"],
        ["await receive(); return 1", "await receive(m => m > 1); return 1", "history", "prune |", "stays: the expression"],
        ["await receive({ timeout: 5 }); return 1", "await receive(); return 1", "history", "prune |", "stays: the expression"],
        ["await receive(); throw 1", "try { await receive(); throw 1 } catch (e) { return e }", "", "| 0", "=1"],
        ["try { throw 4 } catch (e) { await receive(); return e }", "try { throw 4 } catch (e) { await receive(); return e + 1 }", "", "| 0", "=5"],
        ["try { throw 4 } catch { await receive() }", "await receive()", "history", "prune |", "stays: `catch`"],
        [FINALLY, EDITED, "", "| 1 timer", "0 =1"],
        [FINALLY, EDITED, "", "0 | timer", "0 =3"],
        [FINALLY, EDITED, "history", "1 prune |", "stays: pending `return`"],
        [
            "async function* g() { for (let i = 0; ; i++) yield i + await receive() } @@ for await (const x of g()) out(x)",
            "async function* g() { for (let i = 0; ; i++) yield i + await receive() + 100 } @@ for await (const x of g()) out(-x)",
            "", "0 | 0 0", "(Output) -101 -102",
        ],
        [
            "function* g() { yield 1; yield 2 } @@ const it = g(); it.next(); await receive(); return [...it]",
            "function* g() { yield 1; yield 2; yield 3 } @@ const it = g(); it.next(); await receive(); return [...it]",
            "", "| 0", "=[2,3]",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn closures_and_sagas_move() {
    const SAGA: &str = "const id = 3; await saga(async undo => { undo(() => bank.refund()); await bank.charge(); await receive() })";
    check(function, &[
        [SAGA, "const id = 3; await saga(async undo => { undo(() => { out(id); return bank.refund(id) }); await bank.charge(); await receive(); out(id) })", "", "reply | cancel", "3 Bank:refund"],
        [SAGA, "const id = 3; await saga(async undo => { undo(() => shop.refund()); await bank.charge(); await receive() })", "history", "reply prune |", "stays: refers to the function at"],
        [SAGA, "await saga(async undo => { undo(() => bank.refund()); undo(() => shop.release()); await bank.charge(); await receive() })", "", "reply | cancel reply", "(Undo) Shop:release Bank:refund"],
        [SAGA, "await saga(async undo => { undo(() => bank.refund()); await bank.charge(); await receive(); undo(() => shop.back()); await shop.ship(); throw 1 })", "", "reply | 0 reply reply", "Shop:ship Shop:back Bank:refund"],
        ["return forEach([1, 2], async x => x + await receive())", "return forEach([1, 2], async x => x + await receive() + 10)", "history", "0 prune | 0", "(Unchecked) =[1,12]"],
        ["return race([() => receive(), async () => { await sleep(5); return 1 }])", "return race([() => receive(), async () => { await sleep(5); return 2 }])", "", "| timer", "=2"],
        ["let n = 0; setInterval(() => out(++n), 5); await receive()", "let n = 0; setInterval(() => out(n += 5), 5); await receive()", "history", "timer prune | timer", "(Unchecked) 6"],
        ["const n = 1, f = () => n; await receive(); return f()", "let n = 1; const f = () => n; await receive(); n++; return f()", "history", "prune |", "stays: needs the variable `n`"],
        ["let n = 1; const f = () => n; n++; await receive(); return f()", "const n = 1, f = () => n; await receive(); return f() + n", "history", "prune | 0", "(Unchecked) =4"],
        ["function f() { return x } await receive(); const x = 1; return f()", "function f() { return x } await receive(); const x = 2; return -f()", "", "| 0", "=-2"],
        ["function f() { return x } await receive(); const x = 1; return f()", "function f() { return x } let x = 2; await receive(); x++; return f()", "", "| 0", "=3"],
        ["const f = () => 1; await receive(); return f()", "await receive(); return 2", "", "| 0", "=2"],
        ["const fs = [1, 2].map(x => () => 0); await receive(); return fs[1]()", "const fs = [1, 2].map(x => () => x); await receive(); return fs[1]()", "history", "prune |", "stays: needs the variable `x`"],
        ["class A { f() { return 1 } } const a = new A(); await receive(); return a.f()", "class A { f() { return 2 } } const a = new A(); await receive(); return a.f()", "", "| 0", "=2"],
        ["class A {} const a = new A(); await receive(); return 1", "class A { f() {} } const a = new A(); await receive(); return a.f()", "history", "prune |", "stays: the class `A`"],
    ]);
}

#[test]
#[rustfmt::skip]
fn states_are_converted() {
    const STATE: &str = "const s = state({ euros: 0 }); for (;;) { const m = await receive(); s.euros += m }";
    check(function, &[
        [STATE, "const s = state({ cents: 0 }); for (;;) { const m = await receive(); s.cents += m }", "", "2 |", "stays: the state `s`"],
        [STATE, "const s = state({ cents: 0 }, { version: 2, migrate: (old, from) => ({ cents: old.euros * 100, from, old }) }); for (;;) { const m = await receive(); s.cents += m }", "", "2 | 1 state", "{cents:201,from:1,old:{euros:2}}"],
        [STATE, "const s = state({ cents: 0 }, { version: 2, migrate: old => { old.cents = 1 } }); for (;;) await receive()", "", "2 |", "stays: must return"],
        [STATE, "const s = state({ cents: 0 }, { version: 2, migrate: old => ({ cents: Date.now() }) }); for (;;) await receive()", "", "2 |", "stays: time is not available"],
        [STATE, "for (;;) await receive()", "", "2 |", "stays: the variable `s`"],
        [STATE, "for (;;) await receive()", "lost", "2 | state", ""],
        ["const s = state({ a: 1 }, { version: 2 }); await receive()", "const s = state({ a: 1 }); await receive()", "", "|", "stays: later version"],
        [
            "const make = () => state({ a: 1 }, { as: 'x' }); @@ make(); await receive()",
            "const up = old => ({ b: old.a }); const make = () => state({ b: 0 }, { as: 'x', version: 2, migrate: up }); @@ make(); await receive()",
            "", "| state", "{b:1}",
        ],
    ]);
}

#[test]
fn a_plan_lists_the_outcome_of_each_wait() {
    let old = program(&function(
        "\nawait bank.charge();\nawait receive();\nawait sleep(1)",
    ));
    let new = program(&function("\n\nawait bank.charge();\nawait sleep(1)"));
    let waits = plan(&old, &new, "").waits(&old, &new);
    let waits: Vec<String> = waits
        .into_iter()
        .map(|(at, to)| format!("{at} {}", to.unwrap_or_else(|_| "stays".into())))
        .collect();
    assert_eq!(
        waits,
        [
            "test.ts:2 test.ts:3",
            "test.ts:3 stays",
            "test.ts:4 test.ts:4"
        ]
    );
}
