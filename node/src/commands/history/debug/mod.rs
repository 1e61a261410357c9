//! `troupe debug`: an interactive debugger that steps through an instance's history in both directions.

mod parser;
mod print;
mod session;

use std::io::{BufRead, IsTerminal, Write};

use crate::arguments::{DebugArguments, Output};
use crate::output;
use parser::DebugCommand;
use session::{Session, View};

/// Runs the commands of `--do`, stopping at the first error, or else reads commands from standard input.
pub(in crate::commands) fn run(arguments: &DebugArguments) -> anyhow::Result<()> {
    let mut session = Session::start(arguments)?;
    let is_json = arguments.instance.client.output == Output::Json;
    if let Some(all) = &arguments.script {
        let parts = parser::split_commands(all);
        if parts.is_empty() {
            return show(&View::Stop, &session, is_json);
        }
        for part in parts {
            let command = parser::parse(part)?;
            if command == DebugCommand::Quit {
                return Ok(());
            }
            let shown = session.execute(&command)?;
            show(&shown, &session, is_json)?;
        }
        return Ok(());
    }
    show(&View::Stop, &session, is_json)?;
    interact(&mut session, is_json)
}

/// Reads commands from standard input. Errors are printed and do not end the session.
fn interact(session: &mut Session, is_json: bool) -> anyhow::Result<()> {
    let input = std::io::stdin().lock();
    let is_terminal = std::io::stdin().is_terminal();
    let prompt = |session: &Session| {
        if is_terminal {
            let prompt = format!("{}> ", session.position());
            eprint!("{}", server::terminal::escape(&prompt));
            drop(std::io::stderr().flush());
        }
    };
    prompt(session);
    for line in input.lines() {
        for part in parts_of(&line?) {
            let shown = match parser::parse(&part) {
                Ok(DebugCommand::Quit) => return Ok(()),
                Ok(command) => session.execute(&command),
                Err(error) => Err(error),
            };
            match shown {
                Ok(shown) => show(&shown, session, is_json)?,
                Err(error) => output::error(&error),
            }
        }
        prompt(session);
    }
    Ok(())
}

/// Splits a line into commands. An empty line yields one empty command, which means `next`.
fn parts_of(line: &str) -> Vec<String> {
    let parts: Vec<String> = parser::split_commands(line)
        .into_iter()
        .map(str::to_owned)
        .collect();
    if parts.is_empty() {
        vec![String::new()]
    } else {
        parts
    }
}

fn show(shown: &View, session: &Session, is_json: bool) -> anyhow::Result<()> {
    match shown {
        View::Stop if is_json => output::json(session.stop())?,
        View::Stop => print::stop(session.stop()),
        View::Command(at) => print::command(session.stop(), *at),
        View::Value(value) => output::lines(value),
        View::Help => output::lines(parser::HELP),
    }
    Ok(())
}
