//! [`HeldReply`]: the message that resumes a run which has stopped at a request.

use js::data::Data;

use super::CallId;

const CALL: &str = "heldReply";
const DECISION: &str = "decision";

/// An operator's decision about a reply that a step could not use. The run receives that reply again in its next turn.
#[derive(Clone, Debug)]
pub struct HeldReply {
    /// The sequence number of its call.
    pub(crate) call: u64,
    /// `null` if the operator has only resumed the run.
    pub(crate) decision: Data,
}

impl HeldReply {
    /// Returns the message, or `None` if the decision is too deep to be wrapped.
    #[must_use]
    pub fn message(call: CallId, decision: Data) -> Option<Data> {
        let number = Data::Number(CallId::sequence(call.number) as f64);
        Data::object_from([(CALL, number), (DECISION, decision)]).ok()
    }

    pub(crate) fn of(message: &Data) -> Option<HeldReply> {
        let Data::Number(call) = message.property(CALL)? else {
            return None;
        };
        Some(HeldReply {
            call: *call as u64,
            decision: message.property(DECISION).cloned().unwrap_or_default(),
        })
    }
}
