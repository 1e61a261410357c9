//! Mock service responses other than a reply: errors, progress reports and no response.
//!
//! The shard retries or ends the call with the same backoff and status code rules as in a cluster.

use cluster::codes;
use cluster::dispatch::{RequestEvent, ServiceError};
use cluster::message::Body;
use vm::{CallId, Data};

use super::{TestError, TestWorker};

/// An error response of a mock service.
#[derive(Clone, Debug, PartialEq)]
pub struct MockError {
    /// The HTTP status code.
    pub status: u16,
    /// The error message.
    pub message: String,
    /// The response body.
    pub body: Option<Data>,
}

/// A mock service's report that it is still working.
#[derive(Clone, Debug, PartialEq)]
pub struct WorkReport {
    /// Milliseconds to wait for a further report or the reply before the request is retried.
    pub for_ms: u64,
    /// The progress value, if any.
    pub progress: Option<Data>,
}

impl MockError {
    fn to_error(&self) -> ServiceError {
        let body = self.body.clone();
        let details = body.and_then(|body| Data::object_from([("body", body)]).ok());
        ServiceError {
            status: Some(self.status),
            details: details.map(Body::from_data),
            ..ServiceError::new(codes::SERVICE_ERROR, self.message.clone(), false)
        }
    }
}

impl TestWorker {
    /// Responds to a call with an error. A transient error is retried after a backoff; any other ends the call. Returns
    /// `false` if the call is no longer open.
    ///
    /// # Errors
    /// Fails if the workers exceed the turn limit.
    pub fn fail_call(&mut self, call: CallId, error: &MockError) -> Result<bool, TestError> {
        self.report_to(call, RequestEvent::Error(error.to_error()))
    }

    /// Leaves a call unanswered. With `work`, reports that the service is working, which postpones the retry.
    ///
    /// # Errors
    /// Fails if the workers exceed the turn limit.
    pub fn leave_open(&mut self, call: CallId, work: Option<WorkReport>) -> Result<(), TestError> {
        let Some(WorkReport { for_ms, progress }) = work else {
            self.mark_seen(call);
            return Ok(());
        };
        let report = match progress.map(Body::from_data) {
            Some(body) => RequestEvent::Progress { for_ms, body },
            None => RequestEvent::Working { for_ms },
        };
        self.report_to(call, report).map(drop)
    }
}
