//! `troupe whoami`: prints the identity and permissions of this client.

use api::IdentityView;

use crate::arguments::{ClientArguments, Output};
use crate::client::Client;
use crate::output;

pub(in crate::commands) fn run(arguments: &ClientArguments) -> anyhow::Result<()> {
    let view: IdentityView = Client::new(arguments).get("/whoami")?;
    if arguments.output == Output::Json {
        return output::json(&view);
    }
    match &view.name {
        Some(name) => {
            let subject = view.subject.map(|subject| format!(" (subject {subject})"));
            let (subject, may) = (subject.unwrap_or_default(), view.may.join(", "));
            output::line(&format!("{name}{subject} may: {may}"));
        }
        None => output::line(
            "the cluster does not authenticate clients; every client has full permissions",
        ),
    }
    Ok(())
}
