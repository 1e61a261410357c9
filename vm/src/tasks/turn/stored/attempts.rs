//! The records behind `attempt`, whose loop is in the runtime's `tasks.ts`.

use crate::tasks::table::{Attempt, KeyLog, Try};
use crate::tasks::turn::Scheduler;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::scope;
use js::image::{Flags, Slot, data_property};
use js::machine::is_truthy;
use js::machine::standard::Completion;

/// On the scope of an attempt: its current try began under a semantics version that flags the late steps of failed tries.
/// Scopes have no other use for this bit.
pub(in crate::tasks::turn) const TRACKS_LATE_STEPS: Flags = Flags::TIMED_OUT;

impl<'p> Scheduler<'_, 'p> {
    pub(in crate::tasks::turn) fn begin_attempt(&mut self, options: Value<'p>) -> Completion<'p> {
        let options = self.options("attempt", options, &["retry"])?;
        let (policy, unless) = self.retry(&options)?;
        let scope = self.new_scope(scope::PLAIN)?;
        let mut current = Try::default();
        if let Some(at) = self.saga_of(Some(scope)) {
            let saga = &mut self.changes.table.sagas[at];
            saga.attempts = saga.attempts.saturating_add(1);
            current.attempt = saga.attempts;
        }
        let table = &mut self.changes.table;
        table.attempts.push(Attempt {
            scope,
            policy,
            unless,
            failures: 0,
            current,
        });
        if policy.is_some() {
            table.key_logs.push(KeyLog::new(scope));
        }
        Ok(Value::Node(scope))
    }

    /// Returns the positions of the attempts that enclose a scope, innermost first.
    pub(in crate::tasks::turn) fn attempts_around(&self, scope: Option<HeapId>) -> Vec<usize> {
        let attempts = &self.changes.table.attempts;
        self.records_of(self.scopes_from(scope), attempts.iter(), |attempt| {
            Some(attempt.scope)
        })
    }

    /// Counts a failed try. Returns the backoff, or `undefined` if the error is final.
    pub(in crate::tasks::turn) fn retry_delay(
        &mut self,
        scope: Value<'p>,
        error: Value<'p>,
    ) -> Completion<'p> {
        self.end_span(scope.as_node(), Some(&error));
        let attempts = &self.changes.table.attempts;
        let found = self.scopes_from(scope.as_node()).find_map(|id| {
            self.machine.scan(attempts.len());
            attempts.iter().rposition(|attempt| attempt.scope == id)
        });
        let Some(at) = found else {
            return Ok(Value::Undefined);
        };
        let attempt = &mut self.changes.table.attempts[at];
        attempt.failures = attempt.failures.saturating_add(1);
        let Attempt {
            scope,
            policy,
            unless,
            failures,
            ..
        } = *attempt;
        let Some(policy) = policy.filter(|policy| failures < policy.attempts) else {
            return Ok(Value::Undefined);
        };
        if self.is_final(&error, unless)? {
            return Ok(Value::Undefined);
        }
        let around = self.attempts_around(Some(scope));
        let table = &mut self.changes.table;
        for at in around {
            let current = &mut table.attempts[at].current;
            current.number = current.number.wrapping_add(1);
        }
        for log in table.key_logs.iter_mut().filter(|log| log.scope == scope) {
            log.current.number = failures;
        }
        self.rewind_step(scope);
        self.expect_backoff_span();
        if self.has_indexes() {
            self.machine
                .node_mut(scope)
                .set_flag(TRACKS_LATE_STEPS, true);
        }
        let delay_ms = policy.backoff.delay_ms(failures) as f64;
        let mut requested_ms = self.requested_delay_ms(error);
        // Scripts of edition 1 predate `retryAfter`, and their own errors may have a time under that name.
        if self.machine.semantics.bounds_retry_after() && !self.rules().waits_beyond_backoff() {
            requested_ms = requested_ms.min(policy.backoff.max_ms as f64);
        }
        Ok(Value::number(delay_ms.max(requested_ms)))
    }

    /// Gives the attempts that are in their last try as many tries again, because an operator has resumed the failed run.
    pub(in crate::tasks::turn) fn renew_attempts(&mut self) {
        for attempt in &mut self.changes.table.attempts {
            if attempt.is_in_last_try()
                && let Some(policy) = &mut attempt.policy
            {
                policy.attempts = policy.attempts.saturating_mul(2);
            }
        }
    }

    /// Returns the `retryAfter` of an error, or of its cause. Getters do not run.
    fn requested_delay_ms(&self, error: Value<'p>) -> f64 {
        let own = |object: Value<'p>, name: &str| {
            let entry = self
                .machine
                .node(object.as_node()?)
                .properties
                .get(&name.into())?;
            Some(self.machine.load(&entry.value))
        };
        let delay = own(error, "retryAfter").or_else(|| own(own(error, "cause")?, "retryAfter"));
        let delay_ms = delay
            .and_then(|it| it.as_number())
            .filter(|_| self.machine.semantics.honours_retry_after());
        delay_ms
            .filter(|it| *it <= js::limits::DELAY_MAX_MS)
            .unwrap_or(0.0)
    }

    fn is_final(&mut self, error: &Value<'p>, unless: Option<HeapId>) -> Result<bool, Trap> {
        if self.machine.is_own_cancellation(error)? || self.machine.is_engine_error(error) {
            return Ok(true);
        }
        if let Some(unless) = unless {
            return Ok(is_truthy(
                &self.machine.call(&Value::Node(unless), &[*error])?,
            ));
        }
        let machine = &*self.machine;
        let passing = error
            .as_node()
            .and_then(|error| data_property(|id| Some(machine.node(id)), error, &"passing".into()));
        Ok(passing == Some(&Slot::Boolean(false)))
    }

    pub(in crate::tasks::turn) fn end_attempt(&mut self, scope: Value<'p>) {
        self.end_span(scope.as_node(), None);
        self.changes.must_prune = true;
        self.mark_left_out(scope.as_node());
        let table = &mut self.changes.table;
        self.machine
            .scan(2 * (table.attempts.len() + table.key_logs.len()));
        table
            .attempts
            .retain(|attempt| Some(attempt.scope) != scope.as_node());
        table
            .key_logs
            .retain(|log| Some(log.scope) != scope.as_node());
        self.release_records(scope.as_node());
    }
}
