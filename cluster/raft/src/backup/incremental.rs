//! Incremental backups: the difference between a backup and an earlier full one, its base.
//!
//! Both have their pairs in key order, so writing and reading are merges in constant memory. The file is a list of
//! steps that rebuild the exact bytes of the full backup. That backup's own hash therefore verifies the result.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::iter::Peekable;

use bytes::{Buf, Bytes};
use cluster::store::Pair;
use serde::{Deserialize, Serialize};

use super::blocks::{Block, Cutter, Signature};
use super::format::{self, FormatError, Header, MAGIC, Reader, Record, Summary, damaged};

/// The target size of a frame.
const FRAME_BYTES: usize = 256 << 10;

/// Identifies the full backup that an incremental one needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Base {
    /// Its file name, without a directory.
    pub name: String,
    /// Its header.
    pub head: Header,
}

/// The first frame. Each further frame is a list of steps.
#[derive(Serialize, Deserialize)]
struct Start {
    head: Header,
    base: Base,
    /// The format version of the full backup.
    version: u8,
}

#[derive(Serialize, Deserialize)]
enum Step {
    /// A record other than `Pairs`.
    Record(Record),
    /// A `Pairs` record with this many pairs, which the following steps supply.
    Page(usize),
    /// Pairs that the base lacks.
    Pairs(Vec<Pair>),
    /// Pairs of the base, by their position among all its pairs.
    Copy { first: u64, count: u64 },
}

/// Verifies the backup `from`, and writes its difference from a base that has these signatures.
///
/// # Errors
/// If a backup cannot be read or is damaged, or `to` fails.
pub fn write(
    mut from: Reader<impl Read>,
    (base, signatures): (Base, impl Iterator<Item = Result<Signature, FormatError>>),
    to: impl Write,
) -> Result<Summary, FormatError> {
    let head = from.header()?;
    let mut writer = Writer {
        to,
        signatures: signatures.peekable(),
        position: 0,
        steps: Vec::new(),
        step_bytes: 0,
        written: 0,
    };
    writer.put(&format::preamble(format::INCREMENTAL_VERSION))?;
    let version = from.version();
    writer.put(&format::frame(&Start {
        head,
        base,
        version,
    }))?;
    let mut cutter = Cutter::default();
    while let Some(record) = from.read()? {
        if let Record::Pairs(pairs) = &record {
            writer.push(Step::Page(pairs.len()), size_of::<usize>())?;
        }
        for block in cutter.cut(&record) {
            writer.block(block)?;
        }
        if !matches!(record, Record::Pairs(_)) {
            writer.push(Step::Record(record), FRAME_BYTES)?;
        }
    }
    // A base that is damaged near its end would make this backup useless too.
    writer
        .signatures
        .try_for_each(|signature| signature.map(drop))?;
    Ok(Summary {
        bytes: writer.written,
        ..from.finish(|_| {})?
    })
}

struct Writer<W, S: Iterator> {
    to: W,
    signatures: Peekable<S>,
    /// The number of the base's pairs before its next block.
    position: u64,
    steps: Vec<Step>,
    step_bytes: usize,
    written: u64,
}

impl<W: Write, S: Iterator<Item = Result<Signature, FormatError>>> Writer<W, S> {
    fn put(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        self.written += bytes.len() as u64;
        self.to.write_all(bytes).map_err(FormatError::Write)
    }

    fn push(&mut self, step: Step, bytes: usize) -> Result<(), FormatError> {
        self.steps.push(step);
        self.step_bytes += bytes;
        if self.step_bytes >= FRAME_BYTES {
            self.step_bytes = 0;
            let frame = format::frame(&std::mem::take(&mut self.steps));
            self.put(&frame)?;
        }
        Ok(())
    }

    fn block(&mut self, block: Block) -> Result<(), FormatError> {
        let own = block.signature();
        let is_due = |next: &Result<Signature, _>| !next.as_ref().is_ok_and(|it| it.follows(&own));
        while let Some(signature) = self.signatures.next_if(is_due).transpose()? {
            let (first, count) = (self.position, signature.pairs);
            self.position += count;
            if signature != own {
                continue;
            }
            if let Some(Step::Copy {
                first: last_first,
                count: last_count,
            }) = self.steps.last_mut()
                && *last_first + *last_count == first
            {
                *last_count += count;
                return Ok(());
            }
            return self.push(Step::Copy { first, count }, 2 * size_of::<u64>());
        }
        self.push(Step::Pairs(block.pairs), block.bytes)
    }
}

/// A backup file whose kind is known.
pub enum Opened<R> {
    /// A full backup, or a file that [`Reader`] rejects.
    Full(io::Chain<io::Cursor<Vec<u8>>, R>),
    /// An incremental backup.
    Incremental(Box<Incremental<R>>),
}

/// An incremental backup whose first frame has been read.
pub struct Incremental<R> {
    from: R,
    offset: u64,
    start: Start,
}

/// Reads the start of a backup.
///
/// # Errors
/// If it cannot be read, or the first frame of an incremental backup is damaged.
pub fn open<R: Read>(mut from: R) -> Result<Opened<R>, FormatError> {
    let mut preamble = Vec::new();
    let read = (&mut from)
        .take(MAGIC.len() as u64 + 1)
        .read_to_end(&mut preamble);
    let mut offset = read.map_err(FormatError::Io)? as u64;
    if preamble != format::preamble(format::INCREMENTAL_VERSION) {
        return Ok(Opened::Full(Read::chain(io::Cursor::new(preamble), from)));
    }
    let start = format::read_value(&mut from, &mut offset)?;
    Ok(Opened::Incremental(Box::new(Incremental {
        from,
        offset,
        start,
    })))
}

impl<R: Read> Incremental<R> {
    /// Returns the backup's header.
    pub fn head(&self) -> &Header {
        &self.start.head
    }

    /// Returns the full backup that it needs.
    pub fn base(&self) -> &Base {
        &self.start.base
    }

    /// Returns the bytes of the equivalent full backup, for a [`Reader`] to verify.
    ///
    /// # Errors
    /// If `base` cannot be read, or is another backup.
    pub fn combine<B: Read>(self, base: B) -> Result<Combined<R, B>, FormatError> {
        let mut base = Reader::new(base)?;
        if base.header()? != self.start.base.head {
            return Err(FormatError::OtherBase(self.start.base.name));
        }
        let head = format::frame(&Record::Header(self.start.head.clone()));
        Ok(Combined {
            output: [format::preamble(self.start.version), head].concat().into(),
            file: self,
            base,
            base_pairs: VecDeque::new(),
            position: 0,
            steps: VecDeque::new(),
            pages: VecDeque::new(),
            pairs: Vec::new(),
            has_ended: false,
        })
    }
}

/// The full backup that an incremental one and its base stand for.
pub struct Combined<R, B> {
    file: Incremental<R>,
    base: Reader<B>,
    /// The base's pairs from `position` on that have been read.
    base_pairs: VecDeque<Pair>,
    position: u64,
    steps: VecDeque<Step>,
    /// The sizes of the `Pairs` records that are not complete yet, and their pairs so far.
    pages: VecDeque<usize>,
    pairs: Vec<Pair>,
    output: Bytes,
    has_ended: bool,
}

impl<R: Read, B: Read> Combined<R, B> {
    fn next_record(&mut self) -> Result<Record, FormatError> {
        loop {
            if let Some(count) = self.pages.pop_front_if(|count| *count <= self.pairs.len()) {
                return Ok(Record::Pairs(self.pairs.drain(..count).collect()));
            }
            match self.steps.pop_front() {
                None => {
                    self.steps = format::read_value(&mut self.file.from, &mut self.file.offset)?;
                }
                Some(Step::Record(record)) => return Ok(record),
                Some(Step::Page(count)) => self.pages.push_back(count),
                Some(Step::Pairs(pairs)) => self.pairs.extend(pairs),
                Some(Step::Copy { first, count }) => {
                    for position in first..first.saturating_add(count) {
                        let pair = self.base_pair(position)?;
                        self.pairs.push(pair);
                    }
                }
            }
        }
    }

    fn base_pair(&mut self, position: u64) -> Result<Pair, FormatError> {
        let in_base =
            |error| FormatError::InBase(self.file.start.base.name.clone(), Box::new(error));
        loop {
            while let Some(pair) = self.base_pairs.pop_front() {
                self.position += 1;
                if self.position > position {
                    return Ok(pair);
                }
            }
            match self.base.read().map_err(in_base)? {
                Some(Record::Pairs(pairs)) => self.base_pairs = pairs.into(),
                Some(_) => {}
                None => {
                    return Err(damaged(
                        self.file.offset,
                        "it refers beyond the end of its base",
                    ));
                }
            }
        }
    }
}

impl<R: Read, B: Read> Read for Combined<R, B> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.output.is_empty() && !self.has_ended {
            let record = self.next_record().map_err(io::Error::other)?;
            self.has_ended = matches!(record, Record::End { .. });
            self.output = format::frame(&record);
        }
        (&mut self.output).reader().read(buffer)
    }
}

#[cfg(test)]
mod tests;
