//! Moves to earlier code, and forward again.

use super::{actor, check};

/// Completes a workflow with a loop. The text before `@@` precedes the loop.
fn endless(script: &str) -> String {
    let (before, body) = script.split_once("@@").unwrap();
    format!(
        "import {{ sleep, state, upgrade, workflow }} from 'troupe';
        export const W = workflow(async () => {{ {before}; for (;;) {{ await upgrade(); {body}; await sleep(1) }} }});"
    )
}

/// Starts on `later`, rolls back to `earlier`, and deploys `fixed` if the inputs get that far.
#[track_caller]
fn round_trip([later, earlier, fixed]: [&str; 3], inputs: &str, expected: &str) {
    check(
        actor,
        &[[
            later,
            &format!("{earlier} >>> {fixed}"),
            "back",
            inputs,
            expected,
        ]],
    );
}

const EUROS: &str = "euros = 0; add(n) { return this.euros += n }";

#[test]
#[rustfmt::skip]
fn added_fields_are_set_aside_and_return() {
    let counted = "euros = 0; #calls = 0; add(n) { this.euros += n; return ++this.#calls }";
    round_trip([counted, EUROS, counted], "add(5) | add(1) state | add(1)", "(SetAside) 6 {euros:6} (Returned) 2");
    round_trip([counted, EUROS, "euros = 0; #calls = []; add() { return this.#calls }"], "add(5) | | add(1)", "(SetAside) (Discarded) []");
    round_trip([counted, EUROS, "euros = 0; calls = 0 %% formerly: { calls: '#calls' }"], "add(5) | | state", "(SetAside) (Returned) {euros:5,calls:1}");
    let converted = "euros = 0; #calls = 0; add() { return this.#calls } %% version: 2, migrate: old => ({ '#calls': old['#calls'] * 10 })";
    round_trip([counted, EUROS, converted], "add(5) | | add(1)", "(SetAside) (Returned) 10");
    let aliased = "items = [{ n: 0 }]; first = this.items[0]; add() { return this.first.n }";
    round_trip([aliased, "items = [{ n: 0 }]; add(n) { return this.items[0].n += n }", aliased], "| add(3) | add(0)", "(SetAside) 3 (Returned) 3");
    let nested = "class Item { n = 0; tax = 0 } @@ item = new Item(); add(n) { return this.item.tax += n }";
    round_trip([nested, "class Item { n = 0 } @@ item = new Item()", nested], "add(2) | state | add(1)", "(SetAside) {item:{n:0}} (Returned) 3");
}

#[test]
#[rustfmt::skip]
fn values_can_refer_to_code_that_the_earlier_program_lacks() {
    let coupon = "class Coupon { #uses = 0; use() { return ++this.#uses } } @@ euros = 0; coupon = new Coupon(); add() { return this.coupon.use() }";
    round_trip([coupon, EUROS, coupon], "add(1) | add(4) | add(1)", "(SetAside) 4 (Returned) 2");
    round_trip([coupon, EUROS, &coupon.replace("#uses = 0;", "#uses = 0; code = '';")], "add(1) | | add(1)", "(SetAside) (Discarded) 1");
    check(actor, &[
        ["euros = 0; read = () => this.euros", EUROS, "back", "| add(1)", "(Discarded) 1"],
        ["euros = 0; read = () => this.euros %% transient: ['read']", EUROS, "back", "| add(1)", "1"],
        ["class Client {} @@ client = new Client() %% transient: ['client']", "client = 1", "back", "| state", "{client:1}"],
        ["class Gift {} @@ items = [new Gift()]; last = this.items[0]", "items = []", "back", "|", "stays: `Gift`"],
    ]);
}

#[test]
#[rustfmt::skip]
fn only_a_declared_rename_is_reversed() {
    check(actor, &[
        ["#sum = 7 %% formerly: { '#sum': 'euros' }", EUROS, "back", "| add(1)", "8"],
        ["sum = 7", EUROS, "back", "|", "stays: the field `sum`"],
    ]);
}

#[test]
#[rustfmt::skip]
fn revert_converts_the_present_values_and_no_stale_one_returns() {
    let cents = "#cents = 0; bonus = 0; calls = 0; add(n) { this.calls++; this.bonus = 100; return this.#cents += 100 * n } %% version: 2,
        migrate: old => ({ '#cents': old.euros * 100, bonus: 0 }), revert: { 1: now => ({ ...now, euros: (now['#cents'] + now.bonus) / 100 }) }";
    round_trip([cents, EUROS, cents], "add(5) | add(1) state | state add(0)", "(SetAside) 7 {euros:7} (Returned) {bonus:0,calls:1} 700");
    let derived = "euros = 0; isEmpty = false; add() { return this.isEmpty = true } %% version: 2, migrate: old => old.euros ? {} : { isEmpty: true }, revert: { 1: () => ({}) }";
    round_trip([derived, EUROS, derived], "add(0) | add(1) | state", "(SetAside) 1 (Discarded) {euros:1,isEmpty:false}");
    let spread = format!("cents = 0 %% version: 2, migrate: old => ({{ ...old, cents: 1 }}), revert: {{ 1: now => now }} >>> {EUROS}");
    check(actor, &[
        ["millis = 7000 %% version: 3, revert: { 2: now => ({ cents: now.millis / 10 }), 1: now => ({ euros: now.cents / 100 }) }", EUROS, "", "| state", "{euros:7}"],
        ["euros = 7000 %% version: 3, revert: { 2: now => ({ euros: now.euros / 10 }) }", EUROS, "back", "|", "stays: no `revert` to version 1"],
        ["%% version: 2, revert: { 1: () => ({ euros: undefined }) }", EUROS, "back", "| state", "{euros:0}"],
        ["%% version: 2, revert: { 1: () => { throw new Error('no') } }", EUROS, "back", "|", "stays: `revert` has failed"],
        [EUROS, &spread, ">>>back", "add(5) | |", "stays: does not return the field `euros`"],
    ]);
}

#[test]
#[rustfmt::skip]
fn migrate_gets_only_versions_for_which_it_was_written() {
    let third = "euros = 7 %% version: 3, migrate: old => ({ euros: old.euros * 10 })";
    check(actor, &[
        [EUROS, third, "", "add(2) | state", "{euros:20}"],
        [third, "euros = 0 %% version: 2, migrate: (old, from) => from === 1 ? { euros: 1 } : old", "", "|", "stays: no `revert` to version 2"],
        [third, "euros = 0 %% version: 2, migrate: (old, from) => from === 3 ? { euros: 1 } : old", "", "| state", "{euros:1}"],
    ]);
}

#[test]
#[rustfmt::skip]
fn an_earlier_migrate_does_not_convert_again() {
    let at = |version: u32, migrate: &str| format!("cents = 5; all = [1] %% version: {version}, migrate: {migrate}");
    for (migrate, expected) in [
        ("old => ({ cents: old.euros * 100 })", "stays: would convert the field `cents` again"),
        ("(old, from) => { old.all[0] *= 100; return old }", "stays: would convert the field `all` again"),
        ("old => ({ cents: old.cents ?? old.euros * 100, all: [...old.all] })", "{cents:5,all:[1]}"),
    ] {
        check(actor, &[[&at(2, migrate), &at(3, migrate), "", "| state", expected]]);
    }
    check(actor, &[["cents = 5; all = [1]", &at(2, "old => ({ cents: old.euros * 100 })"), "", "|", "stays: NaN"]]);
    let state = |version: u32| format!("const due = state({{ n: 1 }}, {{ version: {version}, migrate: old => ({{ n: old.n * 100 }}) }}) @@ due.n++");
    check(endless, &[[&state(2), &state(3), "", "|", "stays: would convert the state `due` again"]]);
}

#[test]
#[rustfmt::skip]
fn a_conversion_drops_no_field_that_may_have_been_renamed() {
    let old = "points = 0; add(n) { return this.points += n }";
    let new = "bonus = 0 %% version: 2, migrate: old => ({})";
    check(actor, &[
        [old, new, "", "add(7) |", "stays: drops the field `points`"],
        [old, &format!("{new}, formerly: {{ bonus: 'points' }}"), "", "add(7) | state", "{bonus:7}"],
        [old, &new.replace("{}", "{ bonus: 0 }"), "", "add(7) | state", "{bonus:0}"],
        [old, &new.replace("= 0", "= 'none'"), "", "add(7) | state", "{bonus:none}"],
        [old, &new.replace("= 0", "= 1"), "", "| state", "{bonus:1}"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_value_that_may_be_stale_needs_a_decision() {
    let stale = "stays: that may be stale";
    let rated = "euros = 0; rate = 1; add(n) { return this.rate += n } %% version: 2, migrate: old => ({ /* rate */ }), revert: { 1: now => ({ euros: now.euros * now.rate }) }";
    round_trip([rated, EUROS, rated], "add(2) | |", stale);
    round_trip([rated, EUROS, &rated.replace("/* rate */", "rate: old.rate ?? 1")], "add(2) | | add(0)", "(SetAside) (Returned) 3");
    let derived = "euros = 0; twice = this.euros * 2";
    round_trip([derived, EUROS, derived], "| add(1) |", stale);
    let later = "euros = 0 >>> euros = 0 %% version: 2 >>> euros = 0; calls = 0 %% version: 2";
    check(actor, &[["euros = 0; calls = 0; add() { return ++this.calls }", later, "back", "add(0) | | |", stale]]);
}

#[test]
#[rustfmt::skip]
fn a_corrected_initial_value_replaces_the_one_that_was_rolled_back() {
    round_trip(["euros = 0; fee = 500", EUROS, "euros = 0; fee = 5"], "| | state", "(SetAside) (Discarded) {euros:0,fee:5}");
    let priced = |price: u32| format!("euros = 0; #all = new Map([['basic', {{ n: {price} * 10 }}]]); add(n) {{ return this.#all.get('basic').n += n }}");
    round_trip([&priced(900), EUROS, &priced(90)], "| | add(0)", "(SetAside) (Discarded) 900");
    round_trip([&priced(900), EUROS, &priced(90)], "add(1) | | add(0)", "(SetAside) (Returned) 9001");
    round_trip([&priced(900), EUROS, &priced(900)], "| | add(0)", "(SetAside) (Returned) 9000");
    let looping = |price: u32| format!("const prices = {{ basic: {price} }} @@ console.log(prices.basic)");
    for (price, expected) in [(900, "(SetAside) (Discarded)"), (9000, "(SetAside) (Returned)")] {
        check(endless, &[[&looping(9000), &format!("@@ >>> {}", looping(price)), "back", "| |", expected]]);
    }
}

#[test]
#[rustfmt::skip]
fn a_field_whose_successor_has_changed_is_stale() {
    let cents = "euros = 5; cents = this.euros * 100; add(n) { return this.cents += 100 * n }";
    let converted = format!("{EUROS} %% version: 2, migrate: old => 'cents' in old ? {{ euros: old.cents / 100 }} : old");
    let private = |script: &str| script.replace("euros", "#euros");
    check(actor, &[
        [cents, EUROS, "back", "add(2) |", "stays: `euros` is stale"],
        [&private(cents), &private(EUROS), "back", "add(2) |", "stays: `#euros` is stale"],
        [cents, EUROS, "back", "add(0) | add(1)", "(SetAside) 6"],
        [cents, &converted, "back", "add(2) | add(1)", "8"],
    ]);
}
