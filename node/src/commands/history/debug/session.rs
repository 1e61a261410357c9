//! Tracks the debugger's position and executes debugger commands through the HTTP API.

use anyhow::{Context, bail, ensure};
use api::{HistoryPage, MessageView, PastPage, StepSearchView, StepView, StoryView};

use super::parser::DebugCommand;
use crate::arguments::DebugArguments;
use crate::client::{Client, instance_path, segment};
use crate::commands::history::expression::function;
use crate::commands::history::when::parse_when;

/// The number of recent steps to search for a failure when a session starts.
const RECENT_STEPS: u64 = 1000;

pub(super) struct Session {
    client: Client,
    stop: StepView,
    /// The index of the current script command within the step, if the user has entered the step with `in`.
    command_index: Option<usize>,
}

/// The output of a debugger command.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum View {
    /// The current step.
    Stop,
    /// The script command at this index of the turn.
    Command(usize),
    /// The value of an expression.
    Value(String),
    /// The list of debugger commands.
    Help,
}

impl Session {
    /// Starts at `--at`, or else at the most recent failure, or else at the last step.
    pub(super) fn start(arguments: &DebugArguments) -> anyhow::Result<Session> {
        let client = Client::new(&arguments.instance.client);
        let instance = &arguments.instance.instance;
        let when = match &arguments.at {
            Some(at) => parse_when(at)?,
            None => {
                let last = step(&client, instance, "-0")?.last;
                let failed = last_failure(&client, instance, last)?;
                failed.unwrap_or(last).to_string()
            }
        };
        Ok(Session {
            stop: step(&client, instance, &when)?,
            client,
            command_index: None,
        })
    }

    pub(super) fn stop(&self) -> &StepView {
        &self.stop
    }

    /// Formats the current position for the prompt.
    pub(super) fn position(&self) -> String {
        let command_index = self.command_index.map(|at| format!(".{}", at + 1));
        let step = self.stop.event.step;
        format!(
            "{} {step}{}",
            self.stop.instance,
            command_index.unwrap_or_default()
        )
    }

    /// Executes a debugger command. On error, the position is unchanged.
    pub(super) fn execute(&mut self, command: &DebugCommand) -> anyhow::Result<View> {
        match command {
            DebugCommand::Next => self.forwards(),
            DebugCommand::Back => self.backwards(),
            DebugCommand::At(when) => self.to(&parse_when(when)?),
            DebugCommand::First(condition) => self.find("first", &function(condition)),
            DebugCommand::Last(condition) => self.find("last", &function(condition)),
            DebugCommand::Changed(path) => self.changed(path),
            DebugCommand::Why => self.why(),
            DebugCommand::Then(number) => self.then(*number),
            DebugCommand::Print(expression) => self.print(expression),
            DebugCommand::In => self.enter(0),
            DebugCommand::Out => {
                ensure!(self.command_index.take().is_some(), "not inside a turn");
                Ok(View::Stop)
            }
            DebugCommand::Here => Ok(self.command_index.map_or(View::Stop, View::Command)),
            DebugCommand::Help | DebugCommand::Quit => Ok(View::Help),
        }
    }

    fn forwards(&mut self) -> anyhow::Result<View> {
        if let Some(at) = self.command_index {
            return self.enter(at + 1);
        }
        let step = self.stop.event.step;
        ensure!(step < self.stop.last, "already at the last step");
        self.to(&(step + 1).to_string())
    }

    fn backwards(&mut self) -> anyhow::Result<View> {
        if let Some(at) = self.command_index {
            ensure!(
                at > 0,
                "already at the first command of the turn; use `out` to leave it"
            );
            return self.enter(at - 1);
        }
        let step = self.stop.event.step;
        ensure!(step > 1, "already at the first step");
        self.to(&(step - 1).to_string())
    }

    fn enter(&mut self, at: usize) -> anyhow::Result<View> {
        let turn = self.stop.turn.as_ref();
        let commands = turn.map_or(0, |turn| turn.commands.len());
        ensure!(commands > 0, "no command ran in this step");
        ensure!(
            at < commands,
            "already at the last command of the turn; use `out` to leave it"
        );
        self.command_index = Some(at);
        Ok(View::Command(at))
    }

    /// Moves to another step of the same instance.
    fn to(&mut self, when: &str) -> anyhow::Result<View> {
        let instance = self.stop.instance.clone();
        self.move_to(&instance, when)
    }

    fn move_to(&mut self, instance: &str, when: &str) -> anyhow::Result<View> {
        self.stop = step(&self.client, instance, when)?;
        self.command_index = None;
        Ok(View::Stop)
    }

    fn find(&mut self, find: &str, show: &str) -> anyhow::Result<View> {
        let found = self.search(find, show, None)?;
        match found {
            Some(step) => self.to(&step.to_string()),
            None => bail!(
                "no matching step in the retained history of {}",
                self.stop.instance
            ),
        }
    }

    /// Searches the history page by page and returns the matching step.
    fn search(&self, find: &str, show: &str, to: Option<u64>) -> anyhow::Result<Option<u64>> {
        let base = format!(
            "{}/search?find={find}&show={}",
            instance_path(&self.stop.instance),
            segment(show)
        );
        let mut part = to.map(|to| format!("&to={to}")).unwrap_or_default();
        loop {
            let found: StepSearchView = self.client.get(&format!("{base}{part}"))?;
            let Some(next) = found.next else {
                return Ok(found.step);
            };
            part = match find {
                "first" => format!("&from={next}"),
                _ => format!("&to={next}"),
            };
        }
    }

    fn changed(&mut self, path: &str) -> anyhow::Result<View> {
        let path = path.trim_start_matches("s.");
        let parts = path.split('.').map(|part| format!("?.[{}]", quoted(part)));
        let show = format!("s => JSON.stringify(s{})", parts.collect::<String>());
        let now = self.stop.event.step;
        let found = self.search("changed", &show, Some(now))?;
        match found {
            Some(step) => self.to(&step.to_string()),
            None => {
                bail!("`{path}` is undefined here, or has not changed within the retained history")
            }
        }
    }

    fn why(&mut self) -> anyhow::Result<View> {
        let mut cause = match &self.stop.event.id {
            Some(id) => self.message(id)?.applied.and_then(|message| message.cause),
            None => None,
        };
        while let Some(id) = cause {
            let message = self.message(&id)?.applied.with_context(|| {
                format!("cannot find the sending step: its input message {id} has been pruned")
            })?;
            if let Some(step) = message.step {
                return self.move_to(&message.to, &step.to_string());
            }
            // A service or a limiter has no steps, so continue with the step that sent it the request.
            cause = message.cause;
        }
        bail!("this input came from a client or a schedule, not from another step")
    }

    fn then(&mut self, number: usize) -> anyhow::Result<View> {
        let Some(id) = self.stop.event.id.clone() else {
            bail!("this step sent no messages");
        };
        let path = format!("/messages/{}/trace", segment(&id));
        let story: StoryView = self.client.get(&path)?;
        let caused = story.messages.into_iter();
        let is_sent = |from: &Option<String>| from.as_ref() == Some(&self.stop.instance);
        let caused =
            caused.filter(|message| message.cause.as_ref() == Some(&id) && is_sent(&message.from));
        let mut caused: Vec<_> = caused.collect();
        ensure!(
            !caused.is_empty(),
            "no message from this step has been processed"
        );
        let all = caused.len();
        ensure!(number <= all, "this step sent only {all} messages");
        let message = caused.swap_remove(number - 1);
        match message.step {
            Some(step) => self.move_to(&message.to, &step.to_string()),
            None => bail!(
                "no instance processed that message: {} is {}",
                message.to,
                message.outcome
            ),
        }
    }

    fn message(&self, id: &str) -> anyhow::Result<MessageView> {
        self.client.get(&format!("/messages/{}", segment(id)))
    }

    /// Evaluates an expression with the variables of an async or class worker: before the current statement, or else
    /// after the step.
    fn print_variables(&self, expression: &str) -> anyhow::Result<View> {
        let command = self.command_index.map(|at| format!("&command={at}"));
        let path = format!(
            "{}/steps/{}?show={}{}",
            instance_path(&self.stop.instance),
            self.stop.event.step,
            segment(&function(expression)),
            command.unwrap_or_default()
        );
        let step: StepView = self.client.get(&path)?;
        match (step.value, step.threw) {
            (Some(value), _) => Ok(View::Value(value.to_string())),
            (None, why) => bail!("the expression threw: {}", why.unwrap_or_default()),
        }
    }

    fn print(&self, expression: &str) -> anyhow::Result<View> {
        if self
            .stop
            .turn
            .as_ref()
            .is_some_and(|turn| turn.stacks.is_some())
        {
            return self.print_variables(expression);
        }
        let path = format!(
            "{}/states?at={}&show={}",
            instance_path(&self.stop.instance),
            self.stop.event.step,
            segment(&function(expression))
        );
        let page: PastPage = self.client.get(&path)?;
        let step = page.steps.into_iter().next();
        let step = step.context("the state at this step is unknown")?;
        match (step.value, step.threw) {
            (Some(value), _) => Ok(View::Value(value.to_string())),
            (None, Some(why)) => bail!("the expression threw: {why}"),
            (None, None) => {
                bail!("no state: no run is active at this step, or its start has been pruned")
            }
        }
    }
}

fn step(client: &Client, instance: &str, when: &str) -> anyhow::Result<StepView> {
    client.get(&format!(
        "{}/steps/{}",
        instance_path(instance),
        segment(when)
    ))
}

/// Returns the most recent failed step within the last `RECENT_STEPS`.
fn last_failure(client: &Client, instance: &str, last: u64) -> anyhow::Result<Option<u64>> {
    let from = last.saturating_sub(RECENT_STEPS - 1);
    let path = format!(
        "{}/history?limit={RECENT_STEPS}&cursor={from}",
        instance_path(instance)
    );
    let page: HistoryPage = client.get(&path)?;
    let failed = |outcome: &str| matches!(outcome, "failed" | "undone" | "suspended");
    let events = page.events.iter().rev();
    Ok(events
        .clone()
        .find(|event| failed(&event.outcome))
        .map(|event| event.step))
}

fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}
