//! Restarts an instance: starts a new run with the state of the previous one.

use cluster::codes;
use cluster::command::{Command, RestartRequest};
use cluster::outcome::Rejection;
use transport::Address;
use vm::Semantics;

use super::idempotency::{PropertyOrder, idempotency};
use super::{Delivery, Gateway, GatewayError};

impl Gateway {
    /// Restarts an instance and waits for the commit. Retries with the same idempotency key restart it once.
    ///
    /// # Errors
    /// If the instance does not exist or has completed, or a node runs an earlier release.
    pub async fn restart(&self, target: &Address, delivery: &Delivery) -> Result<(), GatewayError> {
        if !self.supports(Semantics::continues_in_next_run) {
            let why = "restarting an instance requires all nodes to run this release; see `troupe cluster semantics`";
            return Err(GatewayError::Refused(Rejection::new(codes::SEMANTICS, why)));
        }
        let key = idempotency(delivery, PropertyOrder::Sent, b"restart", target, &[]);
        let gateway = self.header(delivery.trace.as_ref(), key)?;
        let stamp = gateway.stamp.clone();
        let target = target.clone();
        let command = Command::Restart(RestartRequest {
            gateway,
            target: target.clone(),
        });
        match self.admit(&target, delivery, stamp, command).await {
            Err(GatewayError::Refused(refusal)) if refusal.code == codes::UNKNOWN_INSTANCE => {
                Err(self.unknown_instance(&target).await)
            }
            other => other.map(drop),
        }
    }
}
