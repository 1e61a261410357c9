//! `troupe cluster time-zones`: shows the version of the time zone rules, or loads newer ones from a directory.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use api::{TimeZonesRequest, TimeZonesView};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::arguments::{ClientArguments, Output};
use crate::client::Client;
use crate::output;

const ROUTE: &str = "/cluster/time-zones";

pub(super) fn run(load: Option<&Path>, arguments: &ClientArguments) -> anyhow::Result<()> {
    let client = Client::new(arguments);
    let view: TimeZonesView = match load {
        Some(directory) => client.post(ROUTE, &read(directory)?, None)?,
        None => client.get(ROUTE)?,
    };
    match arguments.output {
        Output::Json => output::json(&view)?,
        Output::Table => output::line(&format!(
            "the cluster uses the time zone rules {}",
            view.version
        )),
    }
    Ok(())
}

/// Reads a directory as `zic` writes it. `tzdata.zi` names the release, its zones and their aliases, whose own files
/// some distributions leave out.
fn read(directory: &Path) -> anyhow::Result<TimeZonesRequest> {
    let path = directory.join("tzdata.zi");
    let index = std::fs::read_to_string(&path).with_context(|| {
        format!(
            "cannot read `{}`; expected a directory such as /usr/share/zoneinfo",
            path.display()
        )
    })?;
    let version = index
        .lines()
        .find_map(|line| line.strip_prefix("# version "));
    let version =
        version.with_context(|| format!("`{}` has no line `# version`", path.display()))?;
    let mut zones = BTreeMap::new();
    for line in index.lines() {
        let (name, file) = match Vec::from_iter(line.split_whitespace())[..] {
            ["Z", "Factory", ..] => continue,
            ["Z", name, ..] => (name, name),
            ["L", target, name] => (name, target),
            _ => continue,
        };
        let path = directory.join(file);
        let bytes =
            std::fs::read(&path).with_context(|| format!("cannot read `{}`", path.display()))?;
        zones.insert(name.to_owned(), STANDARD.encode(bytes));
    }
    // Builds append a description, as in `2027a-rearguard`.
    let version = version
        .trim()
        .split('-')
        .next()
        .unwrap_or_default()
        .to_owned();
    Ok(TimeZonesRequest { version, zones })
}
