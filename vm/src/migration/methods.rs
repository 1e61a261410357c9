//! The running methods of an actor, which decide when it can move.

use crate::tasks::migration::after_handlers;
use crate::worker::Worker;

impl Worker {
    /// Returns whether a handler runs beside which only concurrent ones can begin.
    #[must_use]
    pub fn has_exclusive_handler(&self) -> bool {
        let tasks = self.tasks.as_deref();
        tasks.is_some_and(|tasks| tasks.message_handlers().any(|it| it.is_exclusive))
    }

    /// Returns whether a handler is running beside which any other can begin.
    #[must_use]
    pub fn has_concurrent_handler(&self) -> bool {
        let tasks = self.tasks.as_deref();
        tasks.is_some_and(|tasks| tasks.message_handlers().any(|it| !it.is_exclusive))
    }

    /// Returns a copy that only serves to predict whether the run can migrate once its handlers have finished.
    #[must_use]
    pub fn without_handlers(&self) -> Worker {
        let tasks = self.tasks.as_deref();
        Worker {
            tasks: tasks.map(|tasks| Box::new(after_handlers(tasks))),
            ..self.clone()
        }
    }
}
