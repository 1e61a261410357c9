//! Moves the runs of stored async workers to the workflows and actors that replace them.

use super::program;
use crate::migrations::directed::{Case, actor, check_programs, compile, function};

/// Checks cases whose old scripts are stored definitions of an edition, and whose new ones `port` completes.
#[track_caller]
fn check(edition: u32, port: fn(&str) -> String, cases: &[Case<'_>]) {
    for case in cases {
        let old = case[0];
        let stored = format!(
            "'use edition {edition}'; const bank = remote('Bank'); export const W = act({old});"
        );
        let program_of = |script: &str| {
            if script == old {
                program(&stored)
            } else {
                compile(&port(script))
            }
        };
        check_programs(program_of, &[*case]);
    }
}

#[test]
#[rustfmt::skip]
fn a_class_becomes_an_actor_with_its_fields() {
    const CART: &str = "total = 0; #seen = new Set(); add(n) { this.total += n; return this.#seen.add(n).size }";
    for edition in [1, 2] {
        check(edition, actor, &[
            [&format!("class {{ {CART} }}"), CART, "", "add(6) add(1) | add(1) add(2) state", "2 3 {total:10}"],
            [&format!("class {{ {CART} }}"), &CART.replace("total", "sum"), "", "add(6) |", "stays: the field `total`"],
        ]);
    }
}

#[test]
#[rustfmt::skip]
fn a_field_with_the_headers_of_edition_1_must_be_dropped() {
    const OLD: &str = "class { n = 1; headers = new Headers({ a: 'b' }) }";
    check(1, actor, &[
        [OLD, "n = 1; headers = new Headers({ a: 'b' })", "", "|", "stays: Headers"],
        [OLD, "n = 0; get() { return this.n } %% version: 2, migrate: old => ({ n: old.n })", "", "| get()", "1"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_sleeping_run_keeps_its_past_and_its_timer() {
    const BODY: &str = "const paid = await bank.charge(1); await sleep(30); await bank.ship(paid); return paid";
    for edition in [1, 2] {
        check(edition, function, &[
            [&format!("async () => {{ {BODY} }}"), BODY, "", "reply | timer reply", "Bank:ship =5"],
        ]);
    }
}

#[test]
#[rustfmt::skip]
fn a_run_keeps_its_undos() {
    const STEP: &str = "await saga(async () => { await step('pay', () => bank.charge(), { undo: () => bank.refund() }); await sleep(30); await bank.ship() })";
    let old = format!("async () => {{ {STEP} }}");
    check(2, function, &[
        [&old, STEP, "", "reply | cancel reply", "Bank:refund !the run was cancelled"],
        [&old, STEP, "", "reply | timer reply", "Bank:ship =null"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_run_that_has_received_a_message_stays() {
    check(2, function, &[[
        "async () => { await bank.charge(await receive()); await sleep(30) }",
        "await bank.charge(1); await sleep(30)",
        "", "1 reply |", "stays: ",
    ]]);
}
