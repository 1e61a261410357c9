//! `troupe calls`: lists the calls of a run, or retries, answers or fails a pending one.

pub(in crate::commands) mod listing;
pub(in crate::commands) mod records;

use anyhow::bail;
use api::{FailCallRequest, InstanceView};

use crate::arguments::{CallsCommand, Output, ResolveCommand};
use crate::client::{Client, instance_path, segment};
use crate::output;

pub(in crate::commands) fn run(command: &CallsCommand) -> anyhow::Result<()> {
    match command {
        CallsCommand::List(arguments) => records::list(arguments),
        CallsCommand::Resolve(command) => resolve(command),
    }
}

fn resolve(command: &ResolveCommand) -> anyhow::Result<()> {
    let (ResolveCommand::Retry(which)
    | ResolveCommand::Answer { which, .. }
    | ResolveCommand::Fail { which, .. }) = command;
    let client = Client::new(&which.instance.client);
    let instance = &which.instance.instance;
    let id = match &which.call {
        Some(id) => id.clone(),
        None => only_call(&client, instance)?,
    };
    let path = |order| format!("{}/calls/{}/{order}", instance_path(instance), segment(&id));
    let (done, view): (_, InstanceView) = match command {
        ResolveCommand::Retry(_) => ("retried", client.post(&path("retry"), &(), None)?),
        ResolveCommand::Answer { reply, .. } => {
            let reply = crate::commands::json::argument("the reply", reply)?;
            ("answered", client.post(&path("answer"), &reply, None)?)
        }
        ResolveCommand::Fail { message, .. } => {
            let message = message.clone();
            let request = FailCallRequest { message };
            ("failed", client.post(&path("fail"), &request, None)?)
        }
    };
    if which.instance.client.output == Output::Json {
        return output::json(&view);
    }
    output::line(&format!(
        "{done:<10}call {id} of {}/{}",
        view.name, view.key
    ));
    output::line(&format!("status    {}", view.status));
    Ok(())
}

fn only_call(client: &Client, instance: &str) -> anyhow::Result<String> {
    let view: InstanceView = client.get(&instance_path(instance))?;
    match view.calls.as_slice() {
        [call] => Ok(call.id.clone()),
        [] => bail!("{instance} has no pending service call"),
        calls => bail!(
            "{instance} has {} pending calls\nhint: choose one with `--call ID`; `troupe get {quoted_instance}` shows \
             the ids",
            calls.len(),
            quoted_instance = output::shell_word(instance)
        ),
    }
}
