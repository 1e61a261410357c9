//! The workloads. Each defines its scripts, its operations and how to verify the results.

pub(super) mod adds;
pub(super) mod fan_in;
pub(super) mod mixed;
pub(super) mod parcels;
pub(super) mod ring;
pub(super) mod savers;
pub(super) mod tally;
pub(super) mod timers;
pub(super) mod workflow;

use std::future::Future;
use std::time::Duration;

use bytes::Bytes;
use hyper::Method;

use super::servers::Servers;
use super::workers::Script;

/// The HTTP request of one operation.
#[derive(Clone, Debug)]
pub(super) struct Operation {
    pub method: Method,
    pub path: String,
    pub body: Bytes,
}

impl Operation {
    pub(super) fn get(path: String) -> Operation {
        Operation {
            method: Method::GET,
            path,
            body: Bytes::new(),
        }
    }

    pub(super) fn post(path: String, body: impl Into<Bytes>) -> Operation {
        Operation {
            method: Method::POST,
            path,
            body: body.into(),
        }
    }
}

/// A workload in which each operation is one request.
pub(super) trait Workload: Send + Sync + 'static {
    /// Returns the operation's name in the results.
    fn name(&self) -> String;

    /// Returns the scripts to deploy.
    fn scripts(&self) -> Vec<Script>;

    /// Returns the request for operation `number`. Numbers are never reused.
    fn operation(&self, number: u64) -> Operation;

    /// Records a completed operation. Returns an error if the response is wrong.
    fn done(&self, number: u64, response: &Bytes) -> Result<(), String>;

    /// Records an operation that may or may not have been applied.
    fn unknown(&self, number: u64);

    /// Returns the time that an operation is meant to take, such as a timer's delay. It is subtracted from the latency.
    fn intended_delay(&self) -> Duration {
        Duration::ZERO
    }

    /// Waits until all completed operations have taken effect. This time is part of the measurement.
    fn settle(&self, _servers: &Servers) -> impl Future<Output = anyhow::Result<()>> + Send {
        async { Ok(()) }
    }

    /// Verifies that no operation was lost or applied twice, and returns a summary.
    fn check(&self, servers: &Servers) -> impl Future<Output = anyhow::Result<String>> + Send;
}
