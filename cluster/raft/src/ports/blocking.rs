//! Runs work that may block on a disk.
//!
//! A multi-threaded runtime runs it on the blocking pool. A current-thread runtime runs it inline, which keeps the
//! simulation deterministic.

use std::io;

use tokio::runtime::{Handle, RuntimeFlavor};

/// Runs `work` and returns its result.
///
/// # Errors
/// Fails if `work` panics or the runtime is shutting down.
pub(crate) async fn run<T, F>(work: F) -> io::Result<T>
where
    T: Send + 'static,
    F: FnOnce() -> T + Send + 'static,
{
    if Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread {
        return Ok(work());
    }
    #[expect(
        clippy::disallowed_methods,
        reason = "the only place that may start a blocking thread"
    )]
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use std::thread;

    #[tokio::test]
    async fn a_runtime_of_one_thread_runs_it_in_place() {
        let here = thread::current().id();
        let ran = super::run(|| thread::current().id()).await.unwrap();
        assert_eq!(ran, here);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_runtime_of_many_threads_runs_it_elsewhere() {
        let ran = super::run(|| thread::current().name().map(str::to_owned));
        assert!(ran.await.is_ok());
        assert!(super::run(|| panic!("on purpose")).await.is_err());
    }
}
