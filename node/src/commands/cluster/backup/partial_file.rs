//! A backup file that is named `FILE.part` until it is complete and flushed.

use std::fs::File;
use std::io::{self, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use anyhow::Context;

pub(super) struct PartialFile {
    pub(super) path: PathBuf,
    pub(super) file: File,
}

impl PartialFile {
    pub(super) fn open(target: &Path) -> anyhow::Result<PartialFile> {
        let mut name = target.as_os_str().to_owned();
        name.push(".part");
        let path = PathBuf::from(name);
        if let Some(directory) = path
            .parent()
            .filter(|it| *it != Path::new("") && !it.exists())
        {
            anyhow::bail!(
                "cannot write the backup: the directory `{}` does not exist",
                directory.display()
            );
        }
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false);
        // Only the owner may read the file, because a backup contains all messages and states unencrypted.
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = options.open(&path);
        let file = file.with_context(|| format!("cannot write `{}`", path.display()))?;
        Ok(PartialFile { path, file })
    }

    /// Truncates the file to `bytes` and rewinds it.
    pub(super) fn truncate(&self, bytes: u64) -> io::Result<()> {
        self.file.set_len(bytes)?;
        (&self.file).seek(SeekFrom::Start(0)).map(drop)
    }

    /// Flushes the file and renames it to `target`.
    pub(super) fn finish(self, target: &Path) -> anyhow::Result<()> {
        let kept = || -> io::Result<()> {
            self.file.sync_all()?;
            std::fs::rename(&self.path, target)?;
            let directory = target.parent().filter(|path| !path.as_os_str().is_empty());
            File::open(directory.unwrap_or(Path::new(".")))?.sync_all()
        };
        kept().with_context(|| format!("cannot save `{}`", target.display()))
    }
}
