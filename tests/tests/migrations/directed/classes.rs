//! Edits of classes: their fields, methods and versions.

use super::{actor, check};

const COUNTER: &str = "total = 0; add(n) { return this.total += n }";
const PRIVATE: &str = "#n = 0; add(n) { return this.#n += n }";

#[test]
#[rustfmt::skip]
fn fields_move_by_name() {
    check(actor, &[
        [COUNTER, "total = 0; limit = 9; add(n) { return this.total += 2 * n }", "", "add(6) | state add(1)", "{total:6,limit:9} 8"],
        [COUNTER, "total = 0; twice = this.total * 2; get = () => this.total; add(n) { this.total += n; return [this.twice, this.get()] }", "", "add(6) | add(1)", "[12,7]"],
        [COUNTER, "total = 0; #log = new Map(); #note(n) { return this.#log.set(n, 1).size } add(n) { return this.#note(n) }", "", "add(6) | add(1) add(2)", "1 2"],
        [COUNTER, "sum = 0; add(n) { return this.sum += n }", "", "add(6) |", "stays: the field `total` of `W`"],
        [COUNTER, "sum = 0; add(n) { return this.sum += n }", "lost", "add(6) | state", "{sum:0}"],
        [COUNTER, "sum = 0; add(n) { return this.sum += n }", "total=sum", "add(6) | state", "{sum:6}"],
        [COUNTER, PRIVATE, "total=#n", "add(6) | add(1) state", "7 {}"],
        [COUNTER, "total = 0; constructor() { this.limit = 9 }", "", "|", "stays: assigns the field `limit`"],
        [COUNTER, "total = 0; limit: number; constructor() { this.limit = 9 }", "", "|", "stays: assigns the field `limit`"],
        ["constructor() { this.total = 3 }", "total = 0", "", "| state", "{total:3}"],
        ["id = Math.random() < 2", "id = Math.random() < 2; more = 1", "", "| state", "{id:true,more:1}"],
        [PRIVATE, "#a = 5; #n = 0; add(n) { return this.#n += n + this.#a }", "", "add(6) | add(1)", "12"],
        [PRIVATE, "add(n) { return n }", "", "add(6) |", "stays: the field `#n`"],
        [PRIVATE, "add(n) { return n }", "lost", "add(6) | add(1)", "1"],
        ["#f() { return 1 } f() { return this.#f() }", "f() { return 2 }", "", "| f()", "2"],
        ["#f() { return 1 } f() { return this.#f() }", "#g() { return 2 } f() { return this.#g() }", "", "| f()", "2"],
        ["n = 1; f = () => this.n; g() { return this.f() }", "n = 1; f = () => -this.n; g() { return this.f() }", "", "| g()", "-1"],
    ]);
}

#[test]
#[rustfmt::skip]
fn objects_of_other_classes_follow_their_class() {
    const MONEY: &str = "class Money { #c; constructor(c) { this.#c = c } show() { return this.#c } } @@ all = new Set([new Money(5)]); f() { return [...this.all].map(m => m instanceof Money && m.show()) }";
    check(actor, &[
        [MONEY, &MONEY.replace("#c; ", "#c; unit = 'EUR'; ").replace("return this.#c", "return this.#c + this.unit"), "", "| f()", "[5EUR]"],
        [MONEY, &MONEY.replace("Money", "Cash"), "", "| f()", "[5]"],
        [MONEY, &MONEY.replace("class Money", "class Unit { #u = 1; u() { return this.#u } } class Money extends Unit").replace("this.#c = c", "super(); this.#c = c").replace("m.show()", "m.u()"), "", "| f()", "[1]"],
        [MONEY, "f() { return 1 }", "lost", "| f()", "1"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_new_version_converts_the_fields() {
    check(actor, &[
        [COUNTER, "cents = 0; limit = 9 %% version: 2, migrate: (old, from) => ({ cents: old.total * 100 + from })", "", "add(6) | state", "{cents:601,limit:9}"],
        [COUNTER, "total = 0; limit = 9 %% version: 2, migrate: () => ({ limit: 1 })", "", "add(6) | state", "{limit:1,total:6}"],
        [PRIVATE, "#c = 0; get() { return this.#c } %% version: 2, migrate: old => ({ '#c': old['#n'] * 100 })", "", "add(6) | get() state", "600 {}"],
        [COUNTER, "total = 0 %% version: 2, migrate: () => { throw new Error('no') }", "", "|", "stays: Error: no"],
        [COUNTER, "total = 0 %% version: 2", "", "add(6) | state", "{total:6}"],
        ["total = 0 %% version: 2", COUNTER, "", "|", "stays: no `revert` to version 1"],
        ["total = 0 %% version: 2", "total = 0 %% migrate: old => old", "back", "|", "stays: no `revert` to version 1"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_running_handler_moves_like_a_function() {
    const SLOW: &str = "n = 0; async up(by) { await sleep(5); return this.n += by }";
    check(actor, &[
        [SLOW, "n = 0; k = 10; async up(by) { await sleep(5); return this.n += by * this.k }", "", "up(2) | timer", "20"],
        [SLOW, "n = 0; up(by) { return this.n += by }", "", "up(2) |", "stays: must finish in the old code first: no wait"],
        [SLOW, "up(by) { return by }", "", "up(2) |", "stays: no counterpart for the field `n`"],
        [SLOW, "n = 0; up(by) { return this.n += by }", "", "up(2) timer | up(1)", "3"],
        [SLOW, "n = 0", "", "up(2) |", "stays: the function `up`"],
        [&format!("{SLOW} %% concurrent: ['up']"), SLOW, "", "up(2) |", "stays: the concurrent handler `up`"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_worker_keeps_its_form() {
    const TREE: &str = "export const W = act(() => waitFor(() => true))";
    const FUNCTION: &str = "import { sleep, workflow } from 'troupe'; export const W = workflow(async () => { await sleep(1) })";
    check(str::to_owned, &[
        [TREE, FUNCTION, "", "|", "stays: was a command tree, and is now an async function"],
        [FUNCTION, TREE, "", "|", "stays: was an async function, and is now a command tree"],
        [FUNCTION, &actor(COUNTER), "", "|", "stays: and is now a class"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_stored_value_of_another_shape_needs_a_new_version() {
    const CART: &str = "items = []; add(n) { this.items.push({ id: n, count: 1 }) } sum() { return this.items.map(item => item.count) }";
    const STATUS: &str = "enum S { Open, Paid } @@ status = S.Open; pay() { this.status = S.Paid }";
    let taxed = CART.replace("count: 1", "count: 1, tax: 2").replace("item.count", "item.tax");
    check(actor, &[
        ["terms = { limit: 9 }", "terms = { limit: 9, fee: 5 }", "", "|", "stays: nothing in `this.terms.fee`, where a new instance has a number [shape]"],
        ["const D = { a: {} }; @@ #terms = structuredClone(D)", "const D = { a: { fee: 5 } }; @@ #terms = structuredClone(D)", "", "|", "stays: `this.#terms.a.fee`"],
        ["terms = {}; set() { this.terms.fee = 1 }", "terms = { fee: 5 }", "", "set() | state", "{terms:{fee:1}}"],
        ["terms = {}", "terms = { fee: 5 } %% version: 2, migrate: () => ({ terms: { fee: 1 } })", "", "| state", "{terms:{fee:1}}"],
        ["seen = []", "seen = new Set()", "", "|", "stays: an array in `this.seen`"],
        [CART, &taxed, "", "add(1) |", "stays: without the property `tax`"],
        [CART, &taxed.replace("item.tax", "item.tax ?? 0"), "", "add(1) | add(2) sum()", "null [0,2]"],
        [CART, &taxed, "", "| add(1) sum()", "null [2]"],
        [STATUS, &STATUS.replace("Open, Paid", "Open, Review, Paid"), "", "pay() |", "stays: the value 1, which meant `S.Paid`"],
        [STATUS, &STATUS.replace("Open, Paid", "Open, Paid, Review"), "", "pay() | state", "{status:1}"],
    ]);
}

#[test]
#[rustfmt::skip]
fn only_the_running_handler_is_replayed() {
    const BUY: &str = "n = 0; add(by) { this.n += by } async buy(cents) { await call('Bank', cents); await sleep(5); return this.n }";
    let edited = BUY.replace("+= by", "+= 10 * by").replace("return this", "return -this");
    check(actor, &[
        [BUY, &edited.replace("cents", "amount"), "", "add(1) buy(2) reply | timer", "-1"],
        [BUY, &edited.replace("'Bank', cents", "'Bank', cents + 1"), "", "add(1) buy(2) reply |", "stays: must finish in the old code first"],
        [BUY, &edited.replace("'Bank', cents", "'Bank', cents + 1"), "requests", "add(1) buy(2) reply | timer", "(Changed) -1"],
        [BUY, &edited, "", "add(1) buy(2) reply prune | timer", "-1"],
    ]);
}
