//! Commands that replay history: `replay`, `verify`, `debug`, `fork`, `query` and `record`. Replay runs on the node.

mod changes;
pub(super) mod debug;
mod expression;
pub(super) mod fork;
pub(super) mod query;
pub(super) mod record;
pub(super) mod replay;
pub(super) mod verify;
mod when;
