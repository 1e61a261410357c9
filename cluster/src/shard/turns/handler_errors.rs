//! Reports the handlers that failed in a turn, and keeps the messages whose error no caller receives.

use transport::{Address, MessageId, Stamp};
use vm::Intent;

use super::facts::FactLog;
use crate::engine::Remarks;
use crate::message::{Body, Message};
use crate::record::InstanceRecord;
use crate::shard::{Records, ShardError};

impl Records {
    pub(super) fn report_handler_errors(
        &mut self,
        record: &InstanceRecord,
        interface: Option<&vm::methods::Interface>,
        remarks: &mut Remarks,
        log: &mut FactLog,
    ) -> Result<(), ShardError> {
        for (failed, message) in remarks.failed_handlers.drain(..) {
            self.add_handler_error(record, &failed.error)?;
            if let Some(message) = message {
                let namespace = record.address.namespace();
                let mut letter = Message {
                    stamp: Stamp {
                        id: MessageId(message.id),
                        cause: None,
                        ..record.cause.clone()
                    },
                    from: message.sender.and_then(|sender| {
                        Address::new(namespace.clone(), sender.name, sender.key).ok()
                    }),
                    to: record.address.clone(),
                    program: None,
                    hops: 0,
                    // Keys derive from the cause, so a retry of the letter repeats no side effect.
                    body: Body::from_data(message.body).with_cause(Some(message.cause)),
                    intent: Intent::Send,
                };
                if let Some(interface) = interface
                    && self.semantics.guards_calls()
                {
                    letter.body.sign_for(interface);
                }
                self.dead_letter(letter, failed.error.clone(), Some(record.step))?;
            }
            log.add_handler_error(failed);
        }
        Ok(())
    }
}
