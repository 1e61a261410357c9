//! Turns the backup that a node sends into the contents of a file: the same bytes, or their difference from a base.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};

use anyhow::Context;
use cluster_raft::backup::format::Reader;
use cluster_raft::backup::incremental::{self, Base};
use cluster_raft::backup::{Summary, decode_signatures, signatures};

/// What a backup file contains.
pub enum Contents {
    /// The whole backup.
    Full,
    /// The whole backup. Its signatures are written to this file.
    FullWithSignatures(File),
    /// The difference from a full backup, whose signatures are in this file.
    Incremental(Base, File),
}

impl Contents {
    /// Reads and verifies a full backup, and returns the contents of an incremental one that is based on it.
    ///
    /// # Errors
    /// If it is not a complete full backup, or its signatures cannot be stored in a temporary file.
    pub fn since(name: String, full: impl Read) -> anyhow::Result<Contents> {
        let mut reader = Reader::new(full)?;
        let head = reader.header()?;
        let file = tempfile::tempfile().context("cannot create a temporary file")?;
        write_signatures(&mut reader, &file)?;
        Ok(Contents::Incremental(Base { name, head }, file))
    }

    /// Verifies a backup and writes these contents of it.
    ///
    /// # Errors
    /// If `from` fails or is not a complete backup, or `to` fails.
    pub fn write(&self, from: impl Read, to: impl Write) -> anyhow::Result<Summary> {
        if let Contents::Incremental(base, file) = self {
            let mut file: &File = file;
            file.rewind()?;
            let base = (base.clone(), decode_signatures(BufReader::new(file)));
            return Ok(incremental::write(Reader::new(from)?, base, to)?);
        }
        let mut tee = Tee {
            from,
            to,
            failed_write: None,
        };
        let mut verify = || {
            let mut reader = Reader::new(&mut tee)?;
            if let Contents::FullWithSignatures(file) = self {
                write_signatures(&mut reader, file)?;
            }
            Ok(reader.finish(|_| {})?)
        };
        let verified = verify();
        match tee.failed_write {
            Some(error) => Err(error).context("cannot write the backup"),
            None => verified,
        }
    }
}

fn write_signatures(full: &mut Reader<impl Read>, to: &File) -> anyhow::Result<()> {
    const FAILED: &str = "cannot store the hashes of the full backup in a temporary file";
    let mut to = BufWriter::new(to);
    for signature in signatures(full) {
        to.write_all(&signature?.encode()).context(FAILED)?;
    }
    to.flush().context(FAILED)
}

/// A reader that copies everything it reads to a writer, so that verifying a backup also saves it.
pub struct Tee<R, W> {
    /// The source.
    pub from: R,
    /// The destination.
    pub to: W,
    /// The write error, kept separately to distinguish it from a lost connection.
    pub failed_write: Option<io::Error>,
}

impl<R: Read, W: Write> Read for Tee<R, W> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.from.read(buffer)?;
        let written = match count {
            0 => self.to.flush(),
            count => self.to.write_all(&buffer[..count]),
        };
        written.map(|()| count).map_err(|error| {
            let copy = io::Error::other(error.to_string());
            self.failed_write = Some(error);
            copy
        })
    }
}
