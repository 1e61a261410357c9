//! Edits of module state, and of the module objects that a workflow refers to.

use super::{check, function};

#[test]
#[rustfmt::skip]
fn references_follow_names_but_not_changed_positions() {
    check(function, &[
        [
            "const PLANS = { basic: { price: 1 }, pro: { price: 2 } }; @@ const p = PLANS.pro; await inbox.next(); return [p.price, p === PLANS.pro]",
            "const PLANS = { free: {}, basic: { price: 1 }, pro: { price: 3 } }; @@ const p = PLANS.pro; await inbox.next(); return [p.price, p === PLANS.pro]",
            "", "| 0", "=[3,true]",
        ],
        [
            "const PLANS = { basic: { price: 1 }, pro: { price: 2 } }; @@ const p = PLANS.pro; await inbox.next(); return [p.price, p === PLANS.pro]",
            "const PLANS = { basic: { price: 1 }, plus: { price: 2 } }; @@ const p = PLANS.pro; await inbox.next(); return [p.price, p === PLANS.pro]",
            "history", "prune |", "stays: a value of `PLANS`",
        ],
        [
            "const PLANS = [{ price: 1 }, { price: 2 }]; @@ const p = PLANS[1]; await inbox.next(); return p.price",
            "const PLANS = [{ price: 1 }, { price: 2 }]; @@ const p = PLANS[1]; await inbox.next(); return -p.price",
            "", "| 0", "=-2",
        ],
        [
            "const PLANS = [{ price: 1 }, { price: 2 }]; @@ const p = PLANS[1]; await inbox.next(); return p.price",
            "const PLANS = [{ price: 2 }, { price: 1 }]; @@ const p = PLANS[1]; await inbox.next(); return p.price",
            "history", "prune |", "stays: a value of `PLANS`",
        ],
        [
            "const A = { v: 1 }; const B = { v: 2 }; const NOW = A; @@ const p = NOW; await inbox.next(); return [p.v, A.v, B.v, NOW.v]",
            "const A = { v: 1 }; const B = { v: 2 }; const NOW = B; @@ const p = NOW; await inbox.next(); return [p.v, A.v, B.v, NOW.v]",
            "values", "| 0", "(Value) =[1,1,2,2]",
        ],
        [
            "const STEPS = ['a', 'b']; @@ for (const s of STEPS) { await inbox.next(); out(s) }",
            "const STEPS = ['a', 'b']; @@ for (const s of STEPS) { await inbox.next(); out(s + s) }",
            "", "0 | 0", "(Output) bb =null",
        ],
        [
            "const STEPS = ['a', 'b']; @@ for (const s of STEPS) { await inbox.next(); out(s) }",
            "const STEPS = ['z', 'a', 'b']; @@ for (const s of STEPS) { await inbox.next(); out(s) }",
            "history", "0 prune |", "stays: a loop over a value of `STEPS`",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn unchanged_module_state_is_kept() {
    check(function, &[
        [
            "let n = 0; const seen = new Map(); @@ for (;;) { const m = await inbox.next(); out([++n, seen.set(m, {}).size]) }",
            "const first = [{}]; let n = 0; const seen = new Map(); @@ for (;;) { const m = await inbox.next(); out([++n + first.length, seen.set(m, {}).size]) }",
            "", "1 | 2", "(Output) [3,2]",
        ],
        [
            "let n = 0; const seen = new Map(); @@ for (;;) { const m = await inbox.next(); out([++n, seen.set(m, {}).size]) }",
            "let n = 5; const seen = new Map(); @@ for (;;) { const m = await inbox.next(); out([++n, seen.set(m, {}).size]) }",
            "history", "1 prune | 2", "(Unchecked) (reset a value of `n` at test.ts:1) [6,2]",
        ],
        [
            "const K = 0; let n = K; const seen = new Map(); @@ for (;;) { const m = await inbox.next(); out([++n, seen.set(m, {}).size]) }",
            "const K = 5; let n = K; const seen = new Map(); @@ for (;;) { const m = await inbox.next(); out([++n, seen.set(m, {}).size]) }",
            "history", "1 prune | 2", "(Unchecked) (reset a value of `n` at test.ts:1) [6,2]",
        ],
        [
            "let n = 0; const seen = new Map(); @@ for (;;) { const m = await inbox.next(); out([++n, seen.set(m, {}).size]) }",
            "let n = 0; const seen = new Map(); seen.set(0, 0); @@ for (;;) { const m = await inbox.next(); out([++n, seen.set(m, {}).size]) }",
            "", "1 |", "stays: this run's changes to a value of `seen`",
        ],
        [
            "const o = { a: 1 }; o.b = 1; @@ o.a = 2; await inbox.next(); return o",
            "const o = { a: 1 }; o.b = 3; @@ o.a = 2; await inbox.next(); return o",
            "", "| 0", "={a:2,b:3}",
        ],
        [
            "const next = (() => { let n = 0; return () => ++n })(); @@ next(); await inbox.next(); return next()",
            "const next = (() => { let n = 0; return () => ++n })(); @@ next(); await inbox.next(); return -next()",
            "", "| 0", "=-2",
        ],
        ["const s = Symbol.for('s'); await inbox.next(); return 0", "const s = Symbol.for('s'); await inbox.next(); return s === Symbol.for('s')", "", "| 0", "=true"],
        [
            "function P() {} @@ const p = new P(); await inbox.next(); return 0",
            "function P() { this.a = 1 } @@ const p = new P(); await inbox.next(); return p instanceof P",
            "", "| 0", "=true",
        ],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_run_stays_inside_a_changed_package() {
    const PACKAGE: &str = "//// node_modules/p/index.js\nlet n = 0; export class Box { get() { return 1 } } export const id = () => ++n; export async function twice(f) { return [await f(), await f()] }";
    let script = |body: &str, package: &str| function(&format!("import {{ Box, id, twice }} from 'p'; @@ {body}")) + package;
    let (inside, outside) = ("id(); return [await twice(() => inbox.next()), id()]", "const box = new Box(); await inbox.next(); return box.get()");
    let changed = PACKAGE.replace("return 1", "return 2");
    check(str::to_owned, &[
        [&script(inside, PACKAGE), &script(&inside.replace("id()]", "id(), new Box().get()]"), PACKAGE), "", "4 | 5", "=[[4,5],2,1]"],
        [&script(inside, PACKAGE), &script(inside, &changed), "history", "4 prune |", "stays: the package npm:p,"],
        [&script(outside, PACKAGE), &script(outside, &changed), "", "| 0", "=2"],
    ]);
}
