//! Opens a stored backup, together with its base if it is incremental.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use cluster_raft::backup::incremental::{self, Opened};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use server::object_storage::{Bucket, decrypted};

use super::Target;
use crate::commands::runtime;

/// The backup to read.
pub(super) enum Source {
    Stdin,
    File(PathBuf),
    Object {
        bucket: Bucket,
        name: String,
        bytes: u64,
    },
}

impl Source {
    /// Finds the backup that a path or URL names.
    pub(super) fn at(text: &Path) -> anyhow::Result<Source> {
        match Target::parse(text)? {
            Target::Pipe => Ok(Source::Stdin),
            Target::File(path) => Ok(Source::File(path)),
            Target::Bucket(bucket, Some(name)) => Source::object(bucket, name),
            Target::Bucket(..) => {
                bail!("`{}` is a prefix; pass the URL of a backup", text.display())
            }
        }
    }

    pub(super) fn object(bucket: Bucket, name: String) -> anyhow::Result<Source> {
        let missing = || format!("E-backup-storage: {} does not exist", bucket.url(&name));
        let bytes = runtime()?
            .block_on(bucket.size(&name))?
            .with_context(missing)?;
        Ok(Source::Object {
            bucket,
            name,
            bytes,
        })
    }

    pub(super) fn name(&self) -> String {
        match self {
            Source::Stdin => "-".to_owned(),
            Source::File(path) => path.display().to_string(),
            Source::Object { bucket, name, .. } => bucket.url(name),
        }
    }

    pub(super) fn can_reopen(&self) -> bool {
        match self {
            Source::Stdin => false,
            Source::File(path) => path.is_file(),
            Source::Object { .. } => true,
        }
    }

    /// Returns the file's decrypted bytes. With a label, it shows a progress bar until they are dropped.
    pub(super) fn read(
        &self,
        identity: Option<&Path>,
        label: Option<&'static str>,
    ) -> anyhow::Result<Box<dyn Read>> {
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
        let Some(label) = label else {
            return decrypted(from, identity);
        };
        let style = ProgressStyle::with_template("{bar:30} {bytes} of {total_bytes} {msg}")
            .expect("the template is valid");
        let bar = bytes.map_or_else(ProgressBar::no_length, ProgressBar::new);
        let bar = bar
            .with_style(style)
            .with_message(label)
            .with_finish(ProgressFinish::AndClear);
        decrypted(bar.wrap_read(from), identity)
    }

    /// Returns the bytes of the full backup that this one is or stands for. Also returns the name of its base, which is
    /// beside it unless `base` is given.
    pub(super) fn read_full(
        &self,
        (identity, base): (Option<&Path>, Option<&Path>),
        label: &'static str,
    ) -> anyhow::Result<(Box<dyn Read>, Option<String>)> {
        let file = match incremental::open(self.read(identity, Some(label))?)? {
            Opened::Full(from) => return Ok((Box::new(from), None)),
            Opened::Incremental(file) => file,
        };
        let name = file.base().name.clone();
        let missing = || {
            format!(
                "E-backup-base: this incremental backup needs the full backup `{name}`; put it in the same directory, or pass it as --base"
            )
        };
        let base = match (base, self) {
            (Some(base), _) => Source::at(base)?,
            (None, Source::Stdin) => bail!(missing()),
            (None, Source::File(path)) => Source::File(path.with_file_name(&name)),
            (None, Source::Object { bucket, .. }) => {
                Source::object(bucket.clone(), name.clone()).with_context(missing)?
            }
        };
        if matches!(&base, Source::File(path) if !path.exists()) {
            bail!("{}; `{}` does not exist", missing(), base.name());
        }
        let from = base.read(identity, None);
        let from = from.with_context(|| {
            format!(
                "cannot read `{}`, the base of this incremental backup",
                base.name()
            )
        })?;
        Ok((Box::new(file.combine(from)?), Some(base.name())))
    }
}
