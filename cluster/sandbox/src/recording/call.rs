//! The string form of a call id: `RUN-NUMBER`.

use serde::{Deserialize, Serialize};
use transport::RunId;
use vm::CallId;

/// The id of a call or subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Call(pub CallId);

impl From<Call> for String {
    fn from(call: Call) -> String {
        format!("{}-{}", RunId(call.0.run), call.0.number)
    }
}

impl TryFrom<String> for Call {
    type Error = String;

    fn try_from(text: String) -> Result<Call, String> {
        let parts = text.split_once('-');
        let parts = parts.and_then(|(run, number)| {
            let run = run.parse::<RunId>().ok()?.0;
            let number = number.parse().ok()?;
            Some(CallId { run, number })
        });
        parts
            .map(Call)
            .ok_or_else(|| format!("invalid call id `{text}`"))
    }
}
