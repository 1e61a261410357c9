//! The host's queries about an actor that has called `deleteSelf`.

use super::Worker;
use crate::protocol::{CallId, Phase};

/// The name of the state in `runtime/api/schedules.ts`.
const SCHEDULES: &str = "schedules";

impl Worker {
    /// Returns whether the run is that of an actor that has deleted itself.
    pub fn is_deleted(&self) -> bool {
        self.core.phase == Phase::Ended && self.tasks.as_deref().is_some_and(|it| it.is_deleting())
    }

    /// Returns whether the run may have set a schedule at any time.
    pub fn has_used_schedules(&self) -> bool {
        let mut states = self.tasks.iter().flat_map(|it| &it.table().states);
        states.any(|state| state.name.as_deref() == Some(SCHEDULES))
    }

    /// Returns the calls whose callers were told that their methods would never start.
    pub fn cancelled_calls(&self) -> Vec<CallId> {
        let calls = self
            .tasks
            .iter()
            .flat_map(|it| &it.table().ledger.cancelled_calls);
        calls.copied().collect()
    }
}
