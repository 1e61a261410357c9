//! `troupe replay` with several instances or `--story`: prints the state that each instance had at the `--at` time.

use anyhow::ensure;
use api::{JsonText, MomentRequest, MomentView};

use super::SHOWN;
use crate::arguments::{Output, ReplayArguments};
use crate::client::Client;
use crate::commands::history::when::parse_when;
use crate::{output, timestamps};

pub(super) fn run(arguments: &ReplayArguments) -> anyhow::Result<()> {
    let single_instance_options = [
        arguments.from.is_some(),
        arguments.to.is_some(),
        arguments.show.is_some(),
        !arguments.with.is_empty(),
    ];
    ensure!(
        !single_instance_options.contains(&true),
        "--from, --to, --show and --with require a single instance; use --at with several"
    );
    let qualified = |name: &String| {
        if name.contains('/') {
            name.clone()
        } else {
            format!("{name}/default")
        }
    };
    let request = MomentRequest {
        instances: arguments.instances.iter().map(qualified).collect(),
        story: arguments.story.clone(),
        at: arguments.at.as_deref().map(parse_when).transpose()?,
    };
    let view: MomentView = Client::new(&arguments.client).post("/moments", &request, None)?;
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    let rows = view.instances.iter().map(|one| {
        let instance = output::fitting(&one.instance, SHOWN);
        let Some(last) = &one.last else {
            return vec![
                instance,
                String::new(),
                String::new(),
                "not started yet".to_owned(),
            ];
        };
        let state = match last.state.as_deref() {
            Some([state]) => state.to_string(),
            Some(states) => JsonText::list(states).to_string(),
            None => last.event.outcome.clone(),
        };
        let time = timestamps::iso(last.event.at_ms);
        vec![
            instance,
            last.event.step.to_string(),
            time,
            output::shortened(&state, 2 * SHOWN),
        ]
    });
    output::table(&["instance", "step", "time", "state"], rows);
    Ok(())
}
