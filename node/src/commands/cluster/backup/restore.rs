//! `troupe restore`: verifies a backup and creates the data directory of a new single-node cluster from it, offline.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use cluster_raft::backup::{Restored, format};
use indicatif::{HumanBytes, ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde::Serialize;
use server::object_storage::{Bucket, decrypted};
use server::restore;
use tokio::runtime::Runtime;

use super::summary::BackupSummary;
use super::{Target, newest};
use crate::arguments::{Output, RestoreArguments};
use crate::commands::runtime;
use crate::{output, timestamps};

/// The JSON output of a restore.
#[derive(Debug, Serialize)]
struct RestoreSummary {
    cluster: String,
    cluster_id: String,
    data: String,
    paused: bool,
    from: BackupSummary,
}

/// The backup to read.
enum Source {
    Stdin,
    File(PathBuf),
    Object {
        bucket: Bucket,
        name: String,
        bytes: u64,
    },
}

pub(in crate::commands) fn run(arguments: &RestoreArguments) -> anyhow::Result<()> {
    if arguments.if_empty && restore::holds_node(&arguments.data) {
        eprintln!(
            "note: `{}` already contains a node; nothing was restored",
            arguments.data.display()
        );
        return Ok(());
    }
    let (target, runtime) = (Target::parse(&arguments.file)?, runtime()?);
    let source = match (target, arguments.list) {
        (Target::Bucket(bucket, None), true) => {
            return runtime.block_on(list(&bucket, arguments.output));
        }
        (_, true) => bail!("--list needs a prefix in a bucket, such as s3://BUCKET/PREFIX"),
        (Target::Pipe, _) => Source::Stdin,
        (Target::File(path), _) => Source::File(path),
        (Target::Bucket(bucket, name), _) => {
            find(&runtime, bucket, name, arguments.identity.as_deref())?
        }
    };
    if !arguments.check {
        restore::check_empty(&arguments.data)?;
    }
    // A pipe can be read only once. The restore verifies it too, but leaves an unfinished directory if it is damaged.
    if arguments.check || source.can_reopen() {
        let (from, bar) = source.open(arguments, "checked")?;
        let summary = format::Reader::new(from)?.finish(|bytes| bar.set_position(bytes))?;
        bar.finish_and_clear();
        if arguments.check {
            return BackupSummary::of(source.name(), &summary).show(arguments.output);
        }
        let shards = summary.head.shard_count;
        if let Some(groups) = arguments.groups.filter(|groups| *groups > shards) {
            bail!("--groups {groups}: expected 1 to {shards}, the number of shards in the backup");
        }
    }
    let (from, bar) = source.open(arguments, "restored")?;
    let progress = |bytes| bar.set_position(bytes);
    let restored = runtime.block_on(restore::restore(
        from,
        &arguments.data,
        arguments.cluster.clone(),
        arguments.groups,
        arguments.paused,
        progress,
    ))?;
    bar.finish_and_clear();
    print_restored(
        arguments,
        &restored,
        BackupSummary::of(source.name(), &restored.from),
    )
}

async fn list(bucket: &Bucket, how: Output) -> anyhow::Result<()> {
    let mut backups = bucket.list_all().await?;
    backups.retain(|backup| !backup.name.contains('/'));
    if how == Output::Json {
        return output::json(&backups);
    }
    let rows = backups.iter().map(|one| {
        vec![
            timestamps::iso(one.at_ms),
            HumanBytes(one.bytes).to_string(),
            bucket.url(&one.name),
        ]
    });
    output::table(&["started", "size", "url"], rows);
    Ok(())
}

/// Finds the named object, or else the newest backup under the prefix.
fn find(
    runtime: &Runtime,
    bucket: Bucket,
    name: Option<String>,
    identity: Option<&Path>,
) -> anyhow::Result<Source> {
    let Some(name) = name else {
        let all = runtime.block_on(bucket.list_all())?;
        let newest = newest::select(&bucket, all, identity)?;
        eprintln!("note: using {}", bucket.url(&newest.name));
        return Ok(Source::Object {
            bucket,
            name: newest.name,
            bytes: newest.bytes,
        });
    };
    let missing = || format!("E-backup-storage: {} does not exist", bucket.url(&name));
    let bytes = runtime
        .block_on(bucket.size(&name))?
        .with_context(missing)?;
    // The credentials of a restore need not allow a listing.
    if let Ok(all) = runtime.block_on(bucket.list_all())
        && let Some(at) = all.iter().position(|backup| backup.name == name)
    {
        newest::warn_of_newer(&bucket, &all[at + 1..]);
    }
    Ok(Source::Object {
        bucket,
        name,
        bytes,
    })
}

impl Source {
    fn name(&self) -> String {
        match self {
            Source::Stdin => "-".to_owned(),
            Source::File(path) => path.display().to_string(),
            Source::Object { bucket, name, .. } => bucket.url(name),
        }
    }

    fn can_reopen(&self) -> bool {
        match self {
            Source::Stdin => false,
            Source::File(path) => path.is_file(),
            Source::Object { .. } => true,
        }
    }

    /// Returns the decrypted bytes and a progress bar for them.
    fn open(
        &self,
        arguments: &RestoreArguments,
        label: &'static str,
    ) -> anyhow::Result<(Box<dyn Read>, ProgressBar)> {
        let (from, bytes): (Box<dyn Read>, _) = match self {
            Source::Stdin => (Box::new(io::stdin()), None),
            Source::File(path) => {
                let file = File::open(path)
                    .with_context(|| format!("cannot read the backup `{}`", path.display()))?;
                let bytes = file.metadata()?.len();
                (Box::new(file), Some(bytes))
            }
            Source::Object {
                bucket,
                name,
                bytes,
            } => (Box::new(bucket.download(name)?), Some(*bytes)),
        };
        let style = ProgressStyle::with_template("{bar:30} {bytes} of {total_bytes} {msg}")
            .expect("the template is valid");
        let bar = ProgressBar::with_draw_target(bytes, ProgressDrawTarget::stderr());
        Ok((
            decrypted(from, arguments.identity.as_deref())?,
            bar.with_style(style).with_message(label),
        ))
    }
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
            paused: restored.is_paused,
            from,
        });
    }
    output::line(&format!(
        "restored {} ({}) from cut {} of {}\nstart it with: troupe node --data {data} --cluster {}",
        restored.name, restored.cluster, from.cut, from.made_at, restored.name
    ));
    if restored.is_paused {
        output::line(
            "it starts paused: review its requests with `troupe cluster requests`, then run `troupe cluster resume`",
        );
    }
    Ok(())
}
