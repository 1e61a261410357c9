//! `troupe record`: generates a regression test from the history of instances.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use api::{JsonText, Problem, RecordRequest};

use super::when::parse_when;
use crate::arguments::ProjectArguments;
use crate::arguments::{Output, RecordArguments};
use crate::client::{Client, instance, instance_path};
use crate::output;
use crate::testing::{self, FileOutcome, Settings};

/// The time limit for the trial run of the new test.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Writes the test and its recording, and runs the test once.
pub(in crate::commands) fn run(arguments: &RecordArguments) -> anyhow::Result<()> {
    let name = name(arguments);
    let (test, story) = (
        with_suffix(&name, "test.js"),
        with_suffix(&name, "story.json"),
    );
    for file in [&test, &story] {
        if file.exists() && !arguments.force {
            let detail = format!("`{}` was not overwritten", file.display());
            let problem = Problem::new(409, "E-file-exists", "the file already exists", detail);
            let hint = "overwrite it with --force, or choose another name with --to NAME";
            return Err(anyhow::Error::new(problem.with_hint(hint)));
        }
    }
    let recording = fetch(arguments)?;
    check_range(&recording)?;
    write(&story, &format!("{recording}\n"))?;
    write(&test, &text(arguments, &name))?;
    for child in missing_children(&recording) {
        eprintln!(
            "warning: the child {child} was not recorded because its history has been pruned or you lack \
             permission to read it; its messages are replayed as inputs"
        );
    }
    let outcome = trial_run(&test, arguments.project.clone());
    match arguments.client.output {
        Output::Json => output::json(&serde_json::json!({
            "test": test,
            "story": story,
            "passes": outcome.as_ref().is_some_and(|outcome| !outcome.failed()),
        }))?,
        Output::Table => {
            output::line(&format!("{}  {}", test.display(), story.display()));
            print_outcome(&test, outcome.as_ref());
        }
    }
    Ok(())
}

fn fetch(arguments: &RecordArguments) -> anyhow::Result<JsonText> {
    let client = Client::new(&arguments.client);
    let when = |text: &Option<String>| text.as_deref().map(parse_when).transpose();
    let qualified = |text: &String| {
        let (name, key) = instance(text);
        format!("{name}/{}", key.unwrap_or("default"))
    };
    let mut request = RecordRequest {
        instances: arguments.instances.iter().map(qualified).collect(),
        story: arguments.story.clone(),
        from: when(&arguments.from)?,
        until: when(&arguments.until)?,
        hide: arguments.hide.clone(),
    };
    // For a single instance, use the instance's own route, which requires read permission for only that worker.
    let path = match (&arguments.instances[..], &arguments.story) {
        ([only], None) => {
            request.instances.clear();
            format!("{}/recording", instance_path(only))
        }
        _ => "/recordings".to_owned(),
    };
    client.post(&path, &request, None)
}

/// Rejects a recording whose test could not fail, and reports the instances whose first turns it lacks.
fn check_range(recording: &JsonText) -> anyhow::Result<()> {
    let Ok(recording) = sandbox::recording::read(recording.as_str()) else {
        return Ok(());
    };
    anyhow::ensure!(
        !recording.steps.is_empty(),
        "the range has no turns; see `troupe history` for --from and --until"
    );
    for step in recording
        .steps
        .iter()
        .filter(|it| it.input.in_progress().is_some())
    {
        eprintln!(
            "note: the recording of {} begins after step {}; a recording never spans a migration",
            step.of, step.step
        );
    }
    Ok(())
}

/// Returns the children that recorded instances spawned but that the recording lacks.
fn missing_children(recording: &JsonText) -> Vec<String> {
    let Ok(recording) = sandbox::recording::read(recording.as_str()) else {
        return Vec::new();
    };
    let is_recorded = |child: &str| recording.instances.iter().any(|one| one.instance == child);
    let sent = recording.steps.iter().flat_map(|step| &step.sent);
    let missing = sent.filter(|sent| sent.kind == "spawn" && !is_recorded(&sent.to));
    missing.map(|sent| sent.to.clone()).collect()
}

/// Returns the base name of the files, from `--to` or from the first instance.
fn name(arguments: &RecordArguments) -> PathBuf {
    if let Some(to) = &arguments.to {
        let text = to.to_string_lossy();
        let ends = [".test.js", ".story.json", ".js", ".json"];
        let short = ends.iter().find_map(|end| text.strip_suffix(end));
        return PathBuf::from(short.unwrap_or(&text));
    }
    let of = arguments.instances.first().or(arguments.story.as_ref());
    let characters = of.iter().flat_map(|of| of.chars());
    let characters = characters.map(|character| match character {
        character if character.is_alphanumeric() => character.to_ascii_lowercase(),
        _ => '-',
    });
    let name: String = characters.take(60).collect();
    PathBuf::from(name.trim_matches('-'))
}

fn with_suffix(name: &Path, end: &str) -> PathBuf {
    PathBuf::from(format!("{}.{end}", name.display()))
}

fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    if let Some(directory) = path.parent() {
        std::fs::create_dir_all(directory)
            .with_context(|| format!("cannot create the directory `{}`", directory.display()))?;
    }
    std::fs::write(path, text).with_context(|| format!("cannot write `{}`", path.display()))
}

/// Returns the source of the generated test.
fn text(arguments: &RecordArguments, name: &Path) -> String {
    let name = name.file_name().unwrap_or_default().to_string_lossy();
    let of = match &arguments.story {
        Some(story) => format!("replay of message {story} and its effects"),
        None => match &arguments.instances[..] {
            [only] => format!("replay of {only}"),
            [first, others @ ..] => format!("replay of {first} and {} others", others.len()),
            [] => String::new(),
        },
    };
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    format!(
        "import story from {};\n\ntest({}, async () => {{\n  const run = await play(story);\n  expect(run).toEndAsRecorded();\n}});\n",
        quoted(&format!("./{name}.story.json")),
        quoted(&of)
    )
}

/// Runs the new test against the scripts in its directory.
fn trial_run(test: &Path, project: ProjectArguments) -> Option<FileOutcome> {
    let mut settings = Settings::new(None, false, TIMEOUT);
    settings.project = project;
    let mut outcome = None;
    testing::run(&[test.to_path_buf()], &settings, |done| {
        outcome = Some(done);
    });
    outcome
}

fn print_outcome(test: &Path, outcome: Option<&FileOutcome>) {
    let Some(outcome) = outcome else { return };
    if !outcome.failed() {
        return output::line(&format!(
            "`troupe test {}` passes",
            output::shell_word(&test.to_string_lossy())
        ));
    }
    let failures = outcome
        .tests
        .iter()
        .filter_map(|test| test.failure.as_ref());
    let failures = failures.map(|failure| failure.message.clone());
    let why: Vec<String> = outcome.errors.iter().cloned().chain(failures).collect();
    output::styled_note(&format!(
        "the test fails with the scripts in its directory; import the scripts that were recorded, or review the \
         differences below\n\n{}",
        why.join("\n\n")
    ));
}
