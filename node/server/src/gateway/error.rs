//! The gateway's error type, with a stable code, an HTTP status and a hint for each error.

use api::Problem;
use cluster::codes;
use cluster::outcome::Rejection;
use sandbox::recording::RecordingError;
use transport::AddressError;

/// The code for an error that the handler of a class worker threw.
pub(super) const HANDLER_FAILED: &str = "E-handler-failed";

/// The reason why a request failed or has an unknown outcome.
#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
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
    NoReply(String, Box<api::Outcome>),
    /// The handler of a class worker threw this error.
    #[error("{}", .0.message)]
    HandlerFailed(Box<api::ErrorView>),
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
    LateReply,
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
    Refused(Rejection),
    /// The node has not joined a running cluster yet.
    #[error("this node is not ready: the cluster has not formed, or the node has not joined it")]
    NotReady,
    /// The node is starting. The string describes what startup is waiting for.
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

impl GatewayError {
    /// Converts an error from parsing a JSON value.
    #[must_use]
    pub(crate) fn of_json(error: &vm::data::JsonError, limits: &vm::Limits) -> GatewayError {
        if error.too_large {
            GatewayError::TooLarge {
                max: usize::try_from(limits.message_bytes).unwrap_or(usize::MAX),
            }
        } else {
            GatewayError::BadBody(error.to_string())
        }
    }

    /// Returns the stable error code.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            GatewayError::Address(_) => "E-bad-address",
            GatewayError::BadBody(_) => "E-bad-body",
            GatewayError::BadRequest(_) => "E-bad-request",
            GatewayError::TooLarge { .. } => "E-too-large",
            GatewayError::DiskFull { .. } => "E-disk-full",
            GatewayError::NotFound(_) => "E-not-found",
            GatewayError::UnknownWorker { .. } => codes::UNKNOWN_WORKER,
            GatewayError::UnknownInstance { .. } => codes::UNKNOWN_INSTANCE,
            GatewayError::Gone { .. } => "E-gone",
            GatewayError::LateReply => "E-late-answer",
            GatewayError::NoValue(_) => "E-no-value",
            GatewayError::QueryFailed(_) => "E-query-failed",
            GatewayError::NoReply(..) => "E-no-reply",
            GatewayError::HandlerFailed(..) => HANDLER_FAILED,
            GatewayError::Script(_) => "E-script",
            GatewayError::Recording(error) => error.code(),
            GatewayError::ReplayDiffers(_) => "E-replay-differs",
            GatewayError::Refused(refusal) => &refusal.code,
            GatewayError::NotReady | GatewayError::Starting(_) => "E-not-ready",
            GatewayError::Unavailable { unknown: false, .. } => "E-unavailable",
            GatewayError::Unavailable { unknown: true, .. } => "E-outcome-unknown",
        }
    }

    /// Returns the error as RFC 9457 problem details.
    #[must_use]
    pub fn problem(&self) -> Problem {
        let (status, title) = self.status();
        let mut problem = Problem::new(status, self.code(), title, self.to_string());
        if let GatewayError::Script(diagnostics) = self {
            problem.diagnostics.clone_from(diagnostics);
        }
        if let GatewayError::HandlerFailed(error) = self {
            problem.value.clone_from(&error.value);
            problem.stack.clone_from(&error.stack);
        }
        if let GatewayError::NoReply(_, outcome) = self {
            problem.value = outcome.error.as_ref().and_then(|error| error.value.clone());
            problem.outcome = Some(outcome.clone());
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
            GatewayError::Refused(refusal) => refusal.retry_after_ms,
            GatewayError::NotReady
            | GatewayError::Starting(_)
            | GatewayError::DiskFull { .. }
            | GatewayError::Unavailable { .. } => Some(1000),
            _ => None,
        }
    }

    fn status(&self) -> (u16, &'static str) {
        match self {
            GatewayError::Address(_) => (400, "invalid address"),
            GatewayError::BadBody(_) => (400, "invalid message body"),
            GatewayError::BadRequest(_) => (400, "invalid request"),
            GatewayError::TooLarge { .. } => (413, "the message is too large"),
            GatewayError::DiskFull { .. } => (507, "the disk is full"),
            GatewayError::NotFound(_) => (404, "not found"),
            GatewayError::UnknownWorker { .. } => (404, "worker not deployed"),
            GatewayError::UnknownInstance { .. } => (404, "instance not found"),
            GatewayError::Gone { .. } => (410, "no longer retained"),
            GatewayError::LateReply => (410, "the reply arrived too late"),
            GatewayError::NoValue(_) => (504, "no value yet"),
            GatewayError::QueryFailed(_) => (422, "the worker's query failed"),
            GatewayError::NoReply(..) => (422, "the worker did not reply"),
            GatewayError::HandlerFailed(..) => (422, "the worker's handler failed"),
            GatewayError::Script(_) => (422, "the script does not compile"),
            GatewayError::Recording(_) => (422, "the recording or fork failed"),
            GatewayError::ReplayDiffers(_) => (500, "replay differs from history"),
            GatewayError::NotReady | GatewayError::Starting(_) => (503, "node not ready"),
            GatewayError::Unavailable { .. } => (503, "no leader responded in time"),
            GatewayError::Refused(refusal) => match refusal.code.as_str() {
                codes::UNKNOWN_WORKER => (404, "worker not deployed"),
                codes::DISAGREEMENT => (503, "the shard's replicas have diverged"),
                codes::UNKNOWN_INSTANCE => (404, "instance not found"),
                codes::UNKNOWN_DEAD_LETTER => (404, "dead letter not found"),
                codes::MEMBER_UNKNOWN => (404, "member not found"),
                codes::SEMANTICS => (409, "not supported by all nodes"),
                codes::MEMBER_IN_USE => (409, "the member is in use"),
                codes::BACKUP_FAILED => (503, "backup failed"),
                codes::BACKUP_KEY => (409, "the backup needs a decision about encryption"),
                codes::BACKUP_GONE => (410, "the backup cannot be resumed"),
                codes::HAS_QUORUM => (409, "the group still has a quorum"),
                codes::RECOVER_SOURCE => (409, "cannot recover from this node"),
                codes::MOVE_IMPOSSIBLE => (409, "invalid shard move"),
                SPLIT_IMPOSSIBLE => (409, "invalid split"),
                codes::SHARD_UNKNOWN => (404, "shard not found"),
                RUN_GONE => (410, "the run is not retained"),
                CLOCK_BUSY => (409, "workers or services are still busy"),
                codes::RUNNING => (409, "the instance is already running"),
                codes::UNDECIDED => (409, "the deploy needs a decision"),
                REPEATS_WRITES => (409, "the restart would repeat writes"),
                codes::CONFLICT => (409, "the workflow has another input"),
                codes::NOT_STARTED => (409, "the workflow has not been started"),
                vm::reserved::INVALID_INPUT => (422, "invalid input"),
                codes::SUPERSEDED => (409, "superseded by another deploy"),
                codes::ENDED => (409, "the instance has ended"),
                codes::NOT_DELAYED => (409, "the message cannot be cancelled"),
                codes::NOT_RESUMED => (409, "the run cannot be resumed"),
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
            GatewayError::UnknownWorker {
                guess: Some(guess), ..
            } => return Some(format!("did you mean `{guess}`?")),
            GatewayError::UnknownInstance { hint, .. } => return Some(hint.clone()),
            GatewayError::Refused(refusal) => {
                return refused_hint(&refusal.code).map(str::to_owned);
            }
            GatewayError::HandlerFailed(error) => api::limit_remedy(&error.code)?,
            GatewayError::NoReply(_, outcome) => api::limit_remedy(&outcome.error.as_ref()?.code)?,
            GatewayError::UnknownWorker { guess: None, .. } => UNKNOWN_WORKER_HINT,
            GatewayError::NotReady | GatewayError::Starting(_) => {
                "wait until /readyz returns 200; `troupe cluster status` shows this node's view of the cluster"
            }
            GatewayError::Unavailable { unknown: true, .. } => {
                "if the request had an Idempotency-Key, retry with the same key and it is applied once; otherwise \
                 check first whether it was applied (`troupe get`, `troupe history`)"
            }
            GatewayError::Unavailable { unknown: false, .. } => {
                "try again; `troupe cluster status` shows which shards have a leader"
            }
            GatewayError::ReplayDiffers(_) => {
                "this is a bug in Troupe; please report it with the instance's history"
            }
            GatewayError::DiskFull { .. } => {
                "free some space; the setting `disk_reserve_mib` is how much must stay free"
            }
            GatewayError::BadBody(_) => "correct the body, and send it again",
            GatewayError::TooLarge { .. } => {
                "store large data externally and send a reference to it; the setting `message_kib_max` limits a message, up to 8 MiB"
            }
            _ => return None,
        };
        Some(hint.to_owned())
    }
}

/// The code for a run that is unknown, or whose history has been pruned.
pub(crate) const RUN_GONE: &str = "E-run-gone";
/// The code for a restart that would repeat the writes of a stored run with new idempotency keys.
pub(crate) const REPEATS_WRITES: &str = "E-repeats-writes";
/// The code for a split that the number of shards or groups does not allow.
pub(crate) const SPLIT_IMPOSSIBLE: &str = "E-split-impossible";
/// The code for work that keeps a test clock from advancing.
pub(crate) const CLOCK_BUSY: &str = "E-clock-busy";

const UNKNOWN_WORKER_HINT: &str = "deploy a worker with `troupe deploy FILE`; list the deployed workers with `troupe list --deployed`";

fn refused_hint(code: &str) -> Option<&'static str> {
    Some(match code {
        codes::UNKNOWN_WORKER => UNKNOWN_WORKER_HINT,
        codes::BACKUP_FAILED => {
            "try again; `troupe cluster status` shows which shards have no leader"
        }
        CLOCK_BUSY => {
            "let the handler return, or defer its request to simulate a service that does not answer"
        }
        codes::NOT_RESUMED => {
            "for a suspended run, deploy a fix that leaves its completed part unchanged, or migrate with `troupe migrate` \
             and its options first; if the fix is in another worker, resume with `--keep-program`"
        }
        codes::BACKUP_KEY => {
            "pass --recipient to `troupe backup`, with a public key from `age-keygen`, or with `none` if you protect the \
             file yourself; other clients add `?credentials=true`"
        }
        codes::BACKUP_GONE => "start a new backup by omitting `cut` and `from`",
        codes::RUNNING => "send it a message with `troupe send`, or stop it with `troupe kill`",
        codes::KEY_FAILED => {
            "include the fields that `key` reads, or address the instance as NAME/KEY; nothing was applied"
        }
        _ => return None,
    })
}
