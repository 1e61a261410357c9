//! Prints the states of several instances at one point in time.

use anyhow::ensure;
use api::{JsonText, MomentRequest, MomentView};

use super::SHOWN;
use crate::arguments::{Output, ReplayArguments};
use crate::client::Client;
use crate::commands::past::moment::meant;
use crate::{calendar, output};

pub(super) fn run(arguments: &ReplayArguments) -> anyhow::Result<()> {
    let of_one = [
        arguments.from.is_some(),
        arguments.to.is_some(),
        arguments.show.is_some(),
        !arguments.with.is_empty(),
    ];
    ensure!(
        !of_one.contains(&true),
        "--from, --to, --show and --with require a single instance; use --at with several"
    );
    let whole = |name: &String| match name.contains('/') {
        true => name.clone(),
        false => format!("{name}/default"),
    };
    let request = MomentRequest {
        instances: arguments.instances.iter().map(whole).collect(),
        story: arguments.story.clone(),
        at: arguments.at.as_deref().map(meant).transpose()?,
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
        let time = calendar::iso(last.event.at_ms);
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
