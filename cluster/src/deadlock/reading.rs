//! Reads one node of the wait-for graph from the state of its shard.

use std::sync::Arc;

use transport::Address;

use super::{Blocked, Node, Wait};
use crate::address::DEFAULT_KEY;
use crate::engine::script;
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::{Message, ProgramId};
use crate::record::limiter::{LimitRule, Limiter, QueuedRun, SlotRequest};
use crate::record::{InstanceRecord, InstanceStatus};
use crate::store::StateRead;
use crate::{large, query};

/// Returns the waits of a blocked node, or `None` if it can continue or its status is unknown. `program` loads a
/// program.
pub fn read(
    reader: &dyn StateRead,
    node: &Node,
    program: impl FnOnce(ProgramId) -> Result<Option<Arc<vm::Program>>, QueryError>,
) -> Result<Option<Blocked>, QueryError> {
    let key = match node {
        Node::Limiter(address, group) => return full_limiter(reader, address, *group),
        Node::Instance(address) => keys::instance(address),
    };
    let Some(bytes) = large::get(reader, &key)? else {
        return Ok(None);
    };
    let record: InstanceRecord = decode(&key, &bytes)?;
    if record.status != InstanceStatus::Running || record.backoff_until_ms.is_some() {
        return Ok(None);
    }
    match program(record.program)? {
        Some(program) => blocked_run(reader, &record, &program),
        None => Ok(None),
    }
}

fn blocked_run(
    reader: &dyn StateRead,
    record: &InstanceRecord,
    program: &vm::Program,
) -> Result<Option<Blocked>, QueryError> {
    let run = record
        .snapshot
        .as_ref()
        .and_then(|snapshot| script::run(program, snapshot).ok());
    let Some(run) = run.filter(vm::Worker::waits_only_for_replies) else {
        return Ok(None);
    };
    let namespace = record.address.namespace();
    let instance = |text: &str| {
        let address = Address::parse(namespace.clone(), text).ok()?;
        address
            .with_key(address.key().unwrap_or(DEFAULT_KEY))
            .ok()
            .map(Node::Instance)
    };
    let limiter = limiter_of(reader, record)?;
    let mut callees = run.called_workers(program);
    let mut waits = Vec::new();
    if run.waits_for_slot(program) {
        waits.extend(limiter.clone().map(Wait::For));
    } else {
        let (requests, children) = (run.requests(), run.awaited_children());
        for call in run.calls() {
            match requests.iter().find(|(request, _)| *request == call) {
                Some((_, child)) if children.contains(child) => {
                    waits.extend(instance(&child.to_string()).map(Wait::For));
                    continue;
                }
                // To a script, a worker of another program looks like a service.
                Some((_, to)) => match query::active_program(reader, namespace, &to.name)? {
                    Some(_) => callees.push(to.to_string()),
                    None => return Ok(None),
                },
                None => {}
            }
            waits.push(Wait::Call(call));
        }
    }
    let mut unanswered = Vec::new();
    for (call, caller) in run.unanswered() {
        unanswered.push(call);
        callees.push(caller.to_string());
    }
    let mut neighbours: Vec<Node> = callees.iter().filter_map(|text| instance(text)).collect();
    for (call, caller) in calls_in_mailbox(reader, record)? {
        unanswered.push(call);
        neighbours.push(Node::Instance(caller));
    }
    let parent = record
        .watcher
        .clone()
        .filter(|parent| parent.key().is_some());
    neighbours.extend(parent.map(Node::Instance).into_iter().chain(limiter));
    Ok((!waits.is_empty()).then(|| Blocked {
        step: record.step,
        story: Some(record.cause.root),
        waits,
        unanswered,
        neighbours: neighbours.into_iter().map(|node| (node, None)).collect(),
    }))
}

/// Returns the calls among the first messages of a mailbox, with their callers.
fn calls_in_mailbox(
    reader: &dyn StateRead,
    record: &InstanceRecord,
) -> Result<Vec<(vm::CallId, Address)>, QueryError> {
    let mailbox = |number| keys::mailbox(record.slot, number);
    let (from, until) = (mailbox(record.mailbox.first), mailbox(record.mailbox.next));
    let mut calls = Vec::new();
    for (key, bytes) in query::page(reader, &from, Some(&until), PAGE_ROWS_MAX)? {
        let message: Message = decode(&key, &bytes)?;
        calls.extend(message.intent.call_id().zip(message.from));
    }
    Ok(calls)
}

/// Returns the limiter at which a run waits or holds a slot.
fn limiter_of(reader: &dyn StateRead, record: &InstanceRecord) -> Result<Option<Node>, QueryError> {
    let key = keys::slot_request(record.slot);
    let Some(bytes) = reader.get(&key)? else {
        return Ok(None);
    };
    let (limiter, rule, _, _): SlotRequest = decode(&key, &bytes)?;
    Ok(Some(Node::Limiter(
        limiter,
        LimitRule::read(&rule).group(&record.address),
    )))
}

fn full_limiter(
    reader: &dyn StateRead,
    address: &Address,
    group: u64,
) -> Result<Option<Blocked>, QueryError> {
    let key = keys::limiter(address, group);
    let Some(bytes) = reader.get(&key)? else {
        return Ok(None);
    };
    let (_, limiter): ((Address, u64), Limiter) = decode(&key, &bytes)?;
    if limiter
        .rule
        .runs
        .is_none_or(|max| limiter.holders.len() < max as usize)
    {
        return Ok(None);
    }
    let mut blocked = Blocked::default();
    for (_, run) in &limiter.holders {
        let key = keys::slot_holder(run);
        // Semantics before version 4 did not store the address of a slot holder, so the search cannot continue.
        let Some(bytes) = reader.get(&key)? else {
            return Ok(None);
        };
        blocked
            .waits
            .push(Wait::For(Node::Instance(decode(&key, &bytes)?)));
    }
    let queue = |number| keys::limiter_queue(address, group, number);
    for (key, bytes) in reader.scan(&queue(0), Some(&queue(u64::MAX)), PAGE_ROWS_MAX)? {
        let waiting: QueuedRun = decode(&key, &bytes)?;
        blocked
            .neighbours
            .push((Node::Instance(waiting.from), Some(waiting.stamp.root)));
    }
    Ok(Some(blocked))
}
