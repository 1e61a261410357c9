//! Edits of a request that a workflow has already sent.

use super::check;

const ASKS: &str = "stays: [requests]";
const SPLIT: &str = "await bank.deposit(30); await sleep(5); await bank.settle(70)";
const NEW_SPLIT: &str = "await bank.deposit(20); await sleep(5); await bank.settle(80)";

fn script(worker: &str) -> String {
    format!(
        "import {{ actor, emit, service, sleep, step, workflow }} from 'troupe';
        const bank = service('Bank');
        const post = (path, body, headers) => fetch(`http://bank.test/${{path}}`, {{ method: 'POST', body, headers }});
        export const W = {worker};"
    )
}

fn workflow(body: &str) -> String {
    script(&format!("workflow(async () => {{ {body} }})"))
}

/// Without a decision, each of these runs would pay 110 of 100, or ship one item twice.
#[test]
fn work_that_moves_to_a_later_request_needs_a_decision() {
    let edits = [
        [SPLIT, NEW_SPLIT, "reply |"],
        // The first payment may still succeed.
        [SPLIT, NEW_SPLIT, "|"],
        [
            "await step('pay', async () => { await bank.deposit(30); await bank.check(); await bank.settle(70) })",
            "await step('pay', async () => { await bank.deposit(20); await bank.check(); await bank.settle(80) })",
            "reply |",
        ],
        [
            "for (let i = 0; i < 2; i++) { await bank.pay([30, 70][i]); await sleep(5) }",
            "for (let i = 0; i < 2; i++) { await bank.pay([20, 80][i]); await sleep(5) }",
            "reply |",
        ],
        // Only code that has already run differs here.
        [
            "for (const part of [30, 70]) { await bank.pay(part); await sleep(5) }",
            "for (const part of [20, 80]) { await bank.pay(part); await sleep(5) }",
            "reply |",
        ],
        [
            "await bank.ship('desk'); await sleep(5); await bank.ship('lamp')",
            "await bank.ship('lamp'); await sleep(5); await bank.ship('desk')",
            "reply |",
        ],
        [
            "await post('deposit', '30'); await sleep(5); await post('settle', '70')",
            "await post('deposit', '20'); await sleep(5); await post('settle', '80')",
            "status=200 |",
        ],
        [
            "await post('deposit', '', { 'x-amount': '30' }); await sleep(5); await post('settle', '', { 'x-amount': '70' })",
            "await post('deposit', '', { 'x-amount': '20' }); await sleep(5); await post('settle', '', { 'x-amount': '80' })",
            "status=200 |",
        ],
        [
            "await post('deposit', '', { 'x-conversion': '30' }); await sleep(5); await bank.settle(70)",
            "await post('deposit', '', { 'x-conversion': '20' }); await sleep(5); await bank.settle(80)",
            "status=200 |",
        ],
        [
            "await post('deposit', '30', { 'x-currency': 'EUR' }); await sleep(5); await bank.settle(70, 'EUR')",
            "await post('deposit', '30', { 'x-currency': 'SEK' }); await sleep(5); await bank.settle(70, 'SEK')",
            "status=200 |",
        ],
        [
            "await post('deposit', '', { part: 'EUR 3.00' }); await sleep(5); await bank.settle(97)",
            "await post('deposit', '', { part: 'EUR 30.0' }); await sleep(5); await bank.settle(70)",
            "status=200 |",
        ],
    ];
    check(
        workflow,
        &edits.map(|[old, new, inputs]| [old, new, "", inputs, ASKS]),
    );
}

#[test]
fn the_flag_is_that_decision() {
    let moved = "(Changed) Bank:settle";
    check(
        workflow,
        &[[SPLIT, NEW_SPLIT, "requests", "reply | timer", moved]],
    );
}

#[test]
fn a_change_that_moves_no_work_only_causes_a_warning() {
    let edits = [
        [
            "await fetch('http://bank.test/rates?days=1'); await sleep(5); await bank.settle(70)",
            "await fetch('http://bank.test/rates?days=7'); await sleep(5); await bank.settle(80)",
            "status=200",
        ],
        [
            "await post('pay', '30', { version: '1' }); await sleep(5); await bank.settle('pay')",
            "await post('pay', '30', { version: '2' }); await sleep(5); await bank.settle('pay', 1)",
            "status=200",
        ],
        [
            "await post('deposit', '30'); await sleep(5); await bank.settle(70)",
            "await post('deposit', '20'); await sleep(5); await bank.settle(80)",
            "status=402",
        ],
        [
            "await bank.deposit(30).catch(() => {}); await sleep(5); await bank.settle(70)",
            "await bank.deposit(20).catch(() => {}); await sleep(5); await bank.settle(80)",
            "refuse",
        ],
    ];
    for [old, new, input] in edits {
        let inputs = format!("{input} | timer");
        check(
            workflow,
            &[[old, new, "", &inputs, "(Changed) Bank:settle"]],
        );
    }
}

#[test]
fn a_request_without_a_definite_rejection_counts_as_sent() {
    for (options, status) in [
        ("{}", 503),
        ("{}", 429),
        ("{ idempotent: false }", 500),
        ("{ retry: false, otherwise: () => null }", 504),
        ("{}", 409),
    ] {
        let [old, new] = [30, 20].map(|first| {
            format!(
                "await step('deposit', async () => {{ await post('deposit', '{first}') }}, {options});
                await sleep(5); await bank.settle(100 - {first})"
            )
        });
        let inputs = format!("status={status} |");
        check(workflow, &[[&old, &new, "", &inputs, ASKS]]);
    }
}

/// A report shows only the first difference in a long request.
#[test]
fn an_accepted_change_does_not_cover_another_change_of_the_same_request() {
    let body = |title: &str, first: u32, last: u32| {
        format!(
            "await post('deposit', '{title}' + '.'.repeat(500) + '{first}');
            await sleep(5); await sleep(5); await bank.settle({last})"
        )
    };
    let old = body("Order", 30, 70);
    let then = |next: String| format!("{} >>> {next}", body("Your order", 30, 70));
    let (split, other) = (
        then(body("Your order", 20, 80)),
        then(body("Your order", 30, 75)),
    );
    let inputs = "status=200 | timer | timer";
    check(
        workflow,
        &[
            [&old, &split, "requests", inputs, ASKS],
            [&old, &other, "requests", inputs, "(Changed) Bank:settle"],
        ],
    );
}

#[test]
fn a_method_with_a_changed_payment_finishes_in_the_old_code() {
    let wrap = |body: &str| {
        let worker = format!("actor(class {{ async pay() {{ {body} }} }})");
        script(&worker)
    };
    check(
        wrap,
        &[
            [
                SPLIT,
                NEW_SPLIT,
                "",
                "pay() reply |",
                "stays: use --accept requests",
            ],
            [
                "emit(1); await sleep(5); await bank.settle(70)",
                "emit(2); await sleep(5); await bank.settle(80)",
                "",
                "pay() | timer",
                "(Output) Bank:settle",
            ],
        ],
    );
}
