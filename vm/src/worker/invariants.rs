//! The structural invariants of a run between turns, which simulations check after every log entry.

use super::Worker;
use crate::protocol::{CallId, Phase, are_distinct, require};
use crate::trees::Wait;

impl Worker {
    /// Checks the invariants of the run's branches, timers, open calls and task table. It runs no script code and does
    /// not traverse the heap, so its cost depends only on the number of open records.
    ///
    /// # Errors
    ///
    /// Returns the first invariant that is violated. For a run that turns and migrations have produced, that is a bug.
    pub fn validate(&self) -> Result<(), String> {
        self.check_branches()?;
        self.check_numbers()?;
        match &self.tasks {
            Some(tasks) => (tasks.validate(self.core.phase)).and_then(|()| tasks.validate_flags()),
            None => Ok(()),
        }
    }

    fn check_branches(&self) -> Result<(), String> {
        let Some((root, others)) = self.tree.branches.split_first() else {
            return require(false, "a run must have a root branch");
        };
        let mut others = (1..).zip(others);
        require(
            root.parent.is_none()
                && others.all(|(at, branch)| branch.parent.is_some_and(|parent| parent < at)),
            "every branch except the root must follow its parent",
        )?;
        if self.tasks.is_none() {
            return require(
                self.tree.branches.iter().all(|one| one.wait != Wait::Tasks),
                "a branch that waits for tasks must have a task table",
            );
        }
        require(
            self.tree.branches.len() == 1
                && (root.wait == Wait::Tasks || self.core.phase == Phase::Ended),
            "a run with a task table must have one branch, which waits for the tasks until the run ends",
        )
    }

    /// A timer or reply is matched by its number alone, so a number must never be issued twice.
    fn check_numbers(&self) -> Result<(), String> {
        require(
            self.timers().all(|timer| timer < self.core.timers),
            "every pending timer must have a number that the run has issued",
        )?;
        require(
            are_distinct(self.timers()),
            "no two waits may share a timer",
        )?;
        let numbers = || {
            let open = self.calls().chain(self.watches());
            open.map(|call| CallId::sequence(call.number))
        };
        require(
            numbers().all(|number| number < self.core.calls),
            "every open call and subscription must have a number that the run has issued",
        )?;
        // In a command tree, the block of an awaited child and the wait for its result have the same number.
        require(
            self.tasks.is_none() || are_distinct(numbers()),
            "no two open calls or subscriptions may share a number",
        )
    }
}

#[cfg(test)]
mod tests;
