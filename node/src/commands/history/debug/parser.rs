//! Parses debugger commands.

use anyhow::bail;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DebugCommand {
    /// Moves to the next step, or to the next script command inside a turn.
    Next,
    /// Moves back one step or script command.
    Back,
    /// Moves to a step or time.
    At(String),
    /// Moves to the first step after which an expression is true.
    First(String),
    /// Moves to the last step after which an expression is true.
    Last(String),
    /// Moves to the step that last changed a property of the state.
    Changed(String),
    /// Moves to the step, in any instance, that sent the current input.
    Why,
    /// Moves to the step, in any instance, that received the Nth message sent by the current step.
    Then(usize),
    /// Prints the value of an expression.
    Print(String),
    /// Enters the current step, so that `Next` and `Back` move through the script commands that it ran.
    In,
    /// Leaves the current step's script commands, so that `Next` and `Back` move by whole steps again.
    Out,
    /// Prints the current position again.
    Here,
    Help,
    Quit,
}

pub(super) const HELP: &str = "\
next, back         move by one step, or by one script command or statement inside a turn
at WHEN            go to a step (41), steps before the last (-3), timestamp, duration ago (10m) or message id
first EXPR         go to the first step after which EXPR is true: first s.balance < 0
last EXPR          go to the last step after which EXPR is true: last w.failed
changed PATH       go to the step that last changed a property: changed owner.name
why                go to the step, in any instance, that sent this input
then N             go to the step that received the Nth message sent here
print EXPR         evaluate EXPR; s is the state, and w has states, step, time, input, from and failed;
                   in an async or class worker, also its variables (inside a turn: before the statement runs)
in, out            enter or leave the current turn
here, help, quit   show the current position, show this help, exit";

/// Parses one command. An empty line means `next`.
pub(super) fn parse(line: &str) -> anyhow::Result<DebugCommand> {
    let (command, rest) = match line.trim().split_once(char::is_whitespace) {
        Some((command, rest)) => (command, rest.trim()),
        None => (line.trim(), ""),
    };
    let needs = |expected: &str| match rest {
        "" => Err(anyhow::anyhow!("`{command}` needs {expected}")),
        rest => Ok(rest.to_owned()),
    };
    Ok(match command {
        "" | "next" | "n" => DebugCommand::Next,
        "back" | "b" => DebugCommand::Back,
        "at" => DebugCommand::At(needs(
            "a step or time, such as 41, -3, 10m, a timestamp or a message id",
        )?),
        "first" => DebugCommand::First(needs("an expression, such as s.balance < 0")?),
        "last" => DebugCommand::Last(needs("an expression, such as w.failed")?),
        "changed" => DebugCommand::Changed(needs("a property of the state, such as balance")?),
        "why" | "w" => DebugCommand::Why,
        "then" => match rest.parse() {
            Ok(number) if number > 0 => DebugCommand::Then(number),
            _ if rest.is_empty() => DebugCommand::Then(1),
            _ => bail!("`then` needs the number of a message sent by this step, starting at 1"),
        },
        "print" | "p" => DebugCommand::Print(needs("an expression, such as s.balance")?),
        "in" => DebugCommand::In,
        "out" => DebugCommand::Out,
        "here" => DebugCommand::Here,
        "help" | "h" | "?" => DebugCommand::Help,
        "quit" | "q" | "exit" => DebugCommand::Quit,
        other => {
            let known = [
                "next", "back", "at", "first", "last", "changed", "why", "then", "print", "in",
                "out", "here", "help", "quit",
            ];
            match vm::closest(other, known.into_iter()) {
                Some(near) => bail!("unknown command `{other}`; did you mean `{near}`?"),
                None => bail!(
                    "unknown command `{other}`; expected one of {}",
                    known.join(", ")
                ),
            }
        }
    })
}

/// Splits `text` at semicolons that are outside brackets and strings.
pub(super) fn split_commands(text: &str) -> Vec<&str> {
    let (mut split_commands, mut begins, mut depth, mut quote) = (Vec::new(), 0, 0_usize, None);
    for (at, character) in text.char_indices() {
        match (quote, character) {
            (Some(open), character) if open == character => quote = None,
            (Some(_), _) => {}
            (None, '"' | '\'' | '`') => quote = Some(character),
            (None, '(' | '[' | '{') => depth += 1,
            (None, ')' | ']' | '}') => depth = depth.saturating_sub(1),
            (None, ';') if depth == 0 => {
                split_commands.push(&text[begins..at]);
                begins = at + 1;
            }
            _ => {}
        }
    }
    split_commands.push(&text[begins..]);
    split_commands.retain(|part| !part.trim().is_empty());
    split_commands
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_commands_and_their_arguments() {
        assert_eq!(parse("  next ").unwrap(), DebugCommand::Next);
        assert_eq!(
            parse("first s => s.n > 3").unwrap(),
            DebugCommand::First("s => s.n > 3".to_owned())
        );
        assert_eq!(parse("then 2").unwrap(), DebugCommand::Then(2));
        assert!(parse("first").unwrap_err().to_string().contains("needs"));
        assert!(parse("bakc").unwrap_err().to_string().contains("`back`"));
    }

    #[test]
    fn a_semicolon_in_an_expression_does_not_end_it() {
        let text = "first s => { let a = 1; return a; }; print ';' ; why;";
        let expected = ["first s => { let a = 1; return a; }", " print ';' ", " why"];
        assert_eq!(split_commands(text), expected);
    }
}
