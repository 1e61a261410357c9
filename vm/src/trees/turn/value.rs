//! `waitForValue`, which waits until the value of a source matches a predicate.
//!
//! The command subscribes to the source. Updates bypass the mailbox, and those that do not match are ignored. An error
//! from the source fails the command.

use super::{Flow, Run};
use crate::commands::instruction::{Instruction, OperandIndex, Timeout};
use crate::protocol::{CallId, Effect, End, Note};
use crate::reactive::{Source, SourceUpdate, SourceValue, error_of, source_failure, subscription};
use crate::trees::{Slot, Wait};
use js::codes;
use js::data::{Address, Data};
use js::error::ScriptError;
use js::machine::is_truthy;
use js::stored::messages::{Corruption, revised};

impl Run<'_> {
    /// Subscribes to a source and waits for a matching value.
    pub(super) fn watch(
        &mut self,
        source: OperandIndex,
        timeout: Option<Timeout>,
    ) -> Result<Flow, ScriptError> {
        let value = self.evaluate(source)?;
        let data = self.normalise(&value)?;
        let source = Source::read(&data).map_err(|error| self.at_command(error))?;
        let Some((to, request)) = subscription(source) else {
            let message = revised!(
                self.semantics,
                unwatchable_source(),
                "`waitForValue` needs a reactive function or a state; use `call` for a service and `delay` for a time"
            );
            return Err(self.at_command(ScriptError::new(codes::NOT_A_SOURCE, message)));
        };
        let timeout_ms = self.timeout_ms(timeout)?;
        let watch = self.next_watch()?;
        self.effects.push(Effect::Subscribe { watch, to, request });
        let timer = timeout_ms.map(|timeout_ms| self.set_timer(timeout_ms));
        Ok(self.wait(Wait::Value { watch, timer }))
    }

    /// Allocates the number of a subscription or request, which counts as a send.
    pub(super) fn next_watch(&mut self) -> Result<u64, ScriptError> {
        self.count_send()?;
        let watch = self.next.calls;
        self.next.calls += 1;
        Ok(watch)
    }

    /// Delivers a source update to the branch that subscribed to it.
    pub(super) fn receive_update(
        &mut self,
        id: CallId,
        body: &Data,
        version: u64,
        source: Option<Address>,
    ) -> Result<Option<End>, ScriptError> {
        let reads = |wait: &Wait| match wait {
            Wait::Value { watch, .. } => *watch == id.number,
            Wait::Sources(state) => {
                let mut sources = state.sources.iter();
                sources.any(|dependency| dependency.watch == id.number)
            }
            _ => false,
        };
        let mut branches = self.next.branches.iter();
        let found = branches.position(|branch| reads(&branch.wait));
        let Some(at) = found.filter(|_| id.run == self.identity.run) else {
            self.notes.push(Note::Late);
            return Ok(None);
        };
        self.switch(at)?;
        let mut update = SourceUpdate::from_data(body);
        let rules = self.definition.tree_rules(self.semantics);
        if rules.is_some_and(|it| !it.preserves_values) {
            let is_strict = self.definition.is_strict(self.semantics);
            update.current = update.current.map(|it| as_json(it, is_strict));
        }
        if matches!(self.branch().wait, Wait::Sources(_)) {
            return self.receive_source_update(id.number, update, version);
        }
        let result = match update.current {
            None => Ok(None),
            Some(SourceValue::Value(value)) => self.receive_value(value, source),
            Some(SourceValue::Error(error)) => return self.source_failed(error, source.as_ref()),
        };
        result.or_else(|error| self.raise(error, false))
    }

    fn receive_value(
        &mut self,
        value: Data,
        source: Option<Address>,
    ) -> Result<Option<End>, ScriptError> {
        let definition = self.definition;
        let at = self.branch().instruction as usize;
        let Some(Instruction::BlockEnterValue {
            block, predicate, ..
        }) = definition.code.instructions.get(at)
        else {
            return Err(self.corrupt(Corruption::NotAtValueWait));
        };
        self.functions
            .charge_instruction()
            .map_err(|error| self.at_command(error))?;
        let function = self.function(*predicate, "the predicate of a wait")?;
        let matched = self.call(&function, &[self.functions.value(value.clone())])?;
        if is_truthy(&matched) {
            self.end_wait();
            let slot = Slot::Message {
                body: value,
                sender: source.map_or(Data::Undefined, Data::from),
                call: None,
            };
            self.enter(*block, Some(slot))?;
        }
        Ok(None)
    }

    fn source_failed(
        &mut self,
        error: Data,
        source: Option<&Address>,
    ) -> Result<Option<End>, ScriptError> {
        let problem = source_failure(&error, source);
        let mut failure = self.at_command(ScriptError::new(codes::SOURCE_FAILED, problem));
        failure.value = Some(error);
        self.raise(failure, true)
    }
}

/// Converts the value of a source that preserves values, as a message from it would be converted.
fn as_json(current: SourceValue, is_strict: bool) -> SourceValue {
    match current {
        SourceValue::Error(error) => SourceValue::Error(error.to_plain()),
        SourceValue::Value(value) if value.is_omitted() => SourceValue::Value(Data::Undefined),
        SourceValue::Value(value) => match value.refusal(false) {
            Some(refusal) => {
                SourceValue::Error(error_of(codes::NOT_A_MESSAGE, &refusal.to_string()))
            }
            None if is_strict => SourceValue::Value(value.to_plain_without_loss()),
            None => SourceValue::Value(value.to_plain()),
        },
    }
}
