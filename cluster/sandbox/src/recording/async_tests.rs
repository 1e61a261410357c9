//! Tests recordings and step traces of actors.

use std::sync::Arc;

use cluster::query;
use transport::{Address, Namespace};
use vm::{BuildLimits, Data, Intent, Limits, Program, Source, Worker};

use super::*;
use crate::{InjectedMessage, NoServices, Sandbox, Settings};

const TILL: &str = "import { actor, sleep } from 'troupe'; const fee = 1;
export const Till = actor(class {
  total = 0;
  async add(amount) {
    const gross = amount + fee;
    await this.#pause(100);
    this.total += gross;
    return this.total;
  }
  async #pause(ms) {
    await sleep(ms);
  }
});";

fn program(text: &str) -> Arc<Program> {
    let compiled = compiler::compile(&Source::new("till.js", text), &BuildLimits::default());
    Arc::new(compiled.unwrap().program)
}

fn record(program: &Arc<Program>, steps: Vec<Step>) -> Recording {
    let mut recording = Recording {
        steps,
        ..Recording::default()
    };
    let programs = |_: &Step, _: &str| Some(Arc::clone(program));
    Replay::new(&programs).record(&mut recording).unwrap();
    read(&write(&recording)).unwrap()
}

/// Records five steps: the start, then a message and a timer for each of two calls.
fn recorded(program: &Arc<Program>) -> Recording {
    let till = Address::parse(Namespace::default(), "Till/a").unwrap();
    let mut sandbox = Sandbox::empty(Settings::default(), NoServices).unwrap();
    sandbox.deploy(program, &["Till"]).unwrap();
    for (amount, until_ms) in [(5, 200), (7, 400)] {
        let json = format!(r#"{{ "type": "add", "args": [{amount}] }}"#);
        let message = InjectedMessage {
            to: till.clone(),
            from: None,
            body: Data::from_json(&json, &Limits::default()).unwrap(),
            intent: Intent::CLIENT_CALL,
        };
        sandbox.inject(message).unwrap();
        sandbox.advance(until_ms).unwrap();
    }
    let history = query::history(sandbox.state(), &till, 1, 100).unwrap();
    let steps = history
        .iter()
        .filter_map(|(number, record)| step_of(&till, *number, record).unwrap());
    record(program, steps.collect())
}

/// Returns the run after the first `count` steps, and a step that continues it.
fn midway(program: &Arc<Program>, recording: &Recording, count: usize) -> (Worker, Step) {
    let programs = |_: &Step, _: &str| Some(Arc::clone(program));
    let mut replay = Replay::new(&programs);
    for step in &recording.steps[..count] {
        replay.step(step).unwrap();
    }
    let (worker, _) = replay.worker("Till/a").unwrap();
    let run = RunInProgress::of(worker, program, &replay.timers("Till/a"), &[]);
    let step = resumed_start(worker, program, &recording.steps[count - 1], run);
    (worker.clone(), step)
}

fn replies(recording: &Recording, program: &Arc<Program>) -> Vec<String> {
    let mut playback = Playback::new(recording, &|_, _| Some(Arc::clone(program))).unwrap();
    assert!(playback.advance().unwrap().is_none());
    let emitted = playback.played().emitted.iter();
    emitted
        .map(|sent| format!("{} {}", sent.to, sent.message.to_json()))
        .collect()
}

#[test]
fn a_changed_reply_is_a_difference_at_its_line() {
    let till = program(TILL);
    let recording = recorded(&till);
    assert_eq!(recording.scripts[0].files, [Source::new("till.js", TILL)]);
    assert_eq!(replies(&recording, &till), ["client 6", "client 14"]);
    let changed = program(&TILL.replace("return this.total", "return -this.total"));
    let difference = recording.difference(&|_, _| Some(Arc::clone(&changed)));
    assert_eq!(
        difference.unwrap().unwrap().description,
        "Till/a at step 3, till.js:8 produces a different reply to client"
    );
    assert_eq!(replies(&recording, &changed), ["client -6", "client -14"]);
}

#[test]
fn a_recording_that_begins_midway_holds_the_run_and_cannot_be_redacted() {
    let till = program(TILL);
    let whole = recorded(&till);
    let (_, first) = midway(&till, &whole, 2);
    let mut later = record(&till, [&[first], &whole.steps[2..]].concat());
    assert_eq!(later.instances, whole.instances);
    assert_eq!(replies(&later, &till), ["client 6", "client 14"]);

    let programs = |_: &Step, _: &str| Some(Arc::clone(&till));
    let mut simulation = Simulation::new(&later, &programs).unwrap();
    assert!(simulation.advance().unwrap().is_none());
    let states = &simulation.final_states().unwrap()[0].states;
    assert_eq!(states[0].1.to_json(), r#"{"total":14}"#);

    let error = redact(&mut later, &["args".to_owned()], &programs).unwrap_err();
    assert!(error.to_string().contains("holds its heap"), "{error}");
}

#[test]
fn a_trace_has_the_statements_variables_and_stacks_of_a_turn() {
    let till = program(TILL);
    let recording = recorded(&till);
    let trace = |at: usize, statement| {
        let (worker, _) = midway(&till, &recording, at);
        trace_step(
            &till,
            Some(worker),
            &recording.steps[at],
            statement,
            &vm::tables::NoRows,
        )
        .unwrap()
    };
    let lines = |trace: &StepTrace| {
        trace
            .commands
            .iter()
            .map(|(at, _)| at.line)
            .collect::<Vec<_>>()
    };
    let variable = |trace: &StepTrace, name: &str| {
        let found = trace.variables.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.to_json())
    };

    let received = trace(1, None);
    assert_eq!(lines(&received), [5, 6, 11]);
    let stack = &received.stacks.as_ref().unwrap()[0];
    let calls = stack
        .calls
        .iter()
        .map(|call| (call.function.as_str(), call.position.line));
    assert_eq!(calls.collect::<Vec<_>>(), [("#pause", 11), ("add", 6)]);
    assert_eq!(
        (stack.waits_for.as_str(), stack.caller.as_deref()),
        ("a timer", Some("client"))
    );
    for (name, value) in [
        ("ms", "100"),
        ("gross", "6"),
        ("fee", "1"),
        ("this", r#"{"total":0}"#),
    ] {
        assert_eq!(variable(&received, name).as_deref(), Some(value), "{name}");
    }

    let before_the_pause = trace(1, Some(1));
    assert_eq!(variable(&before_the_pause, "gross").as_deref(), Some("6"));
    assert_eq!(variable(&before_the_pause, "ms"), None);

    let resumed = trace(2, None);
    assert_eq!(lines(&resumed), [7, 8]);
    assert_eq!(resumed.commands[0].1[0].to_json(), r#"{"total":6}"#);
    assert!(resumed.stacks.unwrap().is_empty());
}

#[test]
fn the_heap_size_lists_the_modules_whose_objects_changed() {
    let counting = TILL
        .replace("const fee = 1;", "let fee = 1;")
        .replace("+ fee", "+ fee++");
    for (text, modules) in [(TILL, &[][..]), (&counting, &["till.js"])] {
        let till = program(text);
        let (worker, _) = midway(&till, &recorded(&till), 3);
        let size = worker.heap_size(&till).unwrap();
        assert_eq!(size.modules.keys().collect::<Vec<_>>(), modules);
        assert!(size.modules.values().sum::<u64>() < size.bytes);
    }
}
