//! `Deadlock`: records the result of a search, or ends one wait of a cycle.
//!
//! A call is failed in the shard of its receiver. Only that shard can ensure that the method does not run afterwards.

use transport::{Address, Stamp};
use vm::waiting::WaitState;
use vm::{CallId, Intent};

use crate::entries::command::{DeadlockAction, DeadlockRequest};
use crate::entries::dispatch::ServiceError;
use crate::entries::outcome::{Outcome, Rejection};
use crate::keys::{self, decode};
use crate::message::{Message, Parcel};
use crate::record::{InstanceStatus, ProblemMember};
use crate::shard::state::cache::Instance;
use crate::shard::{Records, Routing, Shard, ShardError, Workers};

/// The status "Failed Dependency". An error with a status tells the caller that its call has had no effect.
const REFUSED: u16 = 424;

pub(crate) fn apply(shard: &mut Shard, request: &DeadlockRequest) -> Result<Outcome, ShardError> {
    let target = &request.target;
    shard.own_request(&request.gateway, Some(target), |workers| {
        let is_done = act(workers, request)?;
        workers.run_queue()?;
        let reason = format!("{target} has changed since the search for its deadlock; try again");
        Ok((!is_done).then(|| Rejection::new("E-not-found", reason)))
    })
}

/// Returns false if the instance is no longer in the state for which the action is meant.
fn act(workers: &mut Workers, request: &DeadlockRequest) -> Result<bool, ShardError> {
    let Some((handle, mut instance)) = workers.take(&request.target)? else {
        return Ok(false);
    };
    if instance.record.status != InstanceStatus::Running || instance.record.holds_inputs() {
        workers.cache.put(handle, instance);
        return Ok(false);
    }
    let stamp = &request.gateway.stamp;
    let routing = &mut workers.routing;
    routing.load_run(&mut instance)?;
    let is_done = match &request.action {
        DeadlockAction::Report(text) => {
            report(&mut routing.records, &mut instance, text.as_deref())
        }
        DeadlockAction::RefuseQueued(call, number) => {
            refuse_queued(routing, &mut instance, *call, *number)?
        }
        DeadlockAction::CancelQueued => instance.view().waiting().state == WaitState::Queued,
        DeadlockAction::FailReceived(call, caller) => {
            fail_received(routing, &instance, *call, caller, stamp)?
        }
    };
    workers.cache.put(handle, instance);
    if is_done && request.action == DeadlockAction::CancelQueued {
        workers.cancel(&request.target, stamp.clone(), None)?;
    }
    Ok(is_done)
}

fn report(records: &mut Records, instance: &mut Instance, text: Option<&str>) -> bool {
    let address = &instance.record.address;
    let is_indexed = records
        .index
        .waits
        .progress
        .covers(&keys::instance(address));
    let waits = instance.current_waits(records.now_ms);
    let Some(mut waits) = waits.filter(|it| is_indexed && it.change.is_some()) else {
        return false;
    };
    waits.deadlock = text.map(|text| ProblemMember {
        at_ms: records.now_ms,
        key: address.key().unwrap_or_default().to_owned(),
        message: keys::index::truncated(text).to_owned(),
    });
    instance.set_waits(&mut records.index, &mut *records.store, Some(waits));
    true
}

fn refuse_queued(
    routing: &mut Routing,
    instance: &mut Instance,
    call: CallId,
    number: u64,
) -> Result<bool, ShardError> {
    let key = keys::mailbox(instance.record.slot, number);
    let Some(bytes) = routing.records.store.get(&key)? else {
        return Ok(false);
    };
    let message: Message = decode(&key, &bytes)?;
    if message.intent.call_id() != Some(call) {
        return Ok(false);
    }
    routing.records.store.delete(&key);
    instance.record.mailbox.waiting -= 1;
    let reason = format!(
        "an operator has ended a deadlock by refusing this call, which {} has not run",
        message.to
    );
    let mut error = ServiceError::new(vm::codes::CYCLE_OF_CALLS.code, reason, false);
    error.status = Some(REFUSED);
    routing.refuse(message, &error)?;
    Ok(true)
}

fn fail_received(
    routing: &mut Routing,
    instance: &Instance,
    call: CallId,
    caller: &Address,
    cause: &Stamp,
) -> Result<bool, ShardError> {
    if !instance.view().holds(call) {
        return Ok(false);
    }
    let callee = instance.record.address.clone();
    let reason = format!(
        "an operator has ended a deadlock by failing this call, which {callee} has received and may still complete"
    );
    let error = ServiceError::new(vm::codes::CYCLE_OF_CALLS.code, reason, false);
    let stamp = routing.records.own_stamp(Some(cause));
    let reply = Message::new(
        stamp,
        Some(callee),
        caller.clone(),
        error.to_body(),
        Intent::Reply(call),
    );
    routing.send(Parcel::Message(reply))?;
    Ok(true)
}
