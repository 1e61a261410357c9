//! `troupe versions`: lists the deployed versions of a worker, or prints one.

use api::{VersionDetails, VersionPage};

use crate::arguments::{Output, VersionsArguments};
use crate::client::{Client, segment};
use crate::{output, timestamps};

pub(in crate::commands) fn run(arguments: &VersionsArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    let path = format!("/programs/{}/versions", segment(&arguments.name));
    match (&arguments.hash, arguments.client.output) {
        (None, Output::Json) => output::json(&client.get::<VersionPage>(&path)?)?,
        (None, Output::Table) => list(&client.get(&path)?),
        (Some(hash), form) => {
            let version: VersionDetails = client.get(&format!("{path}/{}", segment(hash)))?;
            match form {
                Output::Json => output::json(&version)?,
                Output::Table => show(&version),
            }
        }
    }
    Ok(())
}

fn list(page: &VersionPage) {
    let rows = page.versions.iter().map(|version| {
        vec![
            format!(
                "{:.12}{}",
                version.program,
                if version.current { " (current)" } else { "" }
            ),
            version.file.clone(),
            timestamps::iso(version.deployed_ms),
            version.deployed_by.clone().unwrap_or_default(),
            format!(
                "{}{}",
                version.running,
                if version.is_more { "+" } else { "" }
            ),
        ]
    });
    output::table(&["program", "file", "deployed", "by", "running"], rows);
}

fn show(version: &VersionDetails) {
    output::line(&format!("program: {}", version.program));
    for (name, value) in &version.options {
        output::line(&format!("{name}: {value}"));
    }
    for (title, names) in [
        ("handlers", &version.handlers),
        ("queries", &version.queries),
    ] {
        if !names.is_empty() {
            output::line(&format!("{title}: {}", names.join(", ")));
        }
    }
    for file in version.files.iter().chain(&version.manifest) {
        output::source(&format!("\n// {}\n{}", file.name, file.source.trim_end()));
    }
}
