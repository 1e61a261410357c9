//! Helpers shared by past states, recordings, forks and queries, which all replay history.

use cluster::ProgramId;
use cluster::engine::script::ScriptEngine;
use cluster::record::{HistoryRecord, TurnInput};

/// The engine for replays, the same one that shards use.
pub(crate) static ENGINE: ScriptEngine = ScriptEngine;

/// Returns the program that a start, restart or migration step switches to.
pub(crate) fn program_of(record: &HistoryRecord) -> Option<ProgramId> {
    match &record.input {
        TurnInput::Start { program, .. }
        | TurnInput::Restart { program, .. }
        | TurnInput::Migrated { program, .. } => Some(*program),
        _ => None,
    }
}
