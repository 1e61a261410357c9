//! `troupe demo`: sets up logging and a runtime for the demo.

use server::telemetry::{self, LogFormat};

use crate::arguments::DemoArguments;

pub(in crate::commands) fn run(arguments: &DemoArguments) -> anyhow::Result<()> {
    telemetry::start_logs(LogFormat::Text, Some("error,openraft=off,async_nats=off"));
    // Install the handlers only when the demo starts to wait, so that Ctrl-C ends its earlier phases at once.
    let interrupted = async { crate::commands::signal().await };
    crate::commands::runtime()?.block_on(crate::demo::run(arguments, interrupted))
}
