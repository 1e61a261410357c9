//! Asks before a command repeats or destroys something.

use std::io::IsTerminal;

use anyhow::bail;

use crate::arguments::MigrationArguments;

/// Shows what a command would do, and succeeds if the user agrees. Without a terminal, it fails and names `--yes`.
pub(super) fn ask(consequence: &str, alternative: &str) -> anyhow::Result<()> {
    if !(std::io::stdin().is_terminal() && std::io::stderr().is_terminal()) {
        bail!(
            "nothing was changed, because {consequence}\nhint: {alternative}; to continue anyway, add --yes"
        );
    }
    eprintln!("{consequence}\nhint: {alternative}\ntype `yes` to continue");
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    if answer.trim() != "yes" {
        bail!("nothing was changed");
    }
    Ok(())
}

/// Asks before a migration may restart runs.
pub(super) fn ask_about_restarts(
    migration: &MigrationArguments,
    is_dry_run: bool,
) -> anyhow::Result<()> {
    if !migration.restart || migration.yes || is_dry_run {
        return Ok(());
    }
    ask(
        "a run that restarts may repeat its calls with new idempotency keys",
        "--dry-run lists those runs",
    )
}
