//! Lists the side effects that a run has left unresolved, or would leave if it ended now.

use super::Worker;
use crate::program::Program;
use crate::protocol::Unresolved;
use crate::trees::awaited;

impl Worker {
    /// Returns the side effects that the run's turns have left unresolved.
    pub fn unresolved(&self) -> Vec<Unresolved> {
        Unresolved::summary(
            self.core
                .sagas
                .iter()
                .flat_map(|sagas| sagas.unresolved.clone()),
        )
    }

    /// Returns the additional side effects that are unresolved if the run ends now without a turn, as by a kill or a
    /// restart.
    pub fn abandoned(&self, program: &Program) -> Vec<Unresolved> {
        if let Some(tasks) = &self.tasks {
            let mut entries = tasks.abandoned(program);
            // A turn that ends a run, or begins to, reports its methods itself.
            if program.rules().has_workflows()
                && self.core.phase != crate::protocol::Phase::Ended
                && tasks.table().ending.is_none()
            {
                let methods = tasks
                    .table()
                    .handlers
                    .iter()
                    .skip(self.is_workflow(program).into());
                entries.extend(Unresolved::summary(
                    methods.map(|it| Unresolved::cut_off(&it.name, "the run was terminated")),
                ));
            }
            return entries;
        }
        let Some(definition) = program.definition(self.core.definition) else {
            return Vec::new();
        };
        self.tree.abandoned(program, definition)
    }

    /// Returns whether cancelling the run would start undos, in the run itself or in a child.
    pub fn has_work_to_undo(&self, program: &Program) -> bool {
        if let Some(tasks) = &self.tasks {
            return !tasks.undoes()
                && (tasks.undo_count() > 0
                    || tasks
                        .awaited_children()
                        .any(|child| program.may_undo(&child.name)));
        }
        let has_undos = self
            .tree
            .branches
            .iter()
            .any(|branch| !branch.undos.is_empty());
        let mut children = awaited(&self.tree.branches);
        !self.undoes() && (has_undos || children.any(|(_, child)| program.may_undo(&child.name)))
    }
}
