//! Problem details (RFC 9457), the body of every HTTP error response.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::JsonText;

/// An error response in the format of RFC 9457.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// The path of the documentation page for the error code.
    #[serde(rename = "type")]
    pub kind: String,
    /// A short summary of the kind of error.
    pub title: String,
    /// The HTTP status code.
    pub status: u16,
    /// The stable error code, such as `E-unknown-worker`.
    pub code: String,
    /// A description of this occurrence, with the names and values involved.
    pub detail: String,
    /// A suggested fix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// The rendered compiler diagnostics, if a script failed to compile.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub diagnostics: Vec<String>,
    /// If the client waited for a reply: the value that the worker passed to `fail`, or the `name`, `message` and own
    /// properties of the error that a handler threw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<JsonText>,
    /// The stack of the method that threw, innermost frame first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stack: Vec<crate::StackFrame>,
    /// For `E-no-reply`, what became of the message or its run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Box<crate::Outcome>>,
}

impl Problem {
    /// Returns whether a retry may succeed soon, for example after node startup or a leader election.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        self.status == 503
    }

    /// Creates a problem without a hint.
    pub fn new(status: u16, code: &str, title: &str, detail: impl Into<String>) -> Problem {
        Problem {
            kind: format!("docs/errors/{code}.md"),
            title: title.to_owned(),
            status,
            code: code.to_owned(),
            detail: detail.into(),
            hint: None,
            diagnostics: Vec::new(),
            value: None,
            stack: Vec::new(),
            outcome: None,
        }
    }

    /// Adds a suggested fix.
    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Problem {
        self.hint = Some(hint.into());
        self
    }
}

impl std::fmt::Display for Problem {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "[{}] {}: {}", self.code, self.title, self.detail)
    }
}

impl std::error::Error for Problem {}

/// Returns what a script can do about an exceeded limit. The stored message only names the node's setting.
#[must_use]
pub fn limit_remedy(code: &str) -> Option<&'static str> {
    match code {
        "E0401" | "E0402" => Some(
            "split the work over several turns with `await sleep(0)`, or raise the worker's `budget` option if it is low",
        ),
        "E0403" => Some("check that the recursion ends, or rewrite it as a loop"),
        "E0408" => Some("keep less data across waits, or spread it over several instances"),
        _ => None,
    }
}
