//! Converts history records into the steps of a recording. The `replay` module later adds the result of each step.
//!
//! The steps of each instance keep their order, and causes precede their effects.

use cluster::record::{HistoryRecord, KeptState, TurnInput};
use transport::{Address, RunId};
use vm::Counts;

use super::{Call, Input, Outcome, RecordedValue, RecordingError, State, Step};
use crate::event::data;

/// Converts a history record to a step. Returns `None` for a record of a service attempt or a migration.
///
/// # Errors
/// Fails if the record is a restart whose carried-over state was too large to be stored in history.
pub fn step_of(
    of: &Address,
    number: u64,
    record: &HistoryRecord,
) -> Result<Option<Step>, RecordingError> {
    let input = input(of, number, &record.input)?;
    Ok(input.map(|input| Step {
        input,
        ..step_without_input(of, number, record)
    }))
}

/// Returns a step with the record's number, time and ids, but a placeholder input.
#[must_use]
pub fn step_without_input(of: &Address, number: u64, record: &HistoryRecord) -> Step {
    Step {
        of: of.to_string(),
        step: number,
        time: record.time_ms,
        input: Input::End,
        outcome: Outcome::Waiting,
        sent: Vec::new(),
        left: String::new(),
        run: record.run,
        seed: RunId(record.seed),
        id: record.stamp.id,
        semantics: Some(*record.details.semantics.end()),
    }
}

/// Returns the step that would process a message without delay.
#[must_use]
pub fn step_of_message(message: &cluster::Message) -> Step {
    Step {
        of: message.to.to_string(),
        step: 0,
        time: message.stamp.time.millis(),
        input: Input::Message {
            from: message.from.as_ref().map(Address::to_string),
            message: RecordedValue::of(&data(&message.body)),
            call: message.intent.call_id().map(Call),
        },
        outcome: Outcome::Waiting,
        sent: Vec::new(),
        left: String::new(),
        run: RunId([0; 16]),
        seed: RunId([0; 16]),
        id: message.stamp.id,
        semantics: None,
    }
}

fn input(of: &Address, step: u64, input: &TurnInput) -> Result<Option<Input>, RecordingError> {
    let text = |address: &Option<Address>| address.as_ref().map(Address::to_string);
    Ok(Some(match input {
        TurnInput::Start {
            worker,
            config,
            outbox,
            ..
        } => Input::Start {
            worker: worker.clone(),
            config: RecordedValue::of(&data(config)),
            outbox: text(outbox),
        },
        TurnInput::Restart {
            worker,
            config,
            outbox,
            states,
            ..
        } => Input::Restart {
            worker: worker.clone(),
            config: RecordedValue::of(&data(config)),
            outbox: text(outbox),
            states: recorded_states(states.as_deref().ok_or_else(|| {
                let message = format!("{of} started its run at step {step} with more state than history retains; record from a \
                         later step with --from");
                RecordingError::LateStart(message)
            })?),
            counts: Counts::default(),
            in_progress: None,
        },
        TurnInput::Message { from, body, call } => Input::Message {
            from: text(from),
            message: RecordedValue::of(&data(body)),
            call: call.map(Call),
        },
        TurnInput::Reply { from, body, call } => Input::Reply {
            from: text(from),
            message: RecordedValue::of(&data(body)),
            call: Call(*call),
        },
        TurnInput::Progress { from, body, call } => Input::Progress {
            from: text(from),
            message: RecordedValue::of(&data(body)),
            call: Call(*call),
        },
        TurnInput::SourceUpdate {
            from,
            body,
            watch,
            version,
        } => Input::Told {
            from: text(from),
            message: RecordedValue::of(&data(body)),
            watch: Call(*watch),
            version: *version,
        },
        TurnInput::Timer { timer } => Input::Timer { timer: *timer },
        TurnInput::Idle | TurnInput::Kill { .. } => Input::End,
        TurnInput::Cancel { .. } => Input::Cancel,
        TurnInput::Attempt { .. } | TurnInput::Migrated { .. } => return Ok(None),
    }))
}

fn recorded_states(states: &[KeptState]) -> Vec<State> {
    let states = states.iter().map(|state| State {
        name: state.name.clone(),
        value: RecordedValue::of(&data(&state.value)),
    });
    states.collect()
}

/// Merges the steps of several instances by time. `T`, the send time of a step's input, breaks ties.
#[must_use]
pub fn merge<T: Ord>(histories: Vec<Vec<(T, Step)>>) -> Vec<Step> {
    let mut heads: Vec<_> = histories
        .into_iter()
        .map(|steps| steps.into_iter().peekable())
        .collect();
    let mut merged = Vec::new();
    loop {
        let first = heads
            .iter_mut()
            .enumerate()
            .filter_map(|(at, steps)| Some((at, steps.peek()?)))
            .min_by(|(_, (one, a)), (_, (other, b))| (a.time, one).cmp(&(b.time, other)));
        let Some(at) = first.map(|(at, _)| at) else {
            return merged;
        };
        merged.extend(heads[at].next().map(|(_, step)| step));
    }
}
