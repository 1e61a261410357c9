//! Writes logs to standard error as text or JSON, filtered by `TROUPE_LOG` (`LEVEL` or `TARGET=LEVEL`).
//!
//! Continuation lines are prefixed, so logged data cannot forge a log record.

use std::io::{self, IsTerminal, Write};

use serde::{Deserialize, Serialize};
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// The format of the log on standard error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable lines
    #[default]
    Text,
    /// One JSON object per line
    Json,
}

/// The filter if `TROUPE_LOG` is unset: Troupe at `info`, libraries at `warn`. openraft and async-nats are off, because
/// they report routine elections and reconnections as warnings or errors.
const DEFAULT_FILTER: &str =
    "info,openraft=off,async_nats=off,fjall=warn,lsm_tree=warn,h2=warn,tonic=warn,hyper=warn";

/// Initializes logging for the process. Later calls have no effect.
pub fn start_logs(format: LogFormat, default: Option<&str>) {
    let wanted = std::env::var("TROUPE_LOG").ok();
    let filter: Targets = wanted
        .and_then(|wanted| wanted.parse().ok())
        .unwrap_or_else(|| usual_filter(default));
    let colours = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        && std::io::stderr().is_terminal();
    let builder = tracing_subscriber::fmt()
        .with_max_level(LevelFilter::TRACE)
        .with_writer(|| WholeRecords(std::io::stderr()))
        .with_ansi(colours)
        .with_target(false);
    // An error means that logging is already initialized.
    let _ = match format {
        LogFormat::Text => builder.finish().with(filter).try_init(),
        LogFormat::Json => {
            let builder = builder.with_target(true).json().flatten_event(true);
            builder.finish().with(filter).try_init()
        }
    };
}

fn usual_filter(default: Option<&str>) -> Targets {
    let usual = default.unwrap_or(DEFAULT_FILTER);
    usual.parse().expect("the default filter is valid")
}

/// The prefix of a record's continuation lines.
const CONTINUED: &str = "    | ";

/// Escapes line breaks within records, which may contain data from workers and clients.
struct WholeRecords<W>(W);

impl<W: Write> Write for WholeRecords<W> {
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(record);
        let ends = text.ends_with('\n');
        let inside = text.strip_suffix('\n').unwrap_or(&text);
        let inside = inside.replace('\r', "\\r");
        let mut whole = inside.replace('\n', &format!("\n{CONTINUED}"));
        if ends {
            whole.push('\n');
        }
        self.0.write_all(whole.as_bytes())?;
        Ok(record.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_in_a_record_looks_like_another_one() {
        let mut written = Vec::new();
        let record = "10:00 INFO hello\r\n10:01 ERROR the disk is gone\n";
        WholeRecords(&mut written)
            .write_all(record.as_bytes())
            .unwrap();
        let lines = String::from_utf8(written).unwrap();
        let expected = "10:00 INFO hello\\r\n    | 10:01 ERROR the disk is gone\n";
        assert_eq!(lines, expected);
    }
}
