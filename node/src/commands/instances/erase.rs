//! `troupe erase`: permanently removes an instance and its data.

use api::{Erasure, Problem};

use crate::arguments::{EraseArguments, Output};
use crate::client::{Client, instance_path};
use crate::commands::confirmation;
use crate::output;

pub(in crate::commands) fn run(arguments: &EraseArguments) -> anyhow::Result<()> {
    let target = &arguments.target;
    let route = instance_path(&target.instance);
    let mut path = format!("{route}/erase?force={}", arguments.force);
    // A node of an earlier release rejects these parameters, so they are sent only if they are set.
    for (parameter, is_set) in [
        ("&copies=true", arguments.copies),
        ("&history_only=true", arguments.history_only),
        ("&dry_run=true", arguments.dry_run),
    ] {
        if is_set {
            path.push_str(parameter);
        }
    }
    let client = Client::for_migration(&target.client);
    if arguments.copies && !arguments.dry_run && !arguments.yes {
        confirm_copies(&client.post(&format!("{path}&dry_run=true"), &(), None)?)?;
    }
    let erased = client.post(&path, &(), None);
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
    output::line(&summary(arguments, &erased));
    print_copies(arguments, &erased);
    Ok(())
}

fn confirm_copies(preview: &Erasure) -> anyhow::Result<()> {
    if preview.children.is_empty() && preview.recipients.is_empty() {
        return Ok(());
    }
    let consequence = format!(
        "this also erases {}, and the whole history of {}",
        output::count(preview.children.len(), "descendant"),
        output::count(preview.recipients.len(), "recipient")
    );
    confirmation::ask(&consequence, "--dry-run lists them")
}

fn summary(arguments: &EraseArguments, erased: &Erasure) -> String {
    let count = |number: u64, noun| output::count(number as usize, noun);
    let (instance, steps) = (&erased.instance, count(erased.steps, "history step"));
    if arguments.dry_run {
        return format!("nothing of {instance} was erased");
    }
    if arguments.history_only {
        return format!("erased the history of {instance}: {steps}");
    }
    format!(
        "{} {instance}: {steps}, {}, {}",
        if erased.killed {
            "killed and erased"
        } else {
            "erased"
        },
        count(erased.outputs, "output value"),
        count(erased.dead_letters, "dead letter"),
    )
}

fn print_copies(arguments: &EraseArguments, erased: &Erasure) {
    let (children, recipients) = if arguments.dry_run {
        ("its children:", "its recipients:")
    } else if arguments.copies {
        (
            "erased its children:",
            "erased the history of its recipients, whose state may still have its data:",
        )
    } else {
        (
            "its children remain; erase each with `troupe erase`:",
            "its recipients have its messages; erase them with `troupe erase --history-only`:",
        )
    };
    for (heading, instances) in [
        (children, &erased.children),
        (recipients, &erased.recipients),
    ] {
        if !instances.is_empty() {
            output::line(heading);
        }
        for instance in instances {
            output::line(&format!("  {instance}"));
        }
    }
    if erased.partial {
        output::line(
            "it may have further children and recipients, which its remaining history does not name or you may not see",
        );
    }
}
