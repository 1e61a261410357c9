//! Runs a log on two threads: the writer, and a housekeeper that prepares and retires files.
//!
//! Closing waits until all accepted requests are written and both threads have ended. Simulations drive the writer
//! themselves instead.

use std::io;
use std::sync::Arc;
use std::thread::{Builder, JoinHandle};

use super::LogError;
use super::config::LogConfig;
use super::handle::Log;
use super::segments::Need;
use super::state::Shared;
use crate::ports::disk::Disk;

/// The threads of a running log. Dropping it closes the log.
pub struct LogThreads {
    log: Log,
    threads: Vec<JoinHandle<()>>,
}

impl Log {
    /// Opens the log like `open`, and starts its threads.
    ///
    /// # Errors
    /// As for `open`, or `Io` if a thread cannot be started.
    pub fn start(disk: Arc<dyn Disk>, config: LogConfig) -> Result<(Self, LogThreads), LogError> {
        let (log, mut writer) = Self::open(disk, config)?;
        writer.maintains_files = false;
        let mut threads = LogThreads {
            log: log.clone(),
            threads: Vec::new(),
        };
        let shared = Arc::clone(&log.shared);
        threads.spawn("raft-log-write", move || writer.run())?;
        threads.spawn("raft-log-files", move || maintain_files(&shared))?;
        Ok((log, threads))
    }
}

impl LogThreads {
    /// Creates a handle without threads, for a writer that the caller drives. Closing it does not wait.
    #[must_use]
    pub fn without_threads(log: &Log) -> Self {
        Self {
            log: log.clone(),
            threads: Vec::new(),
        }
    }

    /// Writes all accepted requests, then stops and joins the threads.
    pub fn close(mut self) {
        self.stop();
    }

    fn spawn(
        &mut self,
        name: &'static str,
        run: impl FnOnce() + Send + 'static,
    ) -> Result<(), LogError> {
        let thread = Builder::new()
            .name(name.to_owned())
            .spawn(run)
            .map_err(|cause: io::Error| LogError::io("starting the thread", name, &cause))?;
        self.threads.push(thread);
        Ok(())
    }

    fn stop(&mut self) {
        self.log.close();
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a raft log thread panicked");
            }
        }
    }
}

impl Drop for LogThreads {
    fn drop(&mut self) {
        self.stop();
    }
}

fn maintain_files(shared: &Shared) {
    loop {
        let mut state = shared.lock();
        loop {
            if state.closing {
                return;
            }
            if !state.files.preparing && state.needs_maintenance() {
                break;
            }
            shared.files.wait(&mut state);
        }
        drop(state);
        if let Err(error) = shared.maintain(Need::Ahead) {
            tracing::warn!(%error, "failed to prepare the next raft log segment");
        }
    }
}
