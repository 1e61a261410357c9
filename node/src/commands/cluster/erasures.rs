//! `troupe cluster erasures`: exports the list that a restore needs to repeat erasures.

use crate::arguments::ClientArguments;
use crate::client::Client;

pub(super) fn run(arguments: &ClientArguments) -> anyhow::Result<()> {
    // The list only grows, so it can exceed the limit on a buffered response.
    let mut list = Client::for_migration(arguments).get_stream("/cluster/erasures")?;
    std::io::copy(&mut list, &mut std::io::stdout())?;
    Ok(())
}
