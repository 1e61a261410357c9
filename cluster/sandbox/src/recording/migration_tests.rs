//! Tests migration checks: blocked waits, new errors and harmless differences.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster::dispatch::{Dispatch, RequestEvent};
use cluster::{Body, query};
use transport::{Address, Namespace};
use vm::{BuildLimits, Data, Intent, Limits, Program, Source};

use super::*;
use crate::{Event, ExternalServices, InjectedMessage, Sandbox, Settings};

const ORDER: &str = "
export const Order = act((self, { complete }) => withState(() => ({ sum: 0 }), order => sequence(() => [
  waitFor(m => m.type === 'ORDER', m => sequence(() => [
    modifyState(order, computeState([m], m => s => ({ ...s, sum: m.sum }))),
    send(worker('Stock'), 'reserve')])),
  delay(500),
  waitFor(m => m.type === 'PAID', () =>
    send(worker('Stock'), computeState(order, s => ({ ship: s.sum.toFixed(2) })))),
  waitFor(m => m.type === 'RECEIVED', () => complete(order)),
])));
";
const MESSAGES: [&str; 3] = [
    r#"{"type":"ORDER","sum":12}"#,
    r#"{"type":"PAID"}"#,
    r#"{"type":"RECEIVED"}"#,
];

fn program(text: &str) -> Arc<Program> {
    let compiled = compiler::compile(&Source::new("orders.js", text), &BuildLimits::default());
    Arc::new(compiled.unwrap().program)
}

fn at(text: &str) -> Address {
    Address::parse(Namespace::default(), text).unwrap()
}

/// Replies `{ paid: 12 }` to every call.
struct Bank;

impl ExternalServices for Bank {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        let paid = Data::object_from([("paid", Data::Number(12.0))]).unwrap();
        let answer = request.call.map(|_| Body::from_data(paid));
        Some(RequestEvent::Answer(answer))
    }
}

/// Records `Order/17` and its children, sending it one message per second. A message with `to` goes to that address
/// instead.
fn recorded(script: &str, messages: &[&str]) -> Recording {
    let program = program(script);
    let mut sandbox = Sandbox::empty(Settings::default(), Bank).unwrap();
    let daemons = program.workers().filter(|worker| worker.options.daemon);
    let daemons: Vec<&str> = daemons.map(|worker| worker.name.as_str()).collect();
    sandbox.deploy(&program, &daemons).unwrap();
    let order = at("Order/17");
    sandbox.start(&program, &order, Data::Undefined).unwrap();
    for (second, message) in (1..).zip(messages) {
        let body = Data::from_json(message, &Limits::default()).unwrap();
        let to = match body.property("to") {
            Some(Data::Text(to)) => at(&to.to_string()),
            _ => order.clone(),
        };
        let input = InjectedMessage {
            to,
            from: None,
            body,
            intent: Intent::Send,
        };
        sandbox.inject(input).unwrap();
        sandbox.advance(second * 1000).unwrap();
    }
    let spawned = sandbox
        .take_events()
        .into_iter()
        .filter_map(|event| match event {
            Event::Spawned { child, .. } => Some(child),
            _ => None,
        });
    let instances: BTreeSet<Address> = spawned.chain([order]).collect();
    let histories = instances.iter().map(|instance| {
        let steps = query::history(sandbox.state(), instance, 1, 100).unwrap();
        let steps = steps.into_iter().filter_map(|(number, record)| {
            let step = step_of(instance, number, &record).unwrap()?;
            Some((record.stamp.time, step))
        });
        steps.collect::<Vec<_>>()
    });
    let mut recording = Recording {
        steps: merge(histories.collect()),
        ..Recording::default()
    };
    Replay::new(&|_, _| Some(Arc::clone(&program)))
        .record(&mut recording)
        .unwrap();
    read(&write(&recording)).unwrap()
}

fn check(recording: &Recording, script: &str) -> MigrationReport {
    let options = MigrationOptions::default();
    recording
        .check_migration("Order", &program(script), &options)
        .unwrap()
}

fn accepting_requests() -> MigrationOptions {
    let mut options = MigrationOptions::default();
    options.accepted.requests = true;
    options
}

fn changed(from: &str, to: &str) -> String {
    assert!(ORDER.contains(from), "{from}");
    ORDER.replace(from, to)
}

#[test]
fn an_unchanged_script_migrates_at_every_wait() {
    let recording = recorded(ORDER, &MESSAGES);
    assert_eq!(recording.steps.len(), 5, "{:?}", recording.steps);
    for script in [ORDER, &changed("'reserve'", "/* now */ 'reserve'")] {
        let report = check(&recording, script);
        assert!(report.blocked_waits.is_empty() && report.failures.is_empty());
        assert_eq!(report.differences, []);
    }
}

#[test]
fn a_removed_wait_is_reported_with_its_line_and_a_fix() {
    let recording = recorded(ORDER, &MESSAGES);
    let other = "m.type === 'SETTLED', () =>\n    send(worker('Stock'), 'ship it'))";
    let paid = &ORDER[ORDER.find("m.type === 'PAID'").unwrap()..];
    let paid = &paid[..paid
        .find(",\n  waitFor(m => m.type === 'RECEIVED'")
        .unwrap()];
    let new = program(&changed(paid, other));
    let report = recording
        .check_migration("Order", &new, &accepting_requests())
        .unwrap();
    let [blocked] = report.blocked_waits.as_slice() else {
        panic!("{:?}", report.blocked_waits)
    };
    assert_eq!((blocked.at.as_str(), blocked.step), ("orders.js:7", 3));
    assert!(blocked.text.starts_with("waitFor(m => m.type === 'PAID'"));
    let remedy = blocked.remedy.as_deref().unwrap();
    assert!(remedy.contains("--place 7="), "{remedy}");

    let options = |pair: &str| MigrationOptions {
        pairs: vec![pair.parse().unwrap()],
        ..accepting_requests()
    };
    let paired = recording
        .check_migration("Order", &new, &options("7=7"))
        .unwrap();
    assert!(
        paired.blocked_waits.is_empty(),
        "{:?}",
        paired.blocked_waits
    );
    let unknown = recording.check_migration("Order", &new, &options("99=7"));
    assert!(unknown.unwrap_err().to_string().contains("99=7"));
}

#[test]
fn changed_messages_and_delays_are_differences_not_failures() {
    let recording = recorded(ORDER, &MESSAGES);
    let script = changed("toFixed(2)", "toFixed(1)");
    let report = check(&recording, &script);
    let blocked: Vec<&str> = report.blocked_waits.iter().map(|it| &*it.at).collect();
    assert_eq!(blocked, ["orders.js:9"], "only the wait after the request");
    let report = recording
        .check_migration("Order", &program(&script), &accepting_requests())
        .unwrap();
    assert!(report.blocked_waits.is_empty() && report.failures.is_empty());
    let [other] = report.differences.as_slice() else {
        panic!("{:?}", report.differences)
    };
    assert!(
        other.description.contains("a different message to Stock"),
        "{other:?}"
    );

    // A payment that arrives during the longer delay is queued until the delay ends.
    let report = check(&recording, &changed("delay(500)", "delay(1500)"));
    assert!(
        report.blocked_waits.is_empty(),
        "{:?}",
        report.blocked_waits
    );
    assert!(report.failures.is_empty(), "{:?}", report.failures);
    assert!(!report.differences.is_empty());
}

#[test]
fn a_later_error_is_reported_with_the_migration_step() {
    let recording = recorded(ORDER, &MESSAGES);
    // The new script stores `sum` as a string, so `toFixed` throws only if the migration precedes the order.
    let report = check(&recording, &changed("sum: m.sum }", "sum: `${m.sum}` }"));
    let [failure] = report.failures.as_slice() else {
        panic!("{:?}", report.failures)
    };
    assert_eq!((failure.instance.as_str(), failure.step), ("Order/17", 1));
    assert_eq!(failure.error.stack[0].line, 8, "{:?}", failure.error);

    assert_eq!(report.differences, []);

    let late = changed(
        "delay(500),",
        "delay(500), send(worker('Stock'), computeState(order, s => s.a.b)),",
    );
    let report = check(&recording, &late);
    assert_eq!(
        report.failures.len(),
        1,
        "the timer continues in the new script"
    );
}

#[test]
fn a_recorded_error_is_not_reported() {
    let daemon = ORDER
        .replace("sum.toFixed(2)", "total.toFixed(2)")
        .replace("])));", "])), { restart: { attempts: 3 } });");
    let recording = recorded(&daemon, &MESSAGES);
    let failed = |step: &&Step| matches!(step.outcome, Outcome::Failed { .. });
    assert_eq!(recording.steps.iter().filter(failed).count(), 1);
    let same = check(&recording, &daemon.replace("'reserve'", "'hold'"));
    assert!(same.failures.is_empty(), "{:?}", same.failures);
    let other = check(&recording, &daemon.replace("total.toFixed", "total.amount"));
    assert_eq!(other.failures.len(), 1);
}

#[test]
fn later_children_run_the_new_script() {
    const PARENT: &str = "
const Part = act((self, { outbox }) => waitFor(m => m.n, m => send(outbox, readState(m, m => ({ twice: m.n * 2 })))));
export const Order = act((self, { complete }) => sequence(() => [
  waitFor(m => m.go),
  spawn(Part, {}, child => send(child, { n: 4 })),
  waitFor(m => m.twice, m => complete(readState(m, m => m.twice.toFixed(1)))),
]));
";
    let recording = recorded(PARENT, &[r#"{"go":true}"#]);
    assert_eq!(recording.instances.len(), 2, "{:?}", recording.instances);
    let report = check(&recording, PARENT);
    assert!(report.failures.is_empty() && report.differences.is_empty());
    let report = check(&recording, &PARENT.replace("m.n * 2", "`${m.n}`"));
    let [failure] = report.failures.as_slice() else {
        panic!("{:?}", report.failures)
    };
    assert_eq!(
        failure.instance, "Order/17",
        "the parent receives the new child's message"
    );
}

#[test]
fn equal_calls_get_recorded_replies_and_new_calls_end_the_check() {
    const PAYS: &str = "
export const Order = act((self, { complete }) => sequence(() => [
  waitFor(m => m.go),
  call(Bank, { cents: 12 }, answer => send(Stock, readState(answer, a => ({ ship: a.paid.toFixed(1) })))),
  waitFor(m => m.end, () => complete()),
]));
";
    let recording = recorded(PAYS, &[r#"{"go":true}"#, r#"{"end":true}"#]);
    let survive = |from: &str, to: &str| {
        assert!(PAYS.contains(from), "{from}");
        check(&recording, &PAYS.replace(from, to))
    };
    let same = survive("readState(answer, a", "/* as before */ readState(answer, a");
    assert!(same.failures.is_empty() && same.differences.is_empty());
    let wrong = survive("a.paid.toFixed", "a.sum.toFixed");
    assert_eq!(wrong.failures.len(), 1);
    let other = survive("cents: 12", "cents: 13");
    assert!(other.failures.is_empty(), "{:?}", other.failures);
    let has_new_call = other.differences.iter().any(|other| {
        other
            .description
            .contains("to Bank that is not in the recording")
    });
    assert!(has_new_call, "{:?}", other.differences);
}

#[test]
fn a_migrated_worker_receives_source_updates() {
    const WAITS: &str = "
export const Risk = act(() => withState(() => ({ score: 1 }), risk => whileLoop(() =>
  waitFor(m => m.score, m => modifyState(risk, computeState([m], m => () => ({ score: m.score }))))), { as: 'risk' }),
  { daemon: true, key: m => m.k });
export const Order = act((self, { complete }) => sequence(() => [
  waitFor(m => m.go),
  waitForValue(stateOf(worker('Risk', 'ann'), 'risk'), r => r.score > 4, r =>
    send(Desk, readState(r, r => ({ high: r.score.toFixed(1) }))), { timeout: 5000 }),
  call(Bank, 1, answer => send(Desk, answer)),
]));
";
    let score = |score: u32| format!(r#"{{"to":"Risk/ann","k":"ann","score":{score}}}"#);
    let (low, high) = (score(2), score(5));
    let recording = recorded(
        WAITS,
        &[&low, r#"{"go":true}"#, &low.replace('2', "3"), &high],
    );
    let is_update = |step: &&Step| matches!(step.input, Input::Told { .. });
    assert_eq!(recording.steps.iter().filter(is_update).count(), 3);
    let same = check(
        &recording,
        &WAITS.replace("waitFor(m => m.go)", "waitFor(m => m.go, m => noop())"),
    );
    assert!(
        same.blocked_waits.is_empty() && same.failures.is_empty(),
        "{same:?}"
    );
    assert_eq!(same.differences, []);
    let wrong = check(
        &recording,
        &WAITS.replace("r.score.toFixed", "r.sum.toFixed"),
    );
    assert_eq!(wrong.failures.len(), 1);
}

#[test]
fn a_recording_without_scripts_explains_how_to_record_again() {
    let mut recording = recorded(ORDER, &MESSAGES);
    let text = write(&recording);
    let error = read(&text.replace("waitFor(", "awaitFor(")).unwrap_err();
    assert!(error.to_string().contains("was modified"), "{error}");
    recording.scripts.clear();
    let older = read(&write(&recording)).unwrap();
    let new = program(ORDER);
    let refused = |worker: &str| {
        older
            .check_migration(worker, &new, &MigrationOptions::default())
            .unwrap_err()
    };
    let error = refused("Order").to_string();
    assert!(error.contains("troupe record Order/17"), "{error}");
    let error = refused("Stock").to_string();
    assert!(error.contains("it has Order/17"), "{error}");
}

#[test]
fn a_workflow_is_checked_at_every_wait() {
    const WORKFLOW: &str = "import { send, until, workflow } from 'troupe';
export const Order = workflow(class { async run() {
  await until(() => this.sum);
  send('Stock', 'reserve');
  await until(() => this.isPaid);
  await until(() => this.isReceived);
  return this.sum;
}
  ORDER({ sum }) { this.sum = sum; }
  PAID() { this.isPaid = true; }
  RECEIVED() { this.isReceived = true; }
});
";
    let recording = recorded(WORKFLOW, &MESSAGES);
    let report = check(
        &recording,
        &WORKFLOW.replace("run() {", "run() { let unused = 0;"),
    );
    assert!(report.blocked_waits.is_empty() && report.failures.is_empty());
    assert_eq!(report.differences, []);

    let reserve = "send('Stock', 'reserve');";
    let late = WORKFLOW
        .replace(reserve, "")
        .replace("return", &format!("{reserve} return"));
    let blocked = check(&recording, &late).blocked_waits;
    assert_eq!(blocked[0].at, "orders.js:5");
    assert_eq!(blocked[0].reason.accept_value(), Some("order"));

    let report = check(
        &recording,
        &WORKFLOW.replace("return this.sum", "return this.sum.a.b"),
    );
    assert_eq!(report.failures.len(), 1);
}
