//! Implements the commands. Those that act on a cluster use its HTTP API; the others run locally.

use std::process::ExitCode;

use tokio::signal::unix::{SignalKind, signal as on_signal};

use crate::arguments::{Arguments, Command};
use crate::output;
use instances::all_instances;

mod cluster;
mod confirmation;
mod deploys;
mod history;
mod instances;
mod json;
mod local;
mod resume;
mod services;

/// Runs a command. The exit code is 0 on success, 1 on failure and 2 for invalid usage.
pub fn run(arguments: &Arguments) -> ExitCode {
    let result = dispatch(&arguments.command);
    let is_read = server::telemetry::flush_logs();
    match result {
        Ok(code) => code,
        Err(error) => {
            // A write to a stalled reader would keep a failed node from exiting, and so from being restarted.
            if is_read {
                output::error(&error);
            }
            ExitCode::FAILURE
        }
    }
}

fn dispatch(command: &Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Check(arguments) => return deploys::check::run(arguments),
        Command::Run(arguments) => return local::run::run(arguments),
        Command::Test(arguments) => return local::test::run(arguments),
        Command::New(arguments) => local::new::run(arguments)?,
        Command::Dev(arguments) => local::dev::run(arguments)?,
        Command::Demo(arguments) => local::demo::run(arguments)?,
        Command::Node(arguments) => cluster::node::run(arguments)?,
        Command::Deploy(arguments) => return deploys::deploy::run(arguments),
        Command::Undeploy(arguments) => deploys::undeploy::run(arguments)?,
        Command::Rollback(arguments) => return deploys::rollback::run(arguments),
        Command::Releases(arguments) => deploys::releases::run(arguments)?,
        Command::Versions(arguments) => deploys::versions::run(arguments)?,
        Command::Migrate(arguments) => return deploys::jobs::migrate(arguments),
        Command::Batch(arguments) => return deploys::jobs::batch(arguments),
        Command::Jobs(arguments) => return deploys::jobs::run(arguments),
        Command::Runs(arguments) => history::runs::runs(arguments)?,
        Command::Mailbox(arguments) => history::runs::mailbox(arguments)?,
        Command::Openapi => output::json(&server::http::specification())?,
        Command::Services(arguments) => services::run(arguments)?,
        Command::Schedules(arguments) => deploys::schedules::run(arguments)?,
        Command::Start(arguments) => instances::start::run(arguments)?,
        Command::Send(arguments) => instances::send::run(arguments)?,
        Command::Call(arguments) => instances::call::run(arguments)?,
        Command::Message(arguments) => instances::message::run(arguments)?,
        Command::Kill(arguments) => instances::kill::run(arguments)?,
        Command::Cancel(arguments) if arguments.all => all_instances::cancel(arguments)?,
        Command::Cancel(arguments) => instances::cancel::run(arguments)?,
        Command::Pause(target) if target.all => all_instances::pause(&target.instance)?,
        Command::Pause(target) => instances::pause::run(&target.instance)?,
        Command::Resume(arguments) => return resume::run(arguments),
        Command::Quota(command) => cluster::quota::run(command)?,
        Command::Limit(command) => services::limit::run(command)?,
        Command::Restart(arguments) => instances::restart::run(arguments)?,
        Command::Unblock(arguments) => instances::unblock::run(arguments)?,
        Command::Erase(arguments) => instances::erase::run(arguments)?,
        Command::Calls(command) => services::calls::run(command)?,
        Command::Doctor(arguments) => return cluster::doctor::run(arguments),
        Command::List(arguments) => instances::list::run(arguments)?,
        Command::Problems(arguments) => instances::list::overview::problems(arguments)?,
        Command::Activity(arguments) => instances::list::overview::activity(arguments)?,
        Command::Get(arguments) => instances::get::run(arguments)?,
        Command::Result(arguments) => instances::result::run(arguments)?,
        Command::Logs(arguments) => history::logs::run(arguments)?,
        Command::History(arguments) => history::run(arguments)?,
        Command::Outbox(arguments) => instances::outbox::run(arguments)?,
        Command::Replay(arguments) => history::replay::run(arguments)?,
        Command::Verify(arguments) => return history::verify::run(arguments),
        Command::Debug(arguments) => history::debug::run(arguments)?,
        Command::Fork(arguments) => history::fork::run(arguments)?,
        Command::Query(arguments) => history::query::run(arguments)?,
        Command::Rows(arguments) => history::query::rows(arguments)?,
        Command::Record(arguments) => history::record::run(arguments)?,
        Command::Trace(arguments) => history::trace::run(arguments)?,
        Command::Watch(arguments) => instances::watch::run(arguments)?,
        Command::Cluster(command) => cluster::run(command)?,
        Command::Secrets(command) => cluster::secrets::run(command)?,
        Command::Whoami(arguments) => cluster::whoami::run(arguments)?,
        Command::DeadLetters(command) => instances::dead_letters::run(command)?,
        Command::Backup(arguments) => cluster::backup::run(arguments)?,
        Command::Restore(arguments) => cluster::backup::restore::run(arguments)?,
        Command::Bench(arguments) => local::bench::run(arguments)?,
        Command::Types { testing } => local::types::run(*testing),
        Command::Completions { shell } => local::completions::run(*shell),
        Command::ManPages { folder: directory } => local::man_pages::run(directory)?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Creates the async runtime for commands that need one.
fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    Ok(tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?)
}

/// Returns a future that waits for `SIGINT` or `SIGTERM`. Must be called within a runtime.
///
/// The handlers are installed at once, because a signal that arrived before the first poll would kill the process.
fn signal() -> impl Future<Output = anyhow::Result<()>> {
    let interrupt = on_signal(SignalKind::interrupt());
    let terminate = on_signal(SignalKind::terminate());
    async move {
        let (mut interrupt, mut terminate) = (interrupt?, terminate?);
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
        Ok(())
    }
}
