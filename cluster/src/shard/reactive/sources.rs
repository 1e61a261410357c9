//! The source side of subscriptions: tracks the readers of each instance and publishes changes to them.
//!
//! A reader receives the current value when it subscribes, and afterwards only changes. The cost of a turn depends only
//! on the readers of its own instance. An address can be read before its instance exists.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use transport::{Address, NodeId, Stamp};
use vm::reactive::{Part, error_update};
use vm::{CallId, Intent, QueryContext, QueryReader};

use crate::codes;
use crate::engine::Run;
use crate::keys::{self, decode, number_of};
use crate::limits::BODY_BYTES_MAX;
use crate::message::{Body, Message, Parcel};
use crate::record::Meta;
use crate::record::{InstanceStatus, ReaderRecord, WatchedRecord};
use crate::shard::state::cache::Instance;
use crate::shard::{Records, Routing, ShardError, Workers};
use crate::store::{StateRead, StateStore};

/// The run id in the subscriptions of nodes. It is not that of any run.
const NODES: [u8; 16] = *b"watched by nodes";

/// Returns the id of a node's subscription. It only keeps a reactive function running; the node reads the result itself.
pub(crate) fn node_subscription(node: NodeId) -> CallId {
    CallId {
        run: NODES,
        number: node.0,
    }
}

fn is_node(watch: CallId) -> bool {
    watch.run == NODES
}

/// All subscriptions to the instances of this shard.
#[derive(Default)]
pub(crate) struct Sources {
    all: BTreeMap<Address, BTreeMap<Part, SubscribedPart>>,
}

/// A state or result of an instance, and its subscribers.
struct SubscribedPart {
    record: WatchedRecord,
    /// The number under which each subscription is stored.
    readers: BTreeMap<(Address, CallId), u64>,
}

/// A value to send to subscribers, and the step that produced it.
pub(crate) struct SourceValue {
    pub body: Body,
    pub version: u64,
}

impl Sources {
    pub(crate) fn load(store: &dyn StateRead) -> Result<Sources, ShardError> {
        let mut sources = Sources::default();
        for (key, bytes) in crate::shard::scan_all(store, keys::WATCHED)? {
            if number_of(&key)? == 0 {
                let record: WatchedRecord = decode(&key, &bytes)?;
                let parts = sources.all.entry(record.source.clone()).or_default();
                let (part, readers) = (record.part.clone(), BTreeMap::new());
                parts.insert(part, SubscribedPart { record, readers });
                continue;
            }
            let reader: ReaderRecord = decode(&key, &bytes)?;
            let parts = sources.all.get_mut(&reader.source);
            if let Some(watched) = parts.and_then(|parts| parts.get_mut(&reader.part)) {
                let number = number_of(&key)?;
                watched
                    .readers
                    .insert((reader.reader, reader.watch), number);
            }
        }
        Ok(sources)
    }

    /// Returns whether any state or result of the instance has a subscriber.
    pub(crate) fn is_read(&self, source: &Address) -> bool {
        self.all.contains_key(source)
    }

    /// Returns the request with which a state or result was first subscribed to, if it has subscribers.
    pub(crate) fn request(&self, source: &Address, part: &Part) -> Option<&Body> {
        let watched = self.all.get(source)?.get(part)?;
        Some(&watched.record.request)
    }

    /// Returns the instances of a worker whose subscribed values a deploy can change, even if they do not exist.
    pub(crate) fn computed_of(&self, name: &Address) -> Vec<Address> {
        let named = self.all.range(name.clone()..).take_while(|(source, _)| {
            source.namespace() == name.namespace() && source.name() == name.name()
        });
        let is_computed = |part: &Part| !matches!(part, Part::State(_));
        let computed = named.filter(|(_, parts)| parts.keys().any(is_computed));
        computed.map(|(source, _)| source.clone()).collect()
    }

    /// Adds a reader. Returns false if it already exists.
    fn add(
        &mut self,
        store: &mut dyn StateStore,
        meta: &mut Meta,
        reader: &ReaderRecord,
        request: &Body,
    ) -> bool {
        let parts = self.all.entry(reader.source.clone()).or_default();
        let watched = parts
            .entry(reader.part.clone())
            .or_insert_with(|| SubscribedPart {
                record: WatchedRecord {
                    source: reader.source.clone(),
                    part: reader.part.clone(),
                    request: request.clone(),
                    next: 1,
                    last: [0; 16],
                },
                readers: BTreeMap::new(),
            });
        let id = (reader.reader.clone(), reader.watch);
        if watched.readers.contains_key(&id) {
            return false;
        }
        let number = watched.record.next;
        watched.record.next += 1;
        watched.readers.insert(id, number);
        put(
            store,
            meta,
            &reader.source,
            &reader.part,
            number,
            keys::encode_record(reader),
        );
        watched.write(store, meta);
        true
    }

    /// Removes a subscriber. Returns true if the instance now has no subscribers.
    fn remove(
        &mut self,
        store: &mut dyn StateStore,
        meta: &mut Meta,
        (source, part): (&Address, &Part),
        reader: &(Address, CallId),
    ) -> bool {
        let Some(parts) = self.all.get_mut(source) else {
            return false;
        };
        let Some(watched) = parts.get_mut(part) else {
            return false;
        };
        let Some(number) = watched.readers.remove(reader) else {
            return false;
        };
        delete(store, meta, source, part, number);
        if watched.readers.is_empty() {
            delete(store, meta, source, part, 0);
            parts.remove(part);
        }
        if parts.is_empty() {
            self.all.remove(source);
            return true;
        }
        false
    }

    fn count(&self, source: &Address) -> u64 {
        let parts = self.all.get(source).into_iter().flat_map(BTreeMap::values);
        parts.map(|watched| watched.readers.len() as u64).sum()
    }

    pub(crate) fn parts(&self, source: &Address) -> Vec<Part> {
        let parts = self.all.get(source);
        parts.map_or_else(Vec::new, |parts| parts.keys().cloned().collect())
    }

    /// Records `body` as the last published value, and returns whether it changed.
    fn update_last(
        &mut self,
        store: &mut dyn StateStore,
        meta: &mut Meta,
        (source, part): (&Address, &Part),
        body: &Body,
    ) -> bool {
        let parts = self.all.get_mut(source);
        let Some(watched) = parts.and_then(|parts| parts.get_mut(part)) else {
            return false;
        };
        let hash = hash_of(body);
        if watched.record.last == hash {
            return false;
        }
        watched.record.last = hash;
        watched.write(store, meta);
        true
    }

    fn readers(&self, source: &Address, part: &Part) -> Vec<(Address, CallId)> {
        let parts = self.all.get(source);
        let watched = parts.and_then(|parts| parts.get(part));
        watched.map_or_else(Vec::new, |watched| {
            watched.readers.keys().cloned().collect()
        })
    }
}

impl SubscribedPart {
    fn write(&self, store: &mut dyn StateStore, meta: &mut Meta) {
        let record = &self.record;
        put(
            store,
            meta,
            &record.source,
            &record.part,
            0,
            keys::encode_record(record),
        );
    }
}

fn put(
    store: &mut dyn StateStore,
    meta: &mut Meta,
    source: &Address,
    part: &Part,
    number: u64,
    bytes: Bytes,
) {
    meta.link(keys::WATCHED, &bytes);
    store.put(&keys::watched(source, part, number), bytes);
}

fn delete(store: &mut dyn StateStore, meta: &mut Meta, source: &Address, part: &Part, number: u64) {
    let key = keys::watched(source, part, number);
    meta.link(keys::WATCHED, &key);
    store.delete(&key);
}

fn hash_of(body: &Body) -> [u8; 16] {
    let mut hash = [0; 16];
    hash.copy_from_slice(&blake3::hash(body.bytes()).as_bytes()[..16]);
    hash
}

/// Encodes an error as a value for readers.
pub(crate) fn error_body(code: &str, message: &str) -> Body {
    Body::from_data(error_update(code, message))
}

impl Workers {
    /// Adds a reader and sends it the current value.
    pub(crate) fn add_reader(
        &mut self,
        reader: &ReaderRecord,
        request: &Body,
        cause: &Stamp,
        hops: u32,
    ) -> Result<(), ShardError> {
        let (source, part) = (reader.source.clone(), reader.part.clone());
        let (to, watch) = (reader.reader.clone(), reader.watch);
        let readers_max = self.routing.records.limits.source_readers;
        if self.sources.count(&source) >= readers_max {
            let message = self
                .routing
                .records
                .wording()
                .too_many_readers(readers_max, &source);
            let body = error_body(codes::SOURCE_FULL, &message);
            let value = SourceValue { body, version: 0 };
            return self
                .routing
                .send_value(&source, (&to, watch), &value, cause, hops);
        }
        let value = self.current_value(&source, &part)?;
        let (store, meta) = (
            &mut *self.routing.records.store,
            &mut self.routing.records.meta,
        );
        self.sources.add(store, meta, reader, request);
        // Existing readers may not have received this value yet.
        self.publish_part(
            &source,
            &part,
            &value,
            cause,
            hops,
            Some(&(to.clone(), watch)),
        )?;
        if is_node(watch) {
            return Ok(());
        }
        self.routing
            .send_value(&source, (&to, watch), &value, cause, hops)
    }

    /// Removes a subscriber. Returns true if the instance now has no subscribers.
    pub(crate) fn remove_reader(
        &mut self,
        source: &Address,
        part: &Part,
        reader: &(Address, CallId),
    ) -> bool {
        let (store, meta) = (
            &mut *self.routing.records.store,
            &mut self.routing.records.meta,
        );
        self.sources.remove(store, meta, (source, part), reader)
    }

    /// Removes the subscriptions of nodes. Returns whether there were any.
    pub(crate) fn remove_node_readers(&mut self, source: &Address) -> bool {
        let mut readers = self.sources.readers(source, &Part::Result);
        readers.retain(|(_, watch)| is_node(*watch));
        for reader in &readers {
            self.remove_reader(source, &Part::Result, reader);
        }
        !readers.is_empty()
    }

    /// Publishes an instance's changes to its readers, after a turn or the end of a run.
    pub(crate) fn notify_readers(
        &mut self,
        instance: &Instance,
        run: &dyn Run,
        cause: &Stamp,
        hops: u32,
    ) -> Result<(), ShardError> {
        let source = &instance.record.address;
        for part in self.sources.parts(source) {
            let value = if self.routing.is_query_of_deleted(instance, &part)? {
                self.routing.absent(source, &part)?
            } else {
                self.routing.records.value_of(instance, run, &part)
            };
            // Copying and encoding a byte of the state takes about as long as an instruction.
            self.routing.records.charge(value.body.bytes().len() as u64);
            self.publish_part(source, &part, &value, cause, hops, None)?;
        }
        Ok(())
    }

    /// Notifies the readers of a removed instance.
    pub(crate) fn notify_removed(
        &mut self,
        source: &Address,
        cause: &Stamp,
    ) -> Result<(), ShardError> {
        for part in self.sources.parts(source) {
            let value = self.routing.absent(source, &part)?;
            self.publish_part(source, &part, &value, cause, 0, None)?;
        }
        Ok(())
    }

    /// Publishes the queries of an instance again, because a deploy may have changed its initial fields.
    pub(crate) fn renew_queries(&mut self, source: &Address) -> Result<(), ShardError> {
        for part in self.sources.parts(source) {
            if matches!(part, Part::Query { .. }) {
                let value = self.current_value(source, &part)?;
                let cause = self.routing.records.own_stamp(None);
                self.publish_part(source, &part, &value, &cause, 0, None)?;
            }
        }
        Ok(())
    }

    fn publish_part(
        &mut self,
        source: &Address,
        part: &Part,
        value: &SourceValue,
        cause: &Stamp,
        hops: u32,
        except: Option<&(Address, CallId)>,
    ) -> Result<(), ShardError> {
        let (store, meta) = (
            &mut *self.routing.records.store,
            &mut self.routing.records.meta,
        );
        if !self
            .sources
            .update_last(store, meta, (source, part), &value.body)
        {
            return Ok(());
        }
        for (reader, watch) in self.sources.readers(source, part) {
            if except == Some(&(reader.clone(), watch)) {
                continue;
            }
            if is_node(watch) {
                self.routing.end_node_subscription(source, watch, cause)?;
            } else {
                self.routing
                    .send_value(source, (&reader, watch), value, cause, hops)?;
            }
        }
        Ok(())
    }

    fn current_value(&mut self, source: &Address, part: &Part) -> Result<SourceValue, ShardError> {
        let Some((handle, mut instance)) = self.take(source)? else {
            return self.routing.absent(source, part);
        };
        let value = match instance.record.status {
            _ if self.routing.is_query_of_deleted(&instance, part)? => None,
            InstanceStatus::Running => {
                self.routing.load_run(&mut instance)?;
                let run = instance.run.as_ref();
                run.map(|run| self.routing.records.value_of(&instance, &**run, part))
            }
            _ => {
                let program = self.routing.program_of(&instance)?;
                let snapshot = instance.record.snapshot.as_ref();
                let run = snapshot.and_then(|snapshot| program.resume(snapshot).ok());
                run.map(|run| self.routing.records.value_of(&instance, &*run, part))
            }
        };
        self.cache.put(handle, instance);
        value.map_or_else(|| self.routing.absent(source, part), Ok)
    }
}

impl Routing {
    /// Returns whether a part is a query of a deleted actor, whose next object will come from the deployed program.
    fn is_query_of_deleted(
        &mut self,
        instance: &Instance,
        part: &Part,
    ) -> Result<bool, ShardError> {
        let record = &instance.record;
        if record.status != InstanceStatus::Completed || !matches!(part, Part::Query { .. }) {
            return Ok(false);
        }
        let program = self.program_of(instance)?;
        let facts = program.worker(record.address.name());
        Ok(program.rules_of(record.address.name()).has_workflows()
            && facts.is_some_and(|it| !it.workflow && !it.reactive))
    }

    /// Returns the value that subscribers receive while the instance does not exist.
    fn absent(&mut self, source: &Address, part: &Part) -> Result<SourceValue, ShardError> {
        // Since version 2 the name is quoted, as in other script errors.
        let name = if self.records.semantics.quotes_source_names() {
            format!("`{}`", source.name())
        } else {
            source.name().to_owned()
        };
        let missing = |kind| {
            error_body(
                vm::codes::UNREADABLE.code,
                &format!("there is no {kind} {name}"),
            )
        };
        let body = match part {
            Part::State(_) => Body::from_data(vm::reactive::undefined_update()),
            Part::Result => missing("reactive function"),
            Part::Query { .. } => {
                let program = self.serving(source)?.map(|(_, program, _)| program);
                match program.and_then(|it| it.start(source.name(), source, [0; 16])) {
                    Some(unstarted) => self.records.read_part(&*unstarted, part),
                    None => missing("worker"),
                }
            }
        };
        Ok(SourceValue { body, version: 0 })
    }

    /// Removes the subscription of a node, which renews it if it still has clients. One that has crashed therefore
    /// keeps a function running only until its next result, or the end of its lease.
    fn end_node_subscription(
        &mut self,
        source: &Address,
        watch: CallId,
        cause: &Stamp,
    ) -> Result<(), ShardError> {
        let stamp = self.records.own_stamp(Some(cause));
        self.send(Parcel::Message(Message::new(
            stamp,
            Some(source.clone()),
            source.clone(),
            Body::default(),
            Intent::Unsubscribe(watch),
        )))
    }

    pub(crate) fn send_value(
        &mut self,
        source: &Address,
        (reader, watch): (&Address, CallId),
        value: &SourceValue,
        cause: &Stamp,
        hops: u32,
    ) -> Result<(), ShardError> {
        self.records
            .budget
            .spend(self.records.limits.delivery_instructions);
        let stamp = self.records.own_stamp(Some(cause));
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(source.clone()),
            to: reader.clone(),
            program: None,
            hops: hops.saturating_add(1),
            body: value.body.clone(),
            intent: Intent::Emit(watch, value.version),
        }))
    }
}

impl Records {
    fn value_of(&mut self, instance: &Instance, run: &dyn Run, part: &Part) -> SourceValue {
        let record = &instance.record;
        let body = match (part, record.status) {
            (Part::Result, status) if status != InstanceStatus::Running => {
                let message = format!("{} is {}", record.address, status.as_str());
                error_body(codes::ENDED, &message)
            }
            _ => self.read_part(run, part),
        };
        SourceValue {
            body,
            version: record.step,
        }
    }

    /// Computes a part of a run. A panic becomes an error, because it would otherwise stop the shard on every node.
    fn read_part(&mut self, run: &dyn Run, part: &Part) -> Body {
        let rows = self.rows();
        let context = QueryContext {
            reader: QueryReader::Worker,
            now_ms: self.now_ms,
            limits: &self.limits.turn,
            semantics: self.semantics,
            rows: &rows,
        };
        let mut spent = 0;
        let read = catch_unwind(AssertUnwindSafe(|| {
            run.read_part(part, &context, &mut spent)
        }));
        self.charge(spent);
        match read.map(Option::unwrap_or_default) {
            Ok(body) if body.bytes().len() <= BODY_BYTES_MAX => body,
            Ok(_) => error_body(codes::TOO_LARGE, self.wording().value_too_large()),
            Err(_) => error_body(
                codes::INTERNAL,
                "a bug in the engine; please report it with the script of this instance",
            ),
        }
    }
}
