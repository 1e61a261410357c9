//! Tests playing recordings with unchanged and changed scripts.

use std::sync::Arc;

use cluster::query;
use serde_json::json;
use transport::{Address, Namespace};
use vm::{BuildLimits, Data, Intent, Program, Source};

use super::*;
use crate::{ExternalServices, InjectedMessage, Sandbox, Settings};

const BANK: &str = "
export const Account = act((self, { config }) => withState(() => ({ balance: 100, owner: 'ann@example.org' }), account =>
  whileLoop(() => waitFor(m => m.type === 'withdraw', m => sequence(() => [
    modifyState(account, computeState([m], m => s => ({ ...s, balance: s.balance - m.amount }))),
    reply(m, computeState(account, s => ({ left: s.balance }))),
  ])))), { daemon: true, key: m => m.key });

export const Transfer = act((self, { complete, outbox }) => waitFor(m => true, m => sequence(() => [
  call(Rates, readState(m, m => ({ currency: m.currency, id: uuid() })), rate =>
    call(worker('Account', 'ann'), computeState([m, rate], (m, r) => ({ type: 'withdraw', amount: m.amount * r.rate })), left =>
      sequence(() => [
        delay(50),
        send(outbox, computeState([left], l => ({ done: l.left }))),
        complete(readState(left, l => l.left)),
      ]))),
])));
";

fn program(text: &str) -> Arc<Program> {
    let compiled = compiler::compile(&Source::new("bank.js", text), &BuildLimits::default());
    Arc::new(compiled.unwrap().program)
}

/// Replies immediately with a rate of 2.
struct Rates;

impl ExternalServices for Rates {
    fn request(
        &mut self,
        _: &cluster::dispatch::Dispatch,
    ) -> Option<cluster::dispatch::RequestEvent> {
        let answer = Data::object_from([("rate", Data::Number(2.0))]).unwrap();
        Some(cluster::dispatch::RequestEvent::Answer(Some(
            cluster::Body::from_data(answer),
        )))
    }
}

fn at(text: &str) -> Address {
    Address::parse(Namespace::default(), text).unwrap()
}

/// Records two workers, one of which calls the other.
fn recorded(program: &Arc<Program>) -> Recording {
    let mut sandbox = Sandbox::empty(Settings::default(), Rates).unwrap();
    sandbox.deploy(program, &["Account"]).unwrap();
    sandbox
        .start(program, &at("Transfer/t1"), Data::Undefined)
        .unwrap();
    let message = json!({ "amount": 30, "currency": "USD" });
    sandbox
        .inject(InjectedMessage {
            to: at("Transfer/t1"),
            from: None,
            body: Data::from_json(&message.to_string(), &vm::Limits::default()).unwrap(),
            intent: Intent::Send,
        })
        .unwrap();
    sandbox.advance(1000).unwrap();
    let histories = ["Account/ann", "Transfer/t1"].map(|instance| {
        let steps = query::history(sandbox.state(), &at(instance), 1, 100).unwrap();
        let steps = steps.into_iter().filter_map(|(number, record)| {
            let step = step_of(&at(instance), number, &record).unwrap()?;
            Some((record.stamp.time, step))
        });
        steps.collect::<Vec<_>>()
    });
    let steps = merge(histories.into());
    let mut recording = Recording {
        steps,
        ..Recording::default()
    };
    Replay::new(&|_, _| Some(Arc::clone(program)))
        .record(&mut recording)
        .unwrap();
    recording
}

#[test]
fn a_recording_survives_serialization_and_replays_identically() {
    let bank = program(BANK);
    let recording = recorded(&bank);
    let balances = &recording.instances[0].state[0].value.0;
    assert_eq!(
        *balances,
        json!({ "balance": 40, "owner": "ann@example.org" })
    );
    let text = write(&recording);
    let same = read(&text).unwrap();
    assert_eq!(same, recording);
    assert_eq!(
        same.difference(&|_, _| Some(Arc::clone(&bank))).unwrap(),
        None
    );
    for (wrong, why) in [
        (&text[..text.len() / 2], "truncated JSON"),
        (
            &text.replace("\"amount\":30", "\"amount\":31"),
            "was modified",
        ),
        ("{}", "not a recording"),
    ] {
        let error = read(wrong).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn a_difference_names_the_sender_and_its_line() {
    let recording = recorded(&program(BANK));
    let differs = |from: &str, to: &str| {
        let other = program(&BANK.replace(from, to));
        assert_ne!(other.source().text, BANK);
        let found = recording
            .difference(&|_, _| Some(Arc::clone(&other)))
            .unwrap();
        found.unwrap()
    };
    let found = differs("m.amount * r.rate", "m.amount");
    assert_eq!(
        found.description,
        "Transfer/t1 at step 3, bank.js:10 produces a different call to Account/ann"
    );
    assert_eq!(found.now.unwrap()["amount"], 30);
    let found = differs("delay(50)", "delay(70)");
    assert!(
        found
            .description
            .contains("a timer of 70 ms instead of a timer of 50 ms"),
        "{}",
        found.description
    );
    let found = differs("s.balance - m.amount", "s.balance + m.amount");
    assert!(
        found
            .description
            .starts_with("Account/ann at step 2, bank.js:5"),
        "{}",
        found.description
    );
}

#[test]
fn changed_behaviour_propagates_in_a_simulation() {
    let bank = program(BANK);
    let recording = recorded(&bank);
    let play = |program: &Arc<Program>| {
        let mut simulation =
            Simulation::new(&recording, &|_, _| Some(Arc::clone(program))).unwrap();
        assert_eq!(simulation.advance().unwrap(), None);
        simulation.final_states().unwrap()
    };
    let ended = play(&bank);
    assert_eq!(ended[1].result.to_json(), "40", "{ended:?}");
    let refuses = BANK.replace("s.balance - m.amount", "s.balance - Math.min(m.amount, 50)");
    let ended = play(&program(&refuses));
    assert_eq!(
        ended[0].states[0].1.property("balance").unwrap().to_json(),
        "50"
    );
    assert_eq!(
        ended[1].result.to_json(),
        "50",
        "the reply reached the caller"
    );
}

#[test]
fn an_unrecorded_call_is_returned_to_the_caller() {
    let recording = recorded(&program(BANK));
    let other = program(&BANK.replace("call(Rates, ", "call(Courses, "));
    let mut simulation = Simulation::new(&recording, &|_, _| Some(Arc::clone(&other))).unwrap();
    let call = simulation.advance().unwrap().unwrap();
    assert_eq!(call.to.to_string(), "Courses");
    let answer = Data::object_from([("rate", Data::Number(3.0))]).unwrap();
    simulation.reply(call, answer);
    assert_eq!(simulation.advance().unwrap(), None);
    assert_eq!(simulation.final_states().unwrap()[1].result.to_json(), "10");
}

#[test]
fn redaction_removes_only_the_named_data() {
    let bank = program(&BANK.replace("m.currency", "m.currency, note: `for ${m.name}`"));
    let mut recording = recorded(&bank);
    let programs = |_: &Step, _: &str| Some(Arc::clone(&bank));
    redact(&mut recording, &["currency".to_owned()], &programs).unwrap();
    let text = write(&recording);
    assert!(!text.contains("USD"), "{text}");
    let error = redact(&mut recording, &["amount".to_owned()], &programs).unwrap_err();
    assert!(
        error.to_string().contains("depend on the hidden data"),
        "{error}"
    );
    let error = redact(&mut recording, &["age".to_owned()], &programs).unwrap_err();
    assert!(error.to_string().contains("`age`"), "{error}");
}

#[test]
fn a_recording_can_start_at_the_first_wait() {
    let bank = program(BANK);
    let recording = recorded(&bank);
    let programs = |_: &Step, _: &str| Some(Arc::clone(&bank));
    let mut replay = Replay::new(&programs);
    let mut first_step = None;
    for step in &recording.steps {
        replay.step(step).unwrap();
        let (worker, program) = replay.worker(&step.of).unwrap();
        let later = late_start(worker, program, step);
        match (step.of.as_str(), step.step) {
            ("Account/ann", 2) => first_step = Some(later.unwrap()),
            ("Transfer/t1", 2) => {
                let error = later.unwrap_err().to_string();
                assert!(error.contains("bank.js:9"), "{error}");
            }
            _ => {}
        }
    }
    let mut later = Recording {
        steps: vec![first_step.unwrap()],
        ..Recording::default()
    };
    Replay::new(&programs).record(&mut later).unwrap();
    assert_eq!(later.instances[0].state, recording.instances[0].state);
}

#[test]
fn kills_and_cancellations_are_replayed() {
    let bank = program(BANK);
    let mut recording = recorded(&bank);
    let last = recording
        .steps
        .iter()
        .rev()
        .find(|step| step.of == "Account/ann")
        .cloned()
        .unwrap();
    let ended = |input| Step {
        step: last.step + 1,
        time: last.time + 500,
        input,
        sent: Vec::new(),
        ..last.clone()
    };
    let plain = recording.steps.clone();
    for input in [Input::End, Input::Cancel] {
        recording.steps = plain.clone();
        recording.steps.push(ended(input));
        let programs = |_: &Step, _: &str| Some(Arc::clone(&bank));
        Replay::new(&programs).record(&mut recording).unwrap();
        assert_eq!(recording.difference(&programs).unwrap(), None);
        let mut simulation = Simulation::new(&recording, &programs).unwrap();
        assert_eq!(simulation.advance().unwrap(), None);
        assert_ne!(
            simulation.final_states().unwrap()[0].status,
            crate::Status::Waiting
        );
    }
}
