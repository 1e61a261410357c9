//! Parses debugger commands.

use anyhow::bail;

/// A debugger command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Word {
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
    /// Moves to the step that received the Nth message of the current step.
    Then(usize),
    /// Prints the value of an expression.
    Print(String),
    /// Enters the turn.
    In,
    /// Leaves the turn.
    Out,
    /// Prints the current position again.
    Here,
    Help,
    Quit,
}

pub(super) const HELP: &str = "\
next, back         move by one step, or by one script command inside a turn
at WHEN            go to a step (41), steps before the last (-3), timestamp, duration ago (10m) or message id
first EXPR         go to the first step after which EXPR is true: first s.balance < 0
last EXPR          go to the last step after which EXPR is true: last w.failed
changed PATH       go to the step that last changed a property: changed owner.name
why                go to the step, in any instance, that sent this input
then N             go to the step that received the Nth message sent here
print EXPR         evaluate EXPR; s is the state, and w has states, step, time, input, from and failed
in, out            enter or leave the current turn
here, help, quit   show the current position, show this help, exit";

/// Parses one command. An empty line means `next`.
pub(super) fn read(line: &str) -> anyhow::Result<Word> {
    let (word, rest) = match line.trim().split_once(char::is_whitespace) {
        Some((word, rest)) => (word, rest.trim()),
        None => (line.trim(), ""),
    };
    let needs = |what: &str| match rest {
        "" => Err(anyhow::anyhow!("`{word}` needs {what}")),
        rest => Ok(rest.to_owned()),
    };
    Ok(match word {
        "" | "next" | "n" => Word::Next,
        "back" | "b" => Word::Back,
        "at" => Word::At(needs(
            "a step or time, such as 41, -3, 10m, a timestamp or a message id",
        )?),
        "first" => Word::First(needs("an expression, such as s.balance < 0")?),
        "last" => Word::Last(needs("an expression, such as w.failed")?),
        "changed" => Word::Changed(needs("a property of the state, such as balance")?),
        "why" | "w" => Word::Why,
        "then" => match rest.parse() {
            Ok(number) if number > 0 => Word::Then(number),
            _ if rest.is_empty() => Word::Then(1),
            _ => bail!("`then` needs the number of a message sent by this step, starting at 1"),
        },
        "print" | "p" => Word::Print(needs("an expression, such as s.balance")?),
        "in" => Word::In,
        "out" => Word::Out,
        "here" => Word::Here,
        "help" | "h" | "?" => Word::Help,
        "quit" | "q" | "exit" => Word::Quit,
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
pub(super) fn parts(text: &str) -> Vec<&str> {
    let (mut parts, mut begins, mut depth, mut quote) = (Vec::new(), 0, 0_usize, None);
    for (at, letter) in text.char_indices() {
        match (quote, letter) {
            (Some(open), letter) if open == letter => quote = None,
            (Some(_), _) => {}
            (None, '"' | '\'' | '`') => quote = Some(letter),
            (None, '(' | '[' | '{') => depth += 1,
            (None, ')' | ']' | '}') => depth = depth.saturating_sub(1),
            (None, ';') if depth == 0 => {
                parts.push(&text[begins..at]);
                begins = at + 1;
            }
            _ => {}
        }
    }
    parts.push(&text[begins..]);
    parts.retain(|part| !part.trim().is_empty());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_read_with_what_they_need() {
        assert_eq!(read("  next ").unwrap(), Word::Next);
        assert_eq!(
            read("first s => s.n > 3").unwrap(),
            Word::First("s => s.n > 3".to_owned())
        );
        assert_eq!(read("then 2").unwrap(), Word::Then(2));
        assert!(read("first").unwrap_err().to_string().contains("needs"));
        assert!(read("bakc").unwrap_err().to_string().contains("`back`"));
    }

    #[test]
    fn a_semicolon_in_an_expression_does_not_end_it() {
        let text = "first s => { let a = 1; return a; }; print ';' ; why;";
        let expected = ["first s => { let a = 1; return a; }", " print ';' ", " why"];
        assert_eq!(parts(text), expected);
    }
}
