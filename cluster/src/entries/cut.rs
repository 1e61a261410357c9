//! Propagates a backup cut between shards, as a marker in front of their parcels and acknowledgements.
//!
//! A shard makes a cut before it accepts anything that another shard sent after that cut. A backup therefore never
//! contains an effect without its cause, and never loses a message.

use crate::entries::command::Command;
use crate::entries::outcome::Outcome;

/// Returns the commands to propose to another shard: the sender's last backup cut, if any, followed by `command`.
#[must_use]
pub fn marked(cut: u64, command: Command) -> Vec<Command> {
    match cut {
        0 => vec![command],
        cut => vec![Command::Cut(cut), command],
    }
}

/// Extracts the next expected parcel number and the target's last cut from the outcomes of a `Deliver`.
#[must_use]
pub fn expected(outcomes: &[Outcome]) -> Option<(u64, u64)> {
    match outcomes.last()? {
        Outcome::ChannelExpects(next) => Some((*next, 0)),
        Outcome::ChannelExpectsInCut { next, cut } => Some((*next, *cut)),
        _ => None,
    }
}
