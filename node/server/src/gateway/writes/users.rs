//! Calls a method for a user whose identity a token has proved.

use cluster::command::{Command, SendRequest};
use transport::Address;
use vm::Data;

use crate::gateway::idempotency::{PropertyOrder, idempotency};
use crate::gateway::{Admitted, Delivery, Gateway, GatewayError, Wait};

impl Gateway {
    /// Sends the message of a call with its `user`, and waits for the commit. `key` must be specific to that user.
    pub(crate) async fn call_as_user(
        &self,
        to: &Address,
        message: &Data,
        user: &Data,
        key: String,
    ) -> Result<Admitted, GatewayError> {
        let program = self.require_receiver(to).await?;
        let program = self.program(program, to).await?;
        let has_methods = program
            .worker(to.name())
            .is_some_and(|it| it.class().is_some());
        if !has_methods || !program.rules().has_workflows() {
            return Err(GatewayError::BadRequest(format!(
                "`{}` is neither an actor nor a workflow class, so a page cannot call it",
                to.name()
            )));
        }
        let body = vm::reserved::with_user(message, user);
        let body = body.ok_or_else(|| {
            GatewayError::BadBody("the arguments are nested too deeply".to_owned())
        })?;
        let delivery = Delivery {
            trace: None,
            idempotency_key: Some(key),
            wait: Wait::Reply,
        };
        // The digest omits the user, whose claims may change when a token is renewed between two attempts.
        let key = idempotency(
            &delivery,
            PropertyOrder::Sorted,
            b"user",
            to,
            &[Some(message)],
        );
        let gateway = self.header(None, key)?;
        let stamp = gateway.stamp.clone();
        let command = Command::Ask(SendRequest {
            gateway,
            to: to.clone(),
            from: None,
            body: self.body(body)?,
        });
        let admitted = self.admit(to, &delivery, stamp, command).await?;
        Ok(Admitted {
            asks: true,
            ..admitted
        })
    }
}
