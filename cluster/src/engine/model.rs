//! A fast engine for tests and simulations. Its workers execute the list of [`Do`] steps in each message.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::Address;
use vm::Limits;
use vm::Semantics;
use vm::spans::{EndedSpan, Ending, SpanError};

use super::{
    Context, Effect, End, Engine, Migration, Program, Run, RunView, Target, Thrown, TurnResult,
    WorkerFacts,
};
use crate::message::Body;
use crate::record::{Failure, KeptState, LabelsRecord, TurnInput};

/// An instruction for a model worker, the scriptless stand-in for a worker in tests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Do {
    /// Routes the message to the instance with this key, for keyed workers.
    Key(String),
    /// Adds to the count.
    Add(i64),
    /// Sends to a name and an optional key.
    Send(String, Option<String>, Vec<Do>),
    /// Sends to the outbox.
    Emit(Vec<Do>),
    /// Sends these instructions back to the sender of the current message.
    Reply(Vec<Do>),
    /// Spawns a child of the same worker, optionally watched, and sends it a message.
    Spawn(bool, Vec<Do>),
    /// Kills an instance.
    Kill(String, String),
    /// Accepts no messages for this many milliseconds, then executes the steps.
    Delay(u64, Vec<Do>),
    /// Completes with the count as the result.
    Complete,
    /// Fails; earlier effects remain.
    Fail,
    /// Throws a script error, which rolls the turn back.
    Trap,
    /// Panics, like a bug in the engine.
    Panic,
    /// Kills this instance.
    KillSelf,
    /// Uses this many instructions.
    Work(u64),
    /// Throws a script error if the current time is before this time, in milliseconds.
    TrapBefore(u64),
}

impl Do {
    /// Encodes steps as a message body.
    #[must_use]
    pub fn body(list: &[Do]) -> Body {
        Body::from_bytes(crate::keys::encode_record(list))
    }
}

impl Do {
    /// Decodes a message body, or returns `None` if it is not a list of steps.
    #[must_use]
    pub fn read(body: &Body) -> Option<Vec<Do>> {
        read(body).ok()
    }
}

/// One worker of a model program.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModelWorker {
    /// Its name.
    pub name: String,
    /// See [`WorkerFacts`].
    pub daemon: bool,
    /// See [`WorkerFacts`].
    pub keyed: bool,
    /// The number of consecutive failures after which the worker still restarts.
    pub restarts: u32,
    /// See [`WorkerFacts`].
    pub idle_ms: Option<u64>,
    /// Its schedule.
    pub schedule: Option<vm::schedule::Schedule>,
}

/// A program of model workers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModelProgram {
    /// Its workers, all exported.
    pub workers: Vec<ModelWorker>,
}

impl ModelProgram {
    /// Encodes the program for `Install`.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        crate::keys::encode_record(self)
    }
}

/// The engine of model programs.
#[derive(Clone, Copy, Debug, Default)]
pub struct ModelEngine;

impl Engine for ModelEngine {
    fn load(&self, bytes: &[u8]) -> Result<Arc<dyn Program>, String> {
        let program: ModelProgram =
            crate::keys::decode_record(bytes).map_err(|error| error.to_string())?;
        Ok(Arc::new(program))
    }

    fn loaded(&self, _: crate::ProgramId) -> Option<Arc<dyn Program>> {
        None
    }
}

impl Program for ModelProgram {
    fn worker(&self, name: &str) -> Option<WorkerFacts> {
        let worker = self.workers.iter().find(|worker| worker.name == name)?;
        Some(WorkerFacts {
            workflow: false,
            exported: true,
            daemon: worker.daemon,
            keyed: worker.keyed,
            reused: worker.daemon || worker.keyed,
            restarts: worker.restarts > 0,
            restarts_from_start: false,
            idle_ms: worker.idle_ms,
            retention_ms: None,
            expires_history: false,
            reactive: false,
            class: false,
            labelled: false,
            is_async: false,
            is_tree: false,
            accumulates: false,
            preserves_values: false,
        })
    }

    fn interface(&self, _: &str) -> Option<&vm::methods::Interface> {
        None
    }

    fn is_standard(&self) -> bool {
        false
    }

    fn rules(&self) -> vm::stored::Rules {
        vm::stored::Rules::default()
    }

    fn is_fatal(&self, _: &str, _: &Thrown, _: &Limits, _: Semantics) -> bool {
        false
    }

    fn is_limited(&self, _: &str) -> bool {
        false
    }

    fn migration(&self, _: &[u8]) -> Result<Box<dyn Migration>, String> {
        Err("this engine does not support migration".to_owned())
    }

    fn exported(&self) -> Vec<String> {
        let names = self.workers.iter().map(|worker| worker.name.clone());
        names.collect()
    }

    fn key_of(
        &self,
        _worker: &str,
        body: &Body,
        _limits: &Limits,
        _semantics: Semantics,
        _spent: &mut u64,
    ) -> Result<String, Failure> {
        match read(body)?.first() {
            Some(Do::Key(key)) => Ok(key.clone()),
            _ => Err(Failure::new("model", "the message has no key")),
        }
    }

    fn backoff_after_ms(&self, worker: &str, failures: u32) -> Option<u64> {
        let worker = self.workers.iter().find(|known| known.name == worker)?;
        (failures <= worker.restarts).then_some(100)
    }

    fn schedule(&self, worker: &str) -> Option<&vm::schedule::Schedule> {
        let mut workers = self.workers.iter();
        workers
            .find(|known| known.name == worker)?
            .schedule
            .as_ref()
    }

    fn start(&self, worker: &str, address: &Address, run: [u8; 16]) -> Option<Box<dyn Run>> {
        self.worker(worker)?;
        Some(Box::new(ModelRun {
            worker: worker.to_owned(),
            key: address.key().unwrap_or("").to_owned(),
            run,
            ..ModelRun::default()
        }))
    }

    fn resume(&self, snapshot: &[u8]) -> Result<Box<dyn Run>, String> {
        let run: ModelRun =
            crate::keys::decode_record(snapshot).map_err(|error| error.to_string())?;
        Ok(Box::new(run))
    }
}

/// A run of a model worker: a count and an optional pending delay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModelRun {
    worker: String,
    key: String,
    run: [u8; 16],
    /// The sum of all `Add` steps.
    pub count: i64,
    spawns: u64,
    timers: u64,
    delay: Option<(u64, Vec<Do>)>,
}

fn read(body: &Body) -> Result<Vec<Do>, Failure> {
    if body.bytes().is_empty() {
        return Ok(Vec::new());
    }
    crate::keys::decode_record(body.bytes())
        .map_err(|error| Failure::new("model", error.to_string()))
}

fn simulate_bug() {
    panic!("a model worker was asked to panic")
}

impl ModelRun {
    /// Decodes a snapshot, for tests that check counts.
    #[must_use]
    pub fn read(snapshot: &[u8]) -> Option<ModelRun> {
        crate::keys::decode_record(snapshot).ok()
    }

    fn perform(
        &mut self,
        list: &[Do],
        from: Option<&Address>,
        now_ms: u64,
        ran: &mut TurnResult,
    ) -> Result<(), Failure> {
        for (at, step) in list.iter().enumerate() {
            ran.instructions += 1;
            match step {
                Do::Key(_) => {}
                Do::Add(amount) => self.count = self.count.wrapping_add(*amount),
                Do::Work(instructions) => ran.instructions += instructions,
                Do::Complete => {
                    let result = Do::body(&[Do::Add(self.count)]);
                    ran.end = End::Completed(result);
                    return Ok(());
                }
                Do::Fail => {
                    ran.end = End::Failed(Failure::new("model-fail", "asked to fail").into());
                    return Ok(());
                }
                Do::Trap => return Err(Failure::new("model-trap", "asked to trap")),
                Do::TrapBefore(at_ms) if now_ms < *at_ms => {
                    return Err(Failure::new("model-trap", "asked to trap until later"));
                }
                Do::TrapBefore(_) => {}
                Do::Panic => simulate_bug(),
                Do::KillSelf => {
                    ran.end = End::KilledSelf;
                    return Ok(());
                }
                Do::Delay(after_ms, then) => {
                    self.timers += 1;
                    let rest = then.iter().chain(&list[at + 1..]).cloned().collect();
                    self.delay = Some((self.timers, rest));
                    ran.effects.push(Effect::SetTimer {
                        timer: self.timers,
                        at_ms: now_ms.saturating_add(*after_ms),
                    });
                    return Ok(());
                }
                send => self.effect(send, from, ran),
            }
        }
        Ok(())
    }

    fn effect(&mut self, step: &Do, from: Option<&Address>, ran: &mut TurnResult) {
        let send = |to: Option<Target>, list: &[Do]| Effect::Send {
            to,
            body: Do::body(list),
            intent: vm::Intent::Send,
        };
        match step {
            Do::Send(name, key, list) => {
                let to = Target {
                    name: name.clone(),
                    key: key.clone(),
                };
                ran.effects.push(send(Some(to), list));
            }
            Do::Emit(list) => ran.effects.push(send(None, list)),
            Do::Reply(list) => {
                let Some(from) = from else { return };
                let to = Target {
                    name: from.name().to_owned(),
                    key: from.key().map(str::to_owned),
                };
                ran.effects.push(send(Some(to), list));
            }
            Do::Spawn(watch, list) => {
                self.spawns += 1;
                let mut seed = self.run.to_vec();
                seed.extend_from_slice(&self.spawns.to_le_bytes());
                let hash = blake3::hash(&seed).to_hex();
                let child = Target {
                    name: self.worker.clone(),
                    key: Some(format!("~{}", &hash.as_str()[..16])),
                };
                let parent = Target {
                    name: self.worker.clone(),
                    key: Some(self.key.clone()),
                };
                ran.effects.push(Effect::Spawn {
                    child: child.clone(),
                    worker: self.worker.clone(),
                    config: Body::default(),
                    outbox: Some(parent),
                    watch: *watch,
                    call: None,
                });
                ran.effects.push(send(Some(child), list));
            }
            Do::Kill(name, key) => ran.effects.push(Effect::Kill {
                target: Target {
                    name: name.clone(),
                    key: Some(key.clone()),
                },
            }),
            _ => unreachable!("perform handles everything else"),
        }
    }

    fn process(
        &mut self,
        input: &TurnInput,
        context: &Context<'_>,
        ran: &mut TurnResult,
    ) -> Result<(), Failure> {
        match input {
            TurnInput::Cancel { .. } => {
                ran.end = End::Failed(Failure::new(vm::CANCELLED, "cancelled").into());
                Ok(())
            }
            TurnInput::Start { config, .. } => {
                let list = read(config)?;
                self.perform(&list, None, context.now_ms, ran)
            }
            TurnInput::Restart { config, states, .. } => {
                for state in states.iter().flatten() {
                    self.perform(&read(&state.value)?, None, context.now_ms, ran)?;
                }
                self.perform(&read(config)?, None, context.now_ms, ran)
            }
            TurnInput::Message { body, from, .. } | TurnInput::Reply { body, from, .. } => {
                // An exit notice is a script value, not a list of steps.
                let list = read(body).unwrap_or_default();
                self.perform(&list, from.as_ref(), context.now_ms, ran)
            }
            TurnInput::Timer { timer } => match self.delay.take() {
                Some((waiting, list)) if waiting == *timer => {
                    self.perform(&list, None, context.now_ms, ran)
                }
                other => {
                    self.delay = other;
                    Ok(())
                }
            },
            // Model workers have no subscriptions or calls.
            _ => Ok(()),
        }
    }
}

impl Run for ModelRun {
    fn turn(&mut self, input: &TurnInput, context: &Context<'_>) -> TurnResult {
        let mut ran = TurnResult {
            instructions: 1,
            ..TurnResult::waiting()
        };
        let mut next = self.clone();
        match next.process(input, context, &mut ran) {
            Ok(()) => *self = next,
            Err(failure) => {
                ran.effects.clear();
                ran.end = End::Trapped(failure.into());
            }
        }
        ran
    }

    fn accepts_messages(&self) -> bool {
        self.delay.is_none()
    }

    fn view(&self) -> RunView<'_> {
        RunView::default()
    }

    fn end_spans(&mut self, _: u64, _: Ending, _: Option<&SpanError>) -> Vec<EndedSpan> {
        Vec::new()
    }

    fn read_part(
        &self,
        _: &vm::reactive::Part,
        _: &vm::QueryContext<'_>,
        _: &mut u64,
    ) -> Option<Body> {
        None
    }

    fn snapshot(&self) -> Bytes {
        crate::keys::encode_record(self)
    }

    fn copy(&self) -> Box<dyn Run> {
        Box::new(self.clone())
    }

    fn roll_back_to(&mut self, before: &dyn Run) {
        if let Some(before) = before.as_any().downcast_ref::<ModelRun>() {
            let (spawns, timers) = (self.spawns, self.timers);
            *self = before.clone();
            (self.spawns, self.timers) = (spawns, timers);
        }
    }

    fn kept_states(&self) -> Vec<KeptState> {
        let value = Do::body(&[Do::Add(self.count)]);
        vec![KeptState { name: None, value }]
    }

    fn labels(&mut self, _: &Limits, _: Semantics, _: &mut u64) -> Option<LabelsRecord> {
        None
    }

    fn as_any(&self) -> &dyn std::any::Any {
        self
    }
}
