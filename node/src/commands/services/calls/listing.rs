//! Prints the pending service calls of an instance for `troupe get`.

use api::CallView;

use crate::{output, timestamps};

/// Prints the pending calls, those with the most failed attempts first.
pub(in crate::commands) fn print(calls: &[CallView]) {
    const SHOWN_MAX: usize = 20;
    let mut sorted: Vec<&CallView> = calls.iter().collect();
    sorted.sort_by_key(|call| std::cmp::Reverse(call.attempts));
    for call in sorted.into_iter().take(SHOWN_MAX) {
        let mut line = format!("call      {}  {}  {}", call.id, call.service, call.status);
        match call.attempts {
            0 => {}
            1 => line.push_str(", 1 failed attempt"),
            attempts => line.push_str(&format!(", {attempts} failed attempts")),
        }
        if let Some(next_ms) = call.next_retry_ms {
            line.push_str(&format!(", next retry {}", timestamps::iso(next_ms)));
        }
        output::line(&line);
        if let Some(error) = &call.last_error {
            let status = error.status.map(|status| format!("{status} "));
            let (code, status) = (&error.code, status.unwrap_or_default());
            output::line(&format!(
                "          last error: [{code}] {status}{}",
                error.message
            ));
        }
        if let Some(note) = &call.note {
            output::line(&format!("          {note}"));
        }
    }
    if calls.len() > SHOWN_MAX {
        let more = calls.len() - SHOWN_MAX;
        output::line(&format!(
            "call      and {more} more; `--output json` shows all"
        ));
    }
}
