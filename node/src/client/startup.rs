//! Waits for a node that is starting, so that a command can directly follow `troupe dev &`.

use std::io::ErrorKind;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use api::Problem;
use ureq::Body;
use ureq::http::Response;

use super::redirects::{self, Request};
use super::{Client, problem};

/// How long a node may take to open its port. Each command without a node fails after this time.
const LISTEN: Duration = Duration::from_secs(2);
/// How long it may then take to read its log and join its cluster.
const JOIN: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Only a command's first request waits. Later failures are not those of a start.
static HAS_SENT: AtomicBool = AtomicBool::new(false);

impl Client {
    /// Returns the successful response to a request for `path`. Repeats only a request that no node has processed.
    pub(super) fn send(&self, path: &str, request: Request<'_>) -> anyhow::Result<Response<Body>> {
        self.send_despite(&[ErrorKind::ConnectionRefused], path, request)
    }

    /// Like [`Client::send`], but also repeats a request that has reached the dying predecessor of the node.
    pub(super) fn send_idempotent(
        &self,
        path: &str,
        request: Request<'_>,
    ) -> anyhow::Result<Response<Body>> {
        self.send_despite(
            &[ErrorKind::ConnectionRefused, ErrorKind::ConnectionReset],
            path,
            request,
        )
    }

    fn send_despite(
        &self,
        errors: &[ErrorKind],
        path: &str,
        request: Request<'_>,
    ) -> anyhow::Result<Response<Body>> {
        let (address, started) = (self.address(path)?, Instant::now());
        let is_first = !HAS_SENT.swap(true, Ordering::Relaxed);
        // An operator asks about the cluster to find out why a node does not start.
        let join = if path.starts_with("/cluster") {
            LISTEN
        } else {
            JOIN
        };
        let mut has_reported = false;
        loop {
            let (error, limit) = match redirects::send(request, &address) {
                Ok(response) if response.status().is_success() => return Ok(response),
                Ok(mut response) => {
                    let error = problem(&mut response);
                    let is_starting = error
                        .downcast_ref()
                        .is_some_and(|it: &Problem| it.code == "E-not-ready");
                    (error, is_starting.then_some(join))
                }
                Err(error) => {
                    let is_closed =
                        matches!(&error, ureq::Error::Io(it) if errors.contains(&it.kind()));
                    (self.unreachable(&error), is_closed.then_some(LISTEN))
                }
            };
            let waited = started.elapsed();
            if !is_first || limit.is_none_or(|limit| waited >= limit) {
                return Err(error);
            }
            if waited > LISTEN && !std::mem::replace(&mut has_reported, true) {
                eprintln!("waiting for the node at {} to start", self.url);
            }
            std::thread::sleep(RETRY_DELAY);
        }
    }
}
