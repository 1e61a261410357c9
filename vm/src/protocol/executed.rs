//! The record of a command or statement that a traced turn has executed.

use js::data::Data;

/// The maximum number of commands recorded per turn. A loop may execute millions.
pub(crate) const COMMANDS_MAX: usize = 1000;

/// A command that a turn executed, or a statement of an async or class worker.
#[derive(Clone, Debug, PartialEq)]
pub struct Command {
    /// The command's source offset, for [`crate::Sources::locate`].
    pub offset: u32,
    /// The values of the open `withState` blocks after the command ran, outermost first.
    pub states: Vec<Data>,
}
