//! Tells the node whose script is running, and omits the turns that an operator has quarantined.

use transport::Address;

use crate::codes;
use crate::record::Failure;
use crate::shard::Records;

/// Observes the script code that a shard runs.
pub trait TurnMonitor: Send + Sync {
    /// Announces a turn of an instance, or the `key` function of a worker. Returns false if it is quarantined and must
    /// not run. That changes the state, so all replicas must return the same.
    fn enter(&self, target: &Address) -> bool;

    /// Announces the end of that code, and whether the instance had caused it, with a timer or a message to itself.
    fn leave(&self, is_self_driven: bool);
}

impl Records {
    /// Returns whether the script of `target` may run. [`Records::leave_script`] must follow.
    pub(super) fn enter_script(&self, target: &Address) -> bool {
        let monitor = self.monitor.as_ref();
        monitor.is_none_or(|monitor| monitor.enter(target))
    }

    pub(super) fn leave_script(&self, is_self_driven: bool) {
        if let Some(monitor) = &self.monitor {
            monitor.leave(is_self_driven);
        }
    }

    /// Charges the current command for script code that ran outside a turn.
    pub(in crate::shard) fn charge(&mut self, instructions: u64) {
        if self.semantics.meters_all_work() {
            self.budget.spend(instructions);
        }
    }
}

/// Returns the error that takes the place of quarantined code.
pub(super) fn quarantined() -> Failure {
    Failure::new(
        codes::QUARANTINED,
        "an operator quarantined this turn because it did not end; it has not run",
    )
}
