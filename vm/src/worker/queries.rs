//! Runs queries and `labels`, which read a run without changing it.

use super::Worker;
use crate::functions::{Labels, compute_metered, labels_of};
use crate::program::Program;
use crate::tasks::turn::{apply_to_state, read_getter};
use js::data::Data;
use js::error::ScriptError;
use js::limits::Limits;
use js::machine::freeze::Purpose;
use js::semantics::Semantics;

impl Worker {
    /// Runs a getter of the worker's class, or a function of its `query` option on the outermost state. Returns `None`
    /// if the worker has no such query.
    pub fn query(
        &self,
        program: &Program,
        name: &str,
        arguments: &[Data],
        limits: &Limits,
    ) -> Option<Result<Data, ScriptError>> {
        if self.is_deleted() {
            return Some(Err(ScriptError::new(
                js::codes::ENDED,
                "the actor has deleted itself",
            )));
        }
        let class = program.definition(self.core.definition)?.class();
        let is_getter =
            class.is_some_and(|class| class.getters.iter().any(|getter| getter == name));
        if let Some(tasks) = self.tasks.as_deref().filter(|_| is_getter) {
            return Some(read_getter(program, tasks, name, limits));
        }
        let state = self.open_states().into_iter().next().unwrap_or_default();
        program.query((self.name(), name), state, arguments, limits)
    }

    /// Computes the labels from the outermost `withState` value, or from `left`, its final value, if the last turn left
    /// that block. Returns `None` if the worker has no `labels` option or no state. Adds its cost to `instructions`.
    pub fn labels(
        &self,
        program: &Program,
        left: Option<&Data>,
        limits: &Limits,
        semantics: Semantics,
        instructions: &mut u64,
    ) -> Option<(Labels, Option<ScriptError>)> {
        let function = program.definition(self.core.definition)?.labels()?;
        if self.is_deleted() {
            return Some((Labels::new(), None));
        }
        let rules = (limits, semantics);
        let mut partial = None;
        // A function that fails here gets a copy, in which for example a BigInt is a string and so a valid label.
        if let Some(tasks) = self.tasks.as_deref()
            && semantics.reads_labels_in_place()
            && let Some(result) = apply_to_state(program, tasks, function, rules, instructions)
        {
            let (labels, error) = labels_of(&result, semantics);
            if error.is_none() {
                return Some((labels, None));
            }
            partial = semantics.keeps_valid_labels().then_some((labels, error));
        }
        let state = self.open_states().into_iter().next();
        let state = state.or_else(|| left.cloned())?;
        if self.tasks.is_some() {
            *instructions += u64::from(state.shape().byte_count);
        }
        let result = compute_metered(
            program,
            function,
            &[state],
            Purpose::Message,
            rules,
            instructions,
        );
        let (labels, error) = match result {
            Ok(result) => labels_of(&result, semantics),
            Err(error) => (Labels::new(), Some(error)),
        };
        // The copy has no getters or methods, so it may yield fewer labels, and hide the invalid one.
        let partial = partial.filter(|(valid, _)| valid.len() >= labels.len());
        Some(partial.unwrap_or((labels, error)))
    }
}
