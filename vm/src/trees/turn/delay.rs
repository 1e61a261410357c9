//! `delay`, and the timers of all waits.
//!
//! The host arms a timer and delivers it as an input. A timer that no branch waits for is ignored with a note. Messages
//! stay in the mailbox during a delay.

use super::{Flow, Run};
use crate::commands::instruction::{Instruction, OperandIndex};
use crate::protocol::{Effect, End, Note, timestamps};
use crate::trees::Wait;
use js::codes;
use js::error::ScriptError;
use js::limits::DELAY_MAX_MS;
use js::semantics::Semantics;
use js::stored::messages::{Corruption, revised};

impl Run<'_> {
    /// Sets a timer and waits for it.
    pub(super) fn delay(&mut self, milliseconds: OperandIndex) -> Result<Flow, ScriptError> {
        let delay_ms = self.milliseconds(milliseconds, "`delay`")?;
        let timer = self.set_timer(delay_ms);
        Ok(self.wait(Wait::Time { timer }))
    }

    pub(super) fn set_timer(&mut self, delay_ms: u64) -> u64 {
        let timer = self.next.timers;
        self.next.timers += 1;
        self.effects.push(Effect::SetTimer {
            timer,
            at_ms: self.now_ms.saturating_add(delay_ms),
        });
        timer
    }

    /// Evaluates a duration in milliseconds. It is rounded up, and a negative value becomes 0.
    pub(super) fn milliseconds(
        &mut self,
        milliseconds: OperandIndex,
        role: &str,
    ) -> Result<u64, ScriptError> {
        let value = self.evaluate(milliseconds)?;
        let duration_ms = value.as_number().unwrap_or_default();
        if let Some(mistake) = timestamps::mistake(role, duration_ms) {
            if self.definition.is_strict(self.semantics) {
                return Err(ScriptError::new(codes::DELAY_TIME, mistake));
            }
            let warning = timestamps::warning(&mistake, &self.notes, self.semantics);
            self.notes.extend(warning);
        }
        let message = match value.as_number() {
            Some(number) if number <= 0.0 => return Ok(0),
            Some(number) if number <= DELAY_MAX_MS => return Ok(number.ceil() as u64),
            Some(number) if number.is_nan() => revised!(
                self.semantics,
                duration_nan(role),
                "{role} needs a number of milliseconds, got NaN"
            ),
            Some(_) => revised!(
                self.semantics,
                duration_too_long(role),
                "{role} cannot be longer than 100 years"
            ),
            None => {
                let found = self.describe(&value);
                revised!(
                    self.semantics,
                    duration_type(role, found),
                    "{role} needs a number of milliseconds, got {found}"
                )
            }
        };
        Err(self.at_command(ScriptError::new(codes::DELAY_TIME, message)))
    }

    /// Delivers a timer to the branch that waits for it.
    pub(super) fn receive_timer(&mut self, timer: u64) -> Result<Option<End>, ScriptError> {
        let mut branches = self.next.branches.iter();
        let Some(at) = branches.position(|branch| branch.wait.timers().any(|set| set == timer))
        else {
            self.notes.push(Note::Ignored);
            return Ok(None);
        };
        self.switch(at)?;
        let wait = std::mem::take(&mut self.branch_mut().wait);
        let definition = self.definition;
        let instruction = self.branch().instruction as usize;
        let result = match (wait, definition.code.instructions.get(instruction)) {
            (
                Wait::Message { .. },
                Some(Instruction::BlockEnterAwait {
                    timeout: Some(timeout),
                    ..
                }),
            ) => self.time_out(timeout.otherwise, &message_timeout(self.semantics)),
            (
                Wait::Reply { call, .. },
                Some(Instruction::ActorCall {
                    timeout: Some(timeout),
                    retry,
                    ..
                }),
            ) => self.call_timed_out(call, timeout, *retry),
            (
                Wait::Value { watch, .. },
                Some(Instruction::BlockEnterValue {
                    timeout: Some(timeout),
                    ..
                }),
            ) => {
                self.effects.push(Effect::Unsubscribe { watch });
                self.time_out(timeout.otherwise, &value_timeout(self.semantics))
            }
            (
                Wait::Reply { .. },
                Some(Instruction::BlockEnterResult {
                    child, otherwise, ..
                }),
            ) => {
                self.abandon_child(*child)?;
                self.time_out(*otherwise, &child_timeout(self.semantics))
            }
            (Wait::Sources(knowledge), Some(Instruction::React { function })) => {
                return self.tick(knowledge, timer, *function);
            }
            (Wait::Time { .. }, _) => {
                self.branch_mut().instruction += 1;
                Ok(None)
            }
            _ => Err(self.corrupt(Corruption::UnexpectedTimer)),
        };
        result.or_else(|error| self.raise(error, false))
    }
}

fn message_timeout(semantics: Semantics) -> String {
    revised!(
        semantics,
        message_timeout(),
        "timed out waiting for a matching message"
    )
}

fn value_timeout(semantics: Semantics) -> String {
    revised!(
        semantics,
        value_timeout(),
        "timed out waiting for a matching value"
    )
}

fn child_timeout(semantics: Semantics) -> String {
    revised!(
        semantics,
        child_timeout(),
        "timed out waiting for the child to end"
    )
}
