//! Computes the labels of a run, without changing it.

use super::Worker;
use crate::functions::{
    ComputedLabels, QueryCode, QueryContext, QueryHost, QueryReader, labels_of,
};
use crate::program::Program;
use js::data::Data;
use js::limits::Limits;
use js::semantics::Semantics;

impl Worker {
    /// Computes the labels from the outermost `withState` value, or from `left`, its final value, if the last turn left
    /// that block. Returns `None` if the worker has no `labels` option or no state. Adds its cost to `instructions`.
    pub fn labels(
        &self,
        program: &Program,
        left: Option<&Data>,
        limits: &Limits,
        semantics: Semantics,
        instructions: &mut u64,
    ) -> Option<ComputedLabels> {
        let worker = program.definition(self.core.definition)?;
        let function = worker.labels()?;
        if self.is_deleted() {
            return Some(ComputedLabels::default());
        }
        let context = QueryContext {
            reader: QueryReader::Index,
            now_ms: 0,
            limits,
            semantics,
            rows: &crate::tables::NoRows,
        };
        let host = QueryHost {
            worker,
            address: &self.core.identity.address,
            context: &context,
            tables: Default::default(),
        };
        let mut partial = None;
        // A function that fails here gets a copy, in which for example a BigInt is a string and so a valid label.
        if let Some(tasks) = self.tasks.as_deref()
            && semantics.reads_labels_in_place()
            && let Some((_, state)) = tasks.states().next()
            && let query = QueryCode::InPlace(&tasks.image, state, function, &[])
            && let Ok(result) = host.run(program, query, instructions)
        {
            let computed = labels_of(&result, semantics);
            if computed.error.is_none() {
                return Some(computed);
            }
            partial = semantics.keeps_valid_labels().then_some(computed);
        }
        let state = self.open_states().into_iter().next();
        let state = state.or_else(|| left.cloned())?;
        if self.tasks.is_some() {
            *instructions += u64::from(state.shape().byte_count);
        }
        let result = host.run(
            program,
            QueryCode::Function(function, &[state]),
            instructions,
        );
        let computed = result.map_or_else(ComputedLabels::from, |it| labels_of(&it, semantics));
        // The copy has no getters or methods, so it may yield fewer labels, and hide the invalid one.
        let partial = partial.filter(|valid| valid.labels.len() >= computed.labels.len());
        Some(partial.unwrap_or(computed))
    }
}
