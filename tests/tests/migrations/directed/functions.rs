//! Edits of the suspended functions of workflows, their variables and their closures.

use super::{check, function};

#[test]
#[rustfmt::skip]
fn a_step_never_crosses_the_wait_unless_that_is_accepted() {
    check(function, &[
        [
            "await bank.charge(1); await inbox.next(); await shop.ship()",
            "await inbox.next(); await bank.charge(1); await shop.ship()",
            "", "reply |", "stays: would run twice",
        ],
        [
            "await bank.charge(1); await inbox.next(); await shop.ship()",
            "await bank.charge(1); await shop.ship(); await inbox.next()",
            "", "reply |", "stays: `Shop.ship` is skipped",
        ],
        [
            "await bank.charge(1); await inbox.next(); await shop.ship()",
            "async function pay() { await bank.charge(1) } @@ await pay(); await inbox.next(); await shop.ship()",
            "", "reply | 0", "Shop:ship",
        ],
        ["await bank.charge(1);\nreturn 1", "\nawait bank.debit(1);\nreturn 2", "1=2", "| reply", "=2"],
        [
            "async function a() { bank.charge(); await inbox.next() } @@ await a(); return 1",
            "async function a() { await inbox.next() } @@ await a(); bank.charge(); return 1",
            "", "|", "stays: would run twice",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn closures_move() {
    check(function, &[
        [
            "return forEach([1, 2], async x => x + await inbox.next())",
            "return forEach([1, 2], async x => x + await inbox.next() + 10)",
            "history", "0 prune | 0", "(Unchecked) =[1,12]",
        ],
        [
            "const n = 1, f = () => n; await inbox.next(); return f()",
            "let n = 1; const f = () => n; await inbox.next(); n++; return f()",
            "history", "prune |", "stays: needs the variable `n`",
        ],
        [
            "function f() { return x } await inbox.next(); const x = 1; return f()",
            "function f() { return x } let x = 2; await inbox.next(); x++; return f()",
            "", "| 0", "=3",
        ],
        [
            "class A { f() { return 1 } } const a = new A(); await inbox.next(); return a.f()",
            "class A { f() { return 2 } } const a = new A(); await inbox.next(); return a.f()",
            "", "| 0", "=2",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn open_constructs_must_match() {
    check(function, &[
        [
            "const xs = [1, 2]; for (const x of xs) { await inbox.next(); out(x) }",
            "const xs = [1, 2]; let k = 5; try { for (const x of xs) { await inbox.next(); out(x + k) } } finally { out(0) }",
            "", "| 0 0", "6 7 0 =null",
        ],
        ["await inbox.next()", "for (const x of [1, 2]) await inbox.next()", "history", "prune |", "stays: now inside a loop"],
        ["return Promise.all([await sleep(1)])", "return Promise.all([0, await sleep(1)])", "history", "prune |", "stays: the expression"],
        ["try { throw 4 } catch (e) { await inbox.next(); return e }", "try { throw 4 } catch (e) { await inbox.next(); return e + 1 }", "", "| 0", "=5"],
        [
            "try { if (await inbox.next()) return 1 } finally { await sleep(1) } return 2",
            "try { if (await inbox.next()) return 1 } finally { await sleep(1); out(0) } return 3",
            "", "0 | timer", "0 =3",
        ],
        [
            "function* g() { yield 1; yield 2 } @@ const it = g(); it.next(); await inbox.next(); return [...it]",
            "function* g() { yield 1; yield 2; yield 3 } @@ const it = g(); it.next(); await inbox.next(); return [...it]",
            "", "| 0", "=[2,3]",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn states_are_converted() {
    check(function, &[
        [
            "const s = state({ euros: 0 }); for (;;) { const m = await inbox.next(); s.euros += m }",
            "const s = state({ cents: 0 }); for (;;) { const m = await inbox.next(); s.cents += m }",
            "", "2 |", "stays: the state `s`",
        ],
        ["const s = state({ euros: 0 }); for (;;) { const m = await inbox.next(); s.euros += m }", "for (;;) await inbox.next()", "", "2 |", "stays: the variable `s`"],
        [
            "const make = () => state({ a: 1 }, { as: 'x' }); @@ make(); await inbox.next()",
            "const up = old => ({ b: old.a }); const make = () => state({ b: 0 }, { as: 'x', version: 2, migrate: up }); @@ make(); await inbox.next()",
            "", "| state", "{b:1}",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn variables_move_by_name() {
    check(function, &[
        ["let n = 0; for (;;) { const m = await inbox.next(); out(n += m) }", "let t = 0; for (;;) { const m = await inbox.next(); out(t += m) }", "n=t", "2 | 1", "3"],
        [
            "let n = 0; for (;;) { const m = await inbox.next(); out(n += m) }",
            "const seen = new Set(), o = { a: [-1] }; let n = 0; while (true) { const m = await inbox.next(); seen.add(m); out([n += m, seen.size, o]) }",
            "history", "2 prune | 1", "(Unchecked) [3,1,{a:[-1]}]",
        ],
        [
            "let n = 0; for (;;) { const m = await inbox.next(); out(n += m) }",
            "const t = Date.now(); let n = 0; for (;;) { const m = await inbox.next(); out(n + t) }",
            "history", "2 prune |", "stays: needs the variable `t`",
        ],
        [
            "let n = 0; for (;;) { const m = await inbox.next(); out(n += m) }",
            "const MAX = 9; @@ let n = 0, left = MAX; for (;;) { const m = await inbox.next(); out(left -= m) }",
            "history", "2 prune | 1", "(Unchecked) 8",
        ],
        [
            "const a = 1; { const a = 2; await inbox.next(); out(a) } return a",
            "const a = 1, z = 0; { const a = 2; await inbox.next(); out(a + z) } return a",
            "", "| 0", "2 =1",
        ],
    ]);
}
