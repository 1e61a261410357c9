//! Lets a recording begin in the middle of a run, by replacing the earlier steps with one synthetic restart step.
//!
//! For a command tree, this works only if restarting the worker with its current state reproduces the run exactly. For
//! an async or class worker, the step holds the run itself.

use vm::{Counts, Limits, Program, TurnContext, Worker};

use super::replay::states;
use super::{Input, RecordedValue, RecordingError, RunInProgress, Step};

/// Returns a restart step whose replay leaves a new run in the same state as `worker` is in after `step`.
///
/// # Errors
/// Fails if a restarted run would wait at a different point in the script than `worker` does.
pub fn late_start(worker: &Worker, program: &Program, step: &Step) -> Result<Step, RecordingError> {
    let restarted = restart(worker, program, step, Counts::default());
    let counts = restarted.and_then(|restarted| worker.counts().without(restarted.counts()));
    let same = counts.filter(|counts| {
        restart(worker, program, step, *counts)
            .is_some_and(|restarted| restarted.waits_like(worker))
    });
    let counts = same.ok_or_else(|| {
        let location = worker.waits_at(program);
        let location = location.map(|(source, at)| format!(" at {}:{}", source.name, at.line));
        let message = format!(
            "{} is in the middle of its run after step {}, waiting{}; a recording must start with a run or at the \
             worker's first wait, so record from another step or from the start",
            step.of,
            step.step,
            location.unwrap_or_default()
        );
        RecordingError::LateStart(message)
    })?;
    Ok(restart_step(worker, program, step, counts, None))
}

/// Returns a step that continues `run`, the stored form of `worker` after `step`.
#[must_use]
pub fn resumed_start(worker: &Worker, program: &Program, step: &Step, run: RunInProgress) -> Step {
    restart_step(worker, program, step, worker.counts(), Some(Box::new(run)))
}

fn restart_step(
    worker: &Worker,
    program: &Program,
    step: &Step,
    counts: Counts,
    in_progress: Option<Box<RunInProgress>>,
) -> Step {
    Step {
        input: Input::Restart {
            worker: worker.name().to_owned(),
            config: RecordedValue::of(worker.config()),
            outbox: worker.outbox().map(ToString::to_string),
            states: states(worker, program),
            counts,
            in_progress,
        },
        ..step.clone()
    }
}

/// Starts a new run with the states of `worker`.
fn restart(worker: &Worker, program: &Program, step: &Step, counts: Counts) -> Option<Worker> {
    let restarted = Worker::new(program, worker.name(), worker.identity().clone());
    let mut restarted = restarted.ok()?.counting_from(counts);
    let limits = Limits::default();
    let context = TurnContext {
        now_ms: step.time,
        seed: step.seed.0,
        limits: &limits,
        input: Some(step.id.0),
        cause: None,
        semantics: step.semantics_for(program),
        rows: &vm::tables::NoRows,
    };
    let input = vm::Input::Restart {
        config: worker.config().clone(),
        outbox: worker.outbox().cloned(),
        states: worker.kept_states(program),
    };
    let turn = vm::turn(program, &mut restarted, input, &context);
    (turn.outcome == vm::Outcome::Waiting).then_some(restarted)
}
