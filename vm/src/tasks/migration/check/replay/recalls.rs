//! Carries the recalls of a replay over to the run.
//!
//! New code can give up on a request for which the run still waits, for example because its step now has `otherwise`.
//! It then waits for the shard to confirm the recall, which the replay has only pretended to send.

use super::Replay;
use crate::protocol::{CallId, Effect, Intent, RunCore};
use crate::tasks::turn::{CONFIRMATION_MS, is_recalled};
use crate::tasks::{Table, Tasks};
use js::data::Data;

impl Replay<'_> {
    pub(super) fn note_recalls(&mut self, effects: &[Effect]) {
        for effect in effects {
            if let Effect::Send {
                message: error @ Data::Error(_),
                intent: Intent::Withdraw(call),
                ..
            } = effect
            {
                self.recalls
                    .insert(CallId::sequence(call.number), error.clone());
            }
        }
    }

    /// Returns the effects that recall the open calls which only the replay has recalled. `table` has the run's calls.
    pub(super) fn adopt_recalls(
        &self,
        table: &mut Table,
        actual: &Tasks,
        core: &mut RunCore,
    ) -> Vec<Effect> {
        let mut effects = Vec::new();
        let mut calls = Vec::from_iter(table.calls.iter().cloned());
        for call in &mut calls {
            let Some(error) = self
                .own_call(call.number)
                .and_then(|own| self.recalls.get(&own))
            else {
                continue;
            };
            let mut olds = actual.table().calls.iter();
            if olds.any(|old| old.number == call.number && is_recalled(actual, old)) {
                continue;
            }
            let timer = core.timers;
            core.timers += 1;
            call.timer = Some(timer);
            call.retries = None;
            let at_ms = self.context.now_ms.saturating_add(CONFIRMATION_MS);
            effects.push(Effect::SetTimer { timer, at_ms });
            effects.push(Effect::Send {
                to: call.to.clone(),
                message: error.clone(),
                intent: Intent::Withdraw(CallId {
                    run: core.identity.run,
                    number: call.number,
                }),
            });
        }
        table.calls = calls.into_iter().collect();
        effects
    }
}
