//! Children whose result is the reply to a call of their parent.
//!
//! Each such child produces exactly one reply, even if it cannot start. It is cancelled if the parent stops waiting.

use vm::{CallId, Intent};

use crate::codes;
use crate::engine::exit;
use crate::keys::{self, decode};
use crate::message::{ChildCall, Message, Parcel};
use crate::record::{Failure, InstanceStatus, MessageFate};
use crate::shard::runs::new_records::StartedBy;
use crate::shard::turns::scheduled_runs::is_schedule_call;
use crate::shard::{Records, Routing, ShardError, Workers};

impl Workers {
    /// Starts a child whose result is the reply to a call.
    pub(crate) fn start_called(&mut self, called: &ChildCall) -> Result<(), ShardError> {
        let child = &called.spawn.child;
        if is_schedule_call(called.call) && self.is_running(child)?.is_some() {
            let cause = Failure::new(codes::RUNNING, format!("{child} was started before"));
            return self.routing.fail_child_call(called, &cause);
        }
        let started = self.start_run(called.spawn.clone(), StartedBy::Call(called.call))?;
        match started {
            Ok(()) => Ok(()),
            Err(cause) => self.routing.fail_child_call(called, &cause),
        }
    }

    /// Cancels a child whose parent no longer waits for it.
    pub(crate) fn abandon_child(
        &mut self,
        call: CallId,
        message: Message,
    ) -> Result<(), ShardError> {
        let home = self.routing.records.shard_of(&message.to);
        if home != self.routing.records.identity.shard {
            return self.routing.send_to(home, Parcel::Message(message));
        }
        let Some((handle, mut instance)) = self.take(&message.to)? else {
            self.routing
                .records
                .note_message(&message, MessageFate::Late);
            return Ok(());
        };
        let record = &mut instance.record;
        let is_called = record.status == InstanceStatus::Running
            && self.routing.records.caller(record.slot)? == Some(call);
        if !is_called {
            self.cache.put(handle, instance);
            self.routing
                .records
                .note_message(&message, MessageFate::Late);
            return Ok(());
        }
        self.routing.records.take_caller(record.slot)?;
        record.watcher = None;
        self.cache.put(handle, instance);
        self.cancel(&message.to, message.stamp, message.from)
    }
}

impl Routing {
    /// Replies to a parent that its child could not start.
    pub(crate) fn fail_child_call(
        &mut self,
        called: &ChildCall,
        cause: &Failure,
    ) -> Result<(), ShardError> {
        let Some(parent) = called.spawn.watcher.clone() else {
            return Ok(());
        };
        let stamp = self.records.own_stamp(Some(&called.spawn.stamp));
        let child = &called.spawn.child;
        let thrown = cause.clone().into();
        self.send(Parcel::Message(Message::new(
            stamp,
            Some(child.clone()),
            parent,
            exit::failure_reply(child, Some(&thrown)),
            Intent::Reply(called.call),
        )))
    }
}

impl Records {
    /// Stores the call that receives an instance's result.
    pub(crate) fn store_caller(&mut self, slot: u64, call: CallId) {
        let bytes = keys::encode_record(&call);
        self.meta.link(keys::CALLER, &bytes);
        self.store.put(&keys::caller(slot), bytes);
    }

    fn caller(&self, slot: u64) -> Result<Option<CallId>, ShardError> {
        let key = keys::caller(slot);
        let bytes = self.store.get(&key)?;
        Ok(bytes.map(|bytes| decode(&key, &bytes)).transpose()?)
    }

    /// Removes and returns the call that receives an instance's result.
    pub(crate) fn take_caller(&mut self, slot: u64) -> Result<Option<CallId>, ShardError> {
        let call = self.caller(slot)?;
        if call.is_some() {
            self.store.delete(&keys::caller(slot));
        }
        Ok(call)
    }
}
