//! Promises and the job queue.
//!
//! Jobs are stored only if a turn ends before its queue is empty. A run's scheduler follows the listeners of promises
//! through [`Event`]s: a wait is active only while its promise has a listener.

use super::{Completion, Machine};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::layout::{promise, reaction, scope};
use crate::image::{Class, Flags, HeapNode, Intrinsic, Slot};

#[derive(Debug)]
pub(super) enum Job {
    /// Notifies a reaction or a coroutine that a promise has settled.
    Notify { listener: HeapId, promise: HeapId },
    /// Makes a promise follow a thenable.
    Follow {
        promise: HeapId,
        thenable: HeapId,
        then: HeapId,
        scope: Option<HeapId>,
    },
    /// Runs the callback of `queueMicrotask`.
    Call {
        function: HeapId,
        scope: Option<HeapId>,
    },
}

/// The stored form of a job: its promise, its listener or thenable, its function and its scope.
type JobNodes = [Option<HeapId>; 4];

impl Job {
    fn into_nodes(self) -> JobNodes {
        match self {
            Job::Notify { listener, promise } => [Some(promise), Some(listener), None, None],
            Job::Follow {
                promise,
                thenable,
                then,
                scope,
            } => [Some(promise), Some(thenable), Some(then), scope],
            Job::Call { function, scope } => [None, None, Some(function), scope],
        }
    }

    fn of_nodes(nodes: JobNodes) -> Option<Job> {
        Some(match nodes {
            [Some(promise), Some(listener), None, _] => Job::Notify { listener, promise },
            [Some(promise), Some(thenable), Some(then), scope] => Job::Follow {
                promise,
                thenable,
                then,
                scope,
            },
            [None, None, Some(function), scope] => Job::Call { function, scope },
            _ => return None,
        })
    }
}

/// A change that the scheduler of a run must see.
#[derive(Clone, Copy, Debug)]
pub enum Event {
    /// The promise of a wait has gained or lost a listener.
    Listeners(HeapId),
    /// A coroutine that is not tracked yet has reached an `await`.
    Suspended(HeapId),
    /// A promise that has never had a listener was rejected.
    Rejected(HeapId),
    /// The promise of a handler has settled.
    Settled(HeapId),
    /// The script has requested the cancellation that has this error.
    Cancelled(HeapId),
}

/// A promise and the means to settle it.
#[derive(Clone, Copy, Debug)]
pub struct Capability<'p> {
    /// The promise.
    pub promise: HeapId,
    /// Its `resolve` and `reject` functions. A plain promise that no script can settle needs none.
    pub functions: Option<(Value<'p>, Value<'p>)>,
}

impl<'p> Machine<'p> {
    /// Creates a pending promise.
    #[inline]
    pub fn new_promise(&mut self) -> Result<HeapId, Trap> {
        let (id, node) = self.allocate_blank(Class::Promise, (0, 0))?;
        node.prototype = Some(Intrinsic::PromisePrototype.id());
        Ok(id)
    }

    /// Returns the value or the reason of a promise, or `None` while it is pending.
    #[inline]
    pub fn outcome(&self, id: HeapId) -> Option<Result<Value<'p>, Value<'p>>> {
        match self.node(id).word {
            promise::PENDING => None,
            promise::FULFILLED => Some(Ok(self.field(id, promise::RESULT))),
            _ => Some(Err(self.field(id, promise::RESULT))),
        }
    }

    /// Fulfils or rejects a promise, unless it has settled.
    pub fn settle(
        &mut self,
        id: HeapId,
        outcome: Result<Value<'p>, Value<'p>>,
    ) -> Result<(), Trap> {
        if self.node(id).word != promise::PENDING {
            return Ok(());
        }
        let node = self.heap.nodes.get_mut(id);
        let inputs = node.slot(promise::RESULT).as_node();
        let listeners = node
            .slots
            .iter()
            .skip(promise::LISTENERS)
            .filter_map(Slot::as_node);
        self.state
            .jobs
            .extend(listeners.map(|listener| Job::Notify {
                listener,
                promise: id,
            }));
        node.slots.truncate(promise::LISTENERS);
        node.word = if outcome.is_ok() {
            promise::FULFILLED
        } else {
            promise::REJECTED
        };
        node.set_slot(promise::RESULT, outcome.unwrap_or_else(|reason| reason));
        if node.has(Flags::TRACKED) {
            self.state.events.push(Event::Settled(id));
        } else if outcome.is_err() && !node.has(Flags::HANDLED) {
            self.state.events.push(Event::Rejected(id));
        }
        if let Err(reason) = &outcome {
            self.set_pending(reason, true);
        }
        let Some(inputs) = inputs else {
            return Ok(());
        };
        for input in self.fields(inputs, 0)?.iter().filter_map(Value::as_node) {
            self.abandon_input(input, id);
            self.remove_listeners(input, |_, listener| {
                listener.class == Class::Reaction
                    && listener.slot(reaction::COMBINATOR).as_node() == Some(id)
            })?;
        }
        Ok(())
    }

    /// Removes the matching listeners of a pending promise.
    pub(super) fn remove_listeners(
        &mut self,
        id: HeapId,
        matches: impl Fn(HeapId, &HeapNode) -> bool,
    ) -> Result<(), Trap> {
        let node = self.node(id);
        if node.word != promise::PENDING {
            return Ok(());
        }
        let stays = |(at, slot): &(usize, &Slot)| {
            *at < promise::LISTENERS
                || !slot
                    .as_node()
                    .is_some_and(|listener| matches(listener, self.node(listener)))
        };
        let slots: Vec<Slot> = node
            .slots
            .iter()
            .enumerate()
            .filter(stays)
            .map(|(_, slot)| slot.clone())
            .collect();
        self.spend(1 + slots.len() as u64 / 8)?;
        self.node_mut(id).slots = slots.into();
        self.report_listeners(id);
        Ok(())
    }

    fn report_listeners(&mut self, id: HeapId) {
        if self.node(id).slot(promise::WAIT).as_node().is_some() {
            self.state.events.push(Event::Listeners(id));
        }
    }

    /// Returns whether a promise is pending and has a listener.
    #[inline]
    pub fn has_listener(&self, id: HeapId) -> bool {
        self.node(id).slots.len() > promise::LISTENERS
    }

    /// Resolves a promise with a value, which may be a thenable.
    pub fn resolve_promise(&mut self, id: HeapId, value: Value<'p>) -> Result<(), Trap> {
        let Some(thenable) = value.as_node() else {
            return self.settle(id, Ok(value));
        };
        let then = if thenable == id {
            Err(self.type_error("a promise cannot be resolved with itself"))
        } else {
            self.get(thenable, "then")
        };
        match self.caught(then)? {
            Ok(Value::Node(then)) if then.is_marked() => {
                let scope = self.state.scope;
                self.enqueue(Job::Follow {
                    promise: id,
                    thenable,
                    then,
                    scope,
                })
            }
            outcome => self.settle(id, outcome.map(|_| value)),
        }
    }

    fn enqueue(&mut self, job: Job) -> Result<(), Trap> {
        self.state.jobs.push_back(job);
        self.charge(32)
    }

    /// `queueMicrotask`
    pub fn enqueue_call(&mut self, function: HeapId) -> Result<(), Trap> {
        self.enqueue(Job::Call {
            function,
            scope: self.state.scope,
        })
    }

    /// `CreateResolvingFunctions`
    pub fn resolving_functions(&mut self, id: HeapId) -> Result<(Value<'p>, Value<'p>), Trap> {
        let once = Slot::Node(self.allocate_internal(Class::Record, 0, [Slot::Node(id)])?);
        let [resolve, reject] = self.natives.resolvers;
        Ok((
            self.instantiate_native(resolve, [once.clone()])?,
            self.instantiate_native(reject, [once])?,
        ))
    }

    /// `NewPromiseCapability`
    pub fn capability(&mut self, constructor: &Value<'p>) -> Result<Capability<'p>, Trap> {
        if constructor.as_node() == Some(Intrinsic::Promise.id()) {
            return Ok(Capability {
                promise: self.new_promise()?,
                functions: None,
            });
        }
        let record = self.allocate(HeapNode::internal(Class::Record, []))?;
        let executor = self.new_native("#capture", [Slot::Node(record)])?;
        let promise = self.construct(constructor, &[executor])?;
        let (resolve, reject) = (self.field(record, 0), self.field(record, 1));
        self.require_function(&resolve)?;
        self.require_function(&reject)?;
        Ok(Capability {
            promise,
            functions: Some((resolve, reject)),
        })
    }

    /// Resolves or rejects the promise of a capability.
    pub fn complete(
        &mut self,
        capability: &Capability<'p>,
        outcome: Result<Value<'p>, Value<'p>>,
    ) -> Result<(), Trap> {
        match (capability.functions, outcome) {
            (None, Ok(value)) => self.resolve_promise(capability.promise, value),
            (None, rejected) => self.settle(capability.promise, rejected),
            (Some((function, _)), Ok(value)) | (Some((_, function)), Err(value)) => {
                self.call(&function, &[value]).map(drop)
            }
        }
    }

    /// `PromiseResolve`
    pub fn promise_of(
        &mut self,
        constructor: &Value<'p>,
        value: Value<'p>,
    ) -> Result<HeapId, Trap> {
        if let Some(id) = self.node_of(&value, Class::Promise)
            && self.get_by(id, &crate::image::NAMES.constructor)?.as_node() == constructor.as_node()
        {
            return Ok(id);
        }
        let capability = self.capability(constructor)?;
        self.complete(&capability, Ok(value))
            .map(|()| capability.promise)
    }

    /// `PerformPromiseThen`. A combinator's reaction is removed again when the combinator settles.
    pub fn then(
        &mut self,
        id: HeapId,
        callbacks: [Value<'p>; 2],
        result: Option<&Capability<'p>>,
    ) -> Result<(), Trap> {
        let callbacks = callbacks.map(|callback| {
            if callback.is_function() {
                callback.into()
            } else {
                Slot::Undefined
            }
        });
        let ([on_fulfilled, on_rejected], promise) = (callbacks, result.map(|it| it.promise));
        let slots = [
            on_fulfilled,
            on_rejected,
            promise.into(),
            self.state.scope.into(),
        ];
        let mut spare = self.heap.nodes.spare_slots();
        spare.extend(slots);
        let mut node = HeapNode::internal(Class::Reaction, spare);
        if let Some(combinator) = self.state.combinator.take()
            && self.node(combinator).word == promise::PENDING
        {
            node.set_slot(reaction::COMBINATOR, combinator);
            self.add_input(combinator, id)?;
        }
        if let Some((resolve, reject)) = result.and_then(|result| result.functions) {
            node.set_slot(reaction::RESOLVE, resolve);
            node.set_slot(reaction::REJECT, reject);
        }
        let listener = self.allocate(node)?;
        self.listen(id, listener)
    }

    fn add_input(&mut self, combinator: HeapId, input: HeapId) -> Result<(), Trap> {
        let inputs = match self.node(combinator).slot(promise::RESULT).as_node() {
            Some(inputs) => inputs,
            None => self.allocate(HeapNode::internal(Class::Record, []))?,
        };
        self.set_field(combinator, promise::RESULT, inputs);
        self.append(inputs, input)
    }

    /// Adds a reaction or a coroutine as a listener.
    pub(super) fn listen(&mut self, id: HeapId, listener: HeapId) -> Result<(), Trap> {
        self.report_listeners(id);
        if !self.node(id).has(Flags::HANDLED) {
            self.node_mut(id).set_flag(Flags::HANDLED, true);
        } else if self.node(id).has(Flags::ABANDONED) && self.reads_value(listener) {
            self.node_mut(id).set_flag(Flags::ABANDONED, false);
        }
        if self.node(id).word != promise::PENDING {
            return self.enqueue(Job::Notify {
                listener,
                promise: id,
            });
        }
        let node = self.node_mut(id);
        node.set_slot(node.slots.len().max(promise::LISTENERS), listener);
        self.charge(48)
    }

    /// Returns false for a listener that only handles errors, as in `loser.catch(() => {})`.
    fn reads_value(&self, listener: HeapId) -> bool {
        let node = self.node(listener);
        node.class != Class::Reaction || node.slot(reaction::ON_FULFILLED).as_node().is_some()
    }

    /// Removes the queued job that would resume a coroutine.
    pub(super) fn unschedule(&mut self, coroutine: HeapId) -> Result<(), Trap> {
        self.state
            .jobs
            .retain(|job| !matches!(job, Job::Notify { listener, .. } if *listener == coroutine));
        self.spend(self.state.jobs.len() as u64 / 16)
    }

    /// Returns whether a job is queued.
    #[inline]
    pub fn has_jobs(&self) -> bool {
        !self.state.jobs.is_empty()
    }

    /// Iterates over the listeners that queued jobs will notify, each with its promise.
    pub(super) fn notifications(&self) -> impl Iterator<Item = (HeapId, HeapId)> {
        self.state.jobs.iter().filter_map(|job| match *job {
            Job::Notify { listener, promise } => Some((listener, promise)),
            _ => None,
        })
    }

    /// Moves the queued jobs into a record, if there are any.
    pub fn store_jobs(&mut self) -> Result<Option<HeapId>, Trap> {
        let jobs = std::mem::take(&mut self.state.jobs);
        self.spend(jobs.len() as u64)?;
        let slots = jobs.into_iter().flat_map(Job::into_nodes).map(Slot::from);
        let record = HeapNode::internal(Class::Record, slots.collect::<Vec<_>>());
        (!record.slots.is_empty())
            .then(|| self.allocate(record))
            .transpose()
    }

    /// Queues the jobs of a record from `store_jobs`.
    pub fn restore_jobs(&mut self, record: HeapId) -> Result<(), Trap> {
        let nodes: Vec<_> = self.node(record).slots.iter().map(Slot::as_node).collect();
        let stored = nodes.as_chunks().0.iter().copied();
        self.state.jobs.extend(stored.filter_map(Job::of_nodes));
        self.spend(self.state.jobs.len() as u64)
    }

    /// Runs the oldest job. Returns false if there is none. A value that the job throws has no handler.
    pub fn run_job(&mut self) -> Result<bool, Trap> {
        let Some(job) = self.state.jobs.pop_front() else {
            return Ok(false);
        };
        self.spend(4)?;
        match job {
            Job::Notify { listener, promise } => {
                let outcome = self.outcome(promise).unwrap_or(Ok(Value::Undefined));
                self.state.listener = Some(listener);
                match self.node(listener).class {
                    Class::Reaction => self.react(listener, outcome)?,
                    _ => self.wake(listener, outcome)?,
                }
            }
            Job::Follow {
                promise,
                thenable,
                then,
                scope,
            } => {
                let (resolve, reject) = self.resolving_functions(promise)?;
                let (then, thenable) = (Value::Node(then), Value::Node(thenable));
                let called = self.in_scope(scope, |machine| {
                    machine.call_with_receiver(&then, &thenable, &[resolve, reject])
                });
                if let Err(reason) = self.caught(called)? {
                    self.call(&reject, &[reason])?;
                }
            }
            Job::Call { function, scope } => {
                self.in_scope(scope, |machine| machine.call(&Value::Node(function), &[]))?;
            }
        }
        Ok(true)
    }

    /// Returns a scope and the scopes that enclose it, innermost first. It ends early if the turn has exceeded the limit
    /// of [`Machine::scan`].
    pub fn scopes_from(&self, first: Option<HeapId>) -> impl Iterator<Item = HeapId> {
        const SCOPE_STEPS: usize = 8;
        // A long chain does not fit in the processor's cache.
        const NEAR_SCOPES: usize = 32;
        const FAR_SCOPE_STEPS: usize = 40;
        let (is_weighted, mut depth) = (self.semantics.meters_scope_walks(), 0);
        // A parent is older than its child, so even a corrupt image cannot make this endless.
        std::iter::successors(first, move |id| {
            depth += 1;
            let steps = if is_weighted && depth > NEAR_SCOPES {
                FAR_SCOPE_STEPS
            } else {
                SCOPE_STEPS
            };
            let parent = self.node(*id).slot(scope::PARENT).as_node();
            parent.filter(|parent| parent.index() < id.index() && self.scan(steps))
        })
    }

    /// Runs code in a scope. Everything that it begins belongs to that scope.
    pub fn in_scope<T>(&mut self, scope: Option<HeapId>, run: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.state.scope;
        self.enter_scope(scope);
        let result = run(self);
        self.enter_scope(outer);
        result
    }

    #[inline]
    fn enter_scope(&mut self, scope: Option<HeapId>) {
        self.state.scope = scope;
        self.watch_scope();
    }

    fn react(&mut self, id: HeapId, outcome: Result<Value<'p>, Value<'p>>) -> Result<(), Trap> {
        let at = if outcome.is_ok() {
            reaction::ON_FULFILLED
        } else {
            reaction::ON_REJECTED
        };
        self.in_scope(self.node(id).slot(reaction::SCOPE).as_node(), |machine| {
            let outcome = match machine.field(id, at) {
                Value::Undefined => outcome,
                callback => {
                    if let Err(reason) = &outcome {
                        machine.note_callback(&callback, reason);
                    }
                    let result: Completion<'p> =
                        machine.call(&callback, &[outcome.unwrap_or_else(|reason| reason)]);
                    machine.caught(result)?
                }
            };
            let Some(promise) = machine.node(id).slot(reaction::PROMISE).as_node() else {
                return Ok(());
            };
            let functions = (
                machine.field(id, reaction::RESOLVE),
                machine.field(id, reaction::REJECT),
            );
            let functions = functions.0.is_function().then_some(functions);
            machine.complete(&Capability { promise, functions }, outcome)
        })
    }
}
