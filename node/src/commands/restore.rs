//! `troupe restore`: verifies a backup and creates the data directory of a new single-node cluster from it, offline.

use std::path::Path;

use cluster_raft::backup::{Restored, Summary};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde::Serialize;
use server::restore;

use crate::arguments::{Output, RestoreArguments};
use crate::{output, timestamps};

#[derive(Debug, Serialize)]
pub(super) struct BackupSummary {
    file: String,
    cluster: String,
    cluster_id: String,
    cut: u64,
    made_at: String,
    made_by: String,
    shards: u32,
    records: u64,
    entries: u64,
    bytes: u64,
}

impl BackupSummary {
    pub(super) fn of(path: &Path, summary: &Summary) -> BackupSummary {
        let head = &summary.head;
        BackupSummary {
            file: path.display().to_string(),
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
}

pub(super) fn show(how: Output, shown: &BackupSummary) -> anyhow::Result<()> {
    if how == Output::Json {
        return output::json(shown);
    }
    output::line(&format!(
        "{}: complete\n  cluster   {} ({})\n  cut       {}, started {}, by {}\n  contents  {} shards, {} records, \
         {} log entries, {} bytes",
        shown.file,
        shown.cluster,
        shown.cluster_id,
        shown.cut,
        shown.made_at,
        shown.made_by,
        shown.shards,
        shown.records,
        shown.entries,
        shown.bytes
    ));
    Ok(())
}

/// The JSON output of a restore.
#[derive(Debug, Serialize)]
struct RestoreSummary {
    cluster: String,
    cluster_id: String,
    data: String,
    from: BackupSummary,
}

pub(super) fn run(arguments: &RestoreArguments) -> anyhow::Result<()> {
    let bar = progress(&arguments.file, "checked")?;
    let summary = restore::check(&arguments.file, |bytes| bar.set_position(bytes))?;
    bar.finish_and_clear();
    let from = BackupSummary::of(&arguments.file, &summary);
    if arguments.check {
        return show(arguments.output, &from);
    }
    let bar = progress(&arguments.file, "restored")?;
    let restored = super::runtime()?.block_on(restore::restore(
        &arguments.file,
        &arguments.data,
        arguments.cluster.clone(),
        |bytes| bar.set_position(bytes),
    ))?;
    bar.finish_and_clear();
    print_restored(arguments, &restored, from)
}

fn print_restored(
    arguments: &RestoreArguments,
    restored: &Restored,
    from: BackupSummary,
) -> anyhow::Result<()> {
    let data = arguments.data.display().to_string();
    if arguments.output == Output::Json {
        return output::json(&RestoreSummary {
            cluster: restored.name.clone(),
            cluster_id: restored.cluster.to_string(),
            data,
            from,
        });
    }
    output::line(&format!(
        "restored {} ({}) from cut {} of {}\nstart it with: troupe node --data {data} --cluster {}",
        restored.name, restored.cluster, from.cut, from.made_at, restored.name
    ));
    Ok(())
}

fn progress(file: &Path, label: &str) -> anyhow::Result<ProgressBar> {
    let length = restore::open(file)?.metadata()?.len();
    let style = ProgressStyle::with_template("{bar:30} {bytes} of {total_bytes} {msg}")
        .expect("the template is valid");
    let bar = ProgressBar::with_draw_target(Some(length), ProgressDrawTarget::stderr());
    bar.set_style(style);
    bar.set_message(label.to_owned());
    Ok(bar)
}
