//! `troupe backup`: downloads and verifies a backup.
//!
//! The data is written to `FILE.part`, which is renamed once it is complete and flushed. An interrupted download
//! resumes after the last Raft group that was received completely, even in a later invocation of the command.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use anyhow::{Context, bail};
use api::{ClusterView, Problem};
use cluster_raft::backup::format::Reader;
use cluster_raft::backup::{FormatError, Record, Summary};
use indicatif::{HumanBytes, ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::restore::{BackupSummary, show};
use crate::arguments::BackupArguments;
use crate::client::Client;
use crate::output;
use crate::timestamps;

/// The maximum number of times to resume a download. The delay before resuming starts at `PAUSE` and doubles.
const RESUMPTIONS: u32 = 5;
const PAUSE: Duration = Duration::from_millis(250);

/// Creates a backup. Fails if the target file already exists.
pub(super) fn run(arguments: &BackupArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    let path = target(&client, &arguments.to)?;
    let part = PartialFile::open(&path)?;
    let mut pause = PAUSE;
    let mut resumptions = 0;
    let summary = loop {
        match receive(&client, &part) {
            Ok(summary) => break summary,
            Err(DownloadError::Interrupted(why))
                if resumptions < RESUMPTIONS && part.resume_point()?.is_some() =>
            {
                eprintln!("note: the download was interrupted ({why}); resuming");
                thread::sleep(pause);
                resumptions += 1;
                pause *= 2;
            }
            Err(DownloadError::Interrupted(why) | DownloadError::Fatal(why)) => {
                return Err(part.explain_failure(why, arguments));
            }
        }
    };
    part.finish(&path)?;
    // Tell the nodes that they can free the backup. If this request fails, they free it after a few minutes anyway.
    let arrived = format!("/cluster/backup?cut={}", summary.head.cut);
    let _ = client.delete::<serde_json::Value>(&arrived);
    show(arguments.client.output, &BackupSummary::of(&path, &summary))
}

/// The reason why a download is incomplete.
enum DownloadError {
    /// The connection was lost.
    Interrupted(anyhow::Error),
    /// Retrying cannot help.
    Fatal(anyhow::Error),
}

/// Returns the file to write. If `to` is a directory, the file is named after the cluster and time.
fn target(client: &Client, to: &Path) -> anyhow::Result<PathBuf> {
    if !to.is_dir() {
        if to.exists() {
            bail!(
                "`{}` already exists; choose another path with --to",
                to.display()
            );
        }
        return Ok(to.to_path_buf());
    }
    let view: ClusterView = client.get("/cluster")?;
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH)?;
    let time = timestamps::iso(u64::try_from(now.as_millis())?).replace(':', "-");
    Ok(to.join(format!("{}-{time}.backup", view.name)))
}

struct PartialFile {
    path: PathBuf,
    file: File,
}

/// The point from which a download can resume.
#[derive(Clone, Copy)]
struct ResumePoint {
    cut: u64,
    /// The file offset at which the data of the last completely received Raft group ends.
    bytes: u64,
}

impl PartialFile {
    fn open(target: &Path) -> anyhow::Result<PartialFile> {
        let mut name = target.as_os_str().to_owned();
        name.push(".part");
        let path = PathBuf::from(name);
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false);
        // Only the owner may read the file, because a backup contains all messages and states unencrypted.
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = options.open(&path);
        let file = file.with_context(|| format!("cannot write `{}`", path.display()))?;
        Ok(PartialFile { path, file })
    }

    /// Returns the resume point, or `None` if the file is empty, damaged or not a backup.
    fn resume_point(&self) -> io::Result<Option<ResumePoint>> {
        let mut file = &self.file;
        file.seek(SeekFrom::Start(0))?;
        let Ok(mut reader) = Reader::new(BufReader::new(file)) else {
            return Ok(None);
        };
        let mut resume_point = None;
        loop {
            match reader.read() {
                Ok(Some(Record::Header(head))) => {
                    let (cut, bytes) = (head.cut, reader.offset());
                    resume_point = Some(ResumePoint { cut, bytes });
                }
                Ok(Some(Record::GroupEnd { .. })) => {
                    if let Some(resume_point) = &mut resume_point {
                        resume_point.bytes = reader.offset();
                    }
                }
                Ok(Some(_)) => {}
                Ok(None) | Err(FormatError::Incomplete { .. }) => return Ok(resume_point),
                Err(FormatError::Io(error)) => return Err(error),
                Err(_) => return Ok(None),
            }
        }
    }

    /// Truncates the file to `bytes` and rewinds it.
    fn truncate(&self, bytes: u64) -> io::Result<()> {
        self.file.set_len(bytes)?;
        (&self.file).seek(SeekFrom::Start(0)).map(drop)
    }

    /// Flushes the file and renames it to `target`.
    fn finish(self, target: &Path) -> anyhow::Result<()> {
        let kept = || -> io::Result<()> {
            self.file.sync_all()?;
            std::fs::rename(&self.path, target)?;
            let directory = target.parent().filter(|path| !path.as_os_str().is_empty());
            File::open(directory.unwrap_or(Path::new(".")))?.sync_all()
        };
        kept().with_context(|| format!("cannot save `{}`", target.display()))
    }

    /// Adds advice to the error of a failed backup, and removes the partial file unless it can be resumed.
    fn explain_failure(self, why: anyhow::Error, arguments: &BackupArguments) -> anyhow::Error {
        let path = self.path.display();
        if let Ok(Some(resume_point)) = self.resume_point() {
            let name = self.path.with_extension("");
            return why.context(format!(
                "the backup was interrupted and `{path}` contains the first {}; to resume, run `troupe backup \
                 --to {}` against the same node within five minutes",
                HumanBytes(resume_point.bytes),
                name.display()
            ));
        }
        if std::fs::remove_file(&self.path).is_err() {
            output::line(&format!("`{path}` is incomplete and can be deleted"));
        }
        why.context(format!(
            "the backup failed; check the log of the node at {}",
            arguments.client.url
        ))
    }
}

/// Requests the rest of the backup. Returns the number of existing bytes to keep, and the response body.
fn request_remainder(
    client: &Client,
    part: &PartialFile,
) -> Result<(u64, impl Read + use<>), DownloadError> {
    let broken = |error: anyhow::Error| match error.is::<Problem>() {
        true => DownloadError::Fatal(error),
        false => DownloadError::Interrupted(error),
    };
    let resume_point = part
        .resume_point()
        .map_err(|error| DownloadError::Fatal(error.into()))?;
    if let Some(ResumePoint { cut, bytes }) = resume_point {
        match client.download(&format!("/cluster/backup?cut={cut}&from={bytes}")) {
            Ok(more) => return Ok((bytes, more)),
            Err(error) if error.is::<Problem>() => {
                eprintln!(
                    "note: the partial backup cannot be resumed ({error}); starting a new one"
                );
            }
            Err(error) => return Err(broken(error)),
        }
    }
    let all = client.download("/cluster/backup").map_err(broken)?;
    Ok((0, all))
}

/// Appends the rest of the backup to the partial file and verifies the whole file.
fn receive(client: &Client, part: &PartialFile) -> Result<Summary, DownloadError> {
    let (kept_bytes, more) = request_remainder(client, part)?;
    let of_disk = |error: io::Error| {
        let path = part.path.display();
        DownloadError::Fatal(anyhow::Error::new(error).context(format!("cannot write `{path}`")))
    };
    part.truncate(kept_bytes).map_err(of_disk)?;
    let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
    let style = ProgressStyle::with_template("{spinner} {msg}").expect("the template is valid");
    bar.set_style(style);
    let failed_write = Cell::new(None);
    let copying = TeeReader {
        from: more,
        to: BufWriter::new(&part.file),
        failed_write: &failed_write,
    };
    let whole = BufReader::new(&part.file).take(kept_bytes).chain(copying);
    let checked = Reader::new(whole)
        .and_then(|reader| reader.finish(|bytes| bar.set_message(HumanBytes(bytes).to_string())));
    bar.finish_and_clear();
    match (failed_write.take(), checked) {
        (Some(error), _) => Err(of_disk(error)),
        (None, Ok(summary)) => Ok(summary),
        (None, Err(error @ (FormatError::Io(_) | FormatError::Incomplete { .. }))) => {
            Err(DownloadError::Interrupted(error.into()))
        }
        (None, Err(error)) => Err(DownloadError::Fatal(error.into())),
    }
}

/// A reader that copies everything it reads to a file.
struct TeeReader<'a, R> {
    from: R,
    to: BufWriter<&'a File>,
    /// The write error, kept separately to distinguish it from a lost connection.
    failed_write: &'a Cell<Option<io::Error>>,
}

impl<R: Read> Read for TeeReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.from.read(buffer)?;
        let written = match count {
            0 => self.to.flush(),
            count => self.to.write_all(&buffer[..count]),
        };
        written.map_err(|error| {
            let copy = io::Error::other(error.to_string());
            self.failed_write.set(Some(error));
            copy
        })?;
        Ok(count)
    }
}
