//! Implements the commands. Those that act on a cluster use its HTTP API; the others run locally.

use std::process::ExitCode;

use tokio::signal::unix::{SignalKind, signal as on_signal};

use crate::arguments::{Arguments, Command};
use crate::output;
use isolation::{all_instances, quota};

mod backup;
mod bench;
mod call;
mod calls;
mod cancel;
mod check;
mod cluster;
mod completions;
mod dead_letters;
mod demo;
mod deploy;
mod dev;
mod doctor;
mod erase;
mod get;
mod history;
mod isolation;
mod jobs;
mod json;
mod kill;
mod list;
mod live_logs;
mod logs;
mod man_pages;
mod new;
mod node;
mod outbox;
mod past;
mod pause;
mod remedies;
mod restart;
mod result;
mod rollback;
mod run;
mod schedules;
mod secrets;
mod send;
mod services;
mod start;
mod test;
mod trace;
mod types;
mod undeploy;
mod waiting;
mod watch;
mod whoami;

/// Runs a command. The exit code is 0 on success, 1 on failure and 2 for invalid usage.
#[must_use]
pub fn run(arguments: &Arguments) -> ExitCode {
    match dispatch(&arguments.command) {
        Ok(code) => code,
        Err(error) => {
            output::error(&error);
            ExitCode::FAILURE
        }
    }
}

fn dispatch(command: &Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Check(arguments) => return check::run(arguments),
        Command::Run(arguments) => return run::run(arguments),
        Command::Test(arguments) => return test::run(arguments),
        Command::New(arguments) => new::run(arguments)?,
        Command::Dev(arguments) => dev::run(arguments)?,
        Command::Demo(arguments) => demo::run(arguments)?,
        Command::Node(arguments) => node::run(arguments)?,
        Command::Deploy(arguments) => return deploy::run(arguments),
        Command::Undeploy(arguments) => undeploy::run(arguments)?,
        Command::Rollback(arguments) => return rollback::run(arguments),
        Command::Versions(arguments) => deploy::versions::run(arguments)?,
        Command::Migrate(arguments) => return jobs::migrate(arguments),
        Command::Batch(arguments) => return jobs::batch(arguments),
        Command::Jobs(arguments) => return jobs::run(arguments),
        Command::Runs(arguments) => history::runs::runs(arguments)?,
        Command::Mailbox(arguments) => history::runs::mailbox(arguments)?,
        Command::Openapi => output::json(&server::http::specification())?,
        Command::Services(arguments) => services::run(arguments)?,
        Command::Schedules(arguments) => schedules::run(arguments)?,
        Command::Start(arguments) => start::run(arguments)?,
        Command::Send(arguments) => send::run(arguments)?,
        Command::Call(arguments) => call::run(arguments)?,
        Command::Kill(target) if target.all => all_instances::kill(&target.instance)?,
        Command::Kill(target) => kill::run(&target.instance)?,
        Command::Cancel(arguments) if arguments.all => all_instances::cancel(arguments)?,
        Command::Cancel(arguments) => cancel::run(arguments)?,
        Command::Pause(target) if target.all => all_instances::pause(&target.instance)?,
        Command::Pause(target) => pause::run(&target.instance)?,
        Command::Resume(target) if target.all => all_instances::resume(&target.instance)?,
        Command::Resume(target) => pause::resume(&target.instance)?,
        Command::Quota(command) => quota::run(command)?,
        Command::Restart(arguments) => restart::run(arguments)?,
        Command::Erase(arguments) => erase::run(arguments)?,
        Command::Calls(command) => calls::run(command)?,
        Command::Doctor(arguments) => return doctor::run(arguments),
        Command::List(arguments) => list::run(arguments)?,
        Command::Problems(arguments) => list::overview::problems(arguments)?,
        Command::Activity(arguments) => list::overview::activity(arguments)?,
        Command::Get(arguments) => get::run(arguments)?,
        Command::Result(arguments) => result::run(arguments)?,
        Command::Logs(arguments) => logs::run(arguments)?,
        Command::History(arguments) => history::run(arguments)?,
        Command::Outbox(arguments) => outbox::run(arguments)?,
        Command::Replay(arguments) => past::replay::run(arguments)?,
        Command::Verify(arguments) => return past::verify::run(arguments),
        Command::Debug(arguments) => past::debug::run(arguments)?,
        Command::Fork(arguments) => past::fork::run(arguments)?,
        Command::Query(arguments) => past::query::run(arguments)?,
        Command::Record(arguments) => past::record::run(arguments)?,
        Command::Trace(arguments) => trace::run(arguments)?,
        Command::Watch(arguments) => watch::run(arguments)?,
        Command::Cluster(command) => cluster::run(command)?,
        Command::Secrets(command) => secrets::run(command)?,
        Command::Whoami(arguments) => whoami::run(arguments)?,
        Command::DeadLetters(command) => dead_letters::run(command)?,
        Command::Backup(arguments) => backup::run(arguments)?,
        Command::Restore(arguments) => backup::restore::run(arguments)?,
        Command::Bench(arguments) => bench::run(arguments)?,
        Command::Types { testing } => types::run(*testing),
        Command::Completions { shell } => completions::run(*shell),
        Command::ManPages { folder: directory } => man_pages::run(directory)?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Creates the async runtime for commands that need one.
fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    Ok(tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?)
}

/// Waits for `SIGINT` or `SIGTERM`.
async fn signal() -> anyhow::Result<()> {
    let (mut interrupt, mut terminate) = (
        on_signal(SignalKind::interrupt())?,
        on_signal(SignalKind::terminate())?,
    );
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
    Ok(())
}
