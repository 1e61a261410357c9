//! Follows the errors that the engine itself has thrown in this turn, so that the host can tell a bug from a `throw`.
//!
//! Such an error is *pending* from the moment it rejects a promise or enters an asynchronous `finally` block, until
//! a `catch` clause or a rejection callback outside the runtime receives it. The errors are stored only if a turn is divided.

use std::collections::BTreeSet;

use super::Machine;
use super::abandonment::VISITED_MAX;
use crate::bytecode::Instruction;
use crate::bytecode::standard::FileOrigin;
use crate::data::value::{HeapId, Value};
use crate::data::{ErrorKind, FunctionIndex};
use crate::error::Trap;
use crate::image::layout::{coroutine, promise, reaction};
use crate::image::{Class, HeapNode, Slot};
use crate::machine::is_truthy;

/// The scan steps for examining a node on the way of an error.
const RECEIVER_STEPS: usize = 64;
/// The number of errors that a divided turn passes on although they are not pending.
const CARRIED_MAX: usize = 1024;

impl<'p> Machine<'p> {
    pub(in crate::machine) fn note_engine_error(&mut self, kind: ErrorKind, error: HeapId) {
        // If `response.json()` gets an error page, the server has failed and not the script.
        let function = self
            .running_functions()
            .next()
            .and_then(|function| self.code.details(function));
        if kind == ErrorKind::SyntaxError
            && function.is_some_and(|details| details.origin == FileOrigin::Runtime)
        {
            return;
        }
        let standard = self.code.standard.as_ref();
        if standard.is_some_and(|standard| standard.rules.suspends_on_bugs()) {
            self.state.rare().engine_errors.push((error, false));
        }
    }

    pub(super) fn engine_errors(&self) -> &[(HeapId, bool)] {
        let rare = self.state.rare.as_ref();
        rare.map_or(&[], |rare| &rare.engine_errors)
    }

    fn find_engine_error(&self, value: &Value<'p>) -> Option<usize> {
        let index = value.as_node()?.index();
        self.engine_errors()
            .binary_search_by_key(&index, |(error, _)| error.index())
            .ok()
    }

    /// Returns whether the engine has thrown a value in this turn. Always false under rules that never suspend.
    pub fn is_engine_error(&self, value: &Value<'p>) -> bool {
        self.find_engine_error(value).is_some()
    }

    /// Returns the first engine error of this turn that the script has not caught.
    #[inline]
    pub fn pending_engine_error(&self) -> Option<Value<'p>> {
        self.pending_engine_errors().next().map(Value::Node)
    }

    #[inline]
    fn pending_engine_errors(&self) -> impl Iterator<Item = HeapId> {
        let errors = self.engine_errors().iter();
        errors.filter_map(|(error, is_pending)| is_pending.then_some(*error))
    }

    pub(super) fn set_pending(&mut self, value: &Value<'p>, is_pending: bool) {
        if let Some(at) = self.find_engine_error(value) {
            self.state.rare().engine_errors[at].1 = is_pending;
        }
    }

    /// Returns whether queued jobs pass each pending error towards a handler of the script.
    pub fn can_engine_errors_be_caught(&self) -> bool {
        let mut handled = BTreeSet::new();
        for (listener, settled) in self.notifications() {
            let settled = self.node(settled);
            let reason = (settled.slot(promise::RESULT).as_node())
                .filter(|_| settled.word == promise::REJECTED);
            if !self.scan(RECEIVER_STEPS) {
                return false;
            }
            if let Some(reason) = reason.filter(|it| self.is_engine_error(&Value::Node(*it)))
                && self.leads_to_handler(listener)
            {
                handled.insert(reason.index());
            }
        }
        (self.pending_engine_errors()).all(|error| handled.contains(&error.index()))
    }

    /// Returns whether an error that is passed to a listener can reach such a handler.
    fn leads_to_handler(&self, listener: HeapId) -> bool {
        let mut visited = vec![listener];
        let mut next = 0;
        while let Some(id) = visited.get(next).copied() {
            next += 1;
            if !self.scan(RECEIVER_STEPS) {
                return false;
            }
            if self.may_catch(id) && !self.calls_finally(id) {
                return true;
            }
            // What a script's callback for values has captured says nothing about the way of an error.
            if self.is_outside_runtime(&Value::Node(id)) {
                continue;
            }
            for receiver in self.receivers(id) {
                if visited.len() < VISITED_MAX && !visited.contains(&receiver) {
                    visited.push(receiver);
                }
            }
        }
        false
    }

    /// Returns whether a listener belongs to `Promise.prototype.finally`, which passes an error on.
    fn calls_finally(&self, listener: HeapId) -> bool {
        self.node(listener).class == Class::Reaction
            && self.is_finally_callback(&self.field(listener, reaction::ON_REJECTED))
    }

    /// The built-in behind `Promise.prototype.finally` holds the script's function.
    fn is_finally_callback(&self, callback: &Value<'p>) -> bool {
        let native = self.node_of(callback, Class::Native);
        native.is_some_and(|native| self.field(native, 0).is_function())
    }

    /// Moves the errors into a record, if there are any, so that dividing a turn does not change their kind.
    pub fn store_engine_errors(&mut self) -> Result<Option<HeapId>, Trap> {
        if self.engine_errors().is_empty() {
            return Ok(None);
        }
        let errors = std::mem::take(&mut self.state.rare().engine_errors);
        let first_recent = errors.len().saturating_sub(CARRIED_MAX);
        let kept = errors.into_iter().enumerate();
        let kept = kept.filter(|(at, (_, is_pending))| *is_pending || *at >= first_recent);
        let slots =
            kept.flat_map(|(_, (error, is_pending))| [Slot::Node(error), is_pending.into()]);
        let record = HeapNode::internal(Class::Record, slots.collect::<Vec<_>>());
        self.allocate(record).map(Some)
    }

    /// Follows the errors of a record from `store_engine_errors` again.
    pub fn restore_engine_errors(&mut self, record: HeapId) -> Result<(), Trap> {
        let stored = self.fields(record, 0)?;
        let errors = &mut self.state.rare().engine_errors;
        for [error, is_pending] in stored.as_chunks().0 {
            errors.extend(error.as_node().map(|error| (error, is_truthy(is_pending))));
        }
        errors.sort_by_key(|(error, _)| error.index());
        Ok(())
    }

    /// Notes that a built-in has stored an error, and passes it on only if the script asks for it.
    pub(crate) fn note_handled(&mut self, error: &Value<'p>) {
        self.set_pending(error, false);
    }

    /// Notes that the thrown value has reached the handler at a step of the current call.
    pub(in crate::machine) fn note_handler(&mut self, step: u32) {
        let (thrown, code) = (self.thrown, self.frame.code);
        if !self.is_engine_error(&thrown) {
            return;
        }
        let is_finally = self.is_finally(code.index, code.origins[step as usize].start as usize);
        let is_pending = self.code.details(code.index).is_some_and(|details| {
            details.kind.is_async() && (is_finally || details.origin == FileOrigin::Runtime)
        });
        self.set_pending(&thrown, is_pending);
    }

    /// Only the handler of a `finally` block starts by storing the error and the kind of completion.
    fn is_finally(&self, function: FunctionIndex, start: usize) -> bool {
        matches!(
            self.code.function(function).instructions.get(start..),
            Some([Instruction::SetSlot(_), Instruction::Integer(1), ..])
        )
    }

    /// Returns whether an error of the running async call is certain to reject `result` without passing a `catch` of the script.
    pub fn is_uncaught_until(&mut self, result: HeapId) -> Result<bool, Trap> {
        let own = self
            .state
            .resumed
            .and_then(|call| self.node(call).slot(coroutine::RESULT).as_node());
        let mut visited = Vec::from_iter(own);
        let mut next = 0;
        while let Some(id) = visited.get(next).copied() {
            self.spend(1)?;
            if next > VISITED_MAX || self.may_catch(id) {
                return Ok(false);
            }
            let receivers: Vec<HeapId> = self
                .receivers(id)
                .filter(|it| !visited.contains(it))
                .collect();
            visited.extend(receivers);
            next += 1;
        }
        Ok(visited.contains(&result))
    }

    fn is_outside_runtime(&self, function: &Value<'p>) -> bool {
        let details = (self.function_index(function)).and_then(|it| self.code.details(it));
        details.is_some_and(|it| it.origin != FileOrigin::Runtime)
    }

    fn may_catch(&self, listener: HeapId) -> bool {
        let node = self.node(listener);
        match node.class {
            Class::Reaction => {
                let callback = self.field(listener, reaction::ON_REJECTED);
                // `allSettled` and `any` collect an error, with more slots than a `reject` function has.
                let native = self.node_of(&callback, Class::Native);
                self.is_outside_runtime(&callback)
                    || native.is_some_and(|it| self.node(it).slots.len() > 1)
            }
            Class::AsyncCall | Class::AsyncGenerator => {
                let function = self.field(listener, coroutine::FUNCTION);
                let Some(called) = self
                    .script_function(function)
                    .filter(|_| self.is_outside_runtime(&function))
                else {
                    return false;
                };
                let code = called.0;
                let points = code
                    .resumptions
                    .iter()
                    .filter(|it| it.instruction == node.word);
                // The outermost handler rejects the call's own promise.
                let mut handlers = points.flat_map(|it| it.handlers.iter().skip(1));
                handlers.any(|(_, op)| {
                    !self.is_finally(code.index, code.origins[*op as usize].start as usize)
                })
            }
            _ => false,
        }
    }

    /// Notes that a rejection callback is about to receive a value.
    pub(super) fn note_callback(&mut self, callback: &Value<'p>, reason: &Value<'p>) {
        if !self.is_engine_error(reason) {
            return;
        }
        let is_finally = self.is_finally_callback(callback);
        let details = self.function_index(callback);
        let details = details.and_then(|function| self.code.details(function));
        let is_runtime = details.is_some_and(|details| details.origin == FileOrigin::Runtime);
        self.set_pending(reason, is_finally || is_runtime);
    }
}
