//! Writes logs to standard error as text or JSON, filtered by `TROUPE_LOG` (`LEVEL` or `TARGET=LEVEL`).
//!
//! Continuation lines are prefixed, and control characters escaped, so logged data cannot forge a log record.

use std::borrow::Cow;
use std::io::{self, IsTerminal, Write};

use serde::{Deserialize, Serialize};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{FilterExt, LevelFilter, Targets, filter_fn};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use super::{operations, stderr};
use crate::terminal::escape;

/// The format of the log on standard error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text, one line per log record
    #[default]
    Text,
    /// One JSON object per log record, for log collectors
    Json,
}

/// The filter if `TROUPE_LOG` is unset: Troupe at `info`, libraries at `warn`. openraft and async-nats are off, because
/// they report routine elections and reconnections as warnings or errors.
const DEFAULT_FILTER: &str =
    "info,openraft=off,async_nats=off,fjall=warn,lsm_tree=warn,h2=warn,tonic=warn,hyper=warn";

/// Initializes logging for the process. Later calls have no effect.
pub fn start_logs(format: LogFormat, default: Option<&str>) {
    stderr::start();
    let wanted = std::env::var("TROUPE_LOG").ok();
    let filter: Targets = wanted
        .and_then(|wanted| wanted.parse().ok())
        .unwrap_or_else(|| default_filter(default));
    let colours = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        && std::io::stderr().is_terminal();
    let records = tracing_subscriber::fmt::layer()
        .with_writer(move || EscapingWriter {
            output: stderr::Stderr,
            format,
            colours,
        })
        .with_ansi(false);
    let records = match format {
        LogFormat::Text => records.with_target(false).boxed(),
        LogFormat::Json => records.json().flatten_event(true).boxed(),
    };
    // Hide spans from the log. `EscapingWriter` adds the current trace id to each record instead.
    let events = filter_fn(|metadata| metadata.is_event());
    // Without a hint, `tracing` could not skip the disabled levels by one comparison.
    let filter = filter.and(events.with_max_level_hint(LevelFilter::TRACE));
    let layers = tracing_subscriber::registry()
        .with(records.with_filter(filter))
        .with(operations::layer());
    // An error means that logging is already initialized.
    let _ = layers.try_init();
}

fn default_filter(default: Option<&str>) -> Targets {
    let usual = default.unwrap_or(DEFAULT_FILTER);
    usual.parse().expect("the default filter is valid")
}

/// The prefix of a record's continuation lines.
const CONTINUED: &str = "    | ";

/// Escapes control characters within records, which may contain data from workers and clients, and adds the trace id
/// of the current operation.
struct EscapingWriter<W> {
    output: W,
    format: LogFormat,
    colours: bool,
}

/// Colours the level, which is the second word. Colours from the formatter could not be told from logged ones.
fn colour_level(record: &str) -> String {
    let level = record.split_whitespace().nth(1).unwrap_or_default();
    let colour = match level {
        "ERROR" => 31,
        "WARN" => 33,
        "INFO" => 32,
        _ => 34,
    };
    record.replacen(level, &format!("\x1b[{colour}m{level}\x1b[0m"), 1)
}

impl<W: Write> Write for EscapingWriter<W> {
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(record);
        let text = crate::recent_tokens::redact_for_telemetry(&text);
        let ends = text.ends_with('\n');
        let inside = text.strip_suffix('\n').unwrap_or(&text);
        let inside: Cow<'_, str> = match self.format {
            LogFormat::Text if self.colours => colour_level(&escape(inside)).into(),
            LogFormat::Text => escape(inside),
            LogFormat::Json => Cow::Borrowed(inside),
        };
        let mut whole = inside.replace('\n', &format!("\n{CONTINUED}"));
        if let Some(trace) = operations::current_trace() {
            match self.format {
                LogFormat::Text => whole.push_str(&format!(" trace={trace}")),
                LogFormat::Json => whole.insert_str(1, &format!(r#""trace":"{trace}","#)),
            }
        }
        if ends {
            whole.push('\n');
        }
        self.output.write_all(whole.as_bytes())?;
        Ok(record.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_cannot_forge_another() {
        let mut written = Vec::new();
        let record = "10:00 INFO \x1b[8mhello\r\n10:01 ERROR the disk is gone\n";
        let mut writer = EscapingWriter {
            output: &mut written,
            format: LogFormat::Text,
            colours: true,
        };
        writer.write_all(record.as_bytes()).unwrap();
        let lines = String::from_utf8(written).unwrap();
        let expected =
            "10:00 \x1b[32mINFO\x1b[0m \\u001b[8mhello\\r\n    | 10:01 ERROR the disk is gone\n";
        assert_eq!(lines, expected);
    }
}
