//! `troupe quota`: shows and changes the limits of a namespace.

use api::{QuotaLimits, QuotaView};

use crate::arguments::{Limit, Output, QuotaArguments, QuotaCommand};
use crate::client::Client;
use crate::output;

const PATH: &str = "/quota";

/// Runs the subcommand and prints the resulting limits and usage.
pub(in crate::commands) fn run(command: &QuotaCommand) -> anyhow::Result<()> {
    let (view, client): (QuotaView, _) = match command {
        QuotaCommand::Show(client) => (Client::new(client).get(PATH)?, client),
        QuotaCommand::Clear(client) => (Client::new(client).delete(PATH)?, client),
        QuotaCommand::Set(arguments) => (set(arguments)?, &arguments.client),
    };
    if client.output == Output::Json {
        return output::json(&view);
    }
    let limits = view.limits;
    let rows = [
        ("instances", limits.instances, Some(view.instances)),
        (
            "turns per second",
            limits.turns_per_second,
            view.turns_per_second,
        ),
        ("stored bytes", limits.stored_bytes, view.stored_bytes),
    ];
    let or =
        |value: Option<u64>, missing: &str| value.map_or(missing.to_owned(), |it| it.to_string());
    let rows =
        rows.map(|(name, limit, used)| vec![name.to_owned(), or(limit, "none"), or(used, "-")]);
    output::table(&["quota", "limit", "used"], rows);
    Ok(())
}

fn set(arguments: &QuotaArguments) -> anyhow::Result<QuotaView> {
    let client = Client::new(&arguments.client);
    let current = client.get::<QuotaView>(PATH)?.limits;
    let merged = |given: Option<Limit>, current| given.map_or(current, |limit| limit.0);
    let limits = QuotaLimits {
        instances: merged(arguments.instances, current.instances),
        turns_per_second: merged(arguments.turns_per_second, current.turns_per_second),
        stored_bytes: merged(arguments.stored_bytes, current.stored_bytes),
    };
    client.post(PATH, &limits, None)
}
