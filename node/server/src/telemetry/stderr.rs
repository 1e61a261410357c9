//! Writes the log to standard error without ever waiting for its reader.
//!
//! A thread does the writing. The queue in front of it is bounded in bytes, because a worker's record can have a megabyte;
//! that is why `tracing-appender`, which counts lines, is not used.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{OnceLock, mpsc};
use std::time::Duration;

const QUEUE_BYTES_MAX: usize = 8 << 20;
/// How long a stalled reader may delay the end of the process.
const FLUSH_WAIT: Duration = Duration::from_secs(2);

/// Unset if records are written directly.
static QUEUE: OnceLock<mpsc::Sender<Item>> = OnceLock::new();
static QUEUED_BYTES: AtomicUsize = AtomicUsize::new(0);
static DROPPED: AtomicU64 = AtomicU64::new(0);

enum Item {
    Record(Vec<u8>),
    Flush(mpsc::Sender<()>),
}

/// Starts the thread, unless standard error is a file. A file has no reader to wait for, and keeps the last records of a
/// killed process only if they are written directly.
pub(super) fn start() {
    let Ok(mut output) = io::stderr().as_fd().try_clone_to_owned().map(File::from) else {
        return;
    };
    if output.metadata().is_ok_and(|it| it.is_file()) {
        return;
    }
    let (queue, items) = mpsc::channel();
    let write = move || {
        for item in items {
            match item {
                Item::Record(record) => {
                    if output.write_all(&record).is_err() {
                        DROPPED.fetch_add(1, Ordering::Relaxed);
                    }
                    QUEUED_BYTES.fetch_sub(record.len(), Ordering::Relaxed);
                }
                Item::Flush(done) => {
                    // The caller may have stopped waiting.
                    let _ = done.send(());
                }
            }
        }
    };
    let thread = std::thread::Builder::new().name("log-writer".to_owned());
    if thread.spawn(write).is_ok() {
        // If logging was started before, the new thread ends with its queue.
        let _ = QUEUE.set(queue);
    }
}

/// Standard error. Each `write` must be one whole record.
pub(super) struct Stderr;

impl Write for Stderr {
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        let bytes = record.len();
        let Some(queue) = QUEUE.get() else {
            return io::stderr().write_all(record).map(|()| bytes);
        };
        let has_room = QUEUED_BYTES.fetch_add(bytes, Ordering::Relaxed) < QUEUE_BYTES_MAX;
        if !has_room || queue.send(Item::Record(record.to_vec())).is_err() {
            QUEUED_BYTES.fetch_sub(bytes, Ordering::Relaxed);
            DROPPED.fetch_add(1, Ordering::Relaxed);
        }
        Ok(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Waits until the queued log records are written. Returns false if standard error is stalled, so that a further write
/// to it would block.
pub fn flush_logs() -> bool {
    let Some(queue) = QUEUE.get() else {
        return true;
    };
    let (done, flushed) = mpsc::channel();
    queue.send(Item::Flush(done)).is_ok() && flushed.recv_timeout(FLUSH_WAIT).is_ok()
}

/// Returns the number of log records that did not reach standard error.
pub(crate) fn dropped_log_records() -> u64 {
    DROPPED.load(Ordering::Relaxed)
}
