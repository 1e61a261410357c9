//! Describes a backup, as text or JSON.

use std::fmt;

use cluster_raft::backup::Summary;
use serde::Serialize;

use crate::arguments::Output;
use crate::{output, timestamps};

#[derive(Debug, Serialize)]
pub(super) struct BackupSummary {
    file: String,
    /// The full backup that an incremental one needs.
    #[serde(skip_serializing_if = "Option::is_none")]
    base: Option<String>,
    cluster: String,
    cluster_id: String,
    pub(super) cut: u64,
    pub(super) made_at: String,
    made_by: String,
    shards: u32,
    records: u64,
    entries: u64,
    bytes: u64,
}

impl BackupSummary {
    pub(super) fn of(file: String, base: Option<String>, summary: &Summary) -> BackupSummary {
        let head = &summary.head;
        BackupSummary {
            file,
            base,
            cluster: head.name.clone(),
            cluster_id: head.cluster.to_string(),
            cut: head.cut,
            made_at: timestamps::iso(head.unix_ms),
            made_by: format!("troupe {}", head.program),
            shards: head.shard_count,
            records: summary.pairs,
            entries: summary.entries,
            bytes: summary.bytes,
        }
    }

    pub(super) fn show(&self, how: Output) -> anyhow::Result<()> {
        if how == Output::Json {
            return output::json(self);
        }
        output::lines(&self.to_string());
        Ok(())
    }
}

impl fmt::Display for BackupSummary {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{}: complete", self.file)?;
        if let Some(base) = &self.base {
            writeln!(out, "  needs     {base}")?;
        }
        writeln!(out, "  cluster   {} ({})", self.cluster, self.cluster_id)?;
        writeln!(
            out,
            "  cut       {}, started {}, by {}",
            self.cut, self.made_at, self.made_by
        )?;
        write!(
            out,
            "  contents  {} shards, {} records, {} log entries, {} bytes",
            self.shards, self.records, self.entries, self.bytes
        )
    }
}
