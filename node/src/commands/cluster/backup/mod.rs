//! `troupe backup`: writes a verified backup to a file, to standard output or to object storage.

mod newest;
mod partial_file;
pub(in crate::commands) mod restore;
mod resumable;
mod source;
mod stream;
mod summary;

use std::io::{self, BufWriter, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, bail};
use api::ClusterView;
use bytes::Bytes;
use cluster_raft::backup::Summary;
use server::object_storage::{BackupName, Bucket, Contents, Location, PartsTooSmall, Recipients};

use crate::arguments::BackupArguments;
use crate::client::Client;
use partial_file::PartialFile;
use source::Source;
use stream::ROUTE;
use summary::BackupSummary;

const CHUNK_BYTES: u64 = 256 << 10;

/// What a backup file contains, and for whom it is encrypted.
type Encoding = (Arc<Contents>, Recipients);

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
    let contents = Arc::new(match &arguments.since {
        Some(base) => since(&client, base, arguments.identity.as_deref())?,
        None => Contents::Full,
    });
    if arguments.since.is_some() && arguments.identity.is_some() && !recipients.encrypts() {
        eprintln!(
            "warning: this backup is not encrypted, even if its base is; pass --recipient to encrypt it"
        );
    }
    let encoding = &(contents, recipients);
    let (name, summary) = match Target::parse(&arguments.to)? {
        Target::Pipe if io::stdout().is_terminal() => {
            bail!("a backup is binary data; redirect standard output to a file or a pipe")
        }
        Target::Pipe => (None, copy(&client, io::stdout().lock(), encoding)?),
        Target::File(mut path) => {
            if path.is_dir() {
                path.push(generated_name(&client, encoding)?);
            } else if path.exists() {
                bail!(
                    "`{}` already exists; choose another path with --to",
                    path.display()
                );
            }
            let summary = if encoding.1.encrypts() || arguments.since.is_some() {
                to_file(&client, &path, encoding)?
            } else {
                resumable::download(&client, &path, &encoding.1, arguments)?
            };
            (Some(path.display().to_string()), summary)
        }
        Target::Bucket(bucket, name) => {
            let name = name.map_or_else(|| generated_name(&client, encoding), Ok)?;
            (
                Some(bucket.url(&name)),
                to_bucket(&client, &bucket, &name, encoding)?,
            )
        }
    };
    // Tell the nodes that they can free the backup. If this request fails, they free it after a few minutes anyway.
    let _ = client.delete::<serde_json::Value>(&format!("{ROUTE}?cut={}", summary.head.cut));
    let base = arguments
        .since
        .as_ref()
        .map(|base| base.display().to_string());
    match name {
        Some(name) => BackupSummary::of(name, base, &summary).show(arguments.client.output),
        None => {
            eprintln!("{}", BackupSummary::of("-".to_owned(), base, &summary));
            Ok(())
        }
    }
}

/// Reads the base of an incremental backup.
fn since(client: &Client, base: &Path, identity: Option<&Path>) -> anyhow::Result<Contents> {
    let cluster = client.get::<ClusterView>("/cluster")?;
    let source = Source::at(base)?;
    let name = base.file_name().filter(|_| source.can_reopen());
    let name = name.map_or("(piped)".into(), |name| name.to_string_lossy());
    let from = source.read(identity, Some("read"));
    let contents = from.and_then(|from| Contents::since(name.into_owned(), from));
    let contents =
        contents.with_context(|| format!("cannot use `{}` as --since", base.display()))?;
    if let Contents::Incremental(found, _) = &contents
        && found.head.cluster.to_string() != cluster.id
    {
        bail!(
            "E-backup-base: `{}` is a backup of another cluster; take a full backup of this one first",
            base.display()
        );
    }
    Ok(contents)
}

fn generated_name(client: &Client, (contents, recipients): &Encoding) -> anyhow::Result<String> {
    let name = BackupName {
        cluster: client.get::<ClusterView>("/cluster")?.name,
        at_ms: SystemTime::now()
            .duration_since(UNIX_EPOCH)?
            .as_millis()
            .try_into()?,
        owner: None,
        is_incremental: matches!(**contents, Contents::Incremental(..)),
        is_encrypted: recipients.encrypts(),
    };
    Ok(name.to_string())
}

/// Downloads and verifies a backup, and writes it to `to`.
fn copy(
    client: &Arc<Client>,
    to: impl Write,
    (contents, recipients): &Encoding,
) -> anyhow::Result<Summary> {
    let from = stream::open(client, recipients)?;
    let mut to = recipients.encrypt(BufWriter::new(to))?;
    let summary = contents.write(from, &mut to)?;
    to.finish()
        .and_then(|mut to| to.flush())
        .context("cannot write the backup")?;
    Ok(summary)
}

/// A later command cannot resume an encrypted or incremental file, because it cannot tell how far this one has read.
fn to_file(client: &Arc<Client>, path: &Path, encoding: &Encoding) -> anyhow::Result<Summary> {
    let part = PartialFile::open(path)?;
    part.truncate(0)?;
    let summary = copy(client, &part.file, encoding)
        .inspect_err(|_| drop(std::fs::remove_file(&part.path)))?;
    part.finish(path)?;
    Ok(summary)
}

fn to_bucket(
    client: &Arc<Client>,
    bucket: &Bucket,
    name: &str,
    encoding: &Encoding,
) -> anyhow::Result<Summary> {
    let runtime = crate::commands::runtime()?;
    if runtime.block_on(bucket.size(name))?.is_some() {
        bail!(
            "`{}` already exists; choose another name with --to",
            bucket.url(name)
        );
    }
    if encoding.1.is_undecided() {
        let warning = runtime.block_on(bucket.check_undecided("--recipient"))?;
        eprintln!("warning: {warning}");
    }
    let upload = || -> anyhow::Result<Summary> {
        let chunks = futures::stream::try_unfold(stream::open(client, &encoding.1)?, |mut from| {
            let read = tokio::task::spawn_blocking(move || {
                let mut chunk = Vec::new();
                from.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk)?;
                Ok((!chunk.is_empty()).then(|| (Bytes::from(chunk), from)))
            });
            async { read.await? }
        });
        runtime.block_on(bucket.upload(name, chunks, encoding.clone()))
    };
    match upload() {
        Err(error) if error.is::<PartsTooSmall>() => {
            eprintln!("note: the backup exceeds 78 GiB; starting again with larger parts");
            upload()
        }
        uploaded => uploaded,
    }
}
