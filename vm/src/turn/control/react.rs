//! Evaluates a reactive function whenever one of its sources changes.
//!
//! A turn stores the update and reruns the function from the start with the stored values. At the first source without
//! a value, it stops and subscribes. When the function completes, the sources that it did not read are unsubscribed. A
//! changed result goes to the outbox, and the host notifies subscribers.

use super::value::subscription;
use super::{End, Flow, Run};
use crate::commands::instruction::{Instruction, OperandIndex};
use crate::data::Data;
use crate::data::value::Value;
use crate::error::ScriptError;
use crate::legacy_messages::Corruption;
use crate::limits::Limit;
use crate::machine::freeze::Purpose;
use crate::reactive::{Knowledge, Known, Said, Settled, Source, Told, error_data};
use crate::turn::Effect;
use crate::turn::functions::Reading;
use crate::worker::{CallId, Intent, Target, Wait};

impl<'a> Run<'a> {
    /// Computes the function for the first time.
    pub(super) fn react(&mut self, function: OperandIndex) -> Result<Flow, ScriptError> {
        self.compute(Box::default(), function)
    }

    /// Handles the tick of a clock source.
    pub(super) fn tick(
        &mut self,
        mut knowledge: Box<Knowledge>,
        timer: u64,
        function: OperandIndex,
    ) -> Result<Option<End>, ScriptError> {
        let mut sources = knowledge.sources.iter_mut();
        if let Some(known) = sources.find(|known| known.timer == Some(timer)) {
            let source = Source::read(&known.source)?;
            if let Source::Clock { period_ms } = source {
                self.wind(known, period_ms);
            }
        }
        self.compute(knowledge, function)?;
        Ok(None)
    }

    /// Handles an update from a subscribed source.
    pub(super) fn take_source(
        &mut self,
        watch: u64,
        told: Told,
        version: u64,
    ) -> Result<Option<End>, ScriptError> {
        let Wait::Sources(mut knowledge) = std::mem::take(&mut self.branch_mut().wait) else {
            return Err(self.corrupt(Corruption::NotReactive));
        };
        let myself = self.identity.address.to_string();
        let known = knowledge.source_mut(watch);
        let changed = known.is_some_and(|known| known.take(told, version, &myself));
        self.compute_if(changed, knowledge)
    }

    /// Handles a service's reply to an effect.
    pub(super) fn take_effect(
        &mut self,
        watch: u64,
        answer: Data,
    ) -> Result<Option<End>, ScriptError> {
        let Wait::Sources(mut knowledge) = std::mem::take(&mut self.branch_mut().wait) else {
            return Err(self.corrupt(Corruption::NotReactive));
        };
        // Normalised messages never contain error objects, so this is a service error.
        let told = match answer {
            refusal @ Data::Error(_) => Told {
                said: Some(Said::Error(refusal)),
                ..Told::default()
            },
            answer => Told::value(answer),
        };
        let known = knowledge.source_mut(watch);
        let changed = known.is_some_and(|known| {
            let version = known.version + 1;
            known.take(told, version, "")
        });
        self.compute_if(changed, knowledge)
    }

    fn compute_if(
        &mut self,
        changed: bool,
        knowledge: Box<Knowledge>,
    ) -> Result<Option<End>, ScriptError> {
        let definition = self.definition;
        let at = self.branch().instruction as usize;
        match definition.code.instructions.get(at) {
            Some(Instruction::React { function }) if changed => {
                self.compute(knowledge, *function)?;
            }
            _ => {
                self.wait(Wait::Sources(knowledge));
            }
        }
        Ok(None)
    }

    /// Runs the function until it has a result or needs a pending source, and then waits.
    fn compute(
        &mut self,
        mut knowledge: Box<Knowledge>,
        function: OperandIndex,
    ) -> Result<Flow, ScriptError> {
        loop {
            let (outcome, reading) = self.run_function(&knowledge, function)?;
            match reading.missing {
                None => self.settle(&mut knowledge, outcome, &reading.read),
                Some(source) => match self.open(&mut knowledge, source) {
                    Ok(true) => continue,
                    Ok(false) => {}
                    Err(error) => self.settle(&mut knowledge, Err(error), &reading.read),
                },
            }
            return Ok(self.wait(Wait::Sources(knowledge)));
        }
    }

    /// Runs the function once with the stored source values.
    fn run_function(
        &mut self,
        knowledge: &Knowledge,
        function: OperandIndex,
    ) -> Result<(Result<Data, ScriptError>, Reading), ScriptError> {
        let function = self.function(function, "a reactive function")?;
        let mut arguments = vec![self.functions.get()];
        let given = self.next.config.as_array().unwrap_or_default();
        arguments.extend(
            given
                .iter()
                .map(|given| self.functions.value(given.clone())),
        );
        let host = self.functions.host();
        host.begin_reading(Reading::of(knowledge));
        let outcome = self.call(&function, &arguments);
        let outcome = outcome.and_then(|value| match value.is_undefined() {
            true => Ok(Data::Undefined),
            false => self.normalise_result(&value),
        });
        Ok((outcome, host.end_reading()))
    }

    fn normalise_result(&mut self, value: &Value<'a>) -> Result<Data, ScriptError> {
        let result = self.freeze(value, Purpose::Message)?;
        let limits = self.functions.limits();
        // Leave space for the dependency chain and the source versions.
        const AROUND_BYTES: u64 = 64 << 10;
        if u64::from(result.shape().byte_count) + AROUND_BYTES > limits.message_bytes {
            return Err(self.limit_exceeded(Limit::MessageBytes));
        }
        Ok(result)
    }

    /// Starts reading a source. Returns whether its value is available immediately.
    fn open(&mut self, knowledge: &mut Knowledge, source: Data) -> Result<bool, ScriptError> {
        // The source is already subscribed, but has sent no value yet.
        if knowledge.sources.iter().any(|known| known.source == source) {
            return Ok(false);
        }
        let limits = self.functions.limits();
        if knowledge.sources.len() >= limits.reactive_sources as usize {
            return Err(self.limit_exceeded(Limit::ReactiveSources));
        }
        let read = Source::read(&source)?;
        let watch = self.next_watch()?;
        let mut known = Known {
            source,
            watch,
            timer: None,
            said: None,
            version: 0,
            chain: Vec::new(),
            is_cyclic: false,
        };
        match read {
            Source::Clock { period_ms } => self.wind(&mut known, period_ms),
            Source::Effect { service, request } => {
                let run = self.identity.run;
                self.effects.push(Effect::Send {
                    to: Target::Address(service),
                    message: request,
                    intent: Intent::Ask(CallId { run, number: watch }),
                });
            }
            other => {
                if let Some((to, request)) = subscription(other) {
                    self.effects.push(Effect::Subscribe { watch, to, request });
                }
            }
        }
        let is_known = known.said.is_some();
        knowledge.sources.push(known);
        Ok(is_known)
    }

    /// Sets a clock to the last multiple of its period, and its timer to the next.
    fn wind(&mut self, known: &mut Known, period_ms: u64) {
        let last_ms = self.now_ms - self.now_ms % period_ms;
        known.said = Some(Said::Value(Data::Number(last_ms as f64)));
        known.version = last_ms;
        known.timer = Some(self.set_timer(last_ms + period_ms - self.now_ms));
    }

    /// Stores the function's result or error, drops unread sources, and publishes the result if it changed.
    fn settle(
        &mut self,
        knowledge: &mut Knowledge,
        outcome: Result<Data, ScriptError>,
        read: &[bool],
    ) {
        let mut place = 0;
        // Requests can be withdrawn only under semantics with idempotency keys.
        let run = self.input.map(|_| self.identity.run);
        let effects = &mut self.effects;
        knowledge.sources.retain(|known| {
            let is_read = read.get(place).copied().unwrap_or(false);
            place += 1;
            if !is_read {
                effects.extend(forgotten(known, run));
            }
            is_read
        });
        let said = match outcome {
            Ok(value) => Said::Value(value),
            Err(error) => Said::Error(error_data(&error)),
        };
        let used = knowledge.sources.iter();
        let used = used.map(|known| (known.watch, known.version)).collect();
        let before = knowledge.result.replace(Settled { said, used });
        let after = knowledge.result.as_ref();
        if before.as_ref().map(|result| &result.said) != after.map(|result| &result.said) {
            self.effects.push(Effect::Send {
                to: Target::Outbox,
                message: knowledge.shown(),
                intent: Intent::Tell,
            });
        }
    }
}

/// Returns the effect that releases a source. A pending request is withdrawn only if `run` is given.
fn forgotten(known: &Known, run: Option<[u8; 16]>) -> Option<Effect> {
    match (known.timer, Source::read(&known.source)) {
        (Some(timer), _) => Some(Effect::CancelTimer { timer }),
        (None, Err(_)) => None,
        (None, Ok(Source::Effect { service, .. })) => {
            let run = run.filter(|_| known.said.is_none())?;
            let number = known.watch;
            Some(Effect::Send {
                to: Target::Address(service),
                message: Data::Null,
                intent: Intent::Withdraw(CallId { run, number }),
            })
        }
        (None, Ok(_)) => Some(Effect::Unsubscribe { watch: known.watch }),
    }
}
