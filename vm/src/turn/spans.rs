//! Runs a turn and records the spans of its program.
//!
//! The scheduler of an async worker reports its handlers, steps and waits itself. Everything else follows from the
//! input, the effects and the outcome.

use std::cell::RefCell;
use std::collections::BTreeSet;

use super::turn_by;
use crate::program::{Program, WorkerDefinition};
use crate::protocol::{CallId, Effect, Input, Intent, Note, Outcome, Turn, TurnContext};
use crate::spans::{
    Ending, Operation, Origin, Recorder, SpanError, TurnSpans, Wait, WaitKind, type_of,
};
use crate::trees;
use crate::worker::Worker;

/// Runs one turn like [`crate::turn`], and returns the spans that it has ended.
pub fn turn_with_spans(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
    origin: Origin,
) -> (Turn, TurnSpans) {
    let definition = program.definition(worker.core.definition);
    let is_traced = worker.core.spans.is_some() || origin.sender.or(origin.request).is_some();
    let Some(definition) = definition.filter(|it| is_traced && !it.options.reactive) else {
        return (
            super::turn(program, worker, input, context),
            TurnSpans::default(),
        );
    };
    let is_class = definition.class().is_some();
    let mut recorder = begin(program, definition, worker, (&input, origin), context);
    let has_segments = recorder.has_segments();
    if !definition.is_async() {
        end_tree_wait(&mut recorder, &input);
    }
    receive(&mut recorder, worker, &input, is_class);
    let is_answer = matches!(input, Input::Reply { .. } | Input::Timer { .. });
    // The scheduler of an async worker reports its timeouts itself.
    let is_timer = matches!(input, Input::Timer { .. }) && !definition.is_async();

    let recorder = RefCell::new(recorder);
    let mut turn = turn_by(program, worker, input, context, Some(&recorder), |run| {
        run.run()
    });
    let mut recorder = recorder.into_inner();

    if let Some(rollback) = rollback_of(&turn, recorder.is_undone) {
        let is_input_final = is_answer || rollback.0 == Ending::Suspended;
        let spans = recorder.roll_back(&mut worker.core, rollback, is_input_final);
        return (turn, spans);
    }
    if turn.outcome == Outcome::Deferred {
        return (turn, TurnSpans::default());
    }
    let is_undo = !definition.is_async() && worker.undoes();
    send(&mut recorder, &mut turn, is_undo);
    let spans = match &turn.outcome {
        Outcome::Failed { error } => {
            recorder.finish(&mut worker.core, Ending::Finished, Some(&error.into()))
        }
        Outcome::KilledSelf => recorder.finish(&mut worker.core, Ending::Killed, None),
        Outcome::Completed { .. } => recorder.finish(&mut worker.core, Ending::Finished, None),
        _ => {
            recorder.end_withdrawn(worker.calls().map(|call| call.number), is_timer);
            if !definition.is_async() && !has_segments {
                begin_tree_wait(&mut recorder, worker, &turn);
            }
            recorder.store(&mut worker.core)
        }
    };
    (turn, spans)
}

/// Returns the recorder of a turn, with the span of the run if this input begins it.
fn begin(
    program: &Program,
    definition: &WorkerDefinition,
    worker: &Worker,
    (input, origin): (&Input, Origin),
    context: &TurnContext<'_>,
) -> Recorder {
    let is_class = definition.class().is_some();
    let has_methods_and_run =
        is_class && program.is_workflow(definition) && context.semantics.traces_whole_workflows();
    let has_segments = (is_class || definition.options.daemon) && !has_methods_and_run;
    let is_start = matches!(input, Input::Start { .. } | Input::Restart { .. });
    let continues_origin = is_start || matches!(input, Input::Message { .. });
    let mut recorder = Recorder::new(
        &worker.core,
        context,
        origin,
        (has_segments, continues_origin),
    );
    recorder.has_methods_and_run = has_methods_and_run;
    // The span of a method continues the trace of its message, and the rest of the run follows it.
    let is_for_run = is_start || continues_origin && !is_class;
    if !has_segments && is_for_run && recorder.current().is_none() {
        recorder.begin_run(is_start);
    }
    recorder
}

/// Records the input. The scheduler begins the span of a class's handler, once it accepts the message.
fn receive(recorder: &mut Recorder, worker: &Worker, input: &Input, is_class: bool) {
    let is_own = |call: &CallId| call.run == worker.identity().run;
    match input {
        Input::Message { body, call, .. } if !is_class => {
            let handler = Operation::Handler {
                name: type_of(body),
                is_call: call.is_some_and(CallId::awaits_reply),
            };
            if recorder.has_segments() {
                recorder.begin_current(handler, true);
            } else {
                recorder.begin_delivery(handler);
            }
        }
        Input::Reply { call, body, .. } if is_own(call) => {
            recorder.receive_reply(*call, body);
        }
        Input::Progress { call, body, .. } if is_own(call) => {
            recorder.receive_progress(call.number, body);
        }
        _ => {}
    }
}

/// Records the requests that the scheduler has not, and gives each message the span that its receiver continues.
fn send(recorder: &mut Recorder, turn: &mut Turn, is_undo: bool) {
    let recorded: BTreeSet<u32> = turn.senders.iter().map(|(at, _)| *at).collect();
    for (at, effect) in (0..)
        .zip(&turn.effects)
        .filter(|(at, _)| !recorded.contains(at))
    {
        let sender = match effect {
            Effect::Send {
                intent: Intent::Reply(_),
                ..
            } => recorder.reply_context(),
            effect => recorder.send(None, effect, is_undo),
        };
        turn.senders.extend(sender.map(|sender| (at, sender)));
    }
}

/// Returns how the spans of a turn end if it was rolled back, and why it was.
fn rollback_of(turn: &Turn, is_undone: bool) -> Option<(Ending, SpanError)> {
    let ending = if turn.notes.contains(&Note::Suspended) {
        Ending::Suspended
    } else {
        Ending::RolledBack
    };
    if let Outcome::Trapped { error } = &turn.outcome {
        return Some((ending, error.into()));
    }
    // A handler has failed in its first turn, and its caller gets the error.
    let error = turn.notes.iter().find_map(|note| match note {
        Note::HandlerFailed(failed) => Some(SpanError::from(&failed.error)),
        _ => None,
    });
    let cancelled = || SpanError::new(js::codes::CANCELLED, "", "");
    is_undone.then(|| (ending, error.unwrap_or_else(cancelled)))
}

/// Gives a command tree one span for its waits, unless it waits for a reply.
fn begin_tree_wait(recorder: &mut Recorder, worker: &Worker, turn: &Turn) {
    let mut kinds = worker
        .tree
        .branches
        .iter()
        .filter_map(|branch| match branch.wait {
            trees::Wait::Message { .. } => Some(WaitKind::Receive),
            trees::Wait::Time { .. } => Some(WaitKind::Sleep),
            trees::Wait::Value { .. } => Some(WaitKind::Value),
            _ => None,
        });
    let deadlines = turn.effects.iter().filter_map(|effect| match effect {
        Effect::SetTimer { at_ms, .. } => Some(*at_ms),
        _ => None,
    });
    if let Some(kind) = kinds.next()
        && worker.calls().next().is_none()
    {
        let wait = Wait {
            kind,
            deadline_ms: deadlines.min(),
            condition: None,
            received: None,
        };
        recorder.begin(None, Operation::Wait(Box::new(wait)));
    }
}

fn end_tree_wait(recorder: &mut Recorder, input: &Input) {
    let (ending, received) = match input {
        Input::Message { body, .. } => (Ending::Finished, type_of(body)),
        Input::Timer { .. } => (Ending::TimedOut, None),
        Input::Cancel => (Ending::Cancelled, None),
        _ => (Ending::Finished, None),
    };
    if let Some(key) = recorder.last_wait() {
        recorder.end_wait(key, ending, received);
    }
}
