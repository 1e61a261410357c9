//! The commands in a group's log, and the outcomes and actions that result from applying them.

pub mod action;
pub mod agreement;
pub mod command;
pub mod cut;
pub mod dispatch;
pub mod entry;
pub mod outcome;
