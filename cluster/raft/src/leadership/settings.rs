//! Proposes the cluster's semantics version and time zone rules, and this node's limits and tracing to a shard's log.

use std::sync::Arc;

use cluster::limits::{SHARE_INSTRUCTIONS, ShardLimits};
use cluster::query::{self, QueryError};
use cluster::{Command, SystemState};

use super::{DriverParts, log_unreadable};

/// Proposes changed settings while this node is the leader.
pub(super) async fn run(parts: Arc<DriverParts>) {
    let mut states = parts.router.states.clone();
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        match pending_commands(&parts, &state) {
            Ok(commands) if commands.is_empty() => {}
            Ok(commands) => parts.propose_all(&commands).await,
            Err(error) => log_unreadable(parts.shard, "version and limits", &error),
        }
        if states.changed().await.is_err() {
            return;
        }
    }
}

/// Gives a background command an instruction budget, if the cluster's semantics version supports budgets.
pub(super) fn background(parts: &DriverParts, command: Command) -> Command {
    if parts.router.states.borrow().semantics.schedules_fairly() {
        command.sliced()
    } else {
        command
    }
}

fn pending_commands(parts: &DriverParts, state: &SystemState) -> Result<Vec<Command>, QueryError> {
    let mut commands = Vec::new();
    // `SetSemantics` also starts the indexes of a store that reached this version without them.
    let lacks_indexes =
        state.semantics.indexes_instances() && !query::listing::has_indexes(&*parts.reader)?;
    if state.cluster.is_some()
        && (lacks_indexes || state.semantics > query::semantics(&*parts.reader)?)
    {
        commands.push(Command::SetSemantics(state.semantics));
    }
    if let Some(release) = &state.time_zones
        && query::time_zones(&*parts.reader)?.is_none_or(|own| own.version() < release.version())
    {
        commands.push(Command::SetTimeZones(release.clone()));
    }
    let is_fair = state.cluster.is_some() && state.semantics.schedules_fairly();
    if is_fair && query::share(&*parts.reader)? != Some(SHARE_INSTRUCTIONS) {
        commands.push(Command::Share(SHARE_INSTRUCTIONS));
    }
    let is_tracing = state.semantics.records_spans()
        && (parts.program_spans.as_ref()).is_some_and(|sink| sink.wants_programs(state));
    if state.cluster.is_some() && is_tracing != query::is_tracing(&*parts.reader)? {
        commands.push(Command::SetTracing(is_tracing));
    }
    if let Some(turn) = &parts.limits.turn {
        let current = query::limits(&*parts.reader)?;
        if *turn != current.turn {
            let turn = turn.clone();
            let limits = ShardLimits { turn, ..current };
            commands.push(Command::Configure(Box::new(limits)));
        }
    }
    Ok(commands)
}
