//! Ends the requests whose senders discard the answer. Nobody would notice their failure, so it leaves a dead letter.

use vm::Data;

use crate::builtin::BuiltIn;
use crate::message::{Body, Message};
use crate::record::{Failure, MessageFate};
use crate::shard::{Records, ShardError};

impl Records {
    /// Records the answer to a one-way request without delivering it.
    pub(super) fn discard_answer(
        &mut self,
        request: &Message,
        answer: Option<&Body>,
    ) -> Result<(), ShardError> {
        if let Some(cause) = answer.and_then(|answer| http_failure(request, answer)) {
            return self.dead_letter(request.clone(), cause, None);
        }
        self.note_message(request, MessageFate::Acknowledged { answer: None });
        Ok(())
    }
}

/// Returns the failure in an answer of `Http`, which accepts every status unless the request lists some in `ok`.
fn http_failure(request: &Message, answer: &Body) -> Option<Failure> {
    if BuiltIn::of(request.to.name()) != Some(BuiltIn::Http) {
        return None;
    }
    let Data::Number(status) = *answer.data().ok()?.property("status")? else {
        return None;
    };
    let request = request.body.data().ok()?;
    let accepted = request
        .property("ok")
        .and_then(Data::as_array)
        .unwrap_or_default();
    (status >= 400.0 && !accepted.contains(&Data::Number(status))).then(|| {
        Failure::new(
            "E-http-status",
            format!("the server returned status {status}"),
        )
    })
}
