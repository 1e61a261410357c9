//! The status, result, error and state of an instance.
//!
//! The sandbox remembers how a run ended even after the shard has pruned the instance.

use cluster::ShardError;
use cluster::query;
use cluster::record::{DisplayStatus, Failure, InstanceStatus};
use transport::Address;
use vm::{Data, Program, ScriptError};

use crate::event::data;
use crate::{ExternalServices, Sandbox, SandboxError};

/// The status and outcome of an instance.
#[derive(Clone, Debug, PartialEq)]
pub struct InstanceSummary {
    /// Whether the instance is running, or how it ended.
    pub status: Status,
    /// The value that the script passed to `complete`, or `undefined`.
    pub result: Data,
    /// The error, if it failed or is suspended.
    pub error: Option<ScriptError>,
    /// The values of the open `withState` blocks, outermost first.
    pub state: Vec<Data>,
}

/// Whether an instance is running, or how it ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// Waiting for a message or a timer.
    Waiting,
    /// Stopped by a bug until it is resumed.
    Suspended,
    /// Completed successfully.
    Completed,
    /// Failed, and will not restart automatically.
    Failed,
    /// Killed.
    Killed,
    /// Cancelled, after undoing its open sagas.
    Cancelled,
}

impl Status {
    /// Returns the name used in output.
    pub fn as_str(self) -> &'static str {
        match self {
            Status::Waiting => "waiting",
            Status::Suspended => "suspended",
            Status::Completed => "completed",
            Status::Failed => "failed",
            Status::Killed => "killed",
            Status::Cancelled => "cancelled",
        }
    }

    /// Returns the status of an instance that has this stored status and error.
    pub fn of(status: InstanceStatus, error: Option<&Failure>) -> Status {
        match status {
            InstanceStatus::Running => Status::Waiting,
            InstanceStatus::Completed => Status::Completed,
            InstanceStatus::Failed => Status::Failed,
            InstanceStatus::Killed if error.is_some_and(|error| error.code == vm::CANCELLED) => {
                Status::Cancelled
            }
            InstanceStatus::Killed => Status::Killed,
        }
    }
}

impl Default for InstanceSummary {
    /// Returns the summary of an instance that has not started.
    fn default() -> InstanceSummary {
        InstanceSummary {
            status: Status::Waiting,
            result: Data::Undefined,
            error: None,
            state: Vec::new(),
        }
    }
}

impl<O: ExternalServices> Sandbox<O> {
    /// Returns the summary of an instance of `program`, or `None` if the instance never existed.
    ///
    /// # Errors
    /// Fails if the instance cannot be decoded.
    pub fn summary_of(
        &self,
        program: &Program,
        instance: &Address,
    ) -> Result<Option<InstanceSummary>, SandboxError> {
        let view = query::instance(self.state(), instance).map_err(ShardError::from)?;
        let Some(view) = view else {
            let ended = self.log.ends.get(instance);
            return Ok(ended.map(|ended| {
                let status = Status::of(ended.status, ended.error.as_ref());
                self.summary(instance, status, ended.result.as_ref())
            }));
        };
        let other = self.other_program(program, &view)?;
        let state = query::open_states(other.as_ref().unwrap_or(program), &view)
            .map_err(ShardError::from)?;
        let status = match view.display_status() {
            DisplayStatus::Suspended => Status::Suspended,
            _ => Status::of(view.status, view.error.as_ref()),
        };
        Ok(Some(InstanceSummary {
            state,
            ..self.summary(instance, status, view.result.as_ref())
        }))
    }

    /// Returns the program of an instance unless it is `expected`. In a fork, an instance that started after a later
    /// deploy runs the program that its name had at the fork point.
    pub(crate) fn other_program(
        &self,
        expected: &Program,
        view: &query::InstanceView,
    ) -> Result<Option<Program>, SandboxError> {
        if view.program.0 == expected.hash().0 {
            return Ok(None);
        }
        let decoded =
            query::decoded_program(self.state(), view.program).map_err(ShardError::from)?;
        Ok(decoded.map(|(program, _)| program))
    }

    fn summary(
        &self,
        instance: &Address,
        status: Status,
        result: Option<&cluster::Body>,
    ) -> InstanceSummary {
        let failed = matches!(status, Status::Failed | Status::Suspended);
        let error = self.log.failures.get(instance).filter(|_| failed);
        InstanceSummary {
            status,
            result: result.map(data).unwrap_or_default(),
            error: error.cloned(),
            state: Vec::new(),
        }
    }
}
