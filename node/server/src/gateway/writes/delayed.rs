//! Sends messages with a delay, and cancels them.

use cluster::command::{
    CancelMessageRequest, Command, Due, SendLaterRequest, SendMode, SendRequest,
};
use cluster::record::MessageRecord;
use vm::Semantics;

use crate::gateway::idempotency::idempotency;
use crate::gateway::{Admitted, Gateway, GatewayError, SendCall};

impl Gateway {
    /// Stores a message until it is due, and waits for the commit.
    ///
    /// # Errors
    /// As for [`Gateway::send`].
    pub async fn send_later(&self, call: &SendCall, due: Due) -> Result<Admitted, GatewayError> {
        if !self.supports(Semantics::delays_messages) {
            return Err(self.upgrade_in_progress());
        }
        let program = self.require_receiver(&call.to).await?;
        // The key is derived now, so that a failure reaches the client and an erasure finds the message.
        let to = self
            .start_target(&call.to, program, Some(&call.body))
            .await?;
        // The due time is not part of the digest, because a client's retry may compute it again.
        let values = [Some(&call.body)];
        let key = idempotency(&call.delivery, self.order(), b"send later", &to, &values);
        let gateway = self.header(call.delivery.trace.as_ref(), key)?;
        let stamp = gateway.stamp.clone();
        let request = SendLaterRequest {
            mode: SendMode {
                expects_reply: call.expects_reply && self.may_be_class(program, &to),
                is_for_existing_run: call.existing,
            },
            send: SendRequest {
                gateway,
                to: to.clone(),
                from: None,
                body: self.body(call.body.clone())?,
            },
            due,
        };
        self.admit(&to, &call.delivery, stamp, Command::SendLater(request))
            .await
    }

    /// Cancels a delayed message.
    ///
    /// # Errors
    /// `E-not-delayed` if it has been delivered.
    pub async fn cancel_message(&self, message: &MessageRecord) -> Result<(), GatewayError> {
        if !self.supports(Semantics::delays_messages) {
            return Err(self.upgrade_in_progress());
        }
        let command = Command::CancelMessage(CancelMessageRequest {
            gateway: self.header(None, None)?,
            to: message.to.clone(),
            message: message.stamp.id,
        });
        self.propose_checked(self.shard_of(&message.to)?, command)
            .await
    }
}
