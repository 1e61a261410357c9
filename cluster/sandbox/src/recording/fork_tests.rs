//! Tests forks of a worker that calls a service, with unchanged and with changed replies.

use std::sync::Arc;

use cluster::Body;
use cluster::dispatch::{Dispatch, Word};
use cluster::query;
use transport::{Address, MessageId, Namespace};
use vm::{BuildLimits, Data, Intent, Source};

use super::*;
use crate::{Given, Outside, Sandbox, Settings};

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

impl Outside for Encoder {
    fn ask(&mut self, request: &Dispatch) -> Option<Word> {
        self.0 = Some(request.stamp.id);
        None
    }
}

/// Returns a live fork after `step` of this history: 1 start, 2 message and call, 3 progress, 4 reply, 5 and 6
/// messages.
fn forking(step: usize) -> Forking {
    let compiled = compiler::compile(&Source::new("job.js", JOB), &BuildLimits::default());
    let program = Arc::new(compiled.unwrap().program);
    let job = Address::parse(Namespace::default(), "Job/1").unwrap();
    let mut sandbox = Sandbox::empty(Settings::default(), Encoder::default()).unwrap();
    sandbox.deploy(&program, &[]).unwrap();
    sandbox.start(&program, &job, Data::Undefined).unwrap();
    let message = |text: &str| Given {
        to: job.clone(),
        from: None,
        body: Data::text(text),
        intent: Intent::Tell,
    };
    sandbox.give(message("go")).unwrap();
    let request = sandbox.outside().0.unwrap();
    let body = |text: &str| Body::from_data(Data::text(text));
    let progress = Word::Progress {
        for_ms: 1000,
        body: body("half"),
    };
    for (at_ms, word) in [(10, progress), (20, Word::Answer(Some(body("done"))))] {
        sandbox.advance(at_ms).unwrap();
        assert!(sandbox.hear(request, word).unwrap());
    }
    sandbox.advance(30).unwrap();
    sandbox.give(message("a")).unwrap();
    sandbox.give(message("b")).unwrap();
    let history = query::history(sandbox.state(), &job, 1, 100).unwrap();
    let steps = history
        .iter()
        .filter_map(|(number, record)| step_of(&job, *number, record).unwrap());
    let mut steps: Vec<Step> = steps.collect();
    assert_eq!(steps.len(), 6);
    let later = steps.split_off(step).into_iter().map(|step| Later {
        step,
        was_sent: false,
        instead: Instead::Same,
        is_idle_end: false,
    });
    let programs = |_: &Step, _: &str| Some(Arc::clone(&program));
    let mut again = Again::new(&programs);
    for step in &steps {
        again.step(step).unwrap();
    }
    Forking {
        at_ms: steps[step - 1].time,
        for_ms: 100,
        stood: vec![Stood {
            instance: "Job/1".to_owned(),
            program: Arc::clone(&program),
            worker: again.worker("Job/1").map(|(worker, _)| worker.clone()),
            timers: Vec::new(),
            sources: Vec::new(),
            later: later.collect(),
        }],
        is_live: true,
        ..Forking::default()
    }
}

fn seen(forked: &Forked) -> String {
    forked.now.instances[0].states[0].1.to_json()
}

#[test]
fn an_unchanged_fork_gets_progress_and_simultaneous_messages_in_order() {
    for step in 1..=5 {
        let forked = forking(step).run().unwrap();
        assert_eq!(seen(&forked), r#"["half","done","a","b"]"#, "step {step}");
        assert!(forked.diverging().is_empty(), "step {step}");
        assert!(forked.questions.is_empty() && forked.warnings.is_empty());
    }
}

#[test]
fn answers_are_changed_before_the_call_and_while_it_is_in_flight() {
    for step in [1, 2] {
        let mut overridden = forking(step);
        for name in ["Encoder", "Encodr"] {
            overridden
                .answers
                .insert(name.to_owned(), Data::text("other"));
        }
        let forked = overridden.run().unwrap();
        assert_eq!(seen(&forked), r#"["other","a","b"]"#, "step {step}");
        assert_eq!(forked.warnings.len(), 1);
        assert!(forked.warnings[0].contains("`Encodr` was not used"));

        let mut changed = forking(step);
        let answer = 3 - step;
        changed.stood[0].later[answer].instead = Instead::Message(Said::of(&Data::text("other")));
        let forked = changed.run().unwrap();
        assert_eq!(seen(&forked), r#"["half","other","a","b"]"#, "step {step}");
        assert!(forked.diverging().contains("Job/1"));

        changed.stood[0].later[answer].instead = Instead::Nothing;
        assert_eq!(seen(&changed.run().unwrap()), r#"["half"]"#, "step {step}");
    }
}
