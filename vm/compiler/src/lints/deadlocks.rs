//! Lints cycles of workers that wait for each other without a timeout.
//!
//! A cycle can deadlock if it contains a scarce resource: the slots of a `limit`, or a single-instance daemon that
//! handles one message at a time. Cycles between keyed instances are not reported, because keys are known only at run
//! time.

use std::collections::VecDeque;

use vm::codes;
use vm::data::Data;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::walk::all;
use super::{Trees, Worker};
use crate::trees::{CommandKind, Operand};

/// An edge of the wait-for graph: the index of the awaited worker and the span of the waiting command.
type Edge = (usize, Span);

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let workers = &trees.workers;
    let edges: Vec<Vec<Edge>> = (0..workers.len()).map(|at| edges(workers, at)).collect();
    let mut reported = vec![false; workers.len()];
    let mut found = Vec::new();
    for (at, worker) in workers.iter().enumerate() {
        if !reported[at]
            && (has_slots(worker) || is_serial(worker))
            && let Some(cycle) = cycle(&edges, at)
        {
            cycle.iter().for_each(|(to, _)| reported[*to] = true);
            found.push(lint(workers, worker, &cycle));
        }
    }
    found
}

/// Returns whether all runs of a worker share one concurrency limit.
fn has_slots(worker: &Worker<'_>) -> bool {
    let rule = worker.limit;
    rule.is_some_and(|rule| rule.property("runs").is_some() && rule.property("per").is_none())
}

/// Returns whether a worker has no concurrent branches, and so accepts no messages while it waits for a reply.
fn has_one_branch(worker: &Worker<'_>) -> bool {
    let mut commands = all(worker.tree).into_iter();
    !commands.any(|command| {
        matches!(
            command.kind,
            CommandKind::Parallel { .. } | CommandKind::ConcurrentEach(_)
        )
    })
}

fn is_serial(worker: &Worker<'_>) -> bool {
    worker.options.daemon && !worker.keyed && has_one_branch(worker)
}

fn edges(workers: &[Worker<'_>], from: usize) -> Vec<Edge> {
    let named = |name: &str| workers.iter().position(|worker| worker.name == name);
    let callee = |target: &Operand| match target {
        Operand::Myself => Some(from).filter(|at| is_serial(&workers[*at])),
        Operand::Keyed { name, .. } => named(name).filter(|at| has_slots(&workers[*at])),
        Operand::Value(Data::Address(to)) => named(&to.name)
            .filter(|at| has_slots(&workers[*at]) || to.key.is_none() && is_serial(&workers[*at])),
        _ => None,
    };
    let commands = all(workers[from].tree).into_iter();
    let edges = commands.filter_map(|command| {
        let to = match &command.kind {
            CommandKind::Call(call) if call.timeout.is_none() => callee(&call.target)?,
            CommandKind::Spawn(spawn) if spawn.end.as_ref()?.timeout.is_none() => {
                // Spawning creates a new instance, so the parent does not depend on a busy daemon of the same name.
                let child = spawn.worker.0 as usize;
                (!is_serial(workers.get(child)?)).then_some(child)?
            }
            _ => return None,
        };
        Some((to, command.span))
    });
    edges.collect()
}

/// Returns the shortest cycle from `start` back to itself.
fn cycle(edges: &[Vec<Edge>], start: usize) -> Option<Vec<Edge>> {
    let mut seen = vec![false; edges.len()];
    let mut open = VecDeque::from([(start, Vec::new())]);
    while let Some((at, path)) = open.pop_front() {
        for edge in &edges[at] {
            if std::mem::replace(&mut seen[edge.0], true) {
                continue;
            }
            let path = [path.as_slice(), &[*edge]].concat();
            if edge.0 == start {
                return Some(path);
            }
            open.push_back((edge.0, path));
        }
    }
    None
}

fn lint(workers: &[Worker<'_>], worker: &Worker<'_>, cycle: &[Edge]) -> Diagnostic {
    let name = worker.name;
    let names = cycle
        .iter()
        .map(|(to, _)| format!("`{}`", workers[*to].name));
    let chain = names.collect::<Vec<_>>().join(", which waits for ");
    let (cause, hint) = if has_slots(worker) {
        (
            format!("the waiting runs can occupy every slot of the `limit` of `{name}`"),
            "move the `limit` to a worker outside the cycle, or add a `timeout` to the wait",
        )
    } else {
        (
            format!("`{name}` cannot process messages while it waits"),
            "use `send` in one direction, or add a `timeout` to the call",
        )
    };
    let message = format!("possible deadlock: `{name}` waits for {chain}, and {cause}");
    let lint = Diagnostic::lint(codes::DEADLOCK, cycle[0].1, message).with_hint(hint);
    cycle[1..].iter().fold(lint, |lint, (to, span)| {
        lint.with_related(*span, format!("this waits for `{}`", workers[*to].name))
    })
}
