//! `troupe get`: prints the status and state of an instance. The read is linearizable unless `--local` is set.

use api::{ErrorView, FrameView, InstanceView, QueryResultView, SizeView, StackView};

use crate::arguments::{GetArguments, Output};
use crate::client::{Client, instance, instance_path, segment};
use crate::{output, timestamps};

pub(in crate::commands) fn run(arguments: &GetArguments) -> anyhow::Result<()> {
    if let Some(name) = &arguments.query {
        return query(arguments, name);
    }
    let mut path = instance_path(&arguments.instance.instance);
    if arguments.local {
        path.push_str("?consistency=local");
    }
    let client = &arguments.instance.client;
    let mut view: InstanceView = Client::new(client).get(&path)?;
    if client.output == Output::Json {
        return output::json(&view);
    }
    let name = view.present_name.as_ref().unwrap_or(&view.name);
    output::line(&format!("instance  {name}/{}", view.key));
    if view.present_name.is_some() {
        output::line(&format!("stored as {}/{}", view.name, view.key));
    }
    output::line(&format!("status    {}", view.status));
    print_wait(&view);
    crate::commands::services::calls::listing::print(&view.calls);
    if view.model.is_some_and(api::WorkerModel::is_async) && !arguments.local {
        crate::commands::services::calls::records::print_inherited_keys(&arguments.instance);
    }
    if view.undoes {
        output::line("undoing   the completed steps of a saga");
    }
    unresolved(&view.unresolved);
    // Scripts may read these lines for the instances of `act`.
    if arguments.verbose || !view.has_steps() {
        print_internals(&view);
    } else {
        view.size = None;
        if view.mailbox > 0 {
            output::line(&format!("mailbox   {}", view.mailbox));
        }
    }
    print_values(&view);
    if view.deadlock.is_some() {
        let hint = super::unblock::hint(client, &view.name, &view.key);
        output::line(&format!("hint      {hint}"));
    }
    Ok(())
}

fn print_internals(view: &InstanceView) {
    output::line(&format!("run       {}", view.run));
    output::line(&format!("step      {}", view.step));
    output::line(&format!("mailbox   {}", view.mailbox));
    output::line(&format!("program   {}", view.program));
    let node = view
        .node
        .as_ref()
        .map(|node| format!(" on {node}"))
        .unwrap_or_default();
    output::line(&format!("shard     {}{node}", view.shard));
}

pub(super) fn print_states(view: &InstanceView) {
    for (at, state) in view.state.iter().enumerate() {
        let is_schedules = view.state_names.get(at).and_then(Option::as_deref) == Some("schedules");
        let label = if is_schedules && view.has_steps() {
            "schedules"
        } else {
            "state"
        };
        output::line(&format!("{label:<10}{state}"));
    }
}

fn print_values(view: &InstanceView) {
    print_states(view);
    if let Some(size) = &view.size {
        print_size(size);
    }
    if !view.labels.is_empty() {
        let labels = view.labels.iter();
        let labels: Vec<String> = labels
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        output::line(&format!("labels    {}", labels.join("  ")));
    }
    if let Some(error) = &view.labels_error {
        let extent = if view.labels.is_empty() {
            "none"
        } else {
            "incomplete"
        };
        output::line(&format!("labels    {extent}: {error}"));
    }
    if let Some(computed) = &view.computed {
        output::line(&format!("value     {}", super::watch::describe(computed)));
    }
    for remark in &view.remarks {
        output::line(&format!("note      {remark}"));
    }
    if let Some(result) = &view.result {
        output::line(&format!("result    {result}"));
    }
    if let Some(error) = &view.error {
        output::lines(&format!("error     {}", failure(error)));
    }
    if view.status == "suspended" {
        output::line(&format!("hint      {}", resume_hint(view)));
    }
}

/// Returns what a suspended instance needs in order to continue.
pub(super) fn resume_hint(view: &InstanceView) -> String {
    let remedy = match view.error.as_ref().map(|error| error.code.as_str()) {
        Some("E0361") => "remove the cause of the failures",
        Some("E0362" | "E0364") => "choose `--resend`, `--answer` or `--fail`",
        Some("E-secret-host" | "E-secret-place" | "E-secret-unknown" | "E-http-not-allowed") => {
            "change the secret or the setting that the error names"
        }
        Some("E0301") => {
            "deploy a fix or remove the cause (throw a `FinalError` if the run should fail and be undone)"
        }
        _ => "deploy a fix or remove the cause",
    };
    format!(
        "{remedy}, then run `troupe resume {}`",
        output::shell_word(&format!("{}/{}", view.name, view.key))
    )
}

fn print_wait(view: &InstanceView) {
    if let Some(deadlock) = &view.deadlock {
        output::line(&format!("deadlock  {deadlock}"));
    }
    match view.status.as_str() {
        "suspended" => return print_suspension(view),
        "paused" => output::line("waits for an operator"),
        "waiting" if view.is_class && view.stacks.is_empty() && view.waits_for.is_empty() => {
            output::line("waits for a message");
        }
        _ => {}
    }
    if view.size.is_some() {
        return print_stacks(view);
    }
    if let Some(at) = &view.waits_at {
        output::line(&format!("waits at  {}:{}  {}", at.file, at.line, at.text));
    }
    if view.waits_for == ["limit"] {
        output::line(
            "waits for a free slot: the worker's `limit` option allows no more runs right now",
        );
    } else if !view.waits_for.is_empty() {
        output::line(&format!("waits for {}", view.waits_for.join(", ")));
    }
    if let Some(until_ms) = view.waits_until_ms {
        output::line(&format!("until     {}", timestamps::iso(until_ms)));
    }
}

/// A turn that suspends a run is rolled back, so its other stacks may show the wait that began that turn.
fn print_suspension(view: &InstanceView) {
    let stacks = view
        .stacks
        .iter()
        .filter(|stack| stack.waits_for == "an operator");
    let lines = Vec::from_iter(stacks.flat_map(stack_lines));
    if lines.is_empty() {
        output::line("waits for an operator");
    }
    for (name, text) in lines {
        output::line(&format!("{name:<9} {text}"));
    }
}

fn print_stacks(view: &InstanceView) {
    for (name, text) in view.stacks.iter().flat_map(stack_lines) {
        output::line(&format!("{name:<9} {text}"));
    }
    // The timeouts of calls and the backoff after a failure are not part of any stack.
    let is_listed = |ms: &u64| view.stacks.iter().any(|stack| stack.until_ms == Some(*ms));
    if let Some(until_ms) = view.waits_until_ms.filter(|ms| !is_listed(ms)) {
        output::line(&format!("until     {}", timestamps::iso(until_ms)));
    }
}

/// Formats a waiting stack as rows of a name and a text.
pub(in crate::commands) fn stack_lines(stack: &StackView) -> Vec<(&'static str, String)> {
    let mut heading = stack.waits_for.clone();
    heading.extend(
        stack
            .until_ms
            .map(|ms| format!(", until {}", timestamps::iso(ms))),
    );
    heading.extend(
        stack
            .caller
            .iter()
            .map(|caller| format!(" (called by {caller})")),
    );
    let frames = stack.frames.iter().map(|FrameView { function, at }| {
        let location = format!("{}:{}", at.file, at.line);
        let text = &at.text;
        match function.as_str() {
            "" => ("", format!("at {location}  {text}")),
            function => ("", format!("at {function} ({location})  {text}")),
        }
    });
    std::iter::once(("waits for", heading))
        .chain(frames)
        .collect()
}

fn print_size(size: &SizeView) {
    output::line(&format!(
        "size      {} bytes stored; {} count towards `state_bytes`",
        size.stored_bytes, size.state_bytes
    ));
    for (module, bytes) in &size.modules {
        output::line(&format!(
            "          {bytes} in modified objects of {module}"
        ));
    }
}

/// Prints a warning for each side effect that the run left unresolved, such as a saga step that was not undone.
pub(super) fn unresolved(entries: &[api::UnresolvedView]) {
    for entry in entries {
        output::line(&format!("warning   {}", entry.message));
    }
}

/// Calls a function of the worker's `query` option and prints the result.
fn query(arguments: &GetArguments, query: &str) -> anyhow::Result<()> {
    let (name, key) = instance(&arguments.instance.instance);
    let values = crate::commands::json::argument("the argument list", &arguments.args)?;
    let path = format!(
        "/workers/{}/{}/query/{}?args={}{}",
        segment(name),
        segment(key.unwrap_or("default")),
        segment(query),
        segment(values.as_str()),
        if arguments.local {
            "&consistency=local"
        } else {
            ""
        }
    );
    let client = &arguments.instance.client;
    let view: QueryResultView = Client::new(client).get(&path)?;
    if client.output == Output::Json {
        return output::json(&view);
    }
    let value = view.value.map(|value| value.to_string());
    output::line(value.as_deref().unwrap_or("undefined"));
    Ok(())
}

/// Formats a script error with its stack trace.
#[must_use]
pub(in crate::commands) fn failure(error: &ErrorView) -> String {
    // The indentation keeps a line of the message from passing for a field.
    let message = error.message.replace('\n', "\n          ");
    let mut text = format!("[{}] {message}", error.code);
    for frame in &error.stack {
        let location = format!("{}:{}:{}", frame.file, frame.line, frame.column);
        text.push_str(&format!("\n          at {} ({location})", frame.function));
    }
    // Print the thrown value only if it adds to the message: not if it is a string or is itself the message.
    let value = error.value.as_ref().map(api::JsonText::as_str);
    if let Some(value) = value.filter(|value| !value.starts_with('"') && *value != error.message) {
        text.push_str(&format!("\n          value {value}"));
    }
    if let Some(remedy) = api::limit_remedy(&error.code) {
        text.push_str(&format!("\n          hint: {remedy}"));
    }
    text
}
