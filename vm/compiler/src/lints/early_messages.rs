//! Warns if a `waitFor` would drop a message that arrives early and that a later `waitFor` needs.
//!
//! The search for later waits covers the wait's callback and the commands after it. It stops at a command that the
//! message may be a response to, since a response cannot arrive early, and at the end of a loop body, which may repeat.

use std::collections::{BTreeMap, BTreeSet};

use vm::codes;
use vm::data::Data;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::message_kinds::{MessageKind, predicate_kinds};
use super::walk::{all, children, ends_run, waits};
use super::{Trees, Worker};
use crate::trees::{Command, CommandKind, Operand, UnmatchedPolicy, WaitFor};

/// Maximum number of commands to examine after a wait. The nearest ones matter most.
const LOOKAHEAD_MAX: usize = 200;

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let mut found = BTreeMap::new();
    for worker in &trees.workers {
        let mut search = Search {
            trees,
            worker,
            found: &mut found,
        };
        search.visit(worker.tree, None);
    }
    found.into_values().collect()
}

/// The remaining commands of a sequence, linked to those of the enclosing sequences.
#[derive(Clone, Copy)]
struct FollowingCommands<'c> {
    commands: &'c [Command],
    outer: Option<&'c FollowingCommands<'c>>,
}

struct Search<'s, 't> {
    trees: &'s Trees<'t>,
    worker: &'s Worker<'t>,
    found: &'s mut BTreeMap<Span, Diagnostic>,
}

impl Search<'_, '_> {
    fn visit(&mut self, command: &Command, following: Option<&FollowingCommands<'_>>) {
        match &command.kind {
            CommandKind::Sequence { body, .. } => {
                for (at, inner) in body.iter().enumerate() {
                    let commands = &body[at + 1..];
                    let outer = following;
                    self.visit(inner, Some(&FollowingCommands { commands, outer }));
                }
            }
            CommandKind::Parallel { branches, .. } => {
                // Skip the check if a branch has a delay or call: messages stay in the mailbox during those.
                let keeps = |command: &&Command| {
                    waits(command) && !matches!(command.kind, CommandKind::WaitFor(_))
                };
                let mut inside = branches.iter().flat_map(all);
                if !inside.any(|command| keeps(&command)) {
                    branches.iter().for_each(|branch| self.visit(branch, None));
                }
            }
            CommandKind::While { body, .. } | CommandKind::ForEach { body, .. } => {
                self.visit(body, None);
            }
            CommandKind::WaitFor(wait) => {
                self.compare(command.span, wait, following);
                self.visit(&wait.then.command, following);
            }
            _ => {
                for inner in children(command) {
                    self.visit(inner, following);
                }
            }
        }
    }

    /// Warns if `wait` drops a kind of message that one of the waits after it accepts.
    fn compare(&mut self, span: Span, wait: &WaitFor, following: Option<&FollowingCommands<'_>>) {
        if wait.others != UnmatchedPolicy::Unspecified || self.found.contains_key(&span) {
            return;
        }
        let Some(own) = accepted_kinds(self.trees, wait) else {
            return;
        };
        let mut later = LaterWaits::new(self.trees, self.worker, false);
        let mut continues = later.follow(&wait.then.command);
        let mut next = following;
        while let Some(following) = next.filter(|_| continues) {
            continues = following
                .commands
                .iter()
                .all(|command| later.follow(command));
            next = following.outer;
        }
        let is_lost = |kind: &MessageKind| own.iter().all(|own| own.differs(kind));
        let lost: Vec<MessageKind> = later.kinds.into_iter().filter(is_lost).collect();
        if !lost.is_empty() {
            self.found.insert(span, lint(span, &lost));
        }
    }
}

/// Collects the message kinds accepted by subsequent waits.
pub(super) struct LaterWaits<'s, 't> {
    trees: &'s Trees<'t>,
    worker: &'s Worker<'t>,
    pub(super) kinds: BTreeSet<MessageKind>,
    /// Whether to include waits inside `whenState`, which usually wait for a message requested earlier.
    in_conditions: bool,
    budget: usize,
}

impl<'s, 't> LaterWaits<'s, 't> {
    pub(super) fn new(
        trees: &'s Trees<'t>,
        worker: &'s Worker<'t>,
        in_conditions: bool,
    ) -> LaterWaits<'s, 't> {
        LaterWaits {
            trees,
            worker,
            kinds: BTreeSet::new(),
            in_conditions,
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
            CommandKind::WhenState { .. } if !self.in_conditions => true,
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

    /// Returns whether a later message may be a response to this command, such as a payment after an invoice. For the
    /// late-message lint (`in_conditions`), calls, replies and sends to other programs do not count if the worker is
    /// keyed or a daemon, because clients can send to such a worker at any time.
    fn may_cause_response(&self, command: &Command) -> bool {
        let is_known = self.in_conditions && (self.worker.keyed || self.worker.options.daemon);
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

fn lint(span: Span, lost: &[MessageKind]) -> Diagnostic {
    let listed: Vec<String> = lost.iter().map(MessageKind::described).collect();
    let message = format!(
        "this wait drops a message {} that arrives early, but a later wait needs it",
        listed.join(" or ")
    );
    Diagnostic::lint(codes::EARLY_DROPPED, span, message).with_hint(
        "add `{ others: \"keep\" }` to keep the message, or `{ others: \"drop\" }` if it cannot arrive early",
    )
}
