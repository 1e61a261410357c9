//! Renews the idempotency keys of a saga's steps after they were undone, so that an `attempt` can run them again.

use super::Run;
use crate::commands::instruction::BlockIndex;
use crate::protocol::{Renewals, SagaRecords, Scope, StepKey};
use crate::trees::{Slot, item_of, renewed_key, scope_of, step_id_of};
use js::error::ScriptError;

impl Run<'_> {
    pub(super) fn sagas_mut(&mut self) -> &mut SagaRecords {
        self.needs_saga_tracking = true;
        self.next.sagas.to_mut().get_or_insert_default()
    }

    /// Gives an undone saga's steps new idempotency keys. Before semantics version 4, all steps of open attempts do.
    pub(super) fn renew_keys(&mut self, saga: BlockIndex) -> Result<(), ScriptError> {
        if self.input.is_none() || !self.may_retry() {
            return Ok(());
        }
        if self.tracks_sagas() {
            let block = self.block(saga)?;
            // Consider only service requests. A migration does not preserve the step ids of other messages, so their
            // ids may collide with that of a request.
            let instructions = self.definition.code.range(block.start..block.end);
            let requests = instructions.filter(|(_, instruction)| {
                self.program.may_call_service(self.definition, instruction)
            });
            let step_ids: Vec<u32> = requests
                .map(|(at, _)| step_id_of(self.step_ids, at))
                .collect();
            let scope = self.scopes(block.base as usize).pop().unwrap_or_default();
            if self.sagas_mut().renewals.renew(&step_ids, scope) {
                let kept = Vec::from_iter(self.interrupted_keys());
                self.change_sent(|sent| {
                    sent.forget(|it| step_ids.contains(&it.step_id) && !kept.contains(&it.key));
                });
                return Ok(());
            }
        }
        let branches = self.next.branches.to_mut().iter_mut();
        branches.for_each(|branch| branch.requests.undo());
        Ok(())
    }

    /// Returns the idempotency key to send, given the original `key`. They differ if the step has been undone.
    pub(super) fn renewed(&mut self, key: StepKey, step_id: u32) -> StepKey {
        let Some(renewals) = self.renewals() else {
            return key;
        };
        let generation = renewals.generation(key, step_id, &self.scopes(usize::MAX));
        // An interrupted request was never undone, so it keeps its key and the service can deduplicate it.
        let in_doubt =
            (0..generation).rfind(|earlier| self.is_in_doubt(renewed_key(key, *earlier)));
        if let Some(earlier) = in_doubt {
            self.sagas_mut().renewals.exempt(key, generation - earlier);
        }
        renewed_key(key, in_doubt.unwrap_or(generation))
    }

    /// Drops the record of undone steps once no open `attempt` can retry them.
    pub(super) fn prune_renewals(&mut self) {
        if self.renewals().is_some() && !self.may_retry() {
            self.sagas_mut().renewals = Renewals::default();
        }
    }

    fn renewals(&self) -> Option<&Renewals> {
        let renewals = &self.next.sagas.as_deref()?.renewals;
        (!renewals.is_empty()).then_some(renewals)
    }

    fn may_retry(&self) -> bool {
        self.next
            .branches
            .iter()
            .any(|branch| branch.requests.may_repeat())
    }

    /// Returns an id for the top level and for each enclosing `forEach` item among the first `values` stack values.
    pub(super) fn scopes(&self, values: usize) -> Vec<Scope> {
        let slots = self
            .chain()
            .into_iter()
            .flat_map(|at| &self.next.branches[at].stack);
        let items = slots.take(values).filter_map(|slot| match slot {
            Slot::Items { items, at } => item_of(items, *at),
            Slot::Item { value, .. } => Some(value),
            _ => None,
        });
        let mut scopes = vec![Scope::default()];
        for item in items {
            scopes.push(scope_of(scopes[scopes.len() - 1], &item.encode()));
        }
        scopes
    }
}
