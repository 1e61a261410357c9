//! `complete` and `fail`, which end a run from any position and keep the effects of the turn.

use super::{Flow, Run};
use crate::commands::instruction::OperandIndex;
use crate::protocol::{End, PendingExit};
use js::codes;
use js::data::Data;
use js::error::ScriptError;
use js::machine::freeze::Purpose;

impl Run<'_> {
    /// Ends the run with a result, which is normalised like a message.
    pub(super) fn complete(&mut self, result: OperandIndex) -> Result<Flow, ScriptError> {
        let value = self.evaluate(result)?;
        let result = if value.is_undefined() {
            Data::Undefined
        } else {
            self.normalise(&value)?
        };
        if self.branch().parent.is_some() && self.abandons_undos(0) {
            let end = self.abandon(0, PendingExit::Complete(result))?;
            return Ok(end.map_or(Flow::Next, Flow::Stop));
        }
        Ok(Flow::Stop(End::Completed(result)))
    }

    /// Raises a failure, which ends the run unless an attempt catches it.
    pub(super) fn fail(&mut self, error: OperandIndex) -> Result<Flow, ScriptError> {
        let value = self.evaluate(error)?;
        let shown = self.freeze(&value, Purpose::State)?;
        let message = failure_message(&shown);
        let kept = if value.is_undefined() {
            None
        } else {
            Some(self.normalise(&value)?)
        };
        let mut error = ScriptError::new(codes::FAILED_BY_SCRIPT, message);
        error.value = kept;
        let error = self.at_command(error);
        Ok(self.raise(error, true)?.map_or(Flow::Next, Flow::Stop))
    }
}

/// Returns the message for a failure value: its `message` property if it has one.
fn failure_message(value: &Data) -> String {
    match value {
        Data::Text(text) => text.to_string(),
        Data::Undefined => "the worker failed without an error value".to_owned(),
        Data::Error(error) => {
            let message = error.properties().get(&"message".into());
            let name = error.kind.name();
            message
                .and_then(Data::as_text)
                .map_or_else(|| name.to_owned(), |text| format!("{name}: {text}"))
        }
        other => match other.property("message").and_then(Data::as_text) {
            Some(text) => text.to_string(),
            None => other.to_json(),
        },
    }
}
