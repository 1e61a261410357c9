//! Arguments of `troupe erase`.

use clap::Args;

use super::InstanceArguments;

/// `troupe erase`
#[derive(Debug, Args)]
#[command(after_help = "\
This cannot be undone. Children are separate instances, and messages that the instance sent stay in the history of \
their recipients. Earlier backups still contain the instance. If the command is interrupted, run it again.

Examples:
  troupe erase Order/7
  troupe erase Customer/42 --force")]
pub struct EraseArguments {
    #[command(flatten)]
    pub target: InstanceArguments,
    /// Kill the instance if it is running, without undoing its sagas
    #[arg(long)]
    pub force: bool,
}
