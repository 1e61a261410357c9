//! Edits that need no decision, the similar ones that do, and the remedies for those.

use super::{Run, check, compile, plan};

/// Completes a script whose class `Cart` is an actor. The text after `%%` gives its options.
fn actor(script: &str) -> String {
    let (entry, files) = script.split_at(script.find("//// ").unwrap_or(script.len()));
    let (code, options) = entry.split_once("%%").unwrap_or((entry, ""));
    format!(
        "import {{ actor, instanceKey, service, sleep }} from 'troupe'; {code}; export const W = actor(Cart, {{ {options} }});{files}"
    )
}

/// Completes a loop. The text before `@@` precedes it. Each `timer` runs one iteration.
fn endless(script: &str) -> String {
    let (before, body) = script.split_once("@@").unwrap();
    let input = if script.contains("order") {
        "order"
    } else {
        "input"
    };
    format!(
        "import {{ emit, instanceKey, upgrade, workflow }} from 'troupe'; export const W = workflow(async {input} => {{ {before}; for (;;) {{ await upgrade(); {body} }} }});"
    )
}

const LINE: &str = "class Line { #c; constructor(c) { this.#c = c } cents() { return this.#c } }";
const CART: &str = "class Cart { all = []; add(c) { this.all.push(new Line(c)) } f() { return this.all.map(it => it.cents()) } }";

#[test]
#[rustfmt::skip]
fn a_new_field_can_use_everything_that_has_no_effect() {
    const FIELDS: &str = "class Cart { at = new Date(); key = instanceKey(); bank = service('Bank', { timeout: '5s' }); f() { return [+this.at, this.key] } }";
    check(actor, &[
        ["class Cart {}", FIELDS, "", "| f()", "[0,1]"],
        ["class Cart {}", "class Cart { nap = sleep(5) }", "", "|", "stays: cannot send, wait"],
    ]);
}

#[test]
fn a_random_field_differs_from_the_values_of_turns() {
    let old = compile(&actor("class Cart {}"));
    let new = compile(&actor(
        "class Cart { id = crypto.randomUUID(); f() { return [this.id.length, this.id === crypto.randomUUID()] } }",
    ));
    let mut run = Run::start(&old);
    run.migrate((&old, &new), &plan(&old, &new, "")).unwrap();
    run.step(&new, "f()");
    assert_eq!(run.log, ["[36,false]"]);
}

#[test]
#[rustfmt::skip]
fn objects_follow_a_renamed_or_moved_class_in_both_directions() {
    let old = format!("{LINE} {CART}");
    let moved = format!("import {{ Line }} from './line.ts'; {CART} //// line.ts\nexport {LINE}");
    let extended = old.replace("Line", "Item").replace("#c; ", "#c; more() {} ");
    let other = old.replace("Line", "Item").replace("return this.#c", "return -this.#c");
    check(actor, &[
        [&old, &format!("{moved}>>>{extended}>>>{old}"), ">>> >>>back", "add(5) | f() | f() | f()", "[5] [5] [5]"],
        [&old, &other, "", "add(5) |", "stays: a value of `Line`"],
        [&old, &format!("{other} const Line = Item>>>{old}"), ">>>back", "add(5) | f() | f()", "[-5] [5]"],
    ]);
}

#[test]
#[rustfmt::skip]
fn migrate_converts_the_objects_of_other_classes() {
    let old = format!("{LINE} {CART}");
    let new = format!("{} %% version: 2, migrate: old =>", old.replace("#c", "#d"));
    check(actor, &[
        [&old, &format!("{new} ({{ all: old.all.map(it => new Line(it['#c'] * 2)) }})"), "", "add(5) | f()", "[10]"],
        [&old, &format!("{new} old"), "", "add(5) |", "stays: the field `#c` of `Line`"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_class_whose_place_another_has_taken_needs_a_version() {
    let old = format!("{LINE} {CART}");
    let new = format!("{} {} const spare = [Line]", LINE.replace("return this", "return -this"), old.replace("Line", "Item"));
    let new = new.replace("all = [];", "all = []; g() { return spare }");
    let converted = format!("{new} %% version: 2, migrate: old => ({{ all: old.all.map(it => it instanceof Line ? new Item(-it.cents()) : it) }})");
    check(actor, &[
        [&old, &new, "", "add(5) |", "stays: a value of `Line`"],
        [&old, &converted, "", "add(5) | f()", "[5]"],
    ]);
}

#[test]
fn a_constant_with_another_definition_is_reported() {
    let priced = |price: u32, input: &str| {
        let code = format!("const id = {input}.id; const fee = id * PRICE @@ emit([id, fee])");
        compile(&format!("const PRICE = {price}; {}", endless(&code)))
    };
    let old = priced(10, "input");
    for input in ["input", "order"] {
        let new = priced(20, input);
        assert_eq!(plan(&old, &new, "").outdated_constants(&old, &new), ["fee"]);
    }
}

const LOOP: &str = "let a = 0, b = 0 @@ a += input.id; b++; emit([a, b])";

#[test]
#[rustfmt::skip]
fn a_renamed_variable_keeps_its_value_only_if_it_is_computed_alike() {
    check(endless, &[
        [LOOP, "let b = 0, a = 0 @@ b += input.id; a++; emit([b, a])", "", "timer prune | timer", "[14,2]"],
        [LOOP, &format!("let n = 0, sum = 0 @@ n++; sum += order.id; emit([sum, n, 0])>>>{LOOP}"), ">>>back", "timer prune | timer prune | timer", "[14,2,0] [21,3]"],
        [LOOP, "let c = 0, b = 0 @@ c += input.id * 100; b++; emit([c, b])", "", "timer prune |", "stays: the variable `a`"],
        [LOOP, "let c = 0, a = 0, b = 0 @@ c += input.id; a--; b++; emit([c, a, b])", "", "timer prune |", "stays: could be exchanged"],
        ["let a = 0 @@ if (input.id) a++; else emit(a)", "let b = 0 @@ if (input.id) emit(b); else b++", "", "timer prune |", "stays: the variable `a`"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_new_variable_is_computed_only_from_what_has_not_changed() {
    let with = |declarations: &str| LOOP.replace("@@", &format!("; {declarations} @@")).replace("[a, b]", "[a, x]");
    check(endless, &[
        [LOOP, &with("const { id } = input, k = id > 5 ? instanceKey() : 0; const x = [1, 2].map(n => k + n + Date.now())"), "", "timer prune | timer", "[14,[110,120]]"],
        [LOOP, &with("const x = a + 1"), "", "timer prune |", "stays: needs the variable `x`"],
        [LOOP, &with("let x = 0; if (input.id) x = 5"), "", "timer prune |", "stays: needs the variable `x`"],
        [LOOP, &with("let x = 0; const f = () => { x = 5 }; const g = () => f(); g()"), "", "timer prune |", "stays: needs the variable `x`"],
        [LOOP, &with("const f = it => { it.n = 5 }; const x = JSON.parse('{}'); f(x)"), "", "timer prune |", "stays: needs the variable `x`"],
        [LOOP, "let a = 0, b = 0, x = 0; const f = () => ++x @@ a += input.id; b++; emit([a, f()])", "", "timer prune | timer", "[14,1]"],
        ["const all = [1, 2], q = all @@ emit(q.pop())", "const all = [1, 2], q = all; const x = all.length @@ emit(q.pop() + x)", "", "timer prune |", "stays: needs the variable `x`"],
        ["const m = Array.of(1) @@ emit(m.push(0))", "const x = Array.of(2) @@ emit(x.push(0))", "", "timer prune |", "stays: needs the variable `x`"],
        ["const id = Math.random() @@ emit(id)", "const x = `${Math.random()}` @@ emit(x)", "", "timer prune |", "stays: needs the variable `x`"],
    ]);
}
