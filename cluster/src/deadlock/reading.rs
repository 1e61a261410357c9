//! Reads one node of the wait-for graph from the state of its shard.

use std::sync::Arc;

use transport::Address;
use vm::waiting::{AwaitedCall, Strand, WaitState};

use super::{Blocked, MAIN, Node, Unanswered, Wait};
use crate::address::{Aliases, DEFAULT_KEY};
use crate::engine::script;
use crate::keys::{self, QueryError, decode, number_of};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::{Message, ProgramId};
use crate::record::limiter::{LimitRule, Limiter, QueuedRun, SlotRequest};
use crate::record::{InstanceRecord, InstanceStatus};
use crate::store::StateRead;
use crate::{large, query};

/// Returns the waits of a blocked node, or `None` if it can continue or its status is unknown. `program` loads a
/// program. One page of the mailbox is read, from the position `from`.
pub fn read(
    reader: &dyn StateRead,
    node: &Node,
    from: u64,
    program: impl FnOnce(ProgramId) -> Result<Option<Arc<vm::Program>>, QueryError>,
) -> Result<Option<Blocked>, QueryError> {
    let key = match node {
        Node::Limiter(address, group) => return full_limiter(reader, address, *group),
        Node::Instance(address) => keys::instance(address),
    };
    let state = query::waits::state(reader, node.address())?;
    if state.is_some_and(|state| state < WaitState::Calling) {
        return Ok(None);
    }
    let Some(bytes) = large::get(reader, &key)? else {
        return Ok(None);
    };
    let record: InstanceRecord = decode(&key, &bytes)?;
    if record.status != InstanceStatus::Running || record.holds_inputs() {
        return Ok(None);
    }
    let Some(program) = program(record.program)? else {
        return Ok(None);
    };
    let blocked = blocked_run(reader, &record, &program, from)?;
    Ok(blocked.map(|blocked| Blocked {
        is_reported: state == Some(WaitState::Deadlocked),
        ..blocked
    }))
}

fn blocked_run(
    reader: &dyn StateRead,
    record: &InstanceRecord,
    program: &vm::Program,
    from: u64,
) -> Result<Option<Blocked>, QueryError> {
    let snapshot = record.snapshot.as_ref();
    let Some(run) = snapshot.and_then(|snapshot| script::run(program, snapshot).ok()) else {
        return Ok(None);
    };
    let limiter = limiter_of(reader, record)?;
    let aliases = query::name_changes(reader)?.aliases;
    let strands = run.strands(program);
    let mut blocked = Blocked {
        story: Some(record.cause.root),
        ..Blocked::default()
    };
    for (at, strand) in strands.iter().enumerate() {
        blocked.strands.push(if run.waits_for_slot(program) {
            limiter.iter().cloned().map(Wait::For).collect()
        } else {
            waits_of(reader, record, &aliases, &strand.calls)?
        });
        let received = strand.unanswered.iter().map(|call| Unanswered {
            call: *call,
            strand: at,
            position: None,
        });
        blocked.unanswered.extend(received);
    }
    if blocked.strands.iter().all(Vec::is_empty) {
        return Ok(None);
    }
    let mut names = run.called_workers(program);
    let calls = strands.iter().flat_map(|strand| &strand.calls);
    names.extend(
        calls
            .filter(|call| call.may_be_service)
            .filter_map(|call| call.to.as_ref())
            .map(ToString::to_string),
    );
    names.extend(run.unanswered().map(|(_, caller)| caller.to_string()));
    blocked.neighbours.extend(
        names
            .iter()
            .filter_map(|text| Some((instance(record, &aliases, text)?, None))),
    );
    add_mailbox(reader, record, &run, &strands, from, &mut blocked)?;
    let parent = record
        .watcher
        .clone()
        .filter(|parent| parent.key().is_some());
    let others = parent.map(Node::Instance).into_iter().chain(limiter);
    blocked.neighbours.extend(others.map(|node| (node, None)));
    Ok(Some(blocked))
}

/// Resolves an address in the script of `record`.
fn instance(record: &InstanceRecord, aliases: &Aliases, text: &str) -> Option<Node> {
    let address = Address::parse(record.address.namespace().clone(), text).ok()?;
    let address = aliases.resolve(&address).unwrap_or(address);
    address
        .with_key(address.key().unwrap_or(DEFAULT_KEY))
        .ok()
        .map(Node::Instance)
}

/// Returns the waits of a strand, or none if a service can continue it.
fn waits_of(
    reader: &dyn StateRead,
    record: &InstanceRecord,
    aliases: &Aliases,
    calls: &[AwaitedCall],
) -> Result<Vec<Wait>, QueryError> {
    let mut waits = Vec::new();
    for call in calls {
        // To a script, a worker of another program looks like a service.
        if let Some(to) = call.to.as_ref().filter(|_| call.may_be_service)
            && aliases.get(record.address.namespace(), &to.name).is_none()
            && query::active_program(reader, record.address.namespace(), &to.name)?.is_none()
        {
            return Ok(Vec::new());
        }
        let callee = call.to.as_ref().filter(|to| to.key.is_some());
        waits.push(
            match callee.and_then(|to| instance(record, aliases, &to.to_string())) {
                Some(child) if call.is_child => Wait::For(child),
                callee => Wait::Call(call.id, callee),
            },
        );
    }
    Ok(waits)
}

/// Adds the calls on one page of a mailbox.
fn add_mailbox(
    reader: &dyn StateRead,
    record: &InstanceRecord,
    run: &vm::Worker,
    strands: &[Strand],
    from: u64,
    blocked: &mut Blocked,
) -> Result<(), QueryError> {
    let mailbox = &record.mailbox;
    let first = keys::mailbox(record.slot, from.max(mailbox.first));
    let until = keys::mailbox(record.slot, u64::MAX);
    let exclusive = strands.iter().position(|strand| strand.is_exclusive);
    let is_open = run.accepts_messages();
    for (key, bytes) in query::page(reader, &first, Some(&until), PAGE_ROWS_MAX)? {
        let number = number_of(&key)?;
        // The run may accept a message that it has not been offered yet.
        if is_open && number >= mailbox.offered {
            blocked.unread = None;
            break;
        }
        blocked.unread = Some(number + 1).filter(|next| *next < mailbox.next);
        let message: Message = decode(&key, &bytes)?;
        if let Some((call, caller)) = message.intent.call_id().zip(message.from) {
            // A workflow has no exclusive methods. The calls in its mailbox wait for its start or its result.
            blocked.unanswered.push(Unanswered {
                call,
                strand: exclusive.unwrap_or(MAIN),
                position: Some(number),
            });
            blocked.neighbours.push((Node::Instance(caller), None));
        }
    }
    Ok(())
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
        LimitRule::read(&rule).group(&record.address, &rule),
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
    let mut blocked = Blocked {
        strands: vec![Vec::new()],
        ..Blocked::default()
    };
    for (_, run) in &limiter.holders {
        let key = keys::slot_holder(run);
        // Semantics before version 4 did not store the address of a slot holder, so the search cannot continue.
        let Some(bytes) = reader.get(&key)? else {
            return Ok(None);
        };
        blocked.strands[MAIN].push(Wait::For(Node::Instance(decode(&key, &bytes)?)));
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
