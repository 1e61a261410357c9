//! The state that a turn leaves behind: its tables, and its size.

mod size;
mod tables;

pub(super) use size::{is_measurement_due, size_note, too_large};
pub(super) use tables::{check_inherited_tables, declared_tables};
