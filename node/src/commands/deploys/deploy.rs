//! `troupe deploy`: sends scripts to the cluster, and prints the deployed workers and any warnings.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::bail;
use api::{
    DeployRequest, DeployResponse, DeployedWorkerPage, ObsoleteView, OutdatedInstancesView,
    PackageLink, ProgramView, SourceFile,
};
use server::deployment::{Scripts, is_same_file};

use super::{migration_report, outcome};
use crate::arguments::ProjectArguments;
use crate::arguments::{DeployArguments, Output};
use crate::client::Client;
use crate::commands::confirmation;
use crate::output;
use crate::sources::ScriptRoot;

/// Deploys the scripts. If any of them does not compile, none is deployed.
pub(in crate::commands) fn run(arguments: &DeployArguments) -> anyhow::Result<ExitCode> {
    let mut scripts = read(&arguments.files, &arguments.project)?;
    scripts.whole_project = arguments.files.is_empty();
    scripts.prune = arguments.prune;
    let wanted = arguments.migrate || arguments.dry_run || !arguments.migration.is_empty();
    scripts.migrate = wanted.then(|| arguments.migration.request(arguments.dry_run));
    if let Some(migrate) = &mut scripts.migrate {
        migrate.follow = !arguments.migrate && arguments.migration.is_empty();
    }
    confirmation::ask_about_restarts(&arguments.migration, arguments.dry_run)?;
    let client = Client::for_migration(&arguments.client);
    let mut response: DeployResponse = client.post("/programs", &scripts, None)?;
    let restart = arguments.migration.restart;
    let code = if wanted {
        migration_report::exit_code(&response.migrated, restart)
    } else {
        ExitCode::SUCCESS
    };
    let code = outcome::exit_code(&response.outcome, code);
    if arguments.client.output == Output::Json {
        output::json(&response)?;
        return Ok(code);
    }
    for lint in response.programs.iter().flat_map(|program| &program.lints) {
        eprintln!("{}", lint.rendered);
    }
    if arguments.dry_run {
        for worker in &response.obsolete {
            eprintln!("{}", obsolete(worker, true));
        }
        migration_report::dry_run(&response.migrated, restart);
    } else {
        print_deployed(&client, &mut response, wanted)?;
    }
    outcome::print(&response.outcome, arguments.dry_run);
    Ok(code)
}

fn print_deployed(
    client: &Client,
    response: &mut DeployResponse,
    has_migrated: bool,
) -> anyhow::Result<()> {
    let rows = response.programs.iter().flat_map(|program| {
        program.workers.iter().map(|worker| {
            vec![
                worker.shown_name().to_owned(),
                worker.kind().into(),
                program.file.clone(),
                program.hash[..12].to_owned(),
            ]
        })
    });
    output::table(&["worker", "kind", "file", "program"], rows);
    for release in &response.outcome.releases {
        output::line(&format!(
            "{} is at release {}",
            release.project, release.number
        ));
    }
    migration_report::show(&response.migrated);
    response.moving.iter().for_each(print_moving);
    super::suspended::print_leftovers(client, response);
    if has_migrated {
        // The migration report already lists the instances that keep the old program.
        response.older.clear();
    }
    crate::commands::services::show(&response.services);
    omit_unknown_services(response);
    for remark in remarks(client, response)? {
        eprintln!("{remark}");
    }
    Ok(())
}

fn print_moving(moving: &api::MovingView) {
    output::line(&format!(
        "{} instances of {} run the new code from their next method on; `troupe jobs {}` waits until the idle ones \
         have moved too",
        moving.instances, moving.name, moving.job
    ));
}

/// Removes a service from `response.unserved` if the node could not determine whether the service is connected.
fn omit_unknown_services(response: &mut DeployResponse) {
    let unknown = response.services.iter();
    let unknown = unknown.filter(|service| service.served.is_none());
    let unknown: Vec<&str> = unknown.map(|service| service.name.as_str()).collect();
    let unserved = &mut response.unserved;
    unserved.retain(|name| !unknown.contains(&name.as_str()));
}

/// Reads scripts and their imports into a deploy request.
pub(in crate::commands) fn read(
    files: &[PathBuf],
    project: &ProjectArguments,
) -> anyhow::Result<DeployRequest> {
    let (directory, entries) = ScriptRoot::select(files, project)?;
    let gathered = directory.gather(&directory.programs(&entries));
    directory.variables.report(false);
    match gathered {
        Ok(scripts) => {
            directory.variables.refuse_ignored(&scripts.files.texts)?;
            Ok(request(scripts))
        }
        Err(rejected) => {
            super::check::print(&rejected);
            bail!("nothing was deployed because a script does not compile");
        }
    }
}

/// Collects the notes to print below the table.
fn remarks(client: &Client, response: &DeployResponse) -> anyhow::Result<Vec<String>> {
    let mut notes = Vec::new();
    notes.extend(
        response
            .programs
            .iter()
            .flat_map(|deployed| replaced_workers(deployed, response)),
    );
    notes.extend(response.older.iter().filter_map(|it| older(it, response)));
    let deployed = response
        .programs
        .iter()
        .flat_map(|deployed| &deployed.workers);
    notes.extend(deployed.filter_map(|worker| {
        let next = worker.next_run.as_ref()?;
        Some(format!(
            "the next run of {} is at {next}",
            worker.shown_name()
        ))
    }));
    notes.extend(
        response
            .obsolete
            .iter()
            .map(|worker| obsolete(worker, false)),
    );
    if !response.unserved.is_empty() {
        let served = client.get::<DeployedWorkerPage>("/programs")?;
        let served = served.workers.iter();
        let names: Vec<&str> = served.map(|served| served.worker.name.as_str()).collect();
        notes.push(unserved(&response.unserved, &names));
    }
    Ok(notes)
}

/// Describes a worker that its file or project no longer defines, as happens after renaming it.
pub(in crate::commands) fn obsolete(worker: &ObsoleteView, is_dry_run: bool) -> String {
    let ObsoleteView { name, file, .. } = worker;
    if worker.pruned {
        let action = if is_dry_run {
            "would undeploy"
        } else {
            "undeployed"
        };
        return format!(
            "{action} {name}, which the project no longer defines; its running instances continue"
        );
    }
    let trigger = worker
        .trigger
        .as_ref()
        .map(|trigger| format!(", and its {trigger} keeps starting runs"));
    let prune = if worker.project.is_some() {
        "`--prune` or "
    } else {
        ""
    };
    format!(
        "{file} no longer defines {name}, which remains deployed{}; remove it with {prune}`troupe undeploy {quoted_name}`",
        trigger.unwrap_or_default(),
        quoted_name = output::shell_word(name)
    )
}

/// Warns if a deployed worker replaces a same-named worker from another file, or lacks an option that it had before.
fn replaced_workers(deployed: &ProgramView, response: &DeployResponse) -> Vec<String> {
    let own = |name: &str| deployed.workers.iter().any(|worker| worker.name == name);
    let replaced = response.replaced.iter().filter(|before| own(&before.name));
    let mut notes = Vec::new();
    for before in replaced {
        let name = &before.name;
        let file = &before.file;
        if !is_same_file(file, &deployed.file) {
            notes.push(format!(
                "{name} from {file} was replaced by {name} from {}; unless it has only moved, rename one of them to keep both",
                deployed.file
            ));
        }
        for option in &before.lost {
            let consequence = match option.as_str() {
                "key" => ": messages to the bare name are no longer routed by key",
                "schedule" => ": no more scheduled runs will start",
                "subscribe" => ": it no longer receives messages from its bus subscriptions",
                _ => "",
            };
            notes.push(format!(
                "{name} no longer has the option `{option}`{consequence}"
            ));
        }
    }
    notes
}

/// Reports the running instances that stay on an older program.
fn older(older: &OutdatedInstancesView, response: &DeployResponse) -> Option<String> {
    let mut workers = response.programs.iter().flat_map(|it| &it.workers);
    let worker = workers.find(|it| it.name == older.name);
    let condition = match worker.map(api::WorkerView::kind) {
        // The migration report has said when it follows.
        Some("actor") => return None,
        // It moves by itself as soon as it has a reader.
        _ if worker.is_some_and(|it| it.reactive) => return None,
        Some("workflow") => ", except at an `upgrade()`",
        _ => "",
    };
    let name = &older.name;
    let file = &older.file;
    let count = older.instances;
    let more = if older.is_more { "at least " } else { "" };
    let (instances, stay) = match count {
        1 => ("instance", "stays"),
        _ => ("instances", "stay"),
    };
    Some(format!(
        "{more}{count} running {instances} of {name} {stay} on the older program {} from {file}{condition}; pass --migrate to \
         upgrade running instances",
        &older.program[..12.min(older.program.len())]
    ))
}

/// Formats a warning about message recipients that match no worker or service, with suggestions for likely typos.
pub(in crate::commands) fn unserved(names: &[String], served: &[&str]) -> String {
    let shown = names
        .iter()
        .map(|name| match vm::closest(name, served.iter().copied()) {
            Some(guess) => format!("{name} (did you mean {guess}?)"),
            None => name.clone(),
        });
    let shown: Vec<String> = shown.collect();
    format!("no worker or service yet for: {}", shown.join(", "))
}

fn request(scripts: Scripts) -> DeployRequest {
    let Scripts {
        entries, mut files, ..
    } = scripts;
    let file = |(name, source)| SourceFile { name, source };
    let link = |((from, name), directory)| PackageLink {
        from,
        name,
        directory,
    };
    let first = entries
        .into_iter()
        .filter_map(|entry| files.texts.remove_entry(&entry));
    let first: Vec<SourceFile> = first.map(file).collect();
    DeployRequest {
        files: first,
        modules: files.texts.into_iter().map(file).collect(),
        packages: files.packages.into_iter().map(link).collect(),
        environment: files.environment,
        variables: files.variables,
        ..DeployRequest::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use api::{ReplacedView, WorkerView};

    fn response(file: &str, before: &str, lost: &[&str]) -> DeployResponse {
        let worker = WorkerView {
            present_name: None,
            name: "Cart".to_owned(),
            daemon: false,
            keyed: false,
            reactive: false,
            next_run: None,
            model: None,
            survives_cancel: false,
            stored: api::StoredFields::default(),
            is_class: false,
        };
        let deployed = ProgramView {
            hash: "1".repeat(64),
            file: file.to_owned(),
            modules: Vec::new(),
            workers: vec![worker],
            lints: Vec::new(),
        };
        let replaced = ReplacedView {
            name: "Cart".to_owned(),
            file: before.to_owned(),
            project: None,
            program: "0".repeat(64),
            lost: lost.iter().map(|option| (*option).to_owned()).collect(),
        };
        DeployResponse {
            programs: vec![deployed],
            unserved: Vec::new(),
            services: Vec::new(),
            replaced: vec![replaced],
            older: Vec::new(),
            moving: Vec::new(),
            obsolete: Vec::new(),
            migrated: Vec::new(),
            outcome: api::DeployOutcome::default(),
        }
    }

    fn notes(file: &str, before: &str, lost: &[&str]) -> String {
        let response = response(file, before, lost);
        replaced_workers(&response.programs[0], &response).join("\n")
    }

    #[test]
    fn warns_when_another_file_replaces_a_worker() {
        let both = notes("offers.js", "baskets.js", &["key"]);
        assert!(
            both.contains("Cart from baskets.js was replaced by Cart from offers.js"),
            "{both}"
        );
        assert!(both.contains("`key`"), "{both}");
        assert_eq!(notes("shop/cart.js", "cart.js", &[]), "");
        assert_ne!(notes("shop/cart.js", "art.js", &[]), "");
    }
}
