//! The states of a run, as readers see them and as the next run inherits them.

use super::Worker;
use crate::commands::instruction::BlockKind;
use crate::program::Program;
use crate::protocol::KeptState;
use crate::tasks::carried::Carried;
use crate::trees::Slot;

impl Worker {
    /// Returns the states as plain data, outermost first. This is what a command tree inherits.
    pub fn kept_states(&self, program: &Program) -> Vec<KeptState> {
        if let Some(tasks) = &self.tasks {
            let kept = tasks.states().map(|(name, object)| KeptState {
                name: name.cloned(),
                value: tasks.view(&object.into()),
            });
            return kept.collect();
        }
        let states = self.tree_states(program).into_iter();
        states.map(|(state, _)| state).collect()
    }

    /// Returns what an async or class worker inherits: the kept states, and an entry named [`KeptState::DETAILS`] with
    /// their versions and their encoded objects, unless the plain data says it all.
    pub fn carried_states(&self, program: &Program) -> Vec<KeptState> {
        let mut states = self.kept_states(program);
        let carried = match (&self.tasks, program.definition(self.core.definition)) {
            (Some(tasks), Some(definition)) => tasks.carried(program, definition),
            _ => {
                let versions = self.tree_states(program).into_iter();
                Carried::of_versions(program, versions.map(|(_, version)| version).collect())
            }
        };
        if !carried.nodes.is_empty() || carried.versions.iter().any(|version| *version != 1) {
            states.push(KeptState {
                name: Some(KeptState::DETAILS.to_owned()),
                value: carried.encode(program),
            });
        }
        states
    }

    /// Returns the open `withState` blocks with their versions.
    fn tree_states(&self, program: &Program) -> Vec<(KeptState, u32)> {
        let Some(definition) = program.definition(self.core.definition) else {
            return Vec::new();
        };
        let mut kept = Vec::new();
        for branch in &self.tree.branches {
            let mut values = branch.stack.iter();
            for frame in &branch.frames {
                let block = definition.code.blocks.get(frame.0 as usize);
                let Some(kind) = block.map(|block| &block.kind) else {
                    continue;
                };
                let value = kind.handle().and_then(|_| values.next());
                if let (BlockKind::State { name, .. }, Some(Slot::State(value))) = (kind, value) {
                    let (name, value) = (name.clone(), value.clone());
                    let (version, _) = definition.code.state_version(*frame);
                    kept.push((KeptState { name, value }, version));
                }
            }
        }
        kept
    }
}
