//! Tests the harness: recording and delivery of messages, time, calls, children and failures.

use serde_json::{Value, json};
use vm::Data;

use super::{Script, TestError, TestWorker, address};
use crate::Status;

fn start(text: &str) -> TestWorker {
    Script::compile("test.js", text).unwrap().start().unwrap()
}

#[test]
fn messages_to_others_are_recorded_and_not_delivered() {
    let script = Script::compile(
        "pair.js",
        "export const First = act(self => waitFor(m => m.go, go => sequence(() => [
           send(Second, { type: 'hello' }), send(First, { type: 'again' }), send(self, { type: 'own' }),
           waitFor(m => m.type === 'own'),
           send(Log, { done: true }),
         ])), { daemon: true });
         export const Second = act(() => whileLoop(() => waitFor(m => true, m => send(First, m))), { daemon: true });",
    );
    let script = script.unwrap();
    let mut first = script.worker("First").start().unwrap();
    first.process_message(json!({ "go": true })).unwrap();
    let to: Vec<&str> = first
        .emitted()
        .iter()
        .map(|each| each.to.as_str())
        .collect();
    assert_eq!(to, ["Second", "Log"]);
    assert_eq!(
        first.emitted_messages(),
        [json!({ "type": "hello" }), json!({ "done": true })]
    );
    assert_eq!(first.status(), Status::Completed);
}

#[test]
fn a_key_comes_from_the_first_message_or_from_the_test() {
    let text = "export const Account = act(self => withState(() => 0, balance => whileLoop(() =>
        waitFor(m => true, m => sequence(() => [
          modifyState(balance, computeState([m], m => b => b + m.amount)),
          send(Account, readState(m, m => ({ name: m.to, amount: 1 }))),
          send(Log, { self }),
        ])))), { daemon: true, key: m => m.name });";
    let script = Script::compile("account.js", text).unwrap();
    let mut ann = script.start().unwrap();
    assert_eq!((ann.address(), ann.state(None)), (None, None));
    let message = |to: &str| json!({ "name": "ann", "amount": 5, "to": to });
    ann.process_message(message("bob")).unwrap();
    assert_eq!(ann.address().unwrap().to_string(), "Account/ann");
    assert_eq!(ann.emitted()[0].to, "Account/bob");
    assert_eq!(ann.state(None), Some(json!(5)));
    assert_eq!(
        ann.emitted()[1].json(),
        json!({ "self": { "$address": "Account/ann" } })
    );
    let carl = script.worker("Account").key("carl").start().unwrap();
    assert_eq!(carl.address().unwrap().to_string(), "Account/carl");
    let mut invalid = script.start().unwrap();
    let error = invalid
        .process_message(json!({ "name": null }))
        .unwrap_err();
    assert!(matches!(error, TestError::Key(_)), "{error}");
}

#[test]
fn timers_fire_only_as_time_passes() {
    let mut worker = start(
        "export const Slow = act((self, { complete }) => sequence(() => [
           delay(1000), send(Log, computeState([], () => ({ at: Date.now() }))), delay(500), complete('done') ]));",
    );
    assert!(worker.emitted().is_empty());
    worker.advance(999).unwrap();
    assert!(worker.emitted().is_empty());
    worker.advance(1).unwrap();
    assert_eq!(
        worker.emitted_messages(),
        [json!({ "at": 946_684_801_000_u64 })]
    );
    assert_eq!(worker.status(), Status::Waiting);
    worker.advance(10_000).unwrap();
    assert_eq!(
        (worker.status(), worker.result()),
        (Status::Completed, Some(json!("done")))
    );
    assert_eq!(worker.clock_ms(), 11_000);
}

const CALLER: &str = "export const Caller = act((self, { complete, fail }) =>
    call(Prices, { ask: 1 }, answer => complete(readState(answer, a => a.price)), { timeout: 1000, otherwise: fail('late') }));";

#[test]
fn the_test_answers_calls() {
    let mut worker = start(CALLER);
    let open = worker.open_calls();
    assert_eq!(
        (open[0].to, open[0].json()),
        ("Prices", json!({ "ask": 1 }))
    );
    let error = worker.reply("Http", Value::Null).unwrap_err();
    assert_eq!(
        error.to_string(),
        "no open call to `Http`; expected one of `Prices`"
    );
    worker.reply("Prices", json!({ "price": 3 })).unwrap();
    assert_eq!(worker.result(), Some(json!(3)));
    assert!(worker.open_calls().is_empty());
    assert!(matches!(
        worker.reply("Prices", json!(1)),
        Err(TestError::NoCall { .. })
    ));
}

#[test]
fn an_unanswered_call_times_out_and_closes() {
    let mut worker = start(CALLER);
    worker.serve("Prices", |_| None).unwrap();
    assert_eq!(worker.open_calls().len(), 1);
    worker.advance(1000).unwrap();
    assert_eq!(worker.status(), Status::Failed);
    assert!(worker.open_calls().is_empty());
}

#[test]
fn a_service_answers_at_the_time_of_the_call() {
    let mut worker = start(
        "export const Poll = act((self, { complete }) => withState(() => [], seen => sequence(() => [
           forEach([1, 2, 3], () => sequence(() => [
             delay(1000),
             call(Prices, {}, a => modifyState(seen, computeState([a], a => s => [...s, a.n])), { timeout: 10, otherwise: noop() }),
           ])),
           complete(seen) ])));",
    );
    let mut count = 0;
    worker
        .serve("Prices", move |_| {
            count += 1;
            (count != 2).then(|| json!({ "n": count }))
        })
        .unwrap();
    worker.advance(60_000).unwrap();
    assert_eq!(worker.result(), Some(json!([1, 3])));
}

#[test]
fn the_worker_answers_the_test() {
    let mut worker = start(
        "export const Twice = act(() => whileLoop(() => waitFor(m => true, m =>
           whenState(readState(m, m => m.n), sequence(() => [reply(m, readState(m, m => ({ n: 2 * m.n }))), send(sender(m), { told: true })])))));",
    );
    assert_eq!(
        worker.call(json!({ "n": 4 })).unwrap(),
        Some(json!({ "n": 8 }))
    );
    assert_eq!(worker.call(json!({})).unwrap(), None);
    worker
        .process_message_from("Ann/1", json!({ "n": 1 }))
        .unwrap();
    let to: Vec<&str> = worker
        .emitted()
        .iter()
        .map(|each| each.to.as_str())
        .collect();
    assert_eq!(to, ["caller", "caller", "Ann/1", "Ann/1"]);
}

#[test]
fn children_are_part_of_the_test() {
    let mut worker = start(
        "const Child = act((self, { outbox, config }) => withState(readState(config, c => () => c), kept => waitFor(m => true, m => sequence(() => [
           send(outbox, { got: m }), send(Log, { child: true }), modifyState(kept, () => 'ended') ]))));
         export const Parent = act(() => spawn(Child, { a: 1 }, child => sequence(() => [
           waitFor(m => m.got, m => send(Log, readState(m, m => m.got))) ])));",
    );
    let children = worker.children();
    assert_eq!(children.len(), 1);
    let child = children[0].clone();
    let state = worker.state_of(&child, None).unwrap();
    assert_eq!(state.to_json(), r#"{"a":1}"#);
    worker.process_message_to(&child, json!("hello")).unwrap();
    assert_eq!(
        worker.emitted_messages(),
        [json!({ "child": true }), json!("hello")]
    );
    assert_eq!(worker.summary_of(&child).unwrap().status, Status::Completed);
    let error = worker
        .process_message_to(&address("Parent/x").unwrap(), json!(1))
        .unwrap_err();
    assert!(
        error
            .to_string()
            .contains("neither the worker under test nor one of its children")
    );
}

#[test]
fn failures_are_recorded_with_their_script_stack() {
    let mut worker = start(
        "export const Fragile = act(() => withState(() => 0, n => whileLoop(() => waitFor(m => true, m =>
           modifyState(n, computeState([m], m => n => n + m.inner.amount))))), { daemon: true });",
    );
    worker.process_message(json!({})).unwrap();
    worker
        .process_message(json!({ "inner": { "amount": 2 } }))
        .unwrap();
    assert_eq!(worker.failures()[0].error.stack[0].line, 2);
    assert_eq!(worker.dead_letters()[0].message.to_json(), "{}");
    // The second message is processed despite the failure.
    assert_eq!(
        (worker.status(), worker.state(None)),
        (Status::Waiting, Some(json!(2)))
    );
}

#[test]
fn a_null_config_is_none_as_on_a_node() {
    let source = "import { workflow } from 'troupe'; export const Order = workflow(async (input = 'default') => input);";
    let script = Script::compile("order.js", source).unwrap();
    let order = script.worker("Order").config(json!(null)).start().unwrap();
    assert_eq!(order.result().unwrap(), json!("default"));
}

#[test]
fn the_test_sets_seed_time_and_config() {
    let script = Script::compile(
        "chance.js",
        "export const Chance = act((self, { complete, config }) =>
           complete(computeState(config, c => [c.a, Date.now(), Math.random(), uuid()])));",
    )
    .unwrap();
    let run = |seed| {
        let worker = script
            .worker("Chance")
            .config(json!({ "a": 1 }))
            .now_ms(5)
            .seed(seed);
        worker.start().unwrap().result().unwrap()
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1)[2], run(2)[2]);
    assert_eq!((run(1)[0].clone(), run(1)[1].clone()), (json!(1), json!(5)));
}

#[test]
fn states_with_names_are_found_by_them() {
    let worker = start(
        "export const Two = act(() => withState(() => 1, a => withState(() => new Map([[1, 2]]), b => waitFor(m => true), { as: 'inner' })));",
    );
    assert_eq!(worker.state(None), Some(json!(1)));
    assert_eq!(worker.state(Some("inner")), Some(json!([[1, 2]])));
    assert_eq!(worker.state(Some("outer")), None);
}

#[test]
fn invalid_scripts_workers_and_messages_are_reported() {
    let error = Script::compile("a.js", "export const A = act(() => wait())").unwrap_err();
    assert!(error.to_string().contains("a.js:1:28"), "{error}");
    let script = Script::compile("a.js", "export const A = act(self => waitFor(m => true, m => whileLoop(() => sequence(() => [send(self, 1), waitFor(m => true)]))))").unwrap();
    let error = script.worker("B").start().err().unwrap();
    assert_eq!(
        error.to_string(),
        "the module has no worker `B`; it exports `A`"
    );
    let mut worker = script.start().unwrap();
    let error = worker.process_message(json!({ "$x": 1 })).unwrap_err();
    assert!(matches!(error, TestError::Message(_)));
}

#[test]
fn numbers_keep_their_last_bit() {
    let mut worker = start(
        "export const Sum = act((self, { outbox }) => whileLoop(() => waitFor(m => true, m =>
           send(outbox, readState(m, m => [m + 0.2, 2 ** 53 + 1, 1e21, -0])))));",
    );
    worker.process_message(0.1).unwrap();
    let sum = 0.1_f64 + 0.2;
    assert_eq!(
        worker.emitted_messages(),
        [json!([sum, 9_007_199_254_740_992_u64, 1e21, 0])]
    );
}

#[test]
fn reactive_functions_are_computed_and_emit_nothing() {
    let script = Script::compile(
        "limit.js",
        "
        export const Double = reactive((get, n) => 2 * n);
        export const Limit = act((self, { outbox }) => waitFor(m => true, m =>
          waitForValue(Double(readState(m, m => m.n)), v => v > 5, v => send(outbox, v))));
        ",
    )
    .unwrap();
    let mut worker = script.worker("Limit").start().unwrap();
    worker.process_message(json!({ "n": 4 })).unwrap();
    assert_eq!(worker.emitted_messages(), [json!(8)]);
}

#[test]
fn another_key_of_the_worker_runs_and_is_no_part_of_the_test() {
    let text = "export const Account = act((self, { outbox, fail }) => waitFor(m => true, m => whenState(readState(m, m => m.to),
        sequence(() => [send(Account, readState(m, m => ({ name: m.to }))), waitFor(m => m.back, () => send(outbox, 'heard'))]),
        sequence(() => [send(outbox, 'got it'), send(sender(m), { back: true }), fail('done')]))), { key: m => m.name });";
    let script = Script::compile("account.js", text).unwrap();
    let mut ann = script.worker("Account").key("ann").start().unwrap();
    ann.process_message(json!({ "name": "ann", "to": "bob" }))
        .unwrap();
    let emitted = ann.emitted().iter();
    let emitted: Vec<String> = emitted
        .map(|each| format!("{} {}", each.to, each.json()))
        .collect();
    assert_eq!(
        emitted,
        [r#"Account/bob {"name":"bob"}"#, r#"outbox "heard""#]
    );
    assert!(ann.failures().is_empty() && ann.dead_letters().is_empty());
}

#[test]
fn a_worker_whose_state_is_set_can_be_called() {
    let text = "export const Desk = act((self, { complete }) =>
        waitForValue(stateOf(worker('Account', 'a'), 'balance'), v => v > 1, () =>
          call(worker('Account', 'a'), 'close', r => complete(r))));";
    let mut desk = start(text);
    desk.set_source(&super::TestSource::state("Account/a", "balance"), 2)
        .unwrap();
    let open = desk.open_calls();
    assert_eq!(
        (open[0].from.to_string().as_str(), open[0].to),
        ("Desk/default", "Account/a")
    );
    desk.reply("Account", "closed").unwrap();
    assert_eq!(desk.result(), Some(json!("closed")));
}

#[test]
fn labels_reflect_the_state_after_the_last_turn() {
    let mut order = start(
        "export const Order = act(() => withState(() => ({ phase: 'new' }), order => whileLoop(loop =>
           waitFor(m => true, m => sequence(() => [
             modifyState(order, computeState([m], m => order => ({ ...order, ...m }))),
             whenState(readState(order, order => order.phase === 'sent'), loop.break()),
           ])))), { labels: order => ({ status: order.phase, cents: order.cents, note: order.note }) });",
    );
    let labels = |order: &TestWorker| format!("{:?}", order.labels(None).unwrap());
    assert_eq!(labels(&order), r#"{"status": "new"}"#);
    order.process_message(json!({ "cents": 250 })).unwrap();
    assert_eq!(labels(&order), r#"{"cents": "250", "status": "new"}"#);
    order.process_message(json!({ "note": [1] })).unwrap();
    let refused = order.labels(None).unwrap_err().to_string();
    assert!(refused.contains("E0319"), "{refused}");
    assert_eq!(order.status(), Status::Waiting);
    // The run ends after its `withState` block has closed.
    let sent = json!({ "note": null, "phase": "sent" });
    order.process_message(sent).unwrap();
    assert_eq!(order.status(), Status::Completed);
    assert_eq!(labels(&order), r#"{"cents": "250", "status": "sent"}"#);
}

#[test]
fn labels_use_the_last_value_of_a_state_in_a_branch() {
    let mut order = start(
        "export const Order = act(() => parallel([
           withState(() => ({ phase: 'new' }), order => waitFor(m => m.phase, m =>
             modifyState(order, computeState([m], m => order => ({ ...order, ...m }))))),
           waitFor(m => m.end),
         ]), { labels: order => ({ status: order.phase }) });",
    );
    assert_eq!(order.labels(None).unwrap()["status"], "new");
    order.process_message(json!({ "phase": "paid" })).unwrap();
    assert_eq!(order.status(), Status::Waiting);
    assert_eq!(order.labels(None).unwrap()["status"], "paid");
}

#[test]
fn a_query_reads_the_state_without_changing_it() {
    let mut order = start(
        "export const Order = act((self, { complete }) => withState(() => [], items => sequence(() => [
           waitFor(m => true, m => modifyState(items, items => [...items, 2])),
           waitFor(m => true),
           complete(),
         ])), { query: {
           count: items => items.length,
           from: (items, least, ...more) => ({ found: items.filter(item => item >= least), more }),
           now: () => Date.now(),
           none: items => items.find(item => item > 99),
           random: () => Math.random(),
         } });",
    );
    let query =
        |order: &TestWorker, name: &str, arguments: &[Data]| order.query(None, name, arguments);
    let number = |value| Data::Number(value);
    assert_eq!(query(&order, "count", &[]).unwrap(), number(0.0));
    order.process_message(json!(1)).unwrap();
    assert_eq!(query(&order, "count", &[]).unwrap(), number(1.0));
    let found = query(&order, "from", &[number(3.0), Data::Null]).unwrap();
    assert_eq!(found.to_json(), r#"{"found":[],"more":[null]}"#);
    assert_eq!(order.state(None), Some(json!([2])));
    assert_eq!(query(&order, "none", &[]).unwrap(), Data::Null);
    assert!(matches!(query(&order, "now", &[]), Ok(Data::Number(_))));
    assert!(matches!(
        query(&order, "random", &[]),
        Err(TestError::Query(_))
    ));
    let unknown = query(&order, "total", &[]).unwrap_err().to_string();
    assert_eq!(
        unknown,
        "`Order` has no query `total`; available queries: count, from, now, none, random"
    );
    order.process_message(json!(1)).unwrap();
    assert_eq!(order.status(), Status::Completed);
    assert_eq!(query(&order, "count", &[]).unwrap(), number(1.0));
}

#[test]
fn a_cancelled_worker_undoes_its_saga() {
    let mut trip = start(
        "export const Trip = act(() => saga(() => sequence(() => [
           compensate(send(Hotel, 'book'), call(Hotel, 'cancel')),
           compensate(send(Car, 'book'), sequence(() => [delay(10), send(Car, 'cancel')])),
           waitFor(m => m.paid),
         ])));",
    );
    let sent = |trip: &TestWorker| {
        let sent = trip
            .emitted()
            .iter()
            .map(|each| format!("{} {}", each.to, each.json()));
        sent.skip(2).collect::<Vec<_>>()
    };
    trip.cancel(None).unwrap();
    assert_eq!(sent(&trip), [] as [&str; 0]);
    trip.advance(10).unwrap();
    assert_eq!(sent(&trip), [r#"Car "cancel""#, r#"Hotel "cancel""#]);
    assert_eq!(trip.status(), Status::Waiting);
    trip.reply("Hotel", json!("done")).unwrap();
    assert_eq!(trip.status().as_str(), "cancelled");
    assert_eq!(trip.failures().len(), 0);
    let invalid = address("Trip/nobody").unwrap();
    let unknown = trip.cancel(Some(&invalid));
    assert!(matches!(unknown, Err(TestError::UnknownChild { .. })));
}
