//! The key logs of attempts and the doubts of handlers, from which a repeated request takes its key in every policy.
//!
//! A request is *in doubt* if its call ended without a definite reply, for example by a timeout. Requests are *equal*
//! if they have the same service and message.
//!
//! # Example
//!
//! ```js
//! await attempt(async () => {
//!   await call(Bank, { charge: 5 })
//!   await call(Bank, { charge: 5 })
//!   await call(Mail, { to: "ann" }, { timeout: 1000 })
//! }, { retry: { attempts: 2 } })
//! ```
//!
//! | Try | Request | Key | Reason |
//! | --- | --- | --- | --- |
//! | 1 | first charge | A | New. The attempt's `KeyLog` records it. |
//! | 1 | second charge | B | New: the log has an equal request, but this try has already used its key. |
//! | 1 | mail | C | New. The call times out, which leaves a `Doubt` for C and fails the try. |
//! | 2 | first charge | A | The first equal request in the log that this try has not used. |
//! | 2 | second charge | B | The next one. |
//! | 2 | mail | C | From the log. Taking the key ends the doubt. |
//!
//! The bank sees two keys, so it charges twice and not four times. A loop with `try` and `catch` has no log: there the
//! repeated mail takes C from the doubt, but the repeated charges get new keys, because their outcome was known.

use std::collections::BTreeSet;

use crate::protocol::{Note, StepKey, key_text};
use crate::tasks::table::{Call, Doubt, KeySpace, LoggedKey, RecordId, RequestHash, Tag, Try};
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::options::Options;
use js::codes;
use js::data::Address;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::layout::{coroutine, scope, wait};
use js::limits::WAITS_MAX;

impl<'p> Scheduler<'_, 'p> {
    /// Reads the option `key`.
    pub(crate) fn key_option(&mut self, options: &Options<'p>) -> Result<Option<String>, Trap> {
        let key = options.get("key").map(|key| {
            self.machine
                .scan_copy(16 * key.as_text().map_or(0, |text| text.len()));
            key_text(&self.machine.view(&key))
        });
        let key = key.transpose();
        key.map_err(|error| self.machine.coded_error(codes::BAD_KEY, error.message))
    }

    pub(crate) fn may_be_service(&self, to: &Address) -> bool {
        to.key.is_none() && self.setting.program.worker(&to.name).is_none()
    }

    /// Gives a key that has been used before to the request that is about to be sent.
    pub(crate) fn take_key(&mut self, key: StepKey) {
        let table = &mut self.changes.table;
        self.machine.scan(table.doubts.len() + table.calls.len());
        table.doubts.retain(|doubt| doubt.key != key);
        // An older call with this key must not leave a doubt when it ends, or a third request would take the key too.
        table.calls.update(
            |call| call.key() == Some(key),
            |call| {
                call.request
                    .iter_mut()
                    .for_each(|request| request.is_superseded = true);
            },
        );
    }

    /// Returns the positions of the logs of the current scope and its parents, innermost first.
    pub(crate) fn open_key_logs(&self) -> Vec<usize> {
        let logs = &self.changes.table.key_logs;
        let scopes = self.scopes_from(self.machine.state.scope);
        self.records_of(scopes, logs.iter(), |log| Some(log.scope))
    }

    /// Iterates over the keys of earlier tries that the current ones have not used yet: all, or those of one request.
    pub(crate) fn unused_keys(
        &self,
        logs: &[usize],
        hash: Option<RequestHash>,
    ) -> impl Iterator<Item = &LoggedKey> {
        let logs = logs.iter().map(|at| &self.changes.table.key_logs[*at]);
        let unused = logs.flat_map(move |log| {
            let Try { attempt, number } = log.current;
            let (by, group) = match hash {
                Some(hash) => (LoggedKey::BY_HASH, LoggedKey::group(&hash, attempt)),
                None => (LoggedKey::BY_TRY, attempt),
            };
            let mut tries = log.keys.variants(by, group);
            self.count_lookups(1 + 2 * tries.len());
            tries.retain(|tag| tag.variant != number);
            let keys = log
                .keys
                .tagged_any(by, tries, RecordId::FIRST)
                .map(|(_, logged)| logged);
            keys.filter(move |logged| {
                log.is_unused(logged) && hash.is_none_or(|hash| logged.hash == hash)
            })
        });
        unused.take_while(|_| self.count_lookups(2))
    }

    /// Returns whether `unused_keys` has a key.
    pub(crate) fn is_unused_key(&self, logs: &[usize], key: StepKey) -> bool {
        self.count_lookups(logs.len());
        let mut logs = logs.iter().map(|at| &self.changes.table.key_logs[*at]);
        logs.any(|log| {
            log.find(key)
                .is_some_and(|(_, logged)| log.is_unused(logged))
        })
    }

    pub(crate) fn log_key(
        &mut self,
        logs: &[usize],
        hash: RequestHash,
        key: StepKey,
    ) -> Result<(), Trap> {
        let Some(scope) = self.machine.state.scope else {
            return Ok(());
        };
        for at in logs {
            let log = &mut self.changes.table.key_logs[*at];
            let last_use = log.current;
            if let Some((id, _)) = log.find(key) {
                let known = &mut log.keys[id];
                known.last_use = last_use;
                known.scope = scope;
            } else {
                log.keys.push(LoggedKey {
                    hash,
                    key,
                    last_use,
                    scope,
                    has_succeeded: false,
                });
            }
            let searched = log.keys.len() / 16;
            self.machine
                .spend(1 + self.unless_indexed(searched) as u64)?;
            self.count_lookups(8);
        }
        Ok(())
    }

    pub(crate) fn note_inherited_key(&mut self, service: &str) {
        let at = self.location().line(self.setting.program);
        self.changes.notes.push(Note::KeyReused(format!(
            "the request to {service} at {at} has the idempotency key of an equal request whose outcome is unknown"
        )));
    }

    pub(crate) fn handler_of(&self, scope: Option<HeapId>) -> Option<HeapId> {
        self.scopes_from(scope)
            .find(|id| self.machine.node(*id).word == scope::HANDLER)
    }

    /// Leaves the key of a call to the next equal request. `promise` is set if the call continues.
    pub(crate) fn add_doubt(&mut self, call: &Call, promise: Option<HeapId>) {
        let known = match &call.request {
            Some(request) => request
                .hash
                .filter(|_| !request.is_superseded)
                .zip(call.key()),
            None => (self.request_of(call))
                .filter(|_| self.matches_worker_calls())
                .map(|sent| (sent.fingerprint.exact, sent.key)),
        };
        let Some((hash, key)) = known else { return };
        let owner = self.handler_of(self.scope_of(call.promise));
        let table = &mut self.changes.table;
        self.machine.scan(table.doubts.len());
        table.doubts.retain(|doubt| doubt.key != key);
        if table.doubts.len() >= WAITS_MAX {
            table.doubts.pop_front();
        }
        table.doubts.push_back(Doubt {
            hash,
            key,
            owner,
            promise,
        });
    }

    /// A call that has lost its last listener is in doubt, until somebody listens again.
    pub(crate) fn follow_call_listeners(&mut self, promise: HeapId) {
        let outcome = self.machine.outcome(promise);
        if self.machine.has_listener(promise) || outcome.is_some() {
            let doubts = &mut self.changes.table.doubts;
            self.machine.scan(doubts.len());
            let found = doubts
                .iter()
                .position(|doubt| doubt.promise == Some(promise));
            if let Some((doubt, outcome)) = found.and_then(|at| doubts.remove(at)).zip(outcome) {
                self.changes.must_prune = true;
                self.resolve_step(doubt.key, outcome.is_ok());
            }
            return;
        }
        if let Some(at) = self.call_of(promise) {
            let call = self.changes.table.calls[at].clone();
            self.add_doubt(&call, Some(promise));
        }
    }

    /// Ends the doubts of a daemon function. Calls that have lost a race leave no new ones when they end.
    pub(crate) fn clear_doubts(&mut self) {
        self.changes.must_prune |= !self.changes.table.doubts.is_empty();
        // The next message is new work, so an equal request for it must not inherit a key.
        for doubt in std::mem::take(&mut self.changes.table.doubts) {
            let found = doubt.promise.and_then(|promise| self.call_of(promise));
            let request = found.and_then(|at| self.changes.table.calls[at].request.as_mut());
            if let Some(request) = request {
                request.hash = None;
            }
        }
    }

    /// Forgets the doubts and key spaces of handlers that have ended and have left no work that could make a request.
    pub(crate) fn prune_handlers(&mut self) {
        let table = &self.changes.table;
        if table.doubts.is_empty() && table.ledger.spaces.len() <= table.handlers.len() {
            return;
        }
        let slot = |id: HeapId, at: usize| self.machine.node(id).slot(at).as_node();
        let waits = table.waits.iter().map(|open| open.promise);
        let promises = waits.chain(table.calls.iter().map(|call| call.promise));
        // Nodes keep their order, so a timer that is older than all these scopes is in none of them.
        let spaces = table.ledger.spaces.tagged(KeySpace::UNCHECKED, Tag::SET);
        let owners = table.doubts.iter().map(|doubt| doubt.owner);
        let examined = spaces.map(|(_, space)| space.scope).chain(owners);
        let oldest = examined.flatten().map(HeapId::index).min();
        let oldest = oldest.unwrap_or(u32::MAX);
        let timers = table.timers.iter().filter(|it| it.terms.index() > oldest);
        let scopes = promises
            .map(|promise| self.scope_of(promise))
            .chain(
                table
                    .suspended
                    .iter()
                    .map(|call| slot(*call, coroutine::SCOPE)),
            )
            .chain(timers.map(|timer| slot(timer.terms, wait::SCOPE)))
            .chain(table.handlers.iter().map(|handler| Some(handler.scope)));
        let active: BTreeSet<_> = scopes
            .filter_map(|scope| self.handler_of(scope).map(HeapId::index))
            .collect();
        let is_active = |id: HeapId| {
            self.machine.node(id).word != scope::HANDLER || active.contains(&id.index())
        };
        let table = &mut self.changes.table;
        self.changes.must_prune |= !table.doubts.is_empty();
        table
            .doubts
            .retain(|doubt| doubt.owner.is_none_or(is_active));
        self.prune_spaces(|id, is_handler| !is_handler || active.contains(&id.index()));
    }
}
