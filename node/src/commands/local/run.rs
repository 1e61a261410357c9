//! `troupe run`: runs one instance locally on a virtual clock, with the other workers of its script.
//!
//! Standard output has one JSON line per sent message and a final line with the outcome. Everything else goes to
//! standard error.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, anyhow};
use sandbox::run::{Run, RunError, RunOptions};
use sandbox::{Event, Status};
use vm::data::messages::{TimedMessage, listed, parse_messages};
use vm::limits::Limit;
use vm::{BuildLimits, Limits};

use crate::arguments::RunArguments;
use crate::sources::ScriptRoot;
use crate::{output, script_errors, timestamps};

/// The maximum number of keys to list in a note.
const KEYS_SHOWN: usize = 5;

/// The exit code for a compile error or an invalid argument.
const USAGE: u8 = 2;

/// Runs the instance. The exit code is 1 if the worker fails or any run is suspended.
pub(in crate::commands) fn run(arguments: &RunArguments) -> anyhow::Result<ExitCode> {
    let (directory, entries) =
        ScriptRoot::select(std::slice::from_ref(&arguments.file), &arguments.project)?;
    let compiled = compiler::compile_files(&entries[0], &directory, &BuildLimits::default());
    directory.variables.report(true);
    let compiled = match compiled {
        Ok(compiled) => compiled,
        Err(rejected) => {
            crate::commands::deploys::check::print(&rejected);
            return Ok(ExitCode::from(USAGE));
        }
    };
    match prepare(arguments, &compiled.program) {
        Ok((options, messages)) => execute(&compiled, options, &messages),
        Err(error) => usage(&error),
    }
}

fn usage(error: &anyhow::Error) -> anyhow::Result<ExitCode> {
    output::error(error);
    Ok(ExitCode::from(USAGE))
}

fn execute(
    compiled: &compiler::Compiled,
    options: RunOptions,
    messages: &[TimedMessage],
) -> anyhow::Result<ExitCode> {
    let program = &compiled.program;
    let chosen = options.key.is_some();
    let started = Run::new(program, options).and_then(|run| {
        if !chosen {
            note_keys(program, run.root(), messages);
        }
        run.execute(messages)
    });
    let (events, end) = match started {
        Ok(ended) => ended,
        Err(error @ RunError::AmbiguousWorker { .. }) => {
            return usage(&anyhow!("{error}\nhint: choose one with `--worker NAME`"));
        }
        Err(error) => return usage(&error.into()),
    };
    for event in &events {
        match event.to_line() {
            Some(line) => output::lines(&line),
            None => print_event(event, compiled),
        }
    }
    output::line(&end.to_line());
    let failed = end.status == Status::Failed
        || events
            .iter()
            .any(|event| matches!(event, Event::Suspended { .. }));
    Ok(if failed {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    })
}

/// Prints console output, dead letters, failures and late replies to standard error.
fn print_event(event: &Event, compiled: &compiler::Compiled) {
    match event {
        Event::Console { worker, line, .. } | Event::Note { worker, line, .. } => {
            line.lines().for_each(|line| eprintln!("{worker}: {line}"));
        }
        Event::DeadLetter {
            to,
            message,
            cause,
            at_ms,
            ..
        } => {
            let (code, why) = (&cause.code, &cause.message);
            let message = message.to_json();
            eprintln!("dead letter at {at_ms} ms for {to}: {message}\n  {code}: {why}");
        }
        Event::Failed {
            worker,
            error,
            restarts_at_ms,
            at_ms,
        } => {
            let resumption = restarts_at_ms.map(|at| format!("; resumes at {at} ms"));
            let shown = rendered(error, compiled);
            output::styled_note(&format!(
                "{worker} failed at {at_ms} ms{}\n{shown}\n",
                resumption.unwrap_or_default()
            ));
        }
        Event::Suspended {
            worker,
            error,
            at_ms,
        } => {
            output::styled_note(&format!(
                "{worker} was suspended at {at_ms} ms\n{}",
                rendered(error, compiled)
            ));
            eprintln!(
                "note: no undo ran; in a cluster, deploy a fix and run `troupe resume {quoted_worker}`\n",
                quoted_worker = output::shell_word(&worker.to_string())
            );
        }
        Event::Late { to, message, at_ms } => {
            eprintln!("late reply at {at_ms} ms for {to}: {}", message.to_json());
        }
        Event::Sent { .. } | Event::Spawned { .. } => {}
    }
}

fn rendered(error: &vm::ScriptError, compiled: &compiler::Compiled) -> String {
    let names = compiled.program.sources().iter();
    let files: Vec<(&str, &vm::Source)> = names
        .map(|source| source.name.as_str())
        .zip(compiled.sources.iter())
        .collect();
    let shown = script_errors::rendered(error, &files, output::colours());
    match api::limit_remedy(&error.code) {
        Some(remedy) => format!("{shown}\nhint: {remedy}"),
        None => shown,
    }
}

/// Warns if a cluster would reject the messages, or route them to several instances by key.
fn note_keys(program: &vm::Program, root: &sandbox::Address, messages: &[TimedMessage]) {
    let name = root.name();
    if !program
        .worker(name)
        .is_some_and(|worker| worker.options.keyed())
    {
        return;
    }
    let mut keys = BTreeSet::new();
    for (at, message) in messages.iter().enumerate() {
        match program.key_of(name, &message.body, &Limits::default()) {
            Ok(key) => drop(keys.insert(key)),
            Err(error) => {
                eprintln!(
                    "note: a cluster would reject message {} to {name} because its `key` function returns no key: \
                     {error}",
                    at + 1
                );
                break;
            }
        }
    }
    if keys.len() > 1 {
        let shown: Vec<&str> = keys.iter().take(KEYS_SHOWN).map(String::as_str).collect();
        let more = if keys.len() > KEYS_SHOWN { ", …" } else { "" };
        eprintln!(
            "note: a cluster would route these messages to {} instances of {name} by `key` ({}{more}), but here \
             all go to {root}; pass `--key KEY` to choose the instance that receives them",
            keys.len(),
            shown.join(", ")
        );
    }
}

fn prepare(
    arguments: &RunArguments,
    program: &vm::Program,
) -> anyhow::Result<(RunOptions, Vec<TimedMessage>)> {
    let limits = Limits::default();
    let config = match &arguments.config {
        Some(text) => {
            // An unknown worker is reported when the run is created.
            let worker = sandbox::run::named_worker(program, arguments.worker.as_deref());
            let parse = if program
                .rules_of(&worker.unwrap_or_default())
                .has_workflows()
            {
                vm::Data::from_plain_json
            } else {
                vm::Data::from_exact_json
            };
            parse(&crate::commands::json::argument_text(text)?, &limits)
                .map_err(|error| anyhow::anyhow!("the input is not valid JSON: {error}"))?
        }
        None => vm::Data::Undefined,
    };
    let options = RunOptions {
        worker: arguments.worker.clone(),
        key: arguments.key.clone(),
        config,
        now_ms: parse_start_time(&arguments.now)?,
        seed: arguments.seed,
        until_ms: arguments.until,
        limits: limits.clone(),
        reload: arguments.reload,
    };
    let messages = match &arguments.messages {
        Some(path) => messages(path, &limits)?,
        None => Vec::new(),
    };
    for (at, message) in messages.iter().enumerate() {
        anyhow::ensure!(
            u64::from(message.body.shape().byte_count) <= limits.message_bytes,
            "message {} is too large for a cluster: {}",
            at + 1,
            Limit::MessageBytes.message(&limits)
        );
    }
    Ok((options, messages))
}

/// Reads messages from a file. If it holds one array, in a `.json` file or over several lines, each item is a message.
fn messages(path: &Path, limits: &Limits) -> anyhow::Result<Vec<TimedMessage>> {
    let shown = || match path.to_str() {
        Some("-") => "standard input".to_owned(),
        _ => path.display().to_string(),
    };
    let text = crate::commands::json::read(path)?;
    let messages = parse_messages(&text, limits).with_context(shown)?;
    let extension = path.extension().and_then(|extension| extension.to_str());
    let is_pretty = text.trim().contains('\n') && !matches!(extension, Some("jsonl" | "ndjson"));
    if !is_pretty && extension != Some("json") {
        if !matches!(extension, Some("jsonl" | "ndjson"))
            && matches!(listed(&messages), Ok(Some(_)))
        {
            eprintln!(
                "note: {} is one line, so its array is sent as one message; to send each item, put it on its own line",
                shown()
            );
        }
        return Ok(messages);
    }
    let Some(items) = listed(&messages).with_context(shown)? else {
        return Ok(messages);
    };
    eprintln!(
        "note: {} is one JSON array, so each of its {} items is a message; write `[[…]]` to send an array",
        shown(),
        items.len()
    );
    Ok(items)
}

/// The `--now` values that were probably meant as seconds: the years 2000 to 2099, but early 1970 as milliseconds.
const LIKELY_SECONDS: std::ops::Range<u64> = 946_684_800..4_102_444_800;

/// Parses `--now`, a timestamp or a number of milliseconds since 1970.
fn parse_start_time(text: &str) -> anyhow::Result<u64> {
    let Ok(number) = text.parse() else {
        return timestamps::milliseconds(text).context("--now");
    };
    if LIKELY_SECONDS.contains(&number) {
        eprintln!(
            "note: --now {number} is read as milliseconds, so the run starts at {}; `--now {number}000` starts at {}",
            timestamps::iso(number),
            timestamps::iso(number * 1000)
        );
    }
    Ok(number)
}
