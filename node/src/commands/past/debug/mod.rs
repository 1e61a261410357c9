//! `troupe debug`: an interactive debugger that steps through an instance's history in both directions.

mod print;
mod session;
mod words;

use std::io::{BufRead, IsTerminal, Write};

use crate::arguments::{DebugArguments, Output};
use crate::output;
use session::{Session, Shown};
use words::Word;

/// Runs the commands of `--do`, stopping at the first error, or else reads commands from standard input.
pub(in crate::commands) fn run(arguments: &DebugArguments) -> anyhow::Result<()> {
    let mut session = Session::begin(arguments)?;
    let is_json = arguments.instance.client.output == Output::Json;
    if let Some(all) = &arguments.script {
        let parts = words::parts(all);
        if parts.is_empty() {
            return show(&Shown::Stop, &session, is_json);
        }
        for part in parts {
            let word = words::read(part)?;
            if word == Word::Quit {
                return Ok(());
            }
            let shown = session.go(&word)?;
            show(&shown, &session, is_json)?;
        }
        return Ok(());
    }
    show(&Shown::Stop, &session, is_json)?;
    typed(&mut session, is_json)
}

/// Reads commands from standard input. Errors are printed and do not end the session.
fn typed(session: &mut Session, is_json: bool) -> anyhow::Result<()> {
    let input = std::io::stdin().lock();
    let is_terminal = std::io::stdin().is_terminal();
    let prompt = |session: &Session| {
        if is_terminal {
            eprint!("{}> ", session.place());
            // A prompt that cannot be flushed is not an error.
            drop(std::io::stderr().flush());
        }
    };
    prompt(session);
    for line in input.lines() {
        for part in parts_of(&line?) {
            let shown = match words::read(&part) {
                Ok(Word::Quit) => return Ok(()),
                Ok(word) => session.go(&word),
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
    let parts: Vec<String> = words::parts(line).into_iter().map(str::to_owned).collect();
    match parts.is_empty() {
        true => vec![String::new()],
        false => parts,
    }
}

fn show(shown: &Shown, session: &Session, is_json: bool) -> anyhow::Result<()> {
    match shown {
        Shown::Stop if is_json => output::json(session.stop())?,
        Shown::Stop => print::stop(session.stop()),
        Shown::Command(at) => print::command(session.stop(), *at),
        Shown::Value(value) => output::line(value),
        Shown::Help => output::line(words::HELP),
    }
    Ok(())
}
