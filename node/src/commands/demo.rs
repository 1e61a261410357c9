//! `troupe demo`: sets up logging and a runtime for the demo.

use server::telemetry::{self, LogFormat};

use crate::arguments::DemoArguments;

pub(super) fn run(arguments: &DemoArguments) -> anyhow::Result<()> {
    telemetry::start_logs(LogFormat::Text, Some("error,openraft=off,async_nats=off"));
    super::runtime()?.block_on(crate::demo::run(arguments, super::signal()))
}
