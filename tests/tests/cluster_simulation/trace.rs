//! The ordered, timestamped events of a run: sends, writes, flushes, applies, leader changes and faults. Equal seeds
//! must produce equal traces.

use std::fmt::Arguments;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::sync::{Arc, Mutex, MutexGuard};

/// The start of the run, in milliseconds since 1970.
const EPOCH_MS: u64 = 1_800_000_000_000;

#[derive(Clone)]
pub(crate) struct Trace(Arc<Mutex<Inner>>);

struct Inner {
    now_ms: u64,
    /// The time that has passed without being simulated.
    skipped_ms: u64,
    lines: u64,
    hash: blake3::Hasher,
    file: Option<BufWriter<File>>,
}

impl Trace {
    /// Creates a trace that hashes its lines, and writes them to `TROUPE_SIMULATION_TRACE` if that is set.
    pub(crate) fn new() -> Self {
        let path = std::env::var_os("TROUPE_SIMULATION_TRACE");
        Self::to(path.map(|path| BufWriter::new(File::create(path).unwrap())))
    }

    /// Creates a trace that is never written to a file.
    pub(crate) fn unwritten() -> Self {
        Self::to(None)
    }

    fn to(file: Option<BufWriter<File>>) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            now_ms: 0,
            skipped_ms: 0,
            lines: 0,
            hash: blake3::Hasher::new(),
            file,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap()
    }

    pub(crate) fn record(&self, description: Arguments<'_>) {
        let mut inner = self.lock();
        let line = format!("{:>6} {description}\n", inner.now_ms);
        inner.lines += 1;
        inner.hash.update(line.as_bytes());
        if let Some(file) = &mut inner.file {
            file.write_all(line.as_bytes()).unwrap();
        }
    }

    pub(crate) fn set_now_ms(&self, now_ms: u64) {
        self.lock().now_ms = now_ms;
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.lock().now_ms
    }

    /// Returns the time of a correct wall clock.
    pub(crate) fn unix_ms(&self) -> u64 {
        let inner = self.lock();
        EPOCH_MS + inner.skipped_ms + inner.now_ms
    }

    /// Advances only the wall clocks.
    pub(crate) fn skip(&self, duration_ms: u64) {
        self.lock().skipped_ms += duration_ms;
    }

    /// Returns the number of lines so far and their hash.
    pub(crate) fn sum(&self) -> (u64, blake3::Hash) {
        let mut inner = self.lock();
        if let Some(file) = &mut inner.file {
            file.flush().unwrap();
        }
        (inner.lines, inner.hash.finalize())
    }
}

/// Returns a short hash.
pub(crate) fn digest(bytes: &[u8]) -> String {
    blake3::hash(bytes).to_hex()[..12].to_owned()
}
