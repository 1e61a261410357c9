//! `Control` and `Sweep`: one shard's part in pausing, resuming, cancelling or killing all instances of a worker.
//!
//! Messages for the worker may be in transit between shards, so a kill takes three steps. First, every shard opens a
//! fence, which blocks the worker's jobs. Then `Sweep` commands end the instances page by page. Finally, every shard
//! closes the fence at the latest time that any shard reported, and discards work created up to that time.
//!
//! Every step may be repeated, and does nothing once its operation is closed. A fence that is never closed expires.
//! A repeated step returns the counts of the first, so the gateway can add them up.

use transport::{Address, HybridTime, MessageId};

use crate::codes;
use crate::entries::command::{Control, ControlChange, Sweep, WorkerAction};
use crate::entries::outcome::{Controlled, Outcome, Rejection};
use crate::keys::{self, decode};
use crate::large;
use crate::message::{Cancel, Kill};
use crate::record::{ControlRecord, Fence, InstanceRecord, InstanceStatus};
use crate::shard::requests::operations::OperationPart;
use crate::shard::{Routing, ShardError, Workers};
use crate::store::{prefix_end, successor};

/// How long a worker-wide stop or redirect stays in force if the gateway that drives it fails, in milliseconds.
const FENCE_LEASE_MS: u64 = 60_000;

/// The maximum number of instances that one `Sweep` command visits.
const SWEEP_ROWS: usize = 1024;

pub(crate) fn apply(workers: &mut Workers, control: &Control) -> Result<Outcome, ShardError> {
    let routing = &mut workers.routing;
    for name in &control.names {
        let serving = routing.serving(name)?;
        let acts = matches!(
            control.change,
            ControlChange::Pause | ControlChange::Stop { .. }
        );
        if acts && serving.is_some_and(|(_, _, facts)| facts.reactive) {
            let message = format!("{name} is a reactive function; it stops when it has no readers");
            return Ok(Outcome::Rejected(Rejection::new(codes::REACTIVE, message)));
        }
    }
    let mut queued = 0;
    for name in &control.names {
        change(
            routing,
            &name.without_key(),
            control.operation,
            control.change,
        );
        queued += routing.queued_for(name);
    }
    workers.run_queue()?;
    let records = &mut workers.routing.records;
    let part = OperationPart::Control(control);
    if let Some(Outcome::Controlled(first)) = records.recorded_outcome(part)? {
        queued = first.queued;
    }
    let outcome = Outcome::Controlled(Controlled {
        time: records.tick(),
        queued,
        ..Controlled::default()
    });
    // These changes empty the queue that they count.
    if queued > 0
        && matches!(
            control.change,
            ControlChange::Resume | ControlChange::Stop { .. }
        )
    {
        records.record_outcome(part, &outcome)?;
    }
    Ok(outcome)
}

/// Applies a change to a worker's operator controls. Returns false if the operation has already finished.
fn change(
    routing: &mut Routing,
    name: &Address,
    operation: MessageId,
    change: ControlChange,
) -> bool {
    let records = &mut routing.records;
    let now_ms = records.now_ms.max(records.meta.hybrid.millis());
    let lease = HybridTime::new(now_ms.saturating_add(FENCE_LEASE_MS), 0);
    let control = routing
        .controls
        .get_or_insert_with(name, ControlRecord::default);
    let mut drains = false;
    match change {
        ControlChange::Pause => control.is_paused = true,
        ControlChange::Resume => control.is_paused = false,
        ControlChange::Stop { undoes } => {
            if !open(&mut control.stop, operation, lease, undoes) {
                return false;
            }
            control.is_paused = false;
            drains = true;
        }
        ControlChange::Redirect(program) => {
            return open(&mut control.redirect, operation, lease, program);
        }
        ControlChange::Close(until) => {
            drains = close(&mut control.stop, operation, until);
            close(&mut control.redirect, operation, until);
            // Advance the clock past `until`, so that the operation does not affect messages created from now on.
            records.meta.hybrid = records.meta.hybrid.merge(until, records.now_ms);
        }
    }
    if *control == ControlRecord::default() {
        routing.controls.remove(name);
    }
    if drains && let Some(lane) = routing.lanes.get_mut(&Some(name.clone())) {
        lane.drain_until = lane.next;
    }
    true
}

fn open<T>(
    fence: &mut Option<Fence<T>>,
    operation: MessageId,
    until: HybridTime,
    effect: T,
) -> bool {
    if fence
        .as_ref()
        .is_some_and(|it| it.operation == operation && !it.is_open)
    {
        return false;
    }
    *fence = Some(Fence {
        operation,
        until,
        is_open: true,
        effect,
    });
    true
}

fn close<T>(fence: &mut Option<Fence<T>>, operation: MessageId, until: HybridTime) -> bool {
    let Some(fence) = fence
        .as_mut()
        .filter(|it| it.operation == operation && it.is_open)
    else {
        return false;
    };
    (fence.until, fence.is_open) = (until, false);
    true
}

pub(super) fn sweep(workers: &mut Workers, sweep: &Sweep) -> Result<Outcome, ShardError> {
    let name = sweep.name.without_key();
    let is_current = match sweep.action.change() {
        stop @ ControlChange::Stop { .. } => {
            change(&mut workers.routing, &name, sweep.stamp.id, stop)
        }
        _ => true,
    };
    let part = OperationPart::Page(sweep.stamp.id, &name, sweep.after.as_ref());
    if let Some(outcome) = workers.routing.records.recorded_outcome(part)? {
        workers.run_queue()?;
        return Ok(outcome);
    }
    // Write cached instances first, so that the scan and the counts see the changes of this entry.
    workers.write_instances();
    let mut result = Controlled::default();
    // Skip the scan if no instance is running or failed: a runaway worker may have left millions of ended ones.
    if is_current && workers.counts.may_have_live(&name) {
        sweep_page(workers, sweep, &mut result)?;
    }
    workers.run_queue()?;
    result.time = workers.routing.records.tick();
    let outcome = Outcome::Controlled(result);
    workers.routing.records.record_outcome(part, &outcome)?;
    Ok(outcome)
}

fn sweep_page(
    workers: &mut Workers,
    sweep: &Sweep,
    result: &mut Controlled,
) -> Result<(), ShardError> {
    let records = &workers.routing.records;
    let prefix = keys::instance(&sweep.name.without_key());
    let from = match &sweep.after {
        Some(after) => successor(&keys::instance(after)),
        None => prefix.clone(),
    };
    let rows = records.budget.page_rows(SWEEP_ROWS);
    let page = records
        .store
        .scan(&from, prefix_end(&prefix).as_deref(), rows)?;
    let is_last = page.len() < rows;
    for (key, bytes) in page {
        let records = &workers.routing.records;
        if records
            .budget
            .slice
            .is_some_and(|budget| records.budget.spent() > budget)
        {
            return Ok(());
        }
        let bytes = large::assemble(&*records.store, &key, bytes)?;
        let stored: InstanceRecord = decode(&key, &bytes)?;
        result.instances += u64::from(act(workers, sweep, &stored)?);
        result.next = Some(stored.address);
    }
    if is_last {
        result.next = None;
    }
    Ok(())
}

/// Applies the action to one instance. Returns false if the instance was skipped, for example because it has ended.
fn act(workers: &mut Workers, sweep: &Sweep, stored: &InstanceRecord) -> Result<bool, ShardError> {
    let target = &stored.address;
    let is_live = match (stored.status, sweep.action) {
        (InstanceStatus::Running, WorkerAction::Pause) => !stored.is_paused,
        (InstanceStatus::Running, WorkerAction::Resume) => stored.is_paused,
        (InstanceStatus::Running, _) => true,
        (InstanceStatus::Failed, WorkerAction::Kill) => workers.keeps_state_of(target)?,
        _ => false,
    };
    if !is_live || workers.is_reactive_at(target)? {
        return Ok(false);
    }
    let mut kill = || Kill {
        stamp: workers.routing.records.own_stamp(Some(&sweep.stamp)),
        from: None,
        target: target.clone(),
    };
    match sweep.action {
        WorkerAction::Pause => workers.pause(target, true)?,
        WorkerAction::Resume => workers.pause(target, false)?,
        WorkerAction::Cancel { within_ms } => {
            let kill = kill();
            workers.cancel_within(Cancel { kill, within_ms })?;
        }
        WorkerAction::Kill => {
            let kill = kill();
            workers.kill(kill)?;
        }
    }
    Ok(true)
}
