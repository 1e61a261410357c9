//! The commands that start, message, read and control instances.

pub(super) mod all_instances;
pub(super) mod call;
pub(super) mod cancel;
pub(super) mod dead_letters;
pub(super) mod erase;
pub(super) mod get;
pub(super) mod kill;
pub(super) mod list;
pub(super) mod message;
pub(super) mod outbox;
pub(super) mod pause;
pub(super) mod restart;
pub(super) mod result;
pub(super) mod send;
mod stalled;
pub(super) mod start;
pub(super) mod unblock;
pub(super) mod waiting;
pub(super) mod watch;
