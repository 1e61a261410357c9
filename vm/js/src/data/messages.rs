//! Parses a handwritten list of messages: JSON values that each start on a new line, or one array of them.
//!
//! `{"$at": MS, "$message": M}` gives a message a time. Any other message has the time of the previous one. Integers
//! that would be rounded are rejected.

use super::{Data, JsonError, first_exact_json};
use crate::limits::Limits;

/// A message with an optional time.
#[derive(Clone, Debug, PartialEq)]
pub struct TimedMessage {
    /// Milliseconds of virtual time since the start. `None` means the time of the previous message.
    pub at_ms: Option<u64>,
    /// The message.
    pub body: Data,
}

/// An error in a list of messages.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{location}: {message}")]
pub struct MessagesError {
    /// The line and column, or the number of an array item.
    pub location: String,
    /// The problem.
    pub message: String,
}

/// Parses messages. Each starts on a new line and may span several.
///
/// # Errors
///
/// Fails if the input is invalid JSON or a value is not a valid message.
pub fn parse_messages(text: &str, limits: &Limits) -> Result<Vec<TimedMessage>, MessagesError> {
    let values = values(text, limits)?.into_iter();
    let messages = values.map(|(line, value)| message(value, &format!("line {line}")));
    messages.collect()
}

/// If the input was a single array, returns its items as separate messages.
///
/// # Errors
///
/// Fails if an item is not a valid message.
pub fn listed(messages: &[TimedMessage]) -> Result<Option<Vec<TimedMessage>>, MessagesError> {
    let [only] = messages else { return Ok(None) };
    let Some(items) = only.body.as_array().filter(|_| only.at_ms.is_none()) else {
        return Ok(None);
    };
    let items = items.iter().enumerate();
    let listed = items.map(|(at, item)| message(item.clone(), &format!("item {}", at + 1)));
    listed.collect::<Result<_, _>>().map(Some)
}

/// Parses the values of the input, each with its first line.
fn values(text: &str, limits: &Limits) -> Result<Vec<(usize, Data)>, MessagesError> {
    let (mut values, mut line) = (Vec::new(), 1);
    let mut rest = text;
    loop {
        let spaces = rest.len() - rest.trim_ascii_start().len();
        line += lines(&rest[..spaces]);
        rest = &rest[spaces..];
        if rest.is_empty() {
            return Ok(values);
        }
        let invalid = |error: JsonError| of_json(rest, line, &error);
        let (value, end) = first_exact_json(rest, limits).map_err(invalid)?;
        let following = rest[end..].trim_start_matches([' ', '\t', '\r']);
        if !following.is_empty() && !following.starts_with('\n') {
            return Err(invalid(JsonError {
                offset: rest.len() - following.len(),
                message: "unexpected text after the value; start each message on a new line"
                    .to_owned(),
                too_large: false,
            }));
        }
        values.push((line, value));
        line += lines(&rest[..end]);
        rest = &rest[end..];
    }
}

fn lines(text: &str) -> usize {
    text.bytes().filter(|byte| *byte == b'\n').count()
}

/// Converts the error of a value that starts on line `begins` to one with a position in the whole input.
fn of_json(text: &str, begins: usize, error: &JsonError) -> MessagesError {
    let before = &text[..text.floor_char_boundary(error.offset)];
    let line = begins + lines(before);
    let last = before.rsplit('\n').next().unwrap_or(before);
    let mut message = error.message.clone();
    if line > begins {
        message.push_str(&format!(", in the value that starts on line {begins}"));
    }
    MessagesError {
        location: format!("line {line}, column {}", last.chars().count() + 1),
        message,
    }
}

fn message(value: Data, location: &str) -> Result<TimedMessage, MessagesError> {
    let invalid = |message: String| MessagesError {
        location: location.to_owned(),
        message,
    };
    let (at, body) = (value.property("$at"), value.property("$message"));
    if at.is_none() && body.is_none() {
        let body = value.without_reserved_keys();
        let body = body.map_err(|error| invalid(error.message))?;
        return Ok(TimedMessage { at_ms: None, body });
    }
    let is_pair = matches!(&value, Data::Object(object) if object.properties().len() == 2);
    match (at, body) {
        (Some(Data::Number(at)), Some(body))
            if is_pair && *at >= 0.0 && *at <= 1e15 && at.fract() == 0.0 =>
        {
            Ok(TimedMessage {
                at_ms: Some(*at as u64),
                body: body.clone(),
            })
        }
        _ => Err(invalid(
            "a message with `$at` must have the form {\"$at\": MILLISECONDS, \"$message\": …}"
                .to_owned(),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(messages: &[TimedMessage]) -> Vec<String> {
        let shown = |message: &TimedMessage| match message.at_ms {
            Some(at) => format!("{at}: {}", message.body.to_json()),
            None => message.body.to_json(),
        };
        messages.iter().map(shown).collect()
    }

    #[test]
    fn messages_are_lines_or_values_over_lines_or_an_array() {
        let read = |text| parse_messages(text, &Limits::default()).unwrap();
        let expected = ["{\"a\":1}", "10: null", "[5]"];
        for text in [
            "{\"a\":1}\n{\"$at\":10,\"$message\":null}\n[5]",
            "\r\n{\"a\":1} \r\n\r\n{\"$at\":10,\"$message\":null}\r\n[5]\r\n",
            "{\n  \"a\": 1\n}\n{\n  \"$at\": 10,\n  \"$message\": null\n}\n[\n  5\n]\n",
        ] {
            assert_eq!(shown(&read(text)), expected);
            assert_eq!(listed(&read(text)), Ok(None));
        }
        let list = read("[{\"a\":1},\n {\"$at\":10,\"$message\":null}, [5]]\n");
        assert_eq!(list.len(), 1);
        assert_eq!(shown(&listed(&list).unwrap().unwrap()), expected);
        assert!(read(" \n").is_empty());
    }

    #[test]
    fn invalid_messages_are_rejected_with_their_location() {
        let form = "line 1: a message with `$at` must have the form";
        for (text, expected) in [
            ("1\n{\"é\": x}", "line 2, column 7: unexpected character"),
            (
                "{\n  \"a\": 1\n  \"b\": 2\n}",
                "line 3, column 3: expected `,`, in the value that starts on line 1",
            ),
            (
                "{\"a\":1} {\"a\":2}",
                "line 1, column 9: unexpected text after the value",
            ),
            (
                "1\n{\"id\":9007199254740993}",
                "line 2, column 7: the integer 9007199254740993 is beyond 2^53",
            ),
            ("1\n{\"$x\": 1}", "line 2: the key `$x` is reserved"),
            ("{\"$at\": -1, \"$message\": 1}", form),
            ("{\"$at\": 1}", form),
            ("{\"$at\": 1, \"$message\": 1, \"x\": 1}", form),
        ] {
            let error = parse_messages(text, &Limits::default()).unwrap_err();
            assert!(error.to_string().starts_with(expected), "{text}: {error}");
        }
        let list = parse_messages("[1, {\"$x\": 1}]", &Limits::default()).unwrap();
        let error = listed(&list).unwrap_err().to_string();
        assert!(
            error.starts_with("item 2: the key `$x` is reserved"),
            "{error}"
        );
    }
}
