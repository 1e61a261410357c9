//! `troupe erase`: permanently removes an instance and its data.

use api::{Erasure, Problem};

use crate::arguments::{EraseArguments, Output};
use crate::client::{Client, instance_path};
use crate::output;

pub(in crate::commands) fn run(arguments: &EraseArguments) -> anyhow::Result<()> {
    let EraseArguments { target, force } = arguments;
    let path = format!("{}/erase?force={force}", instance_path(&target.instance));
    let erased = Client::for_migration(&target.client).post(&path, &(), None);
    let erased: Erasure = erased.map_err(|mut error| {
        if let Some(problem) = error
            .downcast_mut::<Problem>()
            .filter(|problem| problem.code == cluster::codes::RUNNING)
        {
            problem.hint = Some(format!(
                "pass --force to kill it; `troupe cancel {}` first undoes its open sagas",
                output::shell_word(&target.instance)
            ));
        }
        error
    })?;
    if target.client.output == Output::Json {
        return output::json(&erased);
    }
    let count = |number: u64, noun| output::count(number as usize, noun);
    output::line(&format!(
        "{} {}: {}, {}, {}",
        if erased.killed {
            "killed and erased"
        } else {
            "erased"
        },
        erased.instance,
        count(erased.steps, "history step"),
        count(erased.outputs, "output value"),
        count(erased.dead_letters, "dead letter"),
    ));
    Ok(())
}
