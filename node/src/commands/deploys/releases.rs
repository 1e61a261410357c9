//! `troupe releases`: lists the releases of projects, with the instances that run each.

use std::collections::BTreeMap;

use anyhow::Context;
use api::{ReleasePage, ReleaseView};

use crate::arguments::{Output, ReleasesArguments};
use crate::client::{Client, with_query};
use crate::{output, sources, timestamps};

pub(in crate::commands) fn run(arguments: &ReleasesArguments) -> anyhow::Result<()> {
    let project = selected_project(arguments.project.as_deref())?;
    let path = with_query("/releases", [("project", project)]);
    let page: ReleasePage = Client::new(&arguments.client).get(&path)?;
    if arguments.client.output == Output::Json {
        return output::json(&page);
    }
    if page.releases.is_empty() {
        output::line("no releases; `troupe deploy` records one for a project that has a `name`");
        return Ok(());
    }
    let rows = page.releases.iter().map(|release| {
        vec![
            release.project.clone(),
            release.number.to_string(),
            status(release),
            timestamps::iso(release.deployed_ms),
            release.deployed_by.clone().unwrap_or_default(),
            counts(&page, &release.running),
        ]
    });
    output::table(
        &["project", "release", "status", "deployed", "by", "running"],
        rows,
    );
    if !page.running_earlier.is_empty() {
        output::line(&format!(
            "running earlier code: {}",
            counts(&page, &page.running_earlier)
        ));
    }
    if page.is_more {
        eprintln!("warning: not all instances could be counted");
    }
    Ok(())
}

/// Returns the project that an option names, or else that of the current directory.
pub(super) fn selected_project(option: Option<&str>) -> anyhow::Result<Option<String>> {
    let (None, Some(manifest)) = (option, sources::manifest_of(".")) else {
        return Ok(option.map(str::to_owned));
    };
    // Without a name, the node could select another project.
    let name = sources::project_of(&manifest).and_then(|project| project.name);
    name.map(Some).with_context(|| {
        format!(
            "`{}` is invalid or has no `name`; select a project with --project",
            manifest.display()
        )
    })
}

fn status(release: &ReleaseView) -> String {
    let parts = [
        release.current.then(|| "current".to_owned()),
        release.in_progress.then(|| "in progress".to_owned()),
        release.restores.map(|it| format!("rollback to {it}")),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(", ")
}

fn counts(page: &ReleasePage, running: &BTreeMap<String, u64>) -> String {
    let parts = running
        .iter()
        .map(|(name, count)| format!("{count} {}", page.present_names.get(name).unwrap_or(name)));
    Vec::from_iter(parts).join(", ")
}
