//! `troupe dev`: runs one node and the project's processes, and reloads scripts and processes when they change.
//!
//! If a script does not compile, the previous version keeps running.

mod bus;
mod fingerprints;
mod process;
mod script_watcher;
mod secrets;
mod supervisor;
mod workspace;

use std::path::PathBuf;
use std::time::Duration;

use api::MigratedView;
use server::composition::Node;
use server::config::Config;
use server::deployment::{Deployed, Scripts};
use server::gateway::GatewayError;
use server::schedules;
use server::telemetry::{self, LogFormat};
use server::test_clock::TestClockMode;
use tokio::sync::mpsc;
use transport::Namespace;

use crate::arguments::ProjectArguments;
use crate::arguments::{DevArguments, DevClock, Output};
use crate::output;
use crate::sources::{
    ScriptRoot, default_env_file, manifest_of, project_entries, project_of, with_default_env_file,
};
use crate::variables::Variables;
use compiler::modules::Project;
use script_watcher::ScriptWatcher;
use supervisor::Supervisor;

/// The debounce time for file changes. Editors write a file in several steps.
const DEBOUNCE: Duration = Duration::from_millis(80);

/// Runs the node until it is interrupted, and prints the console output and errors of workers.
pub(in crate::commands) fn run(arguments: &DevArguments) -> anyhow::Result<()> {
    telemetry::start_logs(LogFormat::Text, Some("warn,openraft=off,async_nats=off"));
    if arguments.output == Output::Json {
        output::reserve_stdout();
    }
    let config = config(arguments)?;
    crate::commands::runtime()?.block_on(async {
        let node = Node::start(&config, bus::connect(&config).await?).await?;
        // Listen from here on, so that a signal during any deploy stops the node cleanly.
        let mut signal = std::pin::pin!(crate::commands::signal());
        output::line(&format!(
            "serving {}, data under {}",
            node.url,
            config.data.display()
        ));
        output::line(&format!("console at {}/console", node.url));
        let (changed, mut changes) = mpsc::unbounded_channel();
        let mut watched = ScriptWatcher::new(changed)?;
        let reports = super::live_logs::follow(&node.components.gateway);
        let mut declared = secrets::DeclaredSecrets::default();
        let mut before = deploy(&node, arguments, &mut watched, &mut declared, None).await;
        node.release_requests();
        let supervisor = manifest_for_processes(arguments)
            .map(|manifest| Supervisor::start(manifest, &arguments.project, &node.url));
        loop {
            tokio::select! {
                signal = &mut signal => {
                    signal?;
                    break;
                }
                Some(()) = changes.recv() => {}
                () = watched.import_appears() => {}
            }
            tokio::time::sleep(DEBOUNCE).await;
            while changes.try_recv().is_ok() {}
            before = deploy(&node, arguments, &mut watched, &mut declared, before).await;
        }
        drop(reports);
        output::line("stopping");
        // Services finish their requests, for which they need the node.
        tokio::task::block_in_place(|| drop(supervisor));
        node.stop().await;
        Ok(())
    })
}

fn config(arguments: &DevArguments) -> anyhow::Result<Config> {
    let config = Config {
        cluster: arguments.cluster.clone(),
        bus: arguments.bus.clone(),
        data: arguments.data.clone(),
        http: arguments.http.clone(),
        groups: arguments.groups,
        split_after: arguments.split_after.clone(),
        open: arguments.open,
        plain_http: arguments.plain_http,
        secrets: arguments.secrets.clone(),
        otlp: arguments.otlp.clone(),
        spans: arguments.spans,
        console_logs: arguments.console_logs.unwrap_or_default(),
        trace_url: arguments.trace_url.clone(),
        http_allow: arguments.http_allow.clone(),
        public_url: arguments.public_url.clone(),
        test_clock: match arguments.clock {
            DevClock::Real => None,
            DevClock::Skipping => Some(TestClockMode::Skipping),
            DevClock::Manual => Some(TestClockMode::Manual),
        },
        // Check the host name even with `--open`, to prevent DNS rebinding.
        http_hosts: vec!["localhost".to_owned()],
        holds_requests: true,
        shutdown_grace_seconds: 0,
        // A project can rest for years.
        downtime_max_days: u32::MAX,
        ..Config::default()
    }
    .normalized()?;
    Ok(config)
}

/// Returns the manifest whose processes to run. A program that drives the node, such as a test, runs its own.
fn manifest_for_processes(arguments: &DevArguments) -> Option<PathBuf> {
    let is_wanted =
        arguments.files.is_empty() && !arguments.no_processes && arguments.output != Output::Json;
    manifest_of(".").filter(|_| is_wanted)
}

/// Deploys the files, unless their contents still equal `before`. Returns the contents, for the next comparison.
async fn deploy(
    node: &Node,
    arguments: &DevArguments,
    watched: &mut ScriptWatcher,
    declared: &mut secrets::DeclaredSecrets,
    before: Option<Scripts>,
) -> Option<Scripts> {
    let files = &arguments.files;
    watched.set_missing(std::collections::BTreeSet::new());
    watched.watch(manifest_of(".").as_slice());
    if files.is_empty() && project_entries().is_ok_and(|entries| entries.is_empty()) {
        // Scripts that the user deploys by hand need the secrets too.
        let project = manifest_of(".").and_then(|manifest| project_of(&manifest));
        match Variables::read(&with_env_file(arguments, watched)) {
            Ok(variables) => set_secrets(node, arguments, &variables, declared, project),
            Err(error) => output::error(&error),
        }
        announce(node, Some(&[]));
        return None;
    }
    let (directory, entries) = match ScriptRoot::select(files, &with_env_file(arguments, watched)) {
        Ok(found) => found,
        Err(error) => {
            // Keep watching, because a file is briefly missing while an editor replaces it.
            watched.watch(files);
            output::error(&error);
            announce(node, None);
            return None;
        }
    };
    let project = entries
        .first()
        .and_then(|entry| Project::of(entry, &directory).ok()?);
    let runs_services = manifest_for_processes(arguments).is_some()
        && project.as_ref().is_some_and(|it| !it.processes.is_empty());
    set_secrets(node, arguments, &directory.variables, declared, project);
    let gathered = directory.gather(&directory.programs(&entries));
    if runs_services {
        directory.variables.give_rest_to_processes();
    }
    directory.variables.report(false);
    // This is not a whole project, so that scripts which the user has deployed by hand stay.
    let gathered = gathered.map(|scripts| Scripts {
        prunes: files.is_empty(),
        ..scripts
    });
    let names = match &gathered {
        Ok(scripts) => Vec::from_iter(scripts.files.texts.keys()),
        Err(rejected) => Vec::from_iter(rejected.sources.iter().map(|source| &source.name)),
    };
    watched.watch(&Vec::from_iter(
        names.iter().map(|name| directory.path(name)),
    ));
    watched.watch(files);
    match gathered {
        Ok(scripts) if before.as_ref() == Some(&scripts) => before,
        Ok(scripts) => {
            install(node, &scripts, before.is_some(), runs_services).await;
            Some(scripts)
        }
        Err(rejected) => {
            watched.set_missing(directory.take_missing());
            crate::commands::deploys::check::print(&rejected);
            output::line("not deployed; any previous version keeps running");
            announce(node, None);
            None
        }
    }
}

/// Gives the node the values of the secrets, and warns of those that have none.
fn set_secrets(
    node: &Node,
    arguments: &DevArguments,
    variables: &Variables,
    declared: &mut secrets::DeclaredSecrets,
    project: Option<Project>,
) {
    if let Some(project) = project {
        declared.add(&project);
    }
    let secrets = declared.values(variables);
    if arguments.secrets.is_none() {
        declared.warn_of_missing(&secrets);
    }
    node.egress.set_development_secrets(secrets);
}

fn with_env_file(arguments: &DevArguments, watched: &mut ScriptWatcher) -> ProjectArguments {
    watched.watch(&[arguments
        .project
        .env_file
        .clone()
        .unwrap_or_else(default_env_file)]);
    with_default_env_file(&arguments.project)
}

async fn install(node: &Node, scripts: &Scripts, is_redeploy: bool, runs_services: bool) {
    let namespace = Namespace::default();
    let deployment = &node.components.deployment;
    match deployment.deploy(&namespace, scripts, is_redeploy).await {
        Ok(deployed) => {
            for worker in deployed.obsolete.iter().filter(|worker| worker.pruned) {
                output::lines(&crate::commands::deploys::deploy::obsolete(worker, false));
            }
            deployed.notes.iter().for_each(|note| output::lines(note));
            let migrated: Vec<MigratedView> =
                deployed.migrations.into_iter().map(Into::into).collect();
            let warnings = deployed.warnings;
            let deployed = deployed.programs;
            deployed.iter().for_each(print_lints);
            let workers = deployed.iter().flat_map(|each| each.program.workers());
            let mut names: Vec<&str> = workers.map(vm::WorkerDefinition::present_name).collect();
            // A program also contains the workers that it imports.
            let mut seen = std::collections::BTreeSet::new();
            names.retain(|name| seen.insert(*name));
            let served = node.components.gateway.names(&namespace);
            let system = node.components.gateway.system();
            let served = Vec::from_iter(
                served
                    .iter()
                    .map(|it| system.present_name(&namespace, &it.0)),
            );
            if let Some(left) = left(&served, &names) {
                output::lines(&left);
            }
            output::line(&format!("deployed {}", names.join(", ")));
            crate::commands::deploys::migration_report::show(&migrated);
            for warning in warnings {
                eprintln!("warning: {warning}");
            }
            let calendar = schedules::Calendar::of(&node.components.gateway);
            for line in calendar.next_runs(deployed.iter().map(|each| &each.program)) {
                output::lines(&line);
            }
            for (_, name) in system
                .webhooks
                .keys()
                .filter(|(within, _)| *within == namespace)
            {
                output::line(&format!("webhook at {}/v1/webhooks/{name}", node.url));
            }
            let unserved = unserved(node, &namespace, &deployed).await;
            // The project's own services may still be starting.
            if !unserved.is_empty() && !runs_services {
                output::lines(&crate::commands::deploys::deploy::unserved(
                    &unserved, &served,
                ));
            }
            return announce(node, Some(&names));
        }
        Err(GatewayError::Script(diagnostics)) => {
            for diagnostic in diagnostics {
                eprintln!("{}\n", server::known_secrets::redact(&diagnostic));
            }
            output::line("not deployed; any previous version keeps running");
        }
        Err(error) => output::error(&anyhow::Error::new(error.problem())),
    }
    announce(node, None);
}

fn print_lints(deployed: &server::deployment::Deployed) {
    for lint in &deployed.lints {
        let rendered = lint.render(&deployed.sources, output::colours());
        output::styled_note(&format!("{rendered}\n"));
    }
}

/// With `--output json`, reports the deployed workers, or that the deploy failed.
fn announce(node: &Node, workers: Option<&[&str]>) {
    let url = &node.url;
    output::event(&match workers {
        Some(workers) => serde_json::json!({ "event": "ready", "url": url, "workers": workers }),
        None => serde_json::json!({ "event": "failed", "url": url }),
    });
}

/// Warns of deployed workers that the files no longer define. They would get messages meant for a same-named service.
fn left(served: &[&str], deployed: &[&str]) -> Option<String> {
    let is_left = |name: &&str| !deployed.contains(name);
    let left: Vec<&str> = served.iter().copied().filter(is_left).collect();
    let first = left.first()?;
    Some(format!(
        "still deployed from an earlier version: {}; remove with `troupe undeploy {quoted_first}`",
        left.join(", "),
        quoted_first = output::shell_word(first)
    ))
}

/// Returns the recipient names used by the scripts that match neither a deployed worker nor a connected service.
async fn unserved(node: &Node, namespace: &Namespace, deployed: &[Deployed]) -> Vec<String> {
    let named = node.components.deployment.unserved(namespace, deployed);
    let mut services = node.components.gateway.listening(namespace, named).await;
    services.retain(|service| service.served == Some(false));
    services.into_iter().map(|service| service.name).collect()
}
