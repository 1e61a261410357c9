//! Finds the kinds of messages that the later waits of a tree accept.
//!
//! The search stops at a command that a message may be a response to, and at the end of a loop body, which may repeat.

use std::collections::BTreeSet;

use vm::data::Data;

use super::message_kinds::{MessageKind, predicate_kinds};
use super::walk::{children, ends_run};
use super::{Trees, Worker};
use crate::trees::{Command, CommandKind, Operand, WaitFor};

/// Maximum number of commands to examine after a wait. The nearest ones matter most.
const LOOKAHEAD_MAX: usize = 200;

/// Collects the message kinds accepted by subsequent waits.
pub(super) struct LaterWaits<'s, 't> {
    trees: &'s Trees<'t>,
    worker: &'s Worker<'t>,
    pub(super) kinds: BTreeSet<MessageKind>,
    budget: usize,
}

impl<'s, 't> LaterWaits<'s, 't> {
    pub(super) fn new(trees: &'s Trees<'t>, worker: &'s Worker<'t>) -> LaterWaits<'s, 't> {
        LaterWaits {
            trees,
            worker,
            kinds: BTreeSet::new(),
            budget: LOOKAHEAD_MAX,
        }
    }

    /// Collects the kinds of messages that the waits in `command` accept. Returns false if the search must stop here.
    pub(super) fn follow(&mut self, command: &Command) -> bool {
        if self.budget == 0 || self.may_cause_response(command) {
            return false;
        }
        self.budget -= 1;
        match &command.kind {
            CommandKind::WaitFor(wait) => {
                self.kinds
                    .extend(accepted_kinds(self.trees, wait).unwrap_or_default());
                self.follow(&wait.then.command)
            }
            CommandKind::Sequence { body, .. } => body.iter().all(|command| self.follow(command)),
            CommandKind::WhenState {
                then, otherwise, ..
            } => {
                let then = self.follow(then);
                self.follow(otherwise) || then
            }
            CommandKind::Parallel { branches, .. } => {
                for branch in branches {
                    self.follow(branch);
                }
                true
            }
            CommandKind::Compensate { body, .. } => self.follow(body),
            CommandKind::Attempt(attempt) => self.follow(&attempt.body),
            CommandKind::Call(call) => self.follow(&call.then.command),
            CommandKind::Break { .. }
            | CommandKind::Continue { .. }
            | CommandKind::ItemDone { .. } => false,
            _ => {
                let inside = children(command);
                inside.into_iter().all(|command| self.follow(command)) && !ends_run(command)
            }
        }
    }

    /// Returns whether a later message may be a response to this command, such as a payment after an invoice. Calls,
    /// replies and sends to other programs do not count if the worker is keyed or a daemon, because
    /// clients can send to such a worker at any time.
    fn may_cause_response(&self, command: &Command) -> bool {
        let is_known = self.worker.keyed || self.worker.options.daemon;
        match &command.kind {
            CommandKind::Send { target, .. } => !is_known || self.is_of_program(target),
            CommandKind::Call(_) | CommandKind::Reply { .. } => !is_known,
            CommandKind::Spawn(_) => true,
            _ => false,
        }
    }

    fn is_of_program(&self, target: &Operand) -> bool {
        let mut workers = self.trees.workers.iter();
        match target {
            Operand::Value(Data::Address(to)) => workers.any(|worker| worker.name == to.name),
            Operand::Keyed { name, .. } => workers.any(|worker| worker.name == name),
            Operand::Outbox => false,
            _ => true,
        }
    }
}

/// Returns the message kinds that a wait accepts, if its predicate can be analyzed.
pub(super) fn accepted_kinds(trees: &Trees<'_>, wait: &WaitFor) -> Option<Vec<MessageKind>> {
    match &wait.predicate {
        Operand::Function(function) => predicate_kinds(trees.text(*function)?),
        _ => None,
    }
}
