//! The JSON lines that `troupe run` prints: one per sent message, then one with the final status.

use cluster::message::error_fields;
use vm::data::quote_json;
use vm::text::Text;
use vm::{Data, ScriptError};

use crate::{Event, InstanceSummary};

impl Event {
    /// Returns the output line of a `Sent` event. Other events have none. A handler's error has the field `error`.
    pub fn to_line(&self) -> Option<String> {
        let Event::Sent {
            at_ms,
            from,
            to,
            message,
            ..
        } = self
        else {
            return None;
        };
        let (field, value) = match error_fields(message) {
            Some(error) => ("error", error.to_json()),
            None => ("message", message.to_json()),
        };
        let (from, to) = (quoted(&from.to_string()), quoted(to));
        Some(format!(
            "{{\"at\":{at_ms},\"from\":{from},\"to\":{to},\"{field}\":{value}}}"
        ))
    }
}

impl InstanceSummary {
    /// Returns the final output line.
    pub fn to_line(&self) -> String {
        let mut line = format!("{{\"status\":{}", quoted(self.status.as_str()));
        if !matches!(self.result, Data::Undefined) {
            line.push_str(&format!(",\"result\":{}", self.result.to_json()));
        }
        if let Some(error) = &self.error {
            line.push_str(&format!(",\"error\":{}", error_json(error)));
        }
        let states: Vec<String> = self.state.iter().map(Data::to_json).collect();
        line.push_str(&format!(",\"state\":[{}]}}", states.join(",")));
        line
    }
}

fn error_json(error: &ScriptError) -> String {
    let frames = error.stack.iter().map(|frame| {
        quoted(&format!(
            "{} ({}:{}:{})",
            frame.function, frame.file, frame.line, frame.column
        ))
    });
    let stack = frames.collect::<Vec<_>>().join(",");
    let mut json = format!(
        "{{\"code\":{},\"message\":{}",
        quoted(&error.code),
        quoted(&error.message)
    );
    if let Some(value) = error
        .value
        .as_ref()
        .filter(|value| !matches!(value, Data::Error(_)))
    {
        json.push_str(&format!(",\"value\":{}", value.to_json()));
    }
    json.push_str(&format!(",\"stack\":[{stack}]}}"));
    json
}

fn quoted(text: &str) -> String {
    let mut out = String::new();
    quote_json(&Text::from(text), &mut out);
    out
}
