//! Arguments of `troupe erase`.

use clap::Args;

use super::InstanceArguments;

/// `troupe erase`
#[derive(Debug, Args)]
#[command(after_help = "\
This cannot be undone. The command lists the instance's children and recipients, which keep their copies unless you \
pass --copies. Earlier backups still contain the instance. If the command is interrupted, run it again.

Examples:
  troupe erase Order/7
  troupe erase Customer/42 --copies --dry-run
  troupe erase Customer/42 --copies --force")]
pub struct EraseArguments {
    #[command(flatten)]
    pub target: InstanceArguments,
    /// Kill the instance if it is running, without undoing its sagas
    #[arg(long)]
    pub force: bool,
    /// Also erase its descendants, and the whole history of the instances that they have called, sent to or answered, or that have subscribed to them
    #[arg(long)]
    pub copies: bool,
    /// Erase only the history, and keep the instance with its state
    #[arg(long, conflicts_with_all = ["force", "copies"])]
    pub history_only: bool,
    /// Do not ask before --copies erases data of other instances
    #[arg(long)]
    pub yes: bool,
    /// Only list the children and recipients
    #[arg(long)]
    pub dry_run: bool,
}
