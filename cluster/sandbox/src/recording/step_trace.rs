//! Replays one step of a history for the debugger, tracing each command with its line and resulting state.

use std::sync::Arc;

use vm::{Data, Identity, Limits, Program, TurnContext, WaitingStack, Worker};

use super::replay::{TIMER, address, input, sent};
use super::{Input, RecordingError, Sent, Step};

/// The trace of one turn.
#[derive(Clone, Debug)]
pub struct StepTrace {
    /// The line at which the run waited before the turn; `None` for its first turn.
    pub started_at: Option<SourceLine>,
    /// The values of the run's open `withState` blocks before the turn, outermost first.
    pub before: Vec<Data>,
    /// The executed commands, at most 1,000, each with the states after it.
    pub commands: Vec<(SourceLine, Vec<Data>)>,
    /// The messages that the turn sent.
    pub sent: Vec<Sent>,
    /// The states after the turn; equal to `before` if the turn was reverted.
    pub after: Vec<Data>,
    /// The line at which the run waits now; `None` if it has ended.
    pub waits_at: Option<SourceLine>,
    /// For an async or class worker, the suspended calls after the turn.
    pub stacks: Option<Vec<WaitingStack>>,
    /// For an async or class worker, the variables before the requested statement, or else after the turn.
    pub variables: Vec<(String, Data)>,
}

/// A line of a script.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct SourceLine {
    /// The file.
    pub file: String,
    /// The line, from 1.
    pub line: u32,
    /// The column, from 1.
    pub column: u32,
    /// The text of the line.
    pub text: String,
}

impl SourceLine {
    /// Returns the line at a position in a source file.
    #[must_use]
    pub fn of(source: &vm::Source, position: vm::source::Position) -> SourceLine {
        let line = position.line as usize;
        let text = source.text.lines().nth(line.saturating_sub(1));
        SourceLine {
            file: source.name.clone(),
            line: position.line,
            column: position.column,
            text: text.unwrap_or_default().trim().to_owned(),
        }
    }
}

/// Replays and traces one step. `before` is the run after the previous step; a start does not need it.
/// `statement` is the index in [`StepTrace::commands`] at which to read the variables.
///
/// # Errors
/// Fails if `before` is needed and missing, or a recorded value is invalid.
pub fn trace_step(
    program: &Arc<Program>,
    before: Option<Worker>,
    step: &Step,
    statement: Option<usize>,
    rows: &dyn vm::tables::Rows,
) -> Result<StepTrace, RecordingError> {
    let mut worker = worker_before(program, before, step)?;
    let is_first = matches!(step.input, Input::Start { .. } | Input::Restart { .. });
    let waits = |worker: &Worker| {
        let (source, position) = worker.waits_at(program)?;
        Some(SourceLine::of(source, position))
    };
    let started_at = waits(&worker).filter(|_| !is_first);
    let before = worker.open_states();
    let Some(vm_input) = input(&step.input)? else {
        return Ok(StepTrace {
            started_at,
            after: before.clone(),
            before,
            commands: Vec::new(),
            sent: Vec::new(),
            waits_at: None,
            stacks: None,
            variables: Vec::new(),
        });
    };
    let limits = Limits::default();
    let context = TurnContext {
        now_ms: step.time,
        seed: step.seed.0,
        limits: &limits,
        input: Some(step.id.0),
        cause: None,
        semantics: step.semantics_for(program),
        rows,
    };
    let shown = vm::turn_stepped(program, &mut worker, vm_input, &context, statement);
    let mut sent = sent(program, &worker, &shown, step.time);
    sent.retain(|sent| sent.kind != TIMER);
    let commands = shown.commands.into_iter().filter_map(|command| {
        let (source, position) = program.sources().locate(command.offset)?;
        Some((SourceLine::of(source, position), command.states))
    });
    let has_ended = matches!(
        shown.turn.outcome,
        vm::Outcome::Completed { .. } | vm::Outcome::Failed { .. } | vm::Outcome::KilledSelf
    );
    Ok(StepTrace {
        started_at,
        before,
        commands: commands.collect(),
        sent,
        after: worker.open_states(),
        waits_at: waits(&worker).filter(|_| !has_ended),
        stacks: worker.stacks(program),
        variables: match statement {
            Some(_) => shown.variables,
            None => worker.variables(program),
        },
    })
}

/// Returns the run to which a step delivers its input.
fn worker_before(
    program: &Program,
    before: Option<Worker>,
    step: &Step,
) -> Result<Worker, RecordingError> {
    let gone = || {
        let message = format!(
            "the state of {} before step {} is no longer retained",
            step.of, step.step
        );
        RecordingError::LateStart(message)
    };
    match &step.input {
        Input::Start { worker, .. } | Input::Restart { worker, .. } => {
            let identity = Identity {
                address: address(&step.of),
                run: step.run.0,
            };
            Worker::new(program, worker, identity).map_err(|_| gone())
        }
        _ => before.ok_or_else(gone),
    }
}
