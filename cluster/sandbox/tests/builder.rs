//! Tests that workers built in Rust with `compiler::builder` behave like the equivalent scripts.

use compiler::builder::{Expr, Module, Object, act, list, reactive, service, value_of};
use sandbox::testing::{Script, TestSource};
use serde_json::json;

#[test]
fn a_counter_reports_its_total() {
    let counter = act("Counter", |w| {
        w.with_state(0, |total| {
            w.while_loop(|_| {
                w.wait_for(
                    |m| m.field("type").equals("add"),
                    |add| {
                        w.sequence([
                            w.modify_state_given(total, [add], |n, [m]| n + m.field("amount")),
                            w.send(w.outbox(), w.read(total, |n| Object::new().set("total", n))),
                        ])
                    },
                )
            })
        })
    })
    .daemon();

    let mut counter = Script::of(counter.compile().unwrap().into())
        .start()
        .unwrap();
    counter
        .process_message(json!({ "type": "add", "amount": 3 }))
        .unwrap();
    assert_eq!(counter.emitted_messages(), [json!({ "total": 3 })]);
}

#[test]
fn an_account_rejects_an_overdraft() {
    let account = act("Account", |w| {
        w.with_state(0, |balance| {
            w.while_loop(|_| {
                w.wait_for(
                    |m| m.field("amount").greater_than(0),
                    |order| {
                        w.when_state(
                            w.compute([balance, order], |[b, m]| {
                                b.at_least(m.field("amount")).or(m.field("paid_in"))
                            }),
                            w.sequence([
                                w.modify_state_given(balance, [order], |b, [m]| {
                                    &b + m
                                        .field("paid_in")
                                        .choose(m.field("amount"), -m.field("amount"))
                                }),
                                w.send(w.sender(order), json!({ "ok": true })),
                            ]),
                            w.send(
                                w.sender(order),
                                w.read(order, |m| Object::new().set("refused", m.field("amount"))),
                            ),
                        )
                    },
                )
            })
        })
    })
    .daemon()
    .key(|m| m.field("name"));

    let mut ann = Script::of(account.compile().unwrap().into())
        .start()
        .unwrap();
    ann.process_message_from(
        "Till",
        json!({ "name": "ann", "amount": 5, "paid_in": true }),
    )
    .unwrap();
    ann.process_message_from("Till", json!({ "name": "ann", "amount": 9 }))
        .unwrap();
    assert_eq!(ann.address().unwrap().to_string(), "Account/ann");
    assert_eq!(ann.state(None), Some(json!(5)));
    assert_eq!(
        ann.emitted_messages(),
        [json!({ "ok": true }), json!({ "refused": 9 })]
    );
}

#[test]
fn a_transfer_times_out() {
    let transfer = act("Transfer", |w| {
        w.wait_for(
            |m| m.field("type").equals("transfer"),
            |order| {
                w.call(
                    service("Ledger"),
                    w.read(order, |m| Object::new().spread(m).set("type", "book")),
                    |answer| w.complete(w.read(answer, |a| a.field("entry"))),
                )
                .timeout(30_000)
                .otherwise(w.fail("the ledger is silent"))
            },
        )
    });

    let mut transfer = Script::of(transfer.compile().unwrap().into())
        .start()
        .unwrap();
    transfer
        .process_message(json!({ "type": "transfer", "amount": 12 }))
        .unwrap();
    assert_eq!(
        transfer.emitted_messages(),
        [json!({ "type": "book", "amount": 12 })]
    );
    transfer.advance(30_000).unwrap();
    assert_eq!(transfer.error().unwrap().message, "the ledger is silent");
}

#[test]
fn a_worker_waits_for_a_function_of_states() {
    let worth = reactive("Worth", |r, [id]| {
        let balance = r.state_of("Account", id, "balance").or_else(0);
        balance
            * r.effect("Rates", Object::new().set("to", "EUR"))
                .field("rate")
    });
    let exposure = reactive("Exposure", |r, [name]| {
        r.state_of("Customer", name, "accounts")
            .or_else(json!([]))
            .each("map", |id| r.value_of("Worth", [id]))
    });
    let alarm = act("Alarm", |w| {
        w.wait_for_value(
            value_of("Exposure", [w.config()]),
            |all| all.item(1).greater_than(0),
            |all| w.complete(all),
        )
        .timeout(60_000)
    });
    let module = Module::new()
        .reactive(worth)
        .reactive(exposure)
        .worker(alarm);

    let script = Script::of(module.compile().unwrap().into());
    let mut alarm = script.worker("Alarm").config(json!("ann")).start().unwrap();
    alarm
        .set_source(
            &TestSource::state("Customer/ann", "accounts"),
            json!(["a1", "a2"]),
        )
        .unwrap();
    alarm
        .set_source(&TestSource::state("Account/a1", "balance"), 90)
        .unwrap();
    alarm
        .set_source(
            &TestSource::effect("Rates", json!({ "to": "EUR" })),
            json!({ "rate": 2 }),
        )
        .unwrap();
    alarm
        .set_source(&TestSource::state("Account/a2", "balance"), 1)
        .unwrap();
    assert_eq!(alarm.result(), Some(json!([180, 2])));
}

#[test]
fn nested_functions_capture_their_scope() {
    let pairs = act("Pairs", |w| {
        w.wait_for(
            |m| m.field("all"),
            |m| {
                w.complete(w.read(m, |m| {
                    m.field("all").each("map", |x| {
                        m.field("all")
                            .each("filter", |y| y.less_than(&x))
                            .each("map", |y| list([x.clone(), y]))
                    })
                }))
            },
        )
    });
    let program = pairs.compile().unwrap();
    let mut worker = Script::of(program.into()).start().unwrap();
    worker.process_message(json!({ "all": [1, 2, 3] })).unwrap();
    assert_eq!(
        worker.result(),
        Some(json!([[], [[2, 1]], [[3, 1], [3, 2]]]))
    );
}

#[test]
fn strings_and_names_are_escaped() {
    let evil = "\"); throw `${x}`; //\n\u{2028}'";
    let echo = act("Echo", |w| {
        w.complete(w.read(w.config(), |c| list([c.field(evil), Expr::from(evil)])))
    });
    let program = echo.compile().unwrap();
    let config = json!({ evil: 5 });
    let worker = Script::of(program.into())
        .worker("Echo")
        .config(config)
        .start()
        .unwrap();
    assert_eq!(worker.result(), Some(json!([5, evil])));
}
