//! The gateway's error type, with a stable code, an HTTP status and a hint for each error.

use api::Problem;
use cluster::codes;
use cluster::outcome::Refusal;
use sandbox::recording::RecordingError;
use transport::AddressError;

/// The reason why a request failed or has an unknown outcome.
#[derive(Debug, thiserror::Error)]
pub enum DoorError {
    /// An invalid name, key or namespace.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// The body is not valid JSON or not a valid message.
    #[error("{0}")]
    BadBody(String),
    /// The request has invalid parameters.
    #[error("{0}")]
    BadRequest(String),
    /// The body exceeds the size limit.
    #[error("the body exceeds the limit of {max} bytes")]
    TooLarge {
        /// The limit in bytes.
        max: usize,
    },
    /// The disk of the shard's leader is full. Nothing was applied.
    #[error("{reason}")]
    DiskFull {
        /// A description of the free and the required space.
        reason: String,
    },
    /// The resource does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The worker is not deployed.
    #[error("no worker `{name}` is deployed")]
    UnknownWorker {
        /// The requested name.
        name: String,
        /// The closest deployed name.
        guess: Option<String>,
    },
    /// The instance does not exist.
    #[error("instance {address} does not exist")]
    UnknownInstance {
        /// The requested address.
        address: String,
        /// A suggested next step.
        hint: String,
    },
    /// The worker processed the message without replying. Holds the reason and the value passed to `fail`.
    #[error("{0}")]
    NoReply(String, Option<api::JsonText>),
    /// A function of the `query` option threw an error.
    #[error("{0}")]
    QueryFailed(String),
    /// A reactive function is still waiting for the first values of its sources.
    #[error("{0}")]
    NoValue(String),
    /// The requested data is no longer retained.
    #[error("the oldest retained entry is {first}")]
    Gone {
        /// The id of the oldest retained entry.
        first: String,
    },
    /// A reply arrived for a call that is no longer open.
    #[error("the call is no longer waiting for a reply")]
    Late,
    /// The scripts do not compile.
    #[error("the script does not compile; nothing was deployed")]
    Script(Vec<String>),
    /// A recording or fork failed.
    #[error(transparent)]
    Recording(#[from] RecordingError),
    /// A replay differs from the recorded history, which is a bug in Troupe.
    #[error("{0}")]
    ReplayDiffers(String),
    /// The shard rejected the request. Nothing was applied.
    #[error("{}", .0.message)]
    Refused(Refusal),
    /// The node has not joined a running cluster yet.
    #[error("this node is not ready: the cluster has not formed, or the node has not joined it")]
    NotReady,
    /// The node is starting. Holds what it is waiting for.
    #[error("this node is not ready: {0}")]
    Starting(String),
    /// No leader handled the request in time.
    #[error("{detail}")]
    Unavailable {
        /// A description of the failed operation.
        detail: String,
        /// Whether the request may have been applied anyway.
        unknown: bool,
    },
}

impl DoorError {
    /// Converts an error from parsing a JSON value.
    #[must_use]
    pub(crate) fn of_json(error: &vm::data::JsonError, limits: &vm::Limits) -> DoorError {
        match error.too_large {
            true => DoorError::TooLarge {
                max: usize::try_from(limits.message_bytes).unwrap_or(usize::MAX),
            },
            false => DoorError::BadBody(error.to_string()),
        }
    }

    /// Returns the stable error code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            DoorError::Address(_) => "E-bad-address",
            DoorError::BadBody(_) => "E-bad-body",
            DoorError::BadRequest(_) => "E-bad-request",
            DoorError::TooLarge { .. } => "E-too-large",
            DoorError::DiskFull { .. } => "E-disk-full",
            DoorError::NotFound(_) => "E-not-found",
            DoorError::UnknownWorker { .. } => codes::UNKNOWN_WORKER,
            DoorError::UnknownInstance { .. } => codes::UNKNOWN_INSTANCE,
            DoorError::Gone { .. } => "E-gone",
            DoorError::Late => "E-late-answer",
            DoorError::NoValue(_) => "E-no-value",
            DoorError::QueryFailed(_) => "E-query-failed",
            DoorError::NoReply(..) => "E-no-reply",
            DoorError::Script(_) => "E-script",
            DoorError::Recording(error) => error.code(),
            DoorError::ReplayDiffers(_) => "E-replay-differs",
            DoorError::Refused(refusal) => &refusal.code,
            DoorError::NotReady | DoorError::Starting(_) => "E-not-ready",
            DoorError::Unavailable { unknown: false, .. } => "E-unavailable",
            DoorError::Unavailable { unknown: true, .. } => "E-outcome-unknown",
        }
    }

    /// Returns the error as RFC 9457 problem details.
    #[must_use]
    pub fn problem(&self) -> Problem {
        let (status, title) = self.status();
        let mut problem = Problem::new(status, self.code(), title, self.to_string());
        if let DoorError::Script(diagnostics) = self {
            problem.diagnostics.clone_from(diagnostics);
        }
        if let DoorError::NoReply(_, value) = self {
            problem.value.clone_from(value);
        }
        if let Some(hint) = self.hint() {
            problem = problem.with_hint(hint);
        }
        problem
    }

    /// Returns the suggested retry delay in milliseconds, if the error is retryable.
    #[must_use]
    pub fn retry_after_ms(&self) -> Option<u64> {
        match self {
            DoorError::Refused(refusal) => refusal.retry_after_ms,
            DoorError::NotReady
            | DoorError::Starting(_)
            | DoorError::DiskFull { .. }
            | DoorError::Unavailable { .. } => Some(1000),
            _ => None,
        }
    }

    fn status(&self) -> (u16, &'static str) {
        match self {
            DoorError::Address(_) => (400, "invalid address"),
            DoorError::BadBody(_) => (400, "invalid message body"),
            DoorError::BadRequest(_) => (400, "invalid request"),
            DoorError::TooLarge { .. } => (413, "the message is too large"),
            DoorError::DiskFull { .. } => (507, "the disk is full"),
            DoorError::NotFound(_) => (404, "not found"),
            DoorError::UnknownWorker { .. } => (404, "worker not deployed"),
            DoorError::UnknownInstance { .. } => (404, "instance not found"),
            DoorError::Gone { .. } => (410, "no longer retained"),
            DoorError::Late => (410, "the reply arrived too late"),
            DoorError::NoValue(_) => (504, "no value yet"),
            DoorError::QueryFailed(_) => (422, "the worker's query failed"),
            DoorError::NoReply(..) => (422, "the worker did not reply"),
            DoorError::Script(_) => (422, "the script does not compile"),
            DoorError::Recording(_) => (422, "recording failed"),
            DoorError::ReplayDiffers(_) => (500, "replay differs from history"),
            DoorError::NotReady | DoorError::Starting(_) => (503, "node not ready"),
            DoorError::Unavailable { .. } => (503, "no leader responded in time"),
            DoorError::Refused(refusal) => match refusal.code.as_str() {
                codes::UNKNOWN_WORKER => (404, "worker not deployed"),
                codes::DISAGREEMENT => (503, "the shard's replicas have diverged"),
                codes::UNKNOWN_INSTANCE => (404, "instance not found"),
                codes::UNKNOWN_DEAD_LETTER => (404, "dead letter not found"),
                codes::MEMBER_UNKNOWN => (404, "member not found"),
                codes::SEMANTICS => (409, "not supported by all nodes"),
                codes::MEMBER_IN_USE => (409, "the member is in use"),
                codes::BACKUP_FAILED => (503, "backup failed"),
                codes::BACKUP_GONE => (410, "the backup cannot be resumed"),
                codes::HAS_QUORUM => (409, "the group still has a quorum"),
                codes::RECOVER_SOURCE => (409, "cannot recover from this node"),
                codes::MOVE_IMPOSSIBLE => (409, "invalid shard move"),
                codes::SHARD_UNKNOWN => (404, "shard not found"),
                codes::RUNNING => (409, "the instance is already running"),
                codes::SUPERSEDED => (409, "superseded by another deploy"),
                codes::ENDED => (409, "the instance has ended"),
                codes::WORKER_PAUSED => (409, "the worker is paused"),
                codes::QUOTA => (429, "the namespace has reached a quota"),
                codes::KEY_FAILED => (422, "the worker's `key` function failed"),
                codes::KEY_REUSED => (422, "the idempotency key was used for another request"),
                codes::OUTCOME_UNKNOWN => (409, "the request is too old to deduplicate"),
                codes::TOO_LARGE => (413, "the message is too large"),
                codes::BUSY | codes::DISK_BEHIND | codes::MAILBOX_FULL | codes::SERVICE_FULL => {
                    (429, "too many pending requests")
                }
                _ => (400, "the shard rejected the request"),
            },
        }
    }

    fn hint(&self) -> Option<String> {
        let hint = match self {
            DoorError::UnknownWorker {
                guess: Some(guess), ..
            } => return Some(format!("did you mean `{guess}`?")),
            DoorError::UnknownInstance { hint, .. } => return Some(hint.clone()),
            DoorError::Refused(refusal) => return refused_hint(&refusal.code).map(str::to_owned),
            DoorError::UnknownWorker { guess: None, .. } => UNKNOWN_WORKER_HINT,
            DoorError::NotReady | DoorError::Starting(_) => {
                "wait until /readyz returns 200; `troupe cluster status` shows this node's view of the cluster"
            }
            DoorError::Unavailable { unknown: true, .. } => {
                "if the request had an Idempotency-Key, retry with the same key and it is applied once; otherwise \
                 check first whether it was applied (`troupe get`, `troupe history`)"
            }
            DoorError::Unavailable { unknown: false, .. } => {
                "try again; `troupe cluster status` shows which shards have a leader"
            }
            DoorError::ReplayDiffers(_) => {
                "this is a bug in Troupe; please report it with the instance's history"
            }
            DoorError::BadBody(_) => "a message must be a single JSON value",
            DoorError::TooLarge { .. } => "store large data externally and send a reference to it",
            _ => return None,
        };
        Some(hint.to_owned())
    }
}

const UNKNOWN_WORKER_HINT: &str = "deploy a worker with `troupe deploy FILE`; list the deployed workers with `troupe list --deployed`";

/// Returns the hint for a shard's rejection code.
fn refused_hint(code: &str) -> Option<&'static str> {
    Some(match code {
        codes::UNKNOWN_WORKER => UNKNOWN_WORKER_HINT,
        codes::BACKUP_FAILED => {
            "try again; `troupe cluster status` shows which shards have no leader"
        }
        codes::BACKUP_GONE => "start a new backup by omitting `cut` and `from`",
        codes::RUNNING => "send it a message with `troupe send`, or stop it with `troupe kill`",
        codes::KEY_FAILED => {
            "include the fields that `key` reads, or address the instance as NAME/KEY; nothing was applied"
        }
        _ => return None,
    })
}
