//! Collects the outgoing messages, failures, dead letters and `console.log` lines of a test.
//!
//! Messages of other instances in the sandbox (other keys of the worker, reactive functions) do not count as emitted.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use transport::Address;
use vm::{CallId, Data, Intent, ScriptError};

use super::json;
use crate::Event;

/// The events of a test so far.
#[derive(Debug, Default)]
pub(super) struct Record {
    scope: Scope,
    pub(super) emitted: Vec<Emitted>,
    pub(super) failures: Vec<Failure>,
    pub(super) dead_letters: Vec<DeadLetter>,
    pub(super) log: Vec<Logged>,
    /// All descendants, in spawn order.
    pub(super) children: Vec<Address>,
    /// Replies to the test's calls.
    pub(super) replies: Vec<(CallId, Data)>,
    /// The original target and body of every call that a worker made.
    pub(super) calls: BTreeMap<CallId, OriginalCall>,
}

/// The instances whose events a record has.
#[derive(Debug, Default, PartialEq, Eq)]
enum Scope {
    /// The worker under test and its descendants. No other record exists, so this one has every suspension.
    #[default]
    Test,
    /// One instance of a project and its descendants.
    Instance,
    /// All instances of a project.
    All,
}

#[derive(Debug)]
pub(super) struct OriginalCall {
    pub(super) from: Address,
    pub(super) to: String,
    pub(super) message: Data,
}

/// A message to a name that is not part of the test.
#[derive(Clone, Debug, PartialEq)]
pub struct Emitted {
    /// Virtual milliseconds from the start.
    pub at_ms: u64,
    /// The worker under test, or a child.
    pub from: Address,
    /// `outbox`, `NAME/KEY` of an instance, or a bare name.
    pub to: String,
    /// The message body.
    pub message: Data,
    /// The kind of message: one-way, call or reply.
    pub intent: Intent,
}

impl Emitted {
    /// Returns the body as JSON.
    pub fn json(&self) -> Value {
        json::value_of(&self.message)
    }
}

/// A failure of the worker under test or of a child.
#[derive(Clone, Debug, PartialEq)]
pub struct Failure {
    /// Virtual milliseconds from the start.
    pub at_ms: u64,
    /// The instance that failed.
    pub worker: Address,
    /// The error.
    pub error: ScriptError,
    /// Time of the restart, if the worker's options specify one.
    pub restarts_at_ms: Option<u64>,
}

/// A message that could not be delivered, or whose turn failed.
#[derive(Clone, Debug, PartialEq)]
pub struct DeadLetter {
    /// Virtual milliseconds from the start.
    pub at_ms: u64,
    /// The recipient.
    pub to: Address,
    /// The message body.
    pub message: Data,
    /// The error.
    pub cause: ScriptError,
}

/// A line of `console.log`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Logged {
    /// The instance that logged.
    pub worker: Address,
    /// The logged line.
    pub line: String,
}

impl Record {
    pub(super) fn of_instance() -> Record {
        Record {
            scope: Scope::Instance,
            ..Record::default()
        }
    }

    pub(super) fn of_all() -> Record {
        Record {
            scope: Scope::All,
            ..Record::default()
        }
    }

    /// Returns whether `address` is the worker under test or one of its descendants.
    pub(super) fn is_under_test(&self, root: &Address, address: &Address) -> bool {
        self.scope == Scope::All || address == root || self.children.contains(address)
    }

    /// Adds an event. `functions` are the names of the reactive functions, whose log lines are included.
    pub(super) fn add(&mut self, root: &Address, functions: &BTreeSet<String>, event: Event) {
        match event {
            Event::Sent {
                at_ms,
                from,
                to,
                message,
                intent,
            } => self.add_sent(
                root,
                Emitted {
                    at_ms,
                    from,
                    to,
                    message,
                    intent,
                },
            ),
            Event::Spawned { parent, child, .. } => self.add_child(root, &parent, child),
            Event::DeadLetter {
                at_ms,
                from,
                to,
                message,
                intent,
                cause,
            } => {
                // Ignore undeliverable replies: they go to a sender that the test made up and that has no instance.
                let sent = from.filter(|_| !matches!(intent, Intent::Reply(_)));
                let sent = sent.is_some_and(|from| self.is_under_test(root, &from));
                if sent || self.is_under_test(root, &to) {
                    self.dead_letters.push(DeadLetter {
                        at_ms,
                        to,
                        message,
                        cause,
                    });
                }
            }
            Event::Failed {
                at_ms,
                worker,
                error,
                restarts_at_ms,
            } if self.is_under_test(root, &worker) => self.failures.push(Failure {
                at_ms,
                worker,
                error,
                restarts_at_ms,
            }),
            Event::Suspended {
                at_ms,
                worker,
                error,
            } => self.add_suspension(root, at_ms, worker, error),
            Event::Console { worker, line, .. }
                if functions.contains(worker.name()) || self.is_under_test(root, &worker) =>
            {
                self.log.push(Logged { worker, line });
            }
            // Ignore late replies, notes, and the failures and log lines of instances that are not under test.
            Event::Late { .. }
            | Event::Note { .. }
            | Event::Failed { .. }
            | Event::Console { .. } => {}
        }
    }

    fn add_child(&mut self, root: &Address, parent: &Address, child: Address) {
        if self.is_under_test(root, parent) && !self.children.contains(&child) {
            self.children.push(child);
        }
    }

    fn add_suspension(&mut self, root: &Address, at_ms: u64, worker: Address, error: ScriptError) {
        if self.scope == Scope::Instance && !self.is_under_test(root, &worker) {
            return;
        }
        self.failures.push(Failure {
            at_ms,
            worker,
            error,
            restarts_at_ms: None,
        });
    }

    fn add_sent(&mut self, root: &Address, sent: Emitted) {
        if let Some(call) = sent.intent.call_id() {
            self.calls.entry(call).or_insert_with(|| OriginalCall {
                from: sent.from.clone(),
                to: sent.to.clone(),
                message: sent.message.clone(),
            });
        }
        let is_internal = super::address(&sent.to).is_some_and(|to| self.is_under_test(root, &to));
        if is_internal || !self.is_under_test(root, &sent.from) {
            return;
        }
        if let Intent::Reply(call) = sent.intent {
            self.replies.push((call, sent.message.clone()));
        }
        self.emitted.push(sent);
    }
}
