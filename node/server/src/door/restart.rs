//! Restarts an instance: starts a new run with the state of the previous one.

use cluster::codes;
use cluster::command::{Command, RestartRequest};
use cluster::outcome::Refusal;
use transport::Address;

use super::repeats::{Order, idempotency};
use super::{Delivery, Door, DoorError};

/// The first semantics version in which all nodes support restarts.
const SINCE: u32 = 2;

impl Door {
    /// Restarts an instance and waits for the commit. Retries with the same idempotency key restart it once.
    ///
    /// # Errors
    /// If the instance does not exist or has completed, or a node runs an earlier release.
    pub async fn restart(&self, target: &Address, delivery: &Delivery) -> Result<(), DoorError> {
        if self.system().semantics < SINCE {
            let why = "restarting an instance requires all nodes to run this release; see `troupe cluster semantics`";
            return Err(DoorError::Refused(Refusal::new(codes::SEMANTICS, why)));
        }
        let key = idempotency(delivery, Order::Sent, b"restart", target, &[]);
        let door = self.header(delivery.trace.as_ref(), key)?;
        let stamp = door.stamp.clone();
        let target = target.clone();
        let command = Command::Restart(RestartRequest {
            door,
            target: target.clone(),
        });
        match self.admit(&target, delivery, stamp, command).await {
            Err(DoorError::Refused(refusal)) if refusal.code == codes::UNKNOWN_INSTANCE => {
                Err(self.unknown_instance(&target).await)
            }
            other => other.map(drop),
        }
    }
}
