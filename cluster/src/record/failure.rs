//! Errors as a shard stores them: in instances, history and dead letters.
//!
//! The stored form has no field for the value of a failure, and it is embedded in many records. So the value is stored
//! as a last stack line with the line number 0, which no real line has. A failure without a value encodes as it always did.

use serde::{Deserialize, Serialize};

/// The file name that marks a stack line as holding the failure's value instead of a source location.
const VALUE_MARK: &str = "\0value";

/// One line of a script's stack.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StackLine {
    /// The function; empty for code outside one.
    pub function: String,
    /// The file.
    pub file: String,
    /// The line, from 1.
    pub line: u32,
    /// The column, from 1.
    pub column: u32,
}

/// A stored error from a script or the runtime.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Failure {
    /// A stable code.
    pub code: String,
    /// The error message.
    pub message: String,
    /// The script's stack, innermost first; empty if no script ran.
    pub stack: Vec<StackLine>,
    /// The value passed to `fail` or thrown, as JSON. Stored since semantics version 4.
    pub value: Option<Box<str>>,
}

impl Failure {
    /// Creates a failure without a script stack.
    pub fn new(code: &str, message: impl Into<String>) -> Failure {
        Failure {
            code: code.to_owned(),
            message: message.into(),
            stack: Vec::new(),
            value: None,
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Stored {
    code: String,
    message: String,
    stack: Vec<StackLine>,
}

impl From<Failure> for Stored {
    fn from(failure: Failure) -> Stored {
        let mut stack = failure.stack;
        stack.extend(failure.value.map(|json| StackLine {
            function: json.into(),
            file: VALUE_MARK.to_owned(),
            line: 0,
            column: 0,
        }));
        Stored {
            code: failure.code,
            message: failure.message,
            stack,
        }
    }
}

impl From<Stored> for Failure {
    fn from(stored: Stored) -> Failure {
        let mut stack = stored.stack;
        let value = stack.pop_if(|last| last.line == 0 && last.file == VALUE_MARK);
        Failure {
            code: stored.code,
            message: stored.message,
            stack,
            value: value.map(|line| line.function.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::{decode_record, encode_record};

    #[test]
    fn the_value_is_stored_without_changing_the_layout() {
        let mut failure = Failure::new("E0305", "no");
        failure.stack.push(StackLine {
            function: "f".to_owned(),
            file: "a.js".to_owned(),
            line: 1,
            column: 2,
        });
        let released = encode_record(&("E0305", "no", &failure.stack));
        assert_eq!(encode_record(&failure), released);
        assert_eq!(decode_record::<Failure>(&released).unwrap(), failure);

        failure.value = Some(r#"{"item":1}"#.into());
        let followed = (failure, 7_u8);
        let read = decode_record::<(Failure, u8)>(&encode_record(&followed));
        assert_eq!(read.unwrap(), followed);
    }
}
