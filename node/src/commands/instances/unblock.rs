//! `troupe unblock`: ends a deadlock.

use api::{EndedWait, UnblockRequest, UnblockView};

use crate::arguments::{ClientArguments, InstanceArguments, Output};
use crate::client::{Client, instance};
use crate::output::{self, shell_word};

pub(in crate::commands) fn run(arguments: &InstanceArguments) -> anyhow::Result<()> {
    let (name, key) = instance(&arguments.instance);
    let request = UnblockRequest {
        name: name.to_owned(),
        key: key.unwrap_or("default").to_owned(),
    };
    let view: UnblockView = Client::new(&arguments.client).post("/unblock", &request, None)?;
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    for EndedWait {
        instance,
        action,
        target,
    } in &view.ended
    {
        let detail = match action.as_str() {
            "refused" => format!("a call of {instance}, which {target} has not run"),
            "cancelled" => format!("{instance}, which was waiting for a slot"),
            _ => format!("a call of {instance}, which {target} may still complete"),
        };
        output::line(&format!("{action:<10}{detail}"));
    }
    Ok(())
}

/// Returns the advice that names the command for an instance.
pub(super) fn hint(client: &ClientArguments, name: &str, key: &str) -> String {
    let mut command = format!("troupe unblock {}", shell_word(&format!("{name}/{key}")));
    if client.namespace != "default" {
        command.push_str(&format!(" --namespace {}", shell_word(&client.namespace)));
    }
    format!("end the deadlock with `{command}`")
}
