//! `troupe bench`: runs the benchmark until it finishes or is interrupted.

use anyhow::bail;
use bench::{BenchArguments, Output};

use crate::output;

pub(in crate::commands) fn run(arguments: &BenchArguments) -> anyhow::Result<()> {
    let output = Output {
        line: output::lines,
        table: |heading, rows| output::table(heading, rows),
    };
    crate::commands::runtime()?.block_on(async {
        tokio::select! {
            ended = bench::run(arguments, output) => ended,
            // Handle the signal so that destructors run: they stop the nodes and remove the network namespaces.
            signal = crate::commands::signal() => {
                signal?;
                bail!("interrupted by a signal; the benchmark nodes were stopped and there are no results")
            }
        }
    })
}
