//! Carries what a failed method has done to its retry, in the message of its dead letter. `runtime/api/progress` keeps
//! that record.
//!
//! It is trusted only if the message's cause has a generation, which no client can set.

use crate::protocol::reserved::{PROGRESS, without_progress};
use crate::protocol::{Cause, FailedMessage};
use crate::tasks::turn::Scheduler;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::Intrinsic;
use js::image::layout::scope;
use js::machine::standard::Completion;

fn progress_in(body: &Data, cause: Cause) -> Data {
    let progress = body.property(PROGRESS).filter(|_| cause.generation > 0);
    progress.cloned().unwrap_or(Data::Null)
}

impl<'p> Scheduler<'_, 'p> {
    /// Notes that this turn starts a method without a caller. Returns the message to keep for its dead letter.
    pub(crate) fn accept_one_way(&mut self, body: &Data) -> Data {
        if !self.accounts_for_methods() {
            return body.clone();
        }
        let progress = progress_in(body, self.message_cause());
        let message = if progress.is_nullish() {
            without_progress(body)
        } else {
            body.clone()
        };
        self.changes.methods.earlier_progress = Some(progress);
        message
    }

    /// Returns whether the running code belongs to a method without a caller.
    pub(crate) fn is_in_one_way_method(&self) -> bool {
        let is_new = self.changes.methods.earlier_progress.is_some();
        let messages = &self.ledger().messages;
        if !is_new && messages.is_empty() {
            return false;
        }
        self.handler_of(self.machine.state.scope)
            .is_some_and(|method| {
                (is_new && self.changes.new_handler == Some(method))
                    || messages.iter().any(|(scope, _)| *scope == method)
            })
    }

    /// Implements the operation `earlierProgress`.
    pub(crate) fn earlier_progress(&mut self) -> Completion<'p> {
        let Some(method) = self.handler_of(self.machine.state.scope) else {
            return Ok(Value::Undefined);
        };
        let progress = if self.changes.new_handler == Some(method) {
            self.changes.methods.earlier_progress.clone()
        } else {
            let kept = self
                .ledger()
                .messages
                .iter()
                .find(|(scope, _)| *scope == method);
            kept.map(|(_, message)| progress_in(&message.body, message.cause))
        };
        self.machine.thaw(&progress.unwrap_or_default())
    }

    /// Adds the record of a method that has failed to its message.
    pub(crate) fn attach_progress(
        &mut self,
        method: HeapId,
        message: &mut FailedMessage,
    ) -> Result<(), Trap> {
        let task = self.machine.node(method).slot(scope::TASK).as_node();
        let property = |object: Option<HeapId>, name: &str| {
            self.machine
                .node(object?)
                .properties
                .get(&name.into())?
                .value
                .as_node()
        };
        let record = ["frame", "progress", "record"]
            .into_iter()
            .fold(task, property);
        let (Some(record), Data::Object(body)) = (record, &message.body) else {
            return Ok(());
        };
        let mut properties = body.properties().clone();
        properties.insert(
            PROGRESS.into(),
            self.machine.freeze_tagged(&Value::Node(record))?,
        );
        message.body = Data::object(properties).map_err(|_| self.machine.too_deep())?;
        message.cause.generation = message.cause.generation.max(1);
        Ok(())
    }

    /// Returns the function of the runtime that calls the method of this turn's message. An earlier release has only one.
    pub(crate) fn entry_point(&mut self) -> Result<&'static str, Trap> {
        let earlier = self.changes.methods.earlier_progress.as_ref();
        let is_retry = earlier.is_some_and(|it| !it.is_nullish())
            && self
                .machine
                .get(Intrinsic::Runtime.id(), "handleAgain")?
                .is_function();
        Ok(if is_retry { "handleAgain" } else { "handle" })
    }

    /// Implements the operation `sizeOf`.
    pub(crate) fn size_of(&mut self, value: Value<'p>) -> Completion<'p> {
        /// Leaves room for the record and the message around the value.
        const DEPTH_MAX: usize = js::data::DEPTH_MAX as usize / 2;
        let copy = self.machine.freeze_tagged(&value);
        let copy = self.machine.caught(copy)?.ok();
        let shape = copy
            .filter(|it| it.refusal(true).is_none())
            .map(|it| it.shape());
        let shape = shape.filter(|it| it.depth as usize <= DEPTH_MAX);
        Ok(Value::number(
            shape.map_or(f64::INFINITY, |it| it.byte_count.into()),
        ))
    }
}
