//! `troupe restore`: verifies a backup and creates the data directory of a new single-node cluster from it, offline.

use std::path::Path;

use anyhow::{Context, bail};
use api::ErasureList;
use cluster_raft::backup::{Restored, format};
use indicatif::HumanBytes;
use serde::Serialize;
use server::object_storage::Bucket;
use server::restore;
use tokio::runtime::Runtime;

use super::source::Source;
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
    /// The number of repeated erasures; `None` without a list.
    erasures: Option<usize>,
    from: BackupSummary,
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
    let erasures = arguments
        .erasures
        .as_deref()
        .map(read_erasures)
        .transpose()?;
    let files = (arguments.identity.as_deref(), arguments.base.as_deref());
    // A pipe can be read only once. The restore verifies it too, but leaves an unfinished directory if it is damaged.
    if arguments.check || source.can_reopen() {
        let (from, base) = source.read_full(files, "checked")?;
        let summary = format::Reader::new(from)?.finish(|_| {})?;
        if arguments.check {
            return BackupSummary::of(source.name(), base, &summary).show(arguments.output);
        }
        if let Some(list) = erasures
            .as_ref()
            .filter(|list| list.cluster != summary.head.name)
        {
            bail!(
                "the list of erasures is from the cluster `{}`, but the backup is from `{}`; if a restore has \
                 renamed the cluster, change `cluster` in the list",
                list.cluster,
                summary.head.name
            );
        }
        let shards = summary.head.shard_count;
        if let Some(groups) = arguments.groups.filter(|groups| *groups > shards) {
            bail!("--groups {groups}: expected 1 to {shards}, the number of shards in the backup");
        }
    }
    let (from, base) = source.read_full(files, "restored")?;
    let restored = runtime.block_on(restore::restore(
        from,
        &arguments.data,
        restore::RestoreOptions {
            cluster: arguments.cluster.clone(),
            groups: arguments.groups,
            is_paused: !arguments.resumed,
            erasures: erasures.map(|list| list.erasures).unwrap_or_default(),
        },
        |_| {},
    ))?;
    print_restored(
        arguments,
        &restored,
        BackupSummary::of(source.name(), base, &restored.from),
    )
}

fn read_erasures(path: &Path) -> anyhow::Result<ErasureList> {
    let shown = path.display();
    let bytes = std::fs::read(path).with_context(|| format!("cannot read `{shown}`"))?;
    serde_json::from_slice(&bytes)
        .with_context(|| format!("`{shown}` is not the output of `troupe cluster erasures`"))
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
    let source = Source::object(bucket.clone(), name.clone())?;
    // The credentials of a restore need not allow a listing.
    if let Ok(all) = runtime.block_on(bucket.list_all())
        && let Some(at) = all.iter().position(|backup| backup.name == name)
    {
        newest::warn_of_newer(&bucket, &all[at + 1..]);
    }
    Ok(source)
}

fn print_restored(
    arguments: &RestoreArguments,
    restored: &Restored,
    from: BackupSummary,
) -> anyhow::Result<()> {
    let data = arguments.data.display().to_string();
    let erasures = arguments.erasures.is_some().then_some(restored.erasures);
    if arguments.output == Output::Json {
        return output::json(&RestoreSummary {
            cluster: restored.name.clone(),
            cluster_id: restored.cluster.to_string(),
            data,
            paused: restored.is_paused,
            erasures,
            from,
        });
    }
    output::lines(&format!(
        "restored {} ({}) from cut {} of {}\nstart it with: troupe node --data {quoted_data} --cluster {}",
        restored.name,
        restored.cluster,
        from.cut,
        from.made_at,
        restored.name,
        quoted_data = output::shell_word(&data)
    ));
    output::line("also pass its usual settings, such as --bus and --secrets");
    output::line(&match erasures {
        Some(count) => format!("repeated {} from after the backup", output::count(count, "erasure")),
        None => "no list of erasures was given (--erasures), so instances that were erased after the backup exist again".to_owned(),
    });
    if restored.is_paused {
        output::line(
            "it starts paused: review its requests with `troupe cluster requests`, then run `troupe cluster resume`",
        );
    }
    Ok(())
}
