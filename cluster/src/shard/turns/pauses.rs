//! Pauses and resumes instances.
//!
//! A paused instance runs no turns, but can be killed. Its replies and due timers are held, and on resume they are
//! delivered before its mailbox.

use transport::Address;

use crate::record::InstanceStatus;
use crate::shard::{ShardError, Workers};

impl Workers {
    pub(crate) fn is_reactive_at(&mut self, address: &Address) -> Result<bool, ShardError> {
        let Some((handle, instance)) = self.take(address)? else {
            return Ok(false);
        };
        let is_reactive_at = self.routing.is_reactive(&instance);
        self.cache.put(handle, instance);
        is_reactive_at
    }

    /// Pauses or resumes an instance. Does nothing if it is already in that state.
    pub(crate) fn pause(&mut self, address: &Address, paused: bool) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let running = instance.record.status == InstanceStatus::Running;
        if !running || instance.record.is_paused == paused {
            self.cache.put(handle, instance);
            return Ok(());
        }
        instance.record.is_paused = paused;
        self.routing.mark_pause(&mut instance);
        // Time spent paused does not count as idle.
        instance.record.last_input_ms = self.routing.records.now_ms;
        if paused {
            self.cache.put(handle, instance);
            Ok(())
        } else {
            self.resume(handle, instance)
        }
    }
}
