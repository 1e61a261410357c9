//! Routes subscriptions to their sources and values to their readers, and manages the runs of reactive functions.
//!
//! A run that ends unsubscribes from all its sources. A value for a run that no longer exists is answered with an
//! unsubscribe. A reactive function starts with its first reader, and ends after a period without readers.

use transport::{Address, HybridTime, Stamp};
use vm::reactive::{Part, instance_key};
use vm::{CallId, Intent};

use crate::address::DEFAULT_KEY;
use crate::codes;
use crate::message::{Body, Message, Parcel, Spawn};
use crate::record::{
    Failure, InstanceRecord, InstanceStatus, MessageFate, ReaderRecord, SourceRecord,
};
use crate::shard::reactive::sources::{SourceValue, error_body};
use crate::shard::runs::new_records::StartedBy;
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::state::queue::Job;
use crate::shard::state::timers::TimerKind;
use crate::shard::{Records, Routing, ShardError, Workers};

impl Routing {
    /// Subscribes a run to a source.
    pub(crate) fn subscribe_to(
        &mut self,
        record: &mut InstanceRecord,
        (stamp, hops): (Stamp, u32),
        watch: u64,
        source: Result<Address, Failure>,
        request: Body,
    ) -> Result<(), ShardError> {
        let id = CallId {
            run: record.run.0,
            number: watch,
        };
        let source = match source {
            Ok(source) => source,
            Err(cause) => {
                let body = error_body(&cause.code, &cause.message);
                let value = SourceValue { body, version: 0 };
                let reader = record.address.clone();
                return self.send_value(&reader, (&reader, id), &value, &stamp, hops);
            }
        };
        self.index_source(record, &source, stamp.time)?;
        record.sources.push(SourceRecord {
            watch,
            source: source.clone(),
            request: request.clone(),
        });
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(record.address.clone()),
            to: source,
            program: None,
            hops,
            body: request,
            intent: Intent::Subscribe(id),
        }))
    }

    /// Ends one subscription of a run.
    pub(crate) fn unsubscribe_watch(
        &mut self,
        record: &mut InstanceRecord,
        stamp: Stamp,
        watch: u64,
    ) -> Result<(), ShardError> {
        let found = record.sources.iter().position(|read| read.watch == watch);
        match found {
            Some(at) => {
                let read = record.sources.remove(at);
                self.unsubscribe_from(record, stamp, read)
            }
            None => Ok(()),
        }
    }

    /// Releases the subscriptions, open calls and limiter slot of a run that ends or restarts.
    pub(crate) fn release_resources(&mut self, instance: &mut Instance) -> Result<(), ShardError> {
        self.withdraw_calls(instance)?;
        self.release_slot(&instance.record)?;
        self.records.end_work(&instance.record)?;
        let record = &mut *instance.record;
        for read in std::mem::take(&mut record.sources) {
            let cause = record.cause.clone();
            let stamp = self.records.own_stamp(Some(&cause));
            self.unsubscribe_from(record, stamp, read)?;
        }
        Ok(())
    }

    fn unsubscribe_from(
        &mut self,
        record: &InstanceRecord,
        stamp: Stamp,
        read: SourceRecord,
    ) -> Result<(), ShardError> {
        let id = CallId {
            run: record.run.0,
            number: read.watch,
        };
        self.send(Parcel::Message(Message::new(
            stamp,
            Some(record.address.clone()),
            read.source,
            read.request,
            Intent::Unsubscribe(id),
        )))
    }

    /// Sends an error value to a reader whose subscription is invalid.
    fn reject_reader(&mut self, message: &Message, body: Body) -> Result<(), ShardError> {
        let (Intent::Subscribe(watch), Some(reader)) = (message.intent, &message.from) else {
            return Ok(());
        };
        self.records.note_message(message, MessageFate::Subscribed);
        let value = SourceValue { body, version: 0 };
        self.send_value(
            &message.to,
            (reader, watch),
            &value,
            &message.stamp,
            message.hops,
        )
    }

    /// Unsubscribes a reader that no longer exists or no longer reads the source. A duplicate unsubscribe is harmless.
    fn unsubscribe_stale(&mut self, watch: CallId, message: Message) -> Result<(), ShardError> {
        self.records.note_message(&message, MessageFate::Late);
        let Some(source) = message.from else {
            return Ok(());
        };
        let stamp = self.records.own_stamp(Some(&message.stamp));
        self.send(Parcel::Message(Message::new(
            stamp,
            Some(message.to),
            source,
            Body::default(),
            Intent::Unsubscribe(watch),
        )))
    }

    pub(crate) fn is_reactive(&mut self, instance: &Instance) -> Result<bool, ShardError> {
        let program = self.program_of(instance)?;
        let facts = program.worker(&instance.record.worker);
        Ok(facts.is_some_and(|facts| facts.reactive))
    }
}

impl Workers {
    /// Delivers or forwards a subscribe, an unsubscribe, or a new value.
    pub(crate) fn deliver_subscription(&mut self, message: Message) -> Result<(), ShardError> {
        if !self.routing.records.is_home_of(&message.to) {
            return self.routing.send(Parcel::Message(message));
        }
        if message.to.key().is_none() {
            return self.route_subscription(message);
        }
        match message.intent {
            Intent::Emit(watch, _) => self.deliver_value(watch, message),
            Intent::Subscribe(watch) => self.subscribe(watch, message),
            Intent::Unsubscribe(watch) => self.unsubscribe(watch, &message),
            _ => Ok(()),
        }
    }

    /// Routes a subscription without a key to the `default` instance. Rejects it if the worker has a `key` function.
    fn route_subscription(&mut self, message: Message) -> Result<(), ShardError> {
        let serving = self.routing.serving(&message.to)?;
        if serving.is_some_and(|(_, _, facts)| facts.keyed) {
            let reason = self
                .routing
                .records
                .wording()
                .source_key_required(&message.to);
            let body = error_body(codes::UNKNOWN_INSTANCE, &reason);
            return self.routing.reject_reader(&message, body);
        }
        match message.to.with_key(DEFAULT_KEY) {
            Ok(to) => self.deliver_subscription(Message { to, ..message }),
            Err(error) => {
                let body = error_body(codes::BAD_ADDRESS, &error.to_string());
                self.routing.reject_reader(&message, body)
            }
        }
    }

    fn subscribe(&mut self, watch: CallId, message: Message) -> Result<(), ShardError> {
        let request = message.body.data().unwrap_or_default();
        let (Some(part), Some(reader)) = (Part::requested(&request), message.from.clone()) else {
            let reason = self.routing.records.wording().invalid_subscription();
            let body = error_body(codes::MALFORMED, reason);
            return self.routing.reject_reader(&message, body);
        };
        self.routing
            .records
            .note_message(&message, MessageFate::Subscribed);
        if part == Part::Result {
            let arguments = Part::arguments(&request);
            self.start_reactive(&message.to, &arguments, &message.stamp, message.hops)?;
        }
        let reader = ReaderRecord {
            source: message.to,
            part,
            reader,
            watch,
        };
        self.add_reader(&reader, &message.body, &message.stamp, message.hops)
    }

    fn unsubscribe(&mut self, watch: CallId, message: &Message) -> Result<(), ShardError> {
        self.routing
            .records
            .note_message(message, MessageFate::Unsubscribed);
        let Some(reader) = message.from.clone() else {
            return Ok(());
        };
        // An unsubscribe for a run that no longer exists has an empty body, so search all states and the result.
        let request = message.body.data().unwrap_or_default();
        let parts = match Part::requested(&request) {
            Some(part) => vec![part],
            None => self.sources.parts(&message.to),
        };
        let reader = (reader, watch);
        for part in parts {
            if self.remove_reader(&message.to, &part, &reader) && part == Part::Result {
                self.keep_reactive_alive(&message.to)?;
            }
        }
        Ok(())
    }

    /// Delivers a source's value to a reader, or unsubscribes a reader that no longer exists.
    fn deliver_value(&mut self, watch: CallId, message: Message) -> Result<(), ShardError> {
        let Some((handle, instance)) = self.take(&message.to)? else {
            return self.routing.unsubscribe_stale(watch, message);
        };
        let record = &instance.record;
        let is_gone = record.status != InstanceStatus::Running || record.run.0 != watch.run;
        let reads = record.sources.iter().any(|read| read.watch == watch.number);
        // Accept the error that a run sends to itself for an invalid address, although that subscription has no record.
        let is_own = message.from.as_ref() == Some(&record.address);
        if is_gone || !(reads || is_own) {
            self.cache.put(handle, instance);
            return self.routing.unsubscribe_stale(watch, message);
        }
        // The subscription may predate the index.
        if let Some(source) = &message.from {
            self.routing
                .index_source(&instance.record, source, HybridTime::default())?;
        }
        self.deliver_update(handle, instance, message)
    }

    /// Starts a reactive function, unless it already runs in the program that serves its name. Does nothing if the name
    /// is not a reactive function.
    pub(crate) fn start_reactive(
        &mut self,
        source: &Address,
        arguments: &vm::Data,
        cause: &Stamp,
        hops: u32,
    ) -> Result<(), ShardError> {
        let serving = self.routing.serving(source)?;
        let Some((program, _, facts)) = serving else {
            return Ok(());
        };
        if !facts.reactive || source.key() != Some(instance_key(arguments).as_str()) {
            return Ok(());
        }
        if let Some((handle, instance)) = self.take(source)? {
            if instance.record.status == InstanceStatus::Running {
                if instance.record.program == program {
                    self.cache.put(handle, instance);
                    return Ok(());
                }
                return self.restart_in(handle, instance, program);
            }
            self.cache.put(handle, instance);
        }
        let spawn = Spawn {
            stamp: cause.clone(),
            child: source.clone(),
            program,
            worker: source.name().to_owned(),
            config: Body::from_data(arguments.clone()),
            outbox: None,
            watcher: None,
            hops,
        };
        // This cannot fail: the program is installed and has the worker.
        let _ = self.start_run(spawn, StartedBy::Message)?;
        Ok(())
    }

    /// Restarts an instance in another program.
    pub(super) fn restart_in(
        &mut self,
        handle: CacheHandle,
        mut instance: Box<Instance>,
        program: crate::message::ProgramId,
    ) -> Result<(), ShardError> {
        let address = instance.record.address.clone();
        self.routing.load_run(&mut instance)?;
        let held = instance.record.unread_until_ms.is_some();
        self.restart_from_start(handle, instance, program)?;
        if held {
            self.keep_reactive_alive(&address)?;
        }
        Ok(())
    }

    /// Moves a reactive function with readers to the program that a deploy has just activated.
    pub(crate) fn renew_reactive(&mut self, source: &Address) -> Result<(), ShardError> {
        let Some(request) = self.sources.request(source, &Part::Result).cloned() else {
            return Ok(());
        };
        let arguments = Part::arguments(&request.data().unwrap_or_default());
        let cause = self.routing.records.own_stamp(None);
        self.start_reactive(source, &arguments, &cause, 0)
    }

    /// Keeps a reactive function running for `unread_ms` without readers.
    pub(crate) fn keep_reactive_alive(&mut self, source: &Address) -> Result<(), ShardError> {
        self.keep_reactive_for(source, self.routing.records.limits.unread_ms)
    }

    /// Sets the time after which the subscriptions of nodes to a reactive function end, or else the function itself.
    pub(crate) fn keep_reactive_for(
        &mut self,
        source: &Address,
        duration_ms: u64,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(source)? else {
            return Ok(());
        };
        let running = instance.record.status == InstanceStatus::Running;
        if running && self.routing.is_reactive(&instance)? {
            self.cancel_unread(&mut instance.record);
            let due_ms = self.routing.records.now_ms.saturating_add(duration_ms);
            instance.record.unread_until_ms = Some(due_ms);
            let record = &instance.record;
            self.timers.set(
                &mut *self.routing.records.store,
                TimerKind::Unread,
                record.slot,
                0,
                due_ms,
                &record.address,
            );
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    pub(crate) fn cancel_unread(&mut self, record: &mut InstanceRecord) {
        if let Some(due_ms) = record.unread_until_ms.take() {
            self.timers.cancel(
                &mut *self.routing.records.store,
                TimerKind::Unread,
                record.slot,
                0,
                due_ms,
            );
        }
    }

    /// Ends a reactive function if it has had no readers for long enough.
    pub(crate) fn end_unread(&mut self, source: &Address) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(source)? else {
            return Ok(());
        };
        let due = instance.record.unread_until_ms;
        let running = instance.record.status == InstanceStatus::Running;
        if !running || due.is_none_or(|due| due > self.routing.records.now_ms) {
            self.cache.put(handle, instance);
            return Ok(());
        }
        instance.record.unread_until_ms = None;
        if !self.sources.is_read(source) {
            self.complete_idle_run(&mut instance)?;
        }
        self.cache.put(handle, instance);
        if self.remove_node_readers(source) {
            self.keep_reactive_alive(source)?;
        }
        Ok(())
    }

    pub(crate) fn run_reactive_job(&mut self, job: Job) -> Result<(), ShardError> {
        match job {
            Job::Unread(source) => self.end_unread(&source),
            Job::Renew(source) => {
                self.renew_reactive(&source)?;
                self.renew_queries(&source)
            }
            _ => Ok(()),
        }
    }
}

impl Records {
    /// Turns a message to a reactive function into a dead letter.
    pub(crate) fn reject_for_reactive(&mut self, message: Message) -> Result<(), ShardError> {
        let reason = format!(
            "{} is a reactive function: it takes no messages; read it with `waitForValue`, `get`, or GET /v1/reactive",
            message.to
        );
        let cause = Failure::new(vm::codes::REACTIVE_MISUSED.code, reason);
        self.dead_letter(message, cause, None)
    }
}
