//! Verifying a backup reads it, so it is saved as a side effect of reading.

use std::io::{self, Read, Write};

/// A reader that copies everything it reads to a writer.
pub(super) struct Tee<R, W> {
    pub(super) from: R,
    pub(super) to: W,
    /// The write error, kept separately to distinguish it from a lost connection.
    pub(super) failed_write: Option<io::Error>,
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
