//! Tests migration checks: blocked waits, new errors and harmless differences.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster::dispatch::{Dispatch, Word};
use cluster::{Body, query};
use transport::{Address, Namespace};
use vm::{BuildLimits, Data, Intent, Limits, Program, Source};

use super::*;
use crate::{Event, Given, Outside, Sandbox, Settings};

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

impl Outside for Bank {
    fn ask(&mut self, request: &Dispatch) -> Option<Word> {
        let paid = Data::object_from([("paid", Data::Number(12.0))]).unwrap();
        let answer = request.call.map(|_| Body::from_data(paid));
        Some(Word::Answer(answer))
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
        let given = Given {
            to,
            from: None,
            body,
            intent: Intent::Tell,
        };
        sandbox.give(given).unwrap();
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
    Again::new(&|_, _| Some(Arc::clone(&program)))
        .record(&mut recording)
        .unwrap();
    read(&write(&recording)).unwrap()
}

fn survive(recording: &Recording, script: &str) -> Survival {
    let wishes = Wishes::default();
    recording
        .survive("Order", &program(script), &wishes)
        .unwrap()
}

/// Returns `ORDER` with `from` replaced by `to`.
fn changed(from: &str, to: &str) -> String {
    assert!(ORDER.contains(from), "{from}");
    ORDER.replace(from, to)
}

#[test]
fn the_same_script_is_taken_at_each_wait() {
    let recording = recorded(ORDER, &MESSAGES);
    assert_eq!(recording.steps.len(), 5, "{:?}", recording.steps);
    for script in [ORDER, &changed("'reserve'", "/* now */ 'reserve'")] {
        let survival = survive(&recording, script);
        assert!(survival.stays.is_empty() && survival.throws.is_empty());
        assert_eq!(survival.others, []);
    }
}

#[test]
fn a_wait_that_is_gone_is_named_with_its_line_and_what_helps() {
    let recording = recorded(ORDER, &MESSAGES);
    let other = "m.type === 'SETTLED', () =>\n    send(worker('Stock'), 'ship it'))";
    let paid = &ORDER[ORDER.find("m.type === 'PAID'").unwrap()..];
    let paid = &paid[..paid
        .find(",\n  waitFor(m => m.type === 'RECEIVED'")
        .unwrap()];
    let script = changed(paid, other);
    let survival = survive(&recording, &script);
    let [stayed] = survival.stays.as_slice() else {
        panic!("{:?}", survival.stays)
    };
    assert_eq!((stayed.at.as_str(), stayed.step), ("orders.js:7", 3));
    assert!(stayed.text.starts_with("waitFor(m => m.type === 'PAID'"));
    let remedy = stayed.remedy.as_deref().unwrap();
    assert!(remedy.contains("--place 7="), "{remedy}");

    let words = |pair: &str| Wishes {
        placed: vec![pair.parse().unwrap()],
        ..Wishes::default()
    };
    let new = program(&script);
    let placed = recording.survive("Order", &new, &words("7=7")).unwrap();
    assert!(placed.stays.is_empty(), "{:?}", placed.stays);
    let unknown = recording.survive("Order", &new, &words("99=7"));
    assert!(unknown.unwrap_err().to_string().contains("99=7"));
}

#[test]
fn other_messages_are_told_and_other_times_are_kept() {
    let recording = recorded(ORDER, &MESSAGES);
    let survival = survive(&recording, &changed("toFixed(2)", "toFixed(1)"));
    assert!(survival.stays.is_empty() && survival.throws.is_empty());
    let [other] = survival.others.as_slice() else {
        panic!("{:?}", survival.others)
    };
    assert!(
        other.what.contains("a different message to Stock"),
        "{other:?}"
    );

    // A payment that arrives during the longer delay is queued until the delay ends.
    let survival = survive(&recording, &changed("delay(500)", "delay(1500)"));
    assert!(survival.stays.is_empty(), "{:?}", survival.stays);
    assert!(survival.throws.is_empty(), "{:?}", survival.throws);
    assert!(!survival.others.is_empty());
}

#[test]
fn what_throws_with_a_later_message_is_found_with_the_step_of_the_move() {
    let recording = recorded(ORDER, &MESSAGES);
    // The state produced by the old script works; the state produced by the new one does not.
    let survival = survive(&recording, &changed("sum: m.sum }", "sum: `${m.sum}` }"));
    let [threw] = survival.throws.as_slice() else {
        panic!("{:?}", survival.throws)
    };
    assert_eq!((threw.instance.as_str(), threw.step), ("Order/17", 1));
    assert_eq!(threw.error.stack[0].line, 8, "{:?}", threw.error);

    assert_eq!(survival.others, []);

    let late = changed(
        "delay(500),",
        "delay(500), send(worker('Stock'), computeState(order, s => s.a.b)),",
    );
    let survival = survive(&recording, &late);
    assert_eq!(
        survival.throws.len(),
        1,
        "the timer continues in the new script"
    );
}

#[test]
fn an_error_that_was_recorded_is_no_news() {
    let daemon = ORDER
        .replace("sum.toFixed(2)", "total.toFixed(2)")
        .replace("])));", "])), { restart: { attempts: 3 } });");
    let recording = recorded(&daemon, &MESSAGES);
    let failed = |step: &&Step| matches!(step.outcome, Outcome::Failed { .. });
    assert_eq!(recording.steps.iter().filter(failed).count(), 1);
    let same = survive(&recording, &daemon.replace("'reserve'", "'hold'"));
    assert!(same.throws.is_empty(), "{:?}", same.throws);
    let other = survive(&recording, &daemon.replace("total.toFixed", "total.amount"));
    assert_eq!(other.throws.len(), 1);
}

#[test]
fn children_that_come_later_live_in_the_new_script() {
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
    let survival = survive(&recording, PARENT);
    assert!(survival.throws.is_empty() && survival.others.is_empty());
    let survival = survive(&recording, &PARENT.replace("m.n * 2", "`${m.n}`"));
    let [threw] = survival.throws.as_slice() else {
        panic!("{:?}", survival.throws)
    };
    assert_eq!(
        threw.instance, "Order/17",
        "the parent receives the new child's message"
    );
}

#[test]
fn equal_questions_get_the_recorded_answers_and_others_end_the_test_there() {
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
        survive(&recording, &PAYS.replace(from, to))
    };
    let same = survive("readState(answer, a", "/* as before */ readState(answer, a");
    assert!(same.throws.is_empty() && same.others.is_empty());
    let wrong = survive("a.paid.toFixed", "a.sum.toFixed");
    assert_eq!(wrong.throws.len(), 1);
    let other = survive("cents: 12", "cents: 13");
    assert!(other.throws.is_empty(), "{:?}", other.throws);
    let asked = other
        .others
        .iter()
        .any(|other| other.what.contains("to Bank that is not in the recording"));
    assert!(asked, "{:?}", other.others);
}

#[test]
fn a_worker_that_waits_for_a_value_is_told_it_in_the_new_script() {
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
    let told = |step: &&Step| matches!(step.input, Input::Told { .. });
    assert_eq!(recording.steps.iter().filter(told).count(), 3);
    let same = survive(
        &recording,
        &WAITS.replace("waitFor(m => m.go)", "waitFor(m => m.go, m => noop())"),
    );
    assert!(same.stays.is_empty() && same.throws.is_empty(), "{same:?}");
    assert_eq!(same.others, []);
    let wrong = survive(
        &recording,
        &WAITS.replace("r.score.toFixed", "r.sum.toFixed"),
    );
    assert_eq!(wrong.throws.len(), 1);
}

#[test]
fn recordings_without_scripts_say_how_to_record_anew() {
    let mut recording = recorded(ORDER, &MESSAGES);
    let text = write(&recording);
    let error = read(&text.replace("waitFor(", "awaitFor(")).unwrap_err();
    assert!(error.to_string().contains("was modified"), "{error}");
    recording.scripts.clear();
    let older = read(&write(&recording)).unwrap();
    let new = program(ORDER);
    let refused = |worker: &str| older.survive(worker, &new, &Wishes::default()).unwrap_err();
    let error = refused("Order").to_string();
    assert!(error.contains("troupe record Order/17"), "{error}");
    let error = refused("Stock").to_string();
    assert!(error.contains("it has Order/17"), "{error}");
}
