//! Evaluates a reactive function whenever one of its sources changes.
//!
//! A turn stores the update and reruns the function from the start with the stored values. At the first source without
//! a value, it stops and subscribes. When the function completes, the sources that it did not read are unsubscribed. A
//! changed result goes to the outbox, and the host notifies subscribers.

use super::{Flow, Run};
use crate::commands::instruction::{Instruction, OperandIndex};
use crate::functions::Reading;
use crate::protocol::{CallId, Effect, End, Intent, Target};
use crate::reactive::{
    Computed, Dependency, ReactiveState, Source, SourceUpdate, SourceValue, error_data,
    subscription,
};
use crate::trees::Wait;
use js::data::Data;
use js::data::value::Value;
use js::error::ScriptError;
use js::limits::Limit;
use js::stored::messages::Corruption;

impl<'a> Run<'a> {
    /// Computes the function for the first time.
    pub(super) fn react(&mut self, function: OperandIndex) -> Result<Flow, ScriptError> {
        self.compute(Box::default(), function)
    }

    /// Handles the tick of a clock source.
    pub(super) fn tick(
        &mut self,
        mut state: Box<ReactiveState>,
        timer: u64,
        function: OperandIndex,
    ) -> Result<Option<End>, ScriptError> {
        let mut sources = state.sources.iter_mut();
        if let Some(dependency) = sources.find(|dependency| dependency.timer == Some(timer)) {
            let source = Source::read(&dependency.source)?;
            if let Source::Clock { period_ms } = source {
                self.set_clock(dependency, period_ms);
            }
        }
        self.compute(state, function)?;
        Ok(None)
    }

    /// Handles an update from a subscribed source.
    pub(super) fn receive_source_update(
        &mut self,
        watch: u64,
        update: SourceUpdate,
        version: u64,
    ) -> Result<Option<End>, ScriptError> {
        let Wait::Sources(mut state) = std::mem::take(&mut self.branch_mut().wait) else {
            return Err(self.corrupt(Corruption::NotReactive));
        };
        let myself = self.identity.address.to_string();
        let dependency = state.source_mut(watch);
        let changed =
            dependency.is_some_and(|dependency| dependency.apply(update, version, &myself));
        self.compute_if(changed, state)
    }

    /// Handles a service's reply to an `effect(Service, request)` that the reactive function reads.
    pub(super) fn receive_effect_reply(
        &mut self,
        watch: u64,
        reply: Data,
    ) -> Result<Option<End>, ScriptError> {
        let Wait::Sources(mut state) = std::mem::take(&mut self.branch_mut().wait) else {
            return Err(self.corrupt(Corruption::NotReactive));
        };
        // Normalised messages never contain error objects, so this is a service error.
        let update = match reply {
            failure @ Data::Error(_) => SourceUpdate {
                current: Some(SourceValue::Error(failure)),
                ..SourceUpdate::default()
            },
            reply => SourceUpdate::value(reply),
        };
        let dependency = state.source_mut(watch);
        let changed = dependency.is_some_and(|dependency| {
            let version = dependency.version + 1;
            dependency.apply(update, version, "")
        });
        self.compute_if(changed, state)
    }

    fn compute_if(
        &mut self,
        changed: bool,
        state: Box<ReactiveState>,
    ) -> Result<Option<End>, ScriptError> {
        let definition = self.definition;
        let at = self.branch().instruction as usize;
        match definition.code.instructions.get(at) {
            Some(Instruction::React { function }) if changed => {
                self.compute(state, *function)?;
            }
            _ => {
                self.wait(Wait::Sources(state));
            }
        }
        Ok(None)
    }

    /// Runs the function until it has a result or needs a pending source, and then waits.
    fn compute(
        &mut self,
        mut state: Box<ReactiveState>,
        function: OperandIndex,
    ) -> Result<Flow, ScriptError> {
        loop {
            let (outcome, reading) = self.run_function(&state, function)?;
            match reading.missing {
                None => self.publish(&mut state, outcome, &reading.read),
                Some(source) => match self.open(&mut state, source) {
                    Ok(true) => continue,
                    Ok(false) => {}
                    Err(error) => self.publish(&mut state, Err(error), &reading.read),
                },
            }
            return Ok(self.wait(Wait::Sources(state)));
        }
    }

    /// Runs the function once with the stored source values.
    fn run_function(
        &mut self,
        state: &ReactiveState,
        function: OperandIndex,
    ) -> Result<(Result<Data, ScriptError>, Reading), ScriptError> {
        let function = self.function(function, "a reactive function")?;
        let mut arguments = vec![self.functions.get()];
        let argument = self.next.config.as_array().unwrap_or_default();
        arguments.extend(
            argument
                .iter()
                .map(|argument| self.functions.value(argument.clone())),
        );
        let host = self.functions.host();
        host.begin_reading(Reading::of(state));
        let outcome = self.call(&function, &arguments);
        let outcome = outcome.and_then(|value| {
            if value.is_undefined() {
                Ok(Data::Undefined)
            } else {
                self.normalise_result(&value)
            }
        });
        Ok((outcome, host.end_reading()))
    }

    fn normalise_result(&mut self, value: &Value<'a>) -> Result<Data, ScriptError> {
        let result = self.functions.copy_result(value)?;
        let limits = self.functions.limits();
        // Reserve space for the metadata that is sent with the result: its dependency chain and source versions.
        const OVERHEAD_BYTES: u64 = 64 << 10;
        if u64::from(result.shape().byte_count) + OVERHEAD_BYTES > limits.message_bytes {
            return Err(self.limit_exceeded(Limit::MessageBytes));
        }
        Ok(result)
    }

    /// Returns the arguments of the function, and the values and errors of its sources.
    fn values_read(&self, state: &ReactiveState) -> Vec<Data> {
        let known = state.sources.iter().filter_map(|it| it.value.as_ref());
        let values = known.map(|(SourceValue::Value(it) | SourceValue::Error(it))| it.clone());
        values.chain([self.next.config.as_ref().clone()]).collect()
    }

    /// Starts reading a source. Returns whether its value is available immediately.
    fn open(&mut self, state: &mut ReactiveState, source: Data) -> Result<bool, ScriptError> {
        // The source is already subscribed, but has sent no value yet.
        if state
            .sources
            .iter()
            .any(|dependency| dependency.source == source)
        {
            return Ok(false);
        }
        let limits = self.functions.limits();
        if state.sources.len() >= limits.reactive_sources as usize {
            return Err(self.limit_exceeded(Limit::ReactiveSources));
        }
        let read = Source::read(&source)?;
        let watch = self.next_watch()?;
        let mut dependency = Dependency {
            source,
            watch,
            timer: None,
            value: None,
            version: 0,
            chain: Vec::new(),
            is_cyclic: false,
        };
        match read {
            Source::Clock { period_ms } => self.set_clock(&mut dependency, period_ms),
            Source::Effect { service, request } => {
                let run = self.identity.run;
                let to = Target::Address(service);
                let message = self.with_own_secrets(&to, request, || self.values_read(state))?;
                self.effects.push(Effect::Send {
                    to,
                    message,
                    intent: Intent::Call(CallId { run, number: watch }),
                });
            }
            other => {
                if let Some((to, request)) = subscription(other) {
                    self.effects.push(Effect::Subscribe { watch, to, request });
                }
            }
        }
        let is_known = dependency.value.is_some();
        state.sources.push(dependency);
        Ok(is_known)
    }

    /// Sets a `clock` source to the current time rounded down to its period, and sets a timer for the next tick.
    fn set_clock(&mut self, dependency: &mut Dependency, period_ms: u64) {
        let last_ms = self.now_ms - self.now_ms % period_ms;
        dependency.value = Some(SourceValue::Value(Data::Number(last_ms as f64)));
        dependency.version = last_ms;
        dependency.timer = Some(self.set_timer(last_ms + period_ms - self.now_ms));
    }

    /// Stores the function's result or error, drops unread sources, and publishes the result if it changed.
    fn publish(
        &mut self,
        state: &mut ReactiveState,
        outcome: Result<Data, ScriptError>,
        read: &[bool],
    ) {
        let mut index = 0;
        // Semantics version 1 has no input ids, and does not withdraw pending requests.
        let run = self.input.map(|_| self.identity.run);
        let effects = &mut self.effects;
        state.sources.retain(|dependency| {
            let is_read = read.get(index).copied().unwrap_or(false);
            index += 1;
            if !is_read {
                effects.extend(release(dependency, run));
            }
            is_read
        });
        let published = match outcome {
            Ok(value) => SourceValue::Value(value),
            Err(error) => SourceValue::Error(error_data(&error)),
        };
        let used = state.sources.iter();
        let used = used
            .map(|dependency| (dependency.watch, dependency.version))
            .collect();
        let before = state.result.replace(Computed {
            value: published,
            used,
        });
        let after = state.result.as_ref();
        if before.as_ref().map(|result| &result.value) != after.map(|result| &result.value) {
            self.effects.push(Effect::Send {
                to: Target::Outbox,
                message: state.shown(self.definition.is_strict(self.semantics)),
                intent: Intent::Send,
            });
        }
    }
}

/// Returns the effect that releases a source. A pending request is withdrawn only if `run` is given.
fn release(dependency: &Dependency, run: Option<[u8; 16]>) -> Option<Effect> {
    match (dependency.timer, Source::read(&dependency.source)) {
        (Some(timer), _) => Some(Effect::CancelTimer { timer }),
        (None, Err(_)) => None,
        (None, Ok(Source::Effect { service, .. })) => {
            let run = run.filter(|_| dependency.value.is_none())?;
            let number = dependency.watch;
            Some(Effect::Send {
                to: Target::Address(service),
                message: Data::Null,
                intent: Intent::Withdraw(CallId { run, number }),
            })
        }
        (None, Ok(_)) => Some(Effect::Unsubscribe {
            watch: dependency.watch,
        }),
    }
}
