//! Tests setting sources: values, errors, effects, overridden functions and rejected attempts.

use serde_json::{Value, json};
use vm::data::ErrorKind;

use super::{Script, TestError, TestSource, TestWorker};

const DESK: &str = r#"
    export const Worth = reactive((get, id) =>
      get(stateOf(worker("Account", id), "balance")) * get(effect(Rates, { to: "EUR" })).rate);
    export const Total = reactive((get, ids) => ids.reduce((sum, id) => sum + get(Worth(id)), 0));
    export const Desk = act((self, { outbox }) => whileLoop(() =>
      attempt(() => waitForValue(Total(["a", "b"]), v => v > 10, v => sequence(() => [
        send(outbox, v), waitForValue(Total(["a", "b"]), v => v <= 10)])),
        { otherwise: error => sequence(() => [
          send(outbox, readState(error, e => e.message)), waitFor(m => m.again)]) })));
"#;

fn start(text: &str, worker: &str) -> TestWorker {
    let script = Script::compile("desk.js", text).unwrap();
    script.worker(worker).start().unwrap()
}

fn balance(id: &str) -> TestSource {
    TestSource::state(format!("Account/{id}"), "balance")
}

fn rate() -> TestSource {
    TestSource::effect("Rates", json!({ "to": "EUR" }))
}

fn worth(id: &str) -> TestSource {
    TestSource::result("Worth", [json!(id)])
}

fn total() -> TestSource {
    TestSource::result("Total", [json!(["a", "b"])])
}

#[test]
fn a_test_sets_states_and_effects() {
    let mut desk = start(DESK, "Desk");
    desk.set_source(&balance("a"), 1).unwrap();
    // `Worth("b")` will make the same request as `Worth("a")`, and so gets the same rate.
    desk.set_source(&rate(), json!({ "rate": 2 })).unwrap();
    assert_eq!(desk.emitted_messages(), [] as [Value; 0]);
    desk.set_source(&balance("b"), 6).unwrap();
    assert_eq!(desk.emitted_messages(), [json!(14)]);
    assert!(desk.open_calls().is_empty());
    // The value of an effect can be changed after it has been read.
    desk.set_source(&rate(), json!({ "rate": 1 })).unwrap();
    desk.set_source(&rate(), json!({ "rate": 3 })).unwrap();
    assert_eq!(desk.emitted_messages(), [json!(14), json!(21)]);
    assert!(desk.failures().is_empty());
}

#[test]
fn a_service_of_the_test_answers_effects() {
    let mut desk = start(DESK, "Desk");
    desk.serve("Rates", |_| Some(json!({ "rate": 5 }))).unwrap();
    desk.set_source(&balance("a"), 1).unwrap();
    desk.set_source(&balance("b"), 2).unwrap();
    assert_eq!(desk.emitted_messages(), [json!(15)]);
}

#[test]
fn an_overridden_function_is_no_longer_computed() {
    let mut desk = start(DESK, "Desk");
    assert_eq!(
        desk.sources(),
        [
            r#"Total(["a","b"])"#,
            r#"Worth("a")"#,
            r#"effect("Rates", {"to":"EUR"})"#,
            r#"stateOf("Account/a", "balance")"#
        ]
    );
    desk.set_source(&worth("a"), 1).unwrap();
    desk.set_source(&worth("b"), 10).unwrap();
    assert_eq!(desk.emitted_messages(), [json!(11)]);
    desk.set_source(&total(), 10).unwrap();
    assert_eq!(desk.sources(), [r#"Total(["a","b"])"#]);
    desk.set_source(&total(), 12).unwrap();
    assert_eq!(desk.emitted_messages(), [json!(11), json!(12)]);
}

#[test]
fn an_error_is_thrown_where_it_is_read() {
    let mut desk = start(DESK, "Desk");
    desk.fail_source(&balance("a"), ErrorKind::RangeError, "no such account")
        .unwrap();
    let emitted = desk.emitted_messages();
    let text = emitted[0].as_str().unwrap();
    assert!(text.contains("no such account"), "{text}");
    desk.process_message(json!({ "again": true })).unwrap();
    assert_eq!(desk.emitted_messages().len(), 2);
}

#[test]
fn unread_and_computed_sources_cannot_be_set() {
    let mut desk = start(DESK, "Desk");
    let error = desk.set_source(&balance("z"), 1).unwrap_err();
    assert_eq!(
        error.to_string(),
        r#"`stateOf("Account/z", "balance")` has no reader; the sources being read are `Total(["a","b"])`, `Worth("a")`, `effect("Rates", {"to":"EUR"})`, `stateOf("Account/a", "balance")`"#
    );
    let error = desk.set_source(&TestSource::Clock { ms: 1000 }, 1);
    assert!(
        error.unwrap_err().to_string().contains("with `advance`"),
        "a clock"
    );
    desk.set_source(&balance("a"), 1).unwrap();
    let error = desk.fail_source(&rate(), ErrorKind::Error, "down");
    assert!(matches!(error, Err(TestError::NotSet { .. })), "{error:?}");

    let mut parent = start(
        r#"export const Child = act(() => withState(() => 1, s => waitFor(m => true), { as: "phase" }));
           export const Parent = act((self) => spawn(Child, undefined, child =>
             waitForValue(stateOf(child, "phase"), v => v > 1)));"#,
        "Parent",
    );
    let child = parent.children()[0].to_string();
    let error = parent
        .set_source(&TestSource::state(child, "phase"), 2)
        .unwrap_err();
    assert!(error.to_string().contains("runs in the test"), "{error}");
}

#[test]
fn a_worker_that_has_not_started_reads_nothing() {
    let mut keyed = start(
        r#"export const Keyed = act(self => waitFor(m => true), { key: m => m.key });"#,
        "Keyed",
    );
    let error = keyed.set_source(&balance("a"), 1).unwrap_err();
    assert!(error.to_string().ends_with("the worker reads no source"));
}

#[test]
fn later_readers_receive_a_set_value() {
    let mut limit = start(
        r#"export const Double = reactive((get, key) => 2 * get(stateOf(worker("Account", key), "balance")));
           export const Limit = act((self, { outbox }) => whileLoop(() => waitForValue(Double("ann"), v => v > 5,
             v => sequence(() => [send(outbox, v), waitFor(m => m.again)]))));"#,
        "Limit",
    );
    limit.set_source(&balance("ann"), 3).unwrap();
    // The function ends a minute after its last reader leaves, and restarts with the next wait.
    limit.advance(70_000).unwrap();
    assert_eq!(limit.sources(), [] as [&str; 0]);
    let again = limit.set_source(&balance("ann"), 4).unwrap_err();
    assert!(matches!(again, TestError::NotRead { .. }), "{again}");
    limit.process_message(json!({ "again": true })).unwrap();
    assert_eq!(limit.emitted_messages(), [json!(6), json!(6)]);
}

#[test]
fn a_tree_does_not_take_nan_for_a_small_number() {
    let matches = |condition: &str| {
        let script = format!(
            r#"export const Double = reactive(get => ({{ sum: 2 * get(stateOf(worker("Account", "ann"), "balance")) }}));
               export const Reader = act((self, {{ outbox }}) =>
                 waitForValue(Double(), v => {condition}, () => send(outbox, "matched")));"#
        );
        !start(&script, "Reader").emitted_messages().is_empty()
    };
    assert!(!matches("v.sum < 100") && matches("Number.isNaN(v.sum)"));
}

#[test]
fn an_overridden_function_stays_overridden_after_a_restart() {
    let mut desk = start(DESK, "Desk");
    desk.set_source(&total(), 12).unwrap();
    desk.set_source(&total(), 1).unwrap();
    desk.set_source(&total(), 20).unwrap();
    assert_eq!(desk.emitted_messages(), [json!(12), json!(20)]);
    desk.advance(120_000).unwrap();
    assert_eq!(desk.sources(), [r#"Total(["a","b"])"#]);
    assert!(desk.open_calls().is_empty(), "its calls are withdrawn");
}
