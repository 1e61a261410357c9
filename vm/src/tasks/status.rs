//! Answers the host's questions about an async or class worker, without running its code.

use std::collections::BTreeSet;

use super::table::{Call, Caller, SentRequest, StepInDoubt};
use super::{Kind, Tasks};
use crate::program::Program;
use crate::protocol::{CallId, KeySalt, StepKey, Unresolved, UnresolvedKind, recorded_key};
use js::bytecode::standard::FileOrigin;
use js::data::value::HeapId;
use js::data::{Address, Data, FunctionIndex};
use js::image::layout::{coroutine, promise, wait};
use js::image::{Class, Flags, HeapNode, Slot};

impl Tasks {
    pub(crate) fn accepts_messages(&self) -> bool {
        let table = self.table();
        match self.kind {
            Kind::Function => table.waits.iter().any(|open| open.kind == wait::RECEIVE),
            Kind::Class {
                has_concurrent_handlers,
                ..
            } => {
                table.ending.is_none()
                    && !self.is_deleting()
                    && (has_concurrent_handlers || table.handlers.is_empty())
            }
        }
    }

    /// Returns whether the run is an actor whose deletion is final.
    pub(crate) fn is_deleting(&self) -> bool {
        self.node(self.root)
            .is_some_and(|it| it.has(Flags::DELETES))
    }

    /// Returns whether the run waits in `upgrade()` and has no other work, so that its variables are all its state.
    pub(crate) fn waits_at_upgrade(&self) -> bool {
        let table = self.table();
        let is_upgrade = |promise| {
            let terms = self
                .node(promise)?
                .slot(js::image::layout::promise::WAIT)
                .as_node()?;
            Some(*self.node(terms)?.slot(wait::DETAIL) == js::image::Slot::from(true))
        };
        table.calls.is_empty()
            && table.sagas.is_empty()
            && table.handlers.len() <= 1
            && matches!(&table.waits[..], [open] if open.kind == wait::SLEEP && is_upgrade(open.promise) == Some(true))
    }

    /// Returns the keys of the writes that the runtime may have to resend. `Request` in `retries/records.ts` describes their records.
    pub(crate) fn unsettled_keys(&self, salt: Option<KeySalt>) -> BTreeSet<StepKey> {
        let keys = self.image.nodes().filter_map(|node| {
            let property = |name: &str| Some(&node.properties.get(&name.into())?.value);
            let is_unsettled = match property("state")?.as_node() {
                Some(state) => {
                    let state = super::backoffs::text(self.node(state)?, "is")?;
                    matches!(state.as_str(), "open" | "unknown")
                }
                None => property("doubtSince")?.as_number().is_some(),
            };
            let name = property("key")?.as_text()?.to_string_lossy();
            is_unsettled.then(|| recorded_key(salt, &name))
        });
        keys.collect()
    }

    /// Returns the keys of the requests that unfinished steps have recorded, and whether those have inner steps.
    pub(crate) fn journaled_keys(&self, salt: Option<KeySalt>) -> (BTreeSet<StepKey>, bool) {
        let child = |node: &HeapNode, name: &str| {
            self.node(node.properties.get(&name.into())?.value.as_node()?)
        };
        let keys = self.image.nodes().filter_map(|request| {
            request.properties.get(&"sends".into())?;
            child(child(request, "step")?, "journal")?;
            Some(recorded_key(salt, &super::backoffs::text(request, "key")?))
        });
        let mut journals = self.image.nodes().filter_map(|step| {
            step.properties.get(&"caller".into())?;
            child(step, "journal")
        });
        let has_inner_steps = journals.any(|journal| child(journal, "steps").is_some());
        (keys.collect(), has_inner_steps)
    }

    /// Iterates over the open calls, including those of awaited and cancelled children.
    pub(crate) fn calls(&self) -> impl Iterator<Item = &Call> {
        let table = self.table();
        table.calls.iter().chain(&table.cancelled_children)
    }

    pub(crate) fn awaited_children(&self) -> impl Iterator<Item = &Address> {
        let children = self.table().calls.iter().filter(|call| call.is_child);
        children.filter_map(Call::address)
    }

    pub(crate) fn unanswered(&self) -> impl Iterator<Item = (CallId, &Address)> {
        let table = self.table();
        let handlers = table.handlers.iter();
        let handlers = handlers.filter_map(|handler| match &handler.caller {
            Some(Caller::Worker(call, from)) => Some((*call, from)),
            _ => None,
        });
        handlers.chain(table.questions.iter().map(|(call, from)| (*call, from)))
    }

    /// A function worker can reply to a client for as long as it keeps the received object.
    pub(crate) fn holds(&self, call: CallId) -> bool {
        let Some(message) = call.client_message() else {
            return self.unanswered().any(|(held, _)| held == call);
        };
        if self.kind != Kind::Function {
            let mut handlers = self.table().handlers.iter();
            return handlers.any(|handler| handler.caller == Some(Caller::Client(message)));
        }
        let records = self
            .image
            .nodes()
            .filter(|node| node.class == Class::Record);
        records
            .filter_map(CallId::of_record)
            .any(|held| held == call)
    }

    /// Returns the number of undos that have not finished.
    pub(crate) fn undo_count(&self) -> usize {
        let sagas = self.table().sagas.iter();
        sagas
            .map(|saga| saga.undos.len() + usize::from(saga.last_undo.is_some()))
            .sum()
    }

    pub(crate) fn undoes(&self) -> bool {
        let table = self.table();
        table.ending.is_some()
            || !table.cancelled_children.is_empty()
            || table.sagas.iter().any(|saga| saga.undo_scope.is_some())
    }

    /// Returns the side effects that are unresolved if the run ends now without a turn.
    pub(crate) fn abandoned(&self, program: &Program) -> Vec<Unresolved> {
        let table = self.table();
        let calls = table.calls.iter().filter(|call| !call.is_child);
        let mut entries: Vec<Unresolved> = calls
            .map(|call| call.unresolved(program, "was in flight"))
            .collect();
        if program.rules().never_guesses_keys() {
            let requests = table.ledger.requests.iter();
            let unknown = requests.filter(|sent| sent.needs_report());
            entries.extend(unknown.map(|sent| sent.unresolved(program)));
        }
        for saga in &table.sagas {
            entries.extend(saga.in_doubt.iter().map(|step| step.unresolved(program)));
            let running = saga.last_undo.iter();
            let running = running.map(|at| (at, "the undo had not finished"));
            let pending = saga.undos.latest();
            let pending = pending.map(|undo| (&undo.at, "the run ended before the undo"));
            entries.extend(running.chain(pending).map(|(at, reason)| {
                Unresolved::new(UnresolvedKind::NotUndone, at.line(program), reason.into())
            }));
        }
        Unresolved::summary(entries)
    }

    /// Returns the source offset of the innermost `await` of the script that the run began last.
    pub(crate) fn wait_offset(&self, program: &Program) -> Option<u32> {
        let code = program.code();
        self.table().suspended.iter().rev().find_map(|id| {
            let call = self.node(*id)?;
            let function = self.node(call.slot(coroutine::FUNCTION).as_node()?)?;
            let function = FunctionIndex(function.word);
            let is_own = code.details(function)?.origin == FileOrigin::Script;
            is_own.then(|| code.offset_of(function, call.word))?
        })
    }

    pub(crate) fn describe_rejection(&self, id: HeapId) -> String {
        let reason = self.node(id).map(|node| node.slot(promise::RESULT));
        describe_reason(&self.view(reason.unwrap_or(&Slot::Undefined)))
    }
}

/// Formats the reason of a rejection.
pub(crate) fn describe_reason(reason: &Data) -> String {
    let Data::Error(error) = reason else {
        return reason.to_json();
    };
    let text = |name: &str| error.properties().get(&name.into())?.as_text();
    let name = text("name").map_or(error.kind.name().to_owned(), ToString::to_string);
    format!("{name}: {}", text("message").cloned().unwrap_or_default())
}

impl Call {
    /// Returns the report for a call that has no definite reply.
    pub(crate) fn unresolved(&self, program: &Program, reason: &str) -> Unresolved {
        let detail = format!("the call to {} {reason}", self.target_name());
        Unresolved {
            key: self.key(),
            ..Unresolved::new(UnresolvedKind::OpenCall, self.at.line(program), detail)
        }
    }
}

impl StepInDoubt {
    pub(crate) fn unresolved(&self, program: &Program) -> Unresolved {
        let detail = format!("the call to {} {}", self.target, self.reason);
        Unresolved {
            key: self.key,
            ..Unresolved::new(UnresolvedKind::OpenCall, self.at.line(program), detail)
        }
    }
}

impl SentRequest {
    pub(crate) fn unresolved(&self, program: &Program) -> Unresolved {
        let reason = if self.is_missed {
            "was answered after the script had stopped waiting"
        } else {
            "got no definite reply"
        };
        let detail = format!("the call to {} {reason}", self.target);
        Unresolved {
            key: Some(self.key),
            ..Unresolved::new(UnresolvedKind::OpenCall, self.at.line(program), detail)
        }
    }
}
