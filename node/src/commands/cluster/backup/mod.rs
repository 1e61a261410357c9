//! `troupe backup`: writes a verified backup to a file, to standard output or to object storage.

mod newest;
mod partial_file;
pub(in crate::commands) mod restore;
mod resumable;
mod stream;
mod summary;
mod tee;

use std::io::{self, BufWriter, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, bail};
use api::ClusterView;
use bytes::Bytes;
use cluster_raft::backup::{Summary, format};
use server::object_storage::{BackupName, Bucket, Location, PartsTooSmall, Recipients};

use crate::arguments::BackupArguments;
use crate::client::Client;
use partial_file::PartialFile;
use stream::ROUTE;
use summary::BackupSummary;
use tee::Tee;

const CHUNK_BYTES: u64 = 256 << 10;

/// The destination or source of a backup.
enum Target {
    /// Standard output or input.
    Pipe,
    File(PathBuf),
    /// A prefix in a bucket, and the object's name if one was given.
    Bucket(Bucket, Option<String>),
}

impl Target {
    fn parse(text: &Path) -> anyhow::Result<Target> {
        match text.to_str() {
            Some("-") => Ok(Target::Pipe),
            Some(url) if url.contains("://") => {
                let (prefix, name) = url.parse::<Location>()?.split();
                Ok(Target::Bucket(Bucket::open(prefix)?, name))
            }
            _ => Ok(Target::File(text.to_owned())),
        }
    }
}

/// Creates a backup. Never overwrites an existing one.
pub(in crate::commands) fn run(arguments: &BackupArguments) -> anyhow::Result<()> {
    let client = Arc::new(Client::new(&arguments.client));
    let recipients = Recipients::parse(&arguments.recipient)?;
    let (name, summary) = match Target::parse(&arguments.to)? {
        Target::Pipe if io::stdout().is_terminal() => {
            bail!("a backup is binary data; redirect standard output to a file or a pipe")
        }
        Target::Pipe => (None, copy(&client, io::stdout().lock(), &recipients)?),
        Target::File(mut path) => {
            if path.is_dir() {
                path.push(generated_name(&client, &recipients)?);
            } else if path.exists() {
                bail!(
                    "`{}` already exists; choose another path with --to",
                    path.display()
                );
            }
            let summary = if recipients.encrypts() {
                to_encrypted_file(&client, &path, &recipients)?
            } else {
                resumable::download(&client, &path, arguments)?
            };
            (Some(path.display().to_string()), summary)
        }
        Target::Bucket(bucket, name) => {
            let name = name.map_or_else(|| generated_name(&client, &recipients), Ok)?;
            (
                Some(bucket.url(&name)),
                to_bucket(&client, &bucket, &name, &recipients)?,
            )
        }
    };
    // Tell the nodes that they can free the backup. If this request fails, they free it after a few minutes anyway.
    let _ = client.delete::<serde_json::Value>(&format!("{ROUTE}?cut={}", summary.head.cut));
    match name {
        Some(name) => BackupSummary::of(name, &summary).show(arguments.client.output),
        None => {
            eprintln!("{}", BackupSummary::of("-".to_owned(), &summary));
            Ok(())
        }
    }
}

fn generated_name(client: &Client, recipients: &Recipients) -> anyhow::Result<String> {
    let name = BackupName {
        cluster: client.get::<ClusterView>("/cluster")?.name,
        at_ms: SystemTime::now()
            .duration_since(UNIX_EPOCH)?
            .as_millis()
            .try_into()?,
        owner: None,
        is_encrypted: recipients.encrypts(),
    };
    Ok(name.to_string())
}

/// Downloads and verifies a backup, and writes it to `to`.
fn copy(client: &Arc<Client>, to: impl Write, recipients: &Recipients) -> anyhow::Result<Summary> {
    let from = stream::open(client)?;
    let mut to = recipients.encrypt(BufWriter::new(to))?;
    let mut tee = Tee {
        from,
        to: &mut to,
        failed_write: None,
    };
    let verified = format::Reader::new(&mut tee).and_then(|reader| reader.finish(|_| {}));
    if let Some(error) = tee.failed_write {
        return Err(error).context("cannot write the backup");
    }
    let summary = verified?;
    to.finish()
        .and_then(|mut to| to.flush())
        .context("cannot write the backup")?;
    Ok(summary)
}

/// A later command cannot resume an encrypted download, because it cannot read what this one has written.
fn to_encrypted_file(
    client: &Arc<Client>,
    path: &Path,
    recipients: &Recipients,
) -> anyhow::Result<Summary> {
    let part = PartialFile::open(path)?;
    part.truncate(0)?;
    let summary = copy(client, &part.file, recipients)
        .inspect_err(|_| drop(std::fs::remove_file(&part.path)))?;
    part.finish(path)?;
    Ok(summary)
}

fn to_bucket(
    client: &Arc<Client>,
    bucket: &Bucket,
    name: &str,
    recipients: &Recipients,
) -> anyhow::Result<Summary> {
    let runtime = crate::commands::runtime()?;
    if runtime.block_on(bucket.size(name))?.is_some() {
        bail!(
            "`{}` already exists; choose another name with --to",
            bucket.url(name)
        );
    }
    let upload = || -> anyhow::Result<Summary> {
        let chunks = futures::stream::try_unfold(stream::open(client)?, |mut from| {
            let read = tokio::task::spawn_blocking(move || {
                let mut chunk = Vec::new();
                from.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)?;
                Ok((!chunk.is_empty()).then(|| (Bytes::from(chunk), from)))
            });
            async { read.await? }
        });
        runtime.block_on(bucket.upload(name, chunks, recipients.clone()))
    };
    match upload() {
        Err(error) if error.is::<PartsTooSmall>() => {
            eprintln!("note: the backup exceeds 78 GiB; starting again with larger parts");
            upload()
        }
        uploaded => uploaded,
    }
}
