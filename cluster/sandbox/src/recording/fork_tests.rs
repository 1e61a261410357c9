//! Tests forks of a worker that calls a service, with unchanged and with changed replies.

use std::sync::Arc;

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent};
use cluster::query;
use transport::{Address, MessageId, Namespace};
use vm::{BuildLimits, Data, Intent, Source};

use super::*;
use crate::{ExternalServices, InjectedMessage, Sandbox, Settings};

const JOB: &str = "
export const Job = act(() => withState(() => [], seen => {
  const note = m => modifyState(seen, computeState([m], m => s => [...s, m]));
  return sequence([
    waitFor(m => true),
    call(Encoder, {}, note, { progress: note, otherwise: noop() }),
    whileLoop(() => waitFor(m => true, note)),
  ]);
}));";

/// Leaves requests open, and remembers the last one.
#[derive(Default)]
struct Encoder(Option<MessageId>);

impl ExternalServices for Encoder {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        self.0 = Some(request.stamp.id);
        None
    }
}

/// Sets up a fork after `step`, with later inputs enabled. The steps of the history are: 1 start, 2 a message that
/// triggers a call, 3 a progress report, 4 the reply, 5 and 6 more messages.
fn fork_after(step: usize) -> ForkSetup {
    let compiled = compiler::compile(&Source::new("job.js", JOB), &BuildLimits::default());
    let program = Arc::new(compiled.unwrap().program);
    let job = Address::parse(Namespace::default(), "Job/1").unwrap();
    let mut sandbox = Sandbox::empty(Settings::default(), Encoder::default()).unwrap();
    sandbox.deploy(&program, &[]).unwrap();
    sandbox.start(&program, &job, Data::Undefined).unwrap();
    let message = |text: &str| InjectedMessage {
        to: job.clone(),
        from: None,
        body: Data::text(text),
        intent: Intent::Send,
    };
    sandbox.inject(message("go")).unwrap();
    let request = sandbox.services().0.unwrap();
    let body = |text: &str| Body::from_data(Data::text(text));
    let progress = RequestEvent::Progress {
        for_ms: 1000,
        body: body("half"),
    };
    for (at_ms, report) in [
        (10, progress),
        (20, RequestEvent::Answer(Some(body("done")))),
    ] {
        sandbox.advance(at_ms).unwrap();
        assert!(sandbox.report(request, report).unwrap());
    }
    sandbox.advance(30).unwrap();
    sandbox.inject(message("a")).unwrap();
    sandbox.inject(message("b")).unwrap();
    let history = query::history(sandbox.state(), &job, 1, 100).unwrap();
    let steps = history
        .iter()
        .filter_map(|(number, record)| step_of(&job, *number, record).unwrap());
    let mut steps: Vec<Step> = steps.collect();
    assert_eq!(steps.len(), 6);
    let later = steps.split_off(step).into_iter().map(unchanged_input);
    let programs = |_: &Step, _: &str| Some(Arc::clone(&program));
    let mut replay = Replay::new(&programs);
    for step in &steps {
        replay.step(step).unwrap();
    }
    ForkSetup {
        at_ms: steps[step - 1].time,
        for_ms: 100,
        loaded: vec![ForkedInstance {
            instance: "Job/1".to_owned(),
            program: Arc::clone(&program),
            worker: replay.worker("Job/1").map(|(worker, _)| worker.clone()),
            timers: Vec::new(),
            sources: Vec::new(),
            mailbox: Vec::new(),
            watcher: None,
            ended_as: None,
            ended_workflow: None,
            result_requests: Vec::new(),
            last_active_ms: None,
            later: later.collect(),
        }],
        is_live: true,
        ..ForkSetup::default()
    }
}

fn seen(forked: &ForkResult) -> String {
    forked.now.instances[0].states[0].1.to_json()
}

#[test]
fn an_unchanged_fork_gets_progress_and_simultaneous_messages_in_order() {
    for step in 1..=5 {
        let forked = fork_after(step).run().unwrap();
        assert_eq!(seen(&forked), r#"["half","done","a","b"]"#, "step {step}");
        assert!(forked.diverging().is_empty(), "step {step}");
        assert!(forked.unanswered_calls.is_empty() && forked.warnings.is_empty());
    }
}

#[test]
fn answers_are_changed_before_the_call_and_while_it_is_in_flight() {
    for step in [1, 2] {
        let mut overridden = fork_after(step);
        for name in ["Encoder", "Encodr"] {
            overridden
                .reply_overrides
                .insert(name.to_owned(), Data::text("other"));
        }
        let forked = overridden.run().unwrap();
        assert_eq!(seen(&forked), r#"["other","a","b"]"#, "step {step}");
        assert_eq!(forked.warnings.len(), 1);
        assert!(forked.warnings[0].contains("`Encodr` was not used"));

        let mut changed = fork_after(step);
        let answer = 3 - step;
        changed.loaded[0].later[answer].replacement =
            Replacement::Message(RecordedValue::of(&Data::text("other")));
        let forked = changed.run().unwrap();
        assert_eq!(seen(&forked), r#"["half","other","a","b"]"#, "step {step}");
        assert!(forked.diverging().contains("Job/1"));

        changed.loaded[0].later[answer].replacement = Replacement::Dropped;
        assert_eq!(seen(&changed.run().unwrap()), r#"["half"]"#, "step {step}");
    }
}

#[test]
fn an_instance_that_started_after_a_later_deploy_runs_the_program_of_the_fork_point() {
    let mut setup = fork_after(5);
    let newer = compiler::compile(
        &Source::new("job.js", JOB.replace("[]", "[1]")),
        &BuildLimits::default(),
    );
    setup
        .names
        .insert("Job".to_owned(), Arc::clone(&setup.loaded[0].program));
    setup.injected.push(("Job/2".to_owned(), Data::text("go")));
    setup.loaded.push(ForkedInstance {
        instance: "Job/2".to_owned(),
        program: Arc::new(newer.unwrap().program),
        worker: None,
        later: Vec::new(),
        ..setup.loaded[0].clone()
    });
    let forked = setup.run().unwrap();
    assert_eq!(forked.now.instances[1].states[0].1.to_json(), "[]");
}

fn unchanged_input(step: Step) -> LaterInput {
    LaterInput {
        step,
        was_sent: false,
        replacement: Replacement::Same,
        is_idle_end: false,
        is_external_start: false,
        requested_by: None,
        waited_ms: 0,
    }
}
