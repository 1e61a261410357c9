//! Edits of module state, of the module objects that a run refers to, and of packages.

use super::{check, function};

#[test]
#[rustfmt::skip]
fn unchanged_module_state_is_kept() {
    const COUNT: &str = "let n = 0; const seen = new Map(); @@ for (;;) { const m = await receive(); out([++n, seen.set(m, {}).size]) }";
    check(function, &[
        [COUNT, &format!("const first = [{{}}]; {}", COUNT.replace("++n", "++n + first.length")), "", "1 | 2", "(Output) [3,2]"],
        [COUNT, &COUNT.replace("n = 0", "n = 5"), "history", "1 prune | 2", "(Unchecked) (reset a value of `n` at test.ts:1) [6,2]"],
        [&COUNT.replace("let n = 0", "const K = 0; let n = K"), &COUNT.replace("let n = 0", "const K = 5; let n = K"), "history", "1 prune | 2", "(Unchecked) (reset a value of `n` at test.ts:1) [6,2]"],
        [COUNT, &COUNT.replace("@@", "seen.set(0, 0); @@"), "", "1 |", "stays: this run's changes to a value of `seen`"],
        [
            "const o = { a: 1 }; o.b = 1; @@ o.a = 2; await receive(); return o",
            "const o = { a: 1 }; o.b = 3; @@ o.a = 2; await receive(); return o",
            "", "| 0", "={a:2,b:3}",
        ],
        [
            "const next = (() => { let n = 0; return () => ++n })(); @@ next(); await receive(); return next()",
            "const next = (() => { let n = 0; return () => ++n })(); @@ next(); await receive(); return -next()",
            "", "| 0", "=-2",
        ],
        ["const s = Symbol.for('s'); await receive(); return 0", "const s = Symbol.for('s'); await receive(); return s === Symbol.for('s')", "", "| 0", "=true"],
        [
            "function P() {} @@ const p = new P(); await receive(); return 0",
            "function P() { this.a = 1 } @@ const p = new P(); await receive(); return p instanceof P",
            "", "| 0", "=true",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn references_follow_names_but_not_changed_positions() {
    const NAMED: &str = "const PLANS = { basic: { price: 1 }, pro: { price: 2 } }; @@ const p = PLANS.pro; await receive(); return [p.price, p === PLANS.pro]";
    const LISTED: &str = "const PLANS = [{ price: 1 }, { price: 2 }]; @@ const p = PLANS[1]; await receive(); return p.price";
    const ALIAS: &str = "const A = { v: 1 }; const B = { v: 2 }; const NOW = A; @@ const p = NOW; await receive(); return [p.v, A.v, B.v, NOW.v]";
    const STEPS: &str = "const STEPS = ['a', 'b']; @@ for (const s of STEPS) { await receive(); out(s) }";
    check(function, &[
        [NAMED, &NAMED.replace("{ basic", "{ free: {}, basic").replace("price: 2", "price: 3"), "", "| 0", "=[3,true]"],
        [NAMED, &NAMED.replace("pro:", "plus:"), "history", "prune |", "stays: a value of `PLANS`"],
        [LISTED, &LISTED.replace("return p", "return -p"), "", "| 0", "=-2"],
        [LISTED, &LISTED.replace("{ price: 1 }, { price: 2 }", "{ price: 2 }, { price: 1 }"), "history", "prune |", "stays: a value of `PLANS`"],
        [ALIAS, &ALIAS.replace("NOW = A", "NOW = B"), "values", "| 0", "(Value) =[1,1,2,2]"],
        [STEPS, &STEPS.replace("out(s)", "out(s + s)"), "", "0 | 0", "(Output) bb =null"],
        [STEPS, &STEPS.replace("['a'", "['z', 'a'"), "history", "0 prune |", "stays: a loop over a value of `STEPS`"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_run_stays_inside_a_changed_package() {
    const PACKAGE: &str = "//// node_modules/p/index.js\nlet n = 0; export class Box { get() { return 1 } } export const id = () => ++n; export async function twice(f) { return [await f(), await f()] }";
    let script = |body: &str, package: &str| function(&format!("import {{ Box, id, twice }} from 'p'; @@ {body}")) + package;
    let (inside, outside) = ("id(); return [await twice(() => receive()), id()]", "const box = new Box(); await receive(); return box.get()");
    let changed = PACKAGE.replace("return 1", "return 2");
    check(str::to_owned, &[
        [&script(inside, PACKAGE), &script(&inside.replace("id()]", "id(), new Box().get()]"), PACKAGE), "", "4 | 5", "=[[4,5],2,1]"],
        [&script(inside, PACKAGE), &script(inside, &changed), "history", "4 prune |", "stays: the package npm:p,"],
        [&script(outside, PACKAGE), &script(outside, &changed), "", "| 0", "=2"],
    ]);
}
