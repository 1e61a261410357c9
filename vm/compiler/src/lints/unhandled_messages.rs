//! Lints messages with a literal `type` that no predicate of the target worker accepts.

use std::collections::BTreeMap;

use vm::codes;
use vm::commands::instruction::Handle;
use vm::data::Data;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::{Text, closest};

use super::function_analysis::{Types, accepted_types};
use super::walk::{all, children};
use super::{Trees, Worker};
use crate::trees::{Command, CommandKind, Operand};

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let taken: Vec<Option<Types>> = trees
        .workers
        .iter()
        .map(|worker| awaited_types(trees, worker))
        .collect();
    let mut uses: BTreeMap<(Span, String), Vec<Option<usize>>> = BTreeMap::new();
    for (own, worker) in trees.workers.iter().enumerate() {
        let commands = all(worker.tree);
        let children = spawned(&commands);
        for command in commands {
            let (target, message) = match &command.kind {
                CommandKind::Send { target, message } => (target, message),
                CommandKind::Call(call) => (&call.target, &call.message),
                _ => continue,
            };
            if let Some(kind) = type_of(message) {
                let at = target_of(trees, own, &children, target);
                let lost = at.filter(|at| {
                    let types = taken.get(*at).and_then(Option::as_ref);
                    types.is_some_and(|types| !types.contains(&kind))
                });
                uses.entry((command.span, kind)).or_default().push(lost);
            }
        }
    }
    // One `send` can be reused in several places. Report it only if its message is unhandled in all of them.
    let lost = uses.into_iter().filter_map(|((span, kind), targets)| {
        let targets: Option<Vec<usize>> = targets.into_iter().collect();
        let first = *targets?.first()?;
        Some(lint(
            span,
            &kind,
            trees.workers[first].name,
            taken[first].as_ref()?,
        ))
    });
    lost.collect()
}

fn lint(span: Span, kind: &str, worker: &str, types: &Types) -> Diagnostic {
    let listed: Vec<String> = types.iter().map(|kind| format!("\"{kind}\"")).collect();
    let message = format!("`{worker}` never accepts a message of type \"{kind}\"");
    let diagnostic = Diagnostic::lint(codes::NEVER_TAKEN, span, message)
        .with_note(format!("it waits for {}", listed.join(", ")));
    let hint = closest(kind, types.iter().map(String::as_str)).map_or_else(
        || "send one of those types, or add a wait for this type".to_owned(),
        |guess| format!("did you mean \"{guess}\"?"),
    );
    diagnostic.with_hint(hint)
}

/// Returns all message types that a worker waits for. Returns `None` if it may accept other types, or if an unhandled
/// message still has an effect because it starts a run that acts before its first wait.
fn awaited_types(trees: &Trees<'_>, worker: &Worker<'_>) -> Option<Types> {
    let mut types = Types::new();
    let mut waits = 0;
    for command in all(worker.tree) {
        match &command.kind {
            CommandKind::WaitFor(wait) => {
                let Operand::Function(predicate) = &wait.predicate else {
                    return None;
                };
                types.extend(accepted_types(trees.text(*predicate)?)?);
                waits += 1;
            }
            // `when` accepts any message.
            CommandKind::When(_) => return None,
            // A watched child's exit arrives as a message.
            CommandKind::Spawn(spawn) if spawn.watch => {
                types.insert("exit".to_owned());
            }
            _ => {}
        }
    }
    let is_started = worker.options.daemon && !worker.keyed;
    (waits > 0 && (is_started || starts_with_wait(worker.tree))).then_some(types)
}

/// Returns whether a run does nothing until it receives a message.
fn starts_with_wait(command: &Command) -> bool {
    match &command.kind {
        CommandKind::WaitFor(_) => true,
        CommandKind::Sequence { .. }
        | CommandKind::WithState { .. }
        | CommandKind::While { .. }
        | CommandKind::Attempt(_)
        | CommandKind::Saga { .. } => children(command)
            .first()
            .is_some_and(|first| starts_with_wait(first)),
        _ => false,
    }
}

/// Maps child handles to the indices of their workers.
fn spawned(commands: &[&Command]) -> BTreeMap<Handle, usize> {
    let spawns = commands.iter().filter_map(|command| match &command.kind {
        CommandKind::Spawn(spawn) => Some((spawn.then.handle, spawn.worker.0 as usize)),
        _ => None,
    });
    spawns.collect()
}

/// Returns the index of the target worker if it is part of this program.
fn target_of(
    trees: &Trees<'_>,
    own: usize,
    children: &BTreeMap<Handle, usize>,
    target: &Operand,
) -> Option<usize> {
    let named = |name: &str| trees.workers.iter().position(|worker| worker.name == name);
    match target {
        Operand::Value(Data::Address(address)) => named(&address.name),
        Operand::Keyed { name, .. } => named(name),
        Operand::Myself => Some(own),
        Operand::Child(handle) => children.get(handle).copied(),
        _ => None,
    }
}

/// Returns a message's `type` if it is a string constant.
fn type_of(message: &Operand) -> Option<String> {
    let name = Text::from("type");
    let text = |data: &Data| match data {
        Data::Text(text) => Some(text.to_string()),
        _ => None,
    };
    match message {
        Operand::Value(Data::Object(object)) => text(object.properties().get(&name)?),
        Operand::Object(pairs) => {
            let (_, value) = pairs.iter().rev().find(|(key, _)| *key == name)?;
            match value {
                Operand::Value(data) => text(data),
                _ => None,
            }
        }
        _ => None,
    }
}
