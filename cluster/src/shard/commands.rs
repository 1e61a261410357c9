//! The command handlers, one file each.
//!
//! A handler returns one outcome. It returns an error only if the shard itself cannot continue.

pub(crate) mod activate;
pub(crate) mod agreed;
pub(crate) mod backlog;
pub(crate) mod begin_incarnation;
pub(crate) mod call;
pub(crate) mod channel;
pub(crate) mod checkpoint;
pub(crate) mod configure;
pub(crate) mod control;
pub(crate) mod cut;
pub(crate) mod dead_letter;
pub(crate) mod deadlock;
pub(crate) mod deliver;
pub(crate) mod dismiss;
pub(crate) mod erase;
pub(crate) mod handshake;
pub(crate) mod install;
pub(crate) mod kill;
pub(crate) mod migrate;
pub(crate) mod pause;
pub(crate) mod prune;
pub(crate) mod quota;
pub(crate) mod read;
pub(crate) mod restart;
pub(crate) mod resume;
pub(crate) mod schedule;
pub(crate) mod send;
pub(crate) mod service_limit;
pub(crate) mod service_report;
pub(crate) mod set_semantics;
pub(crate) mod slice;
pub(crate) mod start;
pub(crate) mod stream;
pub(crate) mod time_zones;
pub(crate) mod timer;

#[cfg(test)]
mod tests;
