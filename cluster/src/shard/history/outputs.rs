//! Delivers messages to the output of another instance, because a parent may pass its `outbox` to a child.
//!
//! These values are numbered in the same sequence as those that the instance emits itself.

use transport::Address;
use vm::worker::OUTBOX_PREFIX;

use crate::codes;
use crate::message::{Message, Parcel};
use crate::record::Failure;
use crate::shard::{Records, ShardError, Workers};

impl Records {
    /// If the address names an instance's output, returns that instance. Version 1 treated such addresses as services.
    pub(in crate::shard) fn output_owner(&self, address: &Address) -> Option<Address> {
        let name = address.name().strip_prefix(OUTBOX_PREFIX)?;
        let owner = Address::new(address.namespace().clone(), name, address.key());
        owner
            .ok()
            .filter(|_| self.semantics.shares_output_with_children())
    }
}

impl Workers {
    /// Adds a message to the output of an instance.
    pub(in crate::shard) fn deliver_output(
        &mut self,
        owner: &Address,
        message: Message,
    ) -> Result<(), ShardError> {
        let home = self.routing.records.shard_of(owner);
        if home != self.routing.records.identity.shard {
            return self.routing.send_to(home, Parcel::Message(message));
        }
        let Some((handle, mut instance)) = self.take(owner)? else {
            let reason = self.routing.records.wording().no_output_owner(owner);
            let cause = Failure::new(codes::UNKNOWN_INSTANCE, reason);
            return self.routing.records.dead_letter(message, cause, None);
        };
        let emitted = self
            .routing
            .records
            .emit(&mut instance.record, message.stamp, message.body);
        self.cache.put(handle, instance);
        emitted
    }
}
