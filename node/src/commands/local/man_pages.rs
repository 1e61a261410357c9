//! `troupe man-pages DIR`: writes a man page for `troupe` and each visible subcommand, for use in packages.

use std::path::Path;

use anyhow::Context;
use clap::CommandFactory;

use crate::arguments::Arguments;

pub(in crate::commands) fn run(directory: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(directory)
        .and_then(|()| clap_mangen::generate_to(Arguments::command(), directory))
        .with_context(|| format!("cannot write to `{}`", directory.display()))
}
