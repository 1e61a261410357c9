//! The built-ins of standard JavaScript, and those that it shares with the [restricted](crate::restricted) model.
//!
//! Each is a metered function that never panics. Programs refer to them by name, so names never change. The forms are
//! `parseInt` (global function), `Math.floor` (static function), `Array.prototype.map` (method), `new Map`
//! (constructor) and `String` (constructor called as a function).

pub(crate) mod bare;
pub(crate) mod date;
pub(crate) mod math;
pub(crate) mod number;
pub(crate) mod regexp;
pub(crate) mod sorting;
pub mod standard;
pub(crate) mod string;
pub(crate) mod support;
pub(crate) mod uri;
pub(crate) mod uuid;

pub use bare::{BARE_OBJECT_SOURCES, REMOVE_PROTOTYPE};
