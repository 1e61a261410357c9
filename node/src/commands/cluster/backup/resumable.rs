//! Downloads a backup to an unencrypted file, and verifies it.
//!
//! The data is written to `FILE.part`, which is renamed once it is complete and flushed. An interrupted download
//! resumes after the last record that was received completely, even in a later invocation of the command.

use std::io::{self, BufReader, BufWriter, Read, Seek, SeekFrom};
use std::path::Path;

use api::Problem;
use cluster_raft::backup::format::Reader;
use cluster_raft::backup::{FormatError, Record, Summary};
use indicatif::{HumanBytes, ProgressBar, ProgressDrawTarget, ProgressStyle};
use server::object_storage::{Recipients, Tee};

use super::partial_file::PartialFile;
use super::stream::{self, Resumptions};
use crate::arguments::BackupArguments;
use crate::client::Client;
use crate::output;

pub(super) fn download(
    client: &Client,
    path: &Path,
    recipients: &Recipients,
    arguments: &BackupArguments,
) -> anyhow::Result<Summary> {
    let part = PartialFile::open(path)?;
    let mut resumptions = Resumptions::default();
    let summary = loop {
        match receive(client, &part, recipients) {
            Ok(summary) => break summary,
            Err(DownloadError::Interrupted(why)) => {
                let point = part.resume_point()?;
                if !point.is_some_and(|point| resumptions.wait(point.bytes, &why)) {
                    return Err(part.explain_failure(why, arguments));
                }
            }
            Err(DownloadError::Fatal(why)) => return Err(part.explain_failure(why, arguments)),
        }
    };
    part.finish(path)?;
    Ok(summary)
}

/// The reason why a download is incomplete.
enum DownloadError {
    /// The connection was lost.
    Interrupted(anyhow::Error),
    /// Retrying cannot help.
    Fatal(anyhow::Error),
}

/// The point from which a download can resume.
#[derive(Clone, Copy)]
struct ResumePoint {
    cut: u64,
    /// The file offset at which the last completely received record ends.
    bytes: u64,
}

impl PartialFile {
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
                Ok(Some(Record::End { .. })) => {}
                Ok(Some(_)) => {
                    if let Some(resume_point) = &mut resume_point {
                        resume_point.bytes = reader.offset();
                    }
                }
                Ok(None) | Err(FormatError::Incomplete { .. }) => return Ok(resume_point),
                Err(FormatError::Io(error)) => return Err(error),
                Err(_) => return Ok(None),
            }
        }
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
        if why
            .downcast_ref::<Problem>()
            .is_some_and(|it| it.code == "E-backup-key")
        {
            return why;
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
    recipients: &Recipients,
) -> Result<(u64, Box<dyn Read>), DownloadError> {
    let broken = |error: anyhow::Error| {
        if error.is::<Problem>() {
            DownloadError::Fatal(error)
        } else {
            DownloadError::Interrupted(error)
        }
    };
    let resume_point = part
        .resume_point()
        .map_err(|error| DownloadError::Fatal(error.into()))?;
    if let Some(ResumePoint { cut, bytes }) = resume_point {
        match client.download(&format!("/cluster/backup?cut={cut}&from={bytes}")) {
            Ok(more) => return Ok((bytes, Box::new(more))),
            Err(error) if error.is::<Problem>() => {
                eprintln!(
                    "note: the partial backup cannot be resumed ({error}); starting a new one"
                );
            }
            Err(error) => return Err(broken(error)),
        }
    }
    let all = stream::start(client, recipients).map_err(broken)?;
    Ok((0, Box::new(all)))
}

/// Appends the rest of the backup to the partial file and verifies the whole file.
fn receive(
    client: &Client,
    part: &PartialFile,
    recipients: &Recipients,
) -> Result<Summary, DownloadError> {
    let (kept_bytes, more) = request_remainder(client, part, recipients)?;
    let of_disk = |error: io::Error| {
        let path = part.path.display();
        DownloadError::Fatal(anyhow::Error::new(error).context(format!("cannot write `{path}`")))
    };
    part.truncate(kept_bytes).map_err(of_disk)?;
    let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
    let style = ProgressStyle::with_template("{spinner} {msg}").expect("the template is valid");
    bar.set_style(style);
    let mut tee = Tee {
        from: more,
        to: BufWriter::new(&part.file),
        failed_write: None,
    };
    let whole = BufReader::new(&part.file).take(kept_bytes).chain(&mut tee);
    let checked = Reader::new(whole)
        .and_then(|reader| reader.finish(|bytes| bar.set_message(HumanBytes(bytes).to_string())));
    bar.finish_and_clear();
    match (tee.failed_write, checked) {
        (Some(error), _) => Err(of_disk(error)),
        (None, Ok(summary)) => Ok(summary),
        (None, Err(error @ (FormatError::Io(_) | FormatError::Incomplete { .. }))) => {
            Err(DownloadError::Interrupted(error.into()))
        }
        (None, Err(error)) => Err(DownloadError::Fatal(error.into())),
    }
}
