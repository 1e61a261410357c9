//! [`Past`]: the recorded inputs from which a [reenactment](super::reenactment) builds an instance again.

use std::collections::BTreeSet;

use cluster::Body;
use cluster::record::{Fact, HistoryRecord, TurnInput};
use serde::{Deserialize, Serialize};
use vm::Data;

/// The number of the first inputs that are kept, which usually set an actor up, and of the latest ones.
pub(super) const FIRST_MAX: usize = 8;
const LATEST_MAX: usize = 16;
/// The size of all inputs that are kept.
const BYTES_MAX: usize = 64 << 10;
const CALLEES_MAX: usize = 4;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum PastInput {
    Start(Body),
    ClientCall(Body),
    WorkerCall(Body),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Past {
    /// The inputs with their times, in order.
    pub(super) inputs: Vec<(u64, PastInput)>,
    /// The instances that it has called, as `NAME/KEY`.
    pub(super) callees: BTreeSet<String>,
}

/// Returns the method that a client or a worker calls. The runtime's own messages are not meant to be repeated.
pub(super) fn method_of(message: &Data) -> Option<String> {
    let (method, _) = vm::methods::call_in(message)?;
    (!method.starts_with('#') && message.property("schedule").is_none()).then_some(method)
}

fn input_of(step: &HistoryRecord) -> Option<PastInput> {
    match &step.input {
        TurnInput::Start { config, .. } => Some(PastInput::Start(config.clone())),
        TurnInput::Message { from, body, .. } => {
            method_of(&body.data().ok()?)?;
            Some(match from {
                None => PastInput::ClientCall(body.clone()),
                Some(_) => PastInput::WorkerCall(body.clone()),
            })
        }
        _ => None,
    }
}

impl Past {
    pub(super) fn of<'a>(steps: impl Iterator<Item = &'a HistoryRecord>) -> Past {
        let mut past = Past::default();
        for step in steps {
            past.inputs
                .extend(input_of(step).map(|input| (step.time_ms, input)));
            for fact in &step.details.facts {
                if let Fact::Call(call) = fact
                    && call.target.contains('/')
                    && past.callees.len() < CALLEES_MAX
                {
                    past.callees.insert(call.target.clone());
                }
            }
        }
        let count = past.inputs.len();
        if count > FIRST_MAX + LATEST_MAX {
            past.inputs.drain(FIRST_MAX..count - LATEST_MAX);
        }
        let mut room = BYTES_MAX;
        past.inputs.retain(|(_, input)| {
            let (PastInput::Start(body)
            | PastInput::ClientCall(body)
            | PastInput::WorkerCall(body)) = input;
            let rest = room.checked_sub(body.bytes().len());
            room = rest.unwrap_or(room);
            rest.is_some()
        });
        past
    }
}
