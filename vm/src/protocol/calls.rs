//! Message metadata: call ids, idempotency keys, request options, intents and targets. All of these types are stored.

use serde::{Deserialize, Serialize};

use crate::commands::options::Backoff;
use js::codes;
use js::data::{Address, Data};

/// The cluster-wide id of a call, which its reply carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CallId {
    /// The id of the calling run.
    pub run: [u8; 16],
    /// The sequence number of the call within that run. Its high bits are flags.
    pub number: u64,
}

impl CallId {
    /// A placeholder for the external client that sent a message.
    pub const CLIENT: CallId = CallId {
        run: [0; 16],
        number: 0,
    };

    /// Like [`CallId::CLIENT`], for a client that waits for the reply.
    pub const WAITING_CLIENT: CallId = CallId {
        run: [0; 16],
        number: 1,
    };

    /// A placeholder for a sender that discards the answer. It counts as answered, so its receiver owes no reply.
    pub const ONE_WAY: CallId = CallId {
        run: [0; 16],
        number: 2 | CallId::ANSWERED,
    };

    /// Set if the request may be resent after a timeout.
    const RETRIED: u64 = 1 << 62;
    /// Set if the script handles a missing reply.
    const HANDLES_ERRORS: u64 = 1 << 61;
    /// Set once the callee has replied. It occurs only in the callee's state.
    const ANSWERED: u64 = 1 << 60;
    /// Set if the shard ends each attempt of a service request at the call's timeout.
    pub(crate) const ABORTS_ATTEMPTS: u64 = 1 << 59;
    /// Set if a request to a service precedes those of normal priority.
    pub(crate) const HIGH_PRIORITY: u64 = 1 << 58;
    /// Set if a request to a service follows those of normal priority.
    pub(crate) const LOW_PRIORITY: u64 = 1 << 57;
    /// Set if the service does not recognise a repeated request, so that not even a new leader may send it again.
    pub(crate) const AT_MOST_ONCE: u64 = 1 << 56;
    /// The position of the byte that counts how often earlier tries of a step have sent the request.
    pub(crate) const EARLIER_SENDS_SHIFT: u32 = 48;
    /// Set if the shard records whether the request has left, and reports that with a failure.
    pub(crate) const RECORDS_RELEASE: u64 = 1 << 47;
    /// Set if the id stands for a request between two tries of its step, which has no open call.
    const BACKOFF: u64 = 1 << 63;

    pub(crate) fn of_backoff(run: [u8; 16], request: u32) -> CallId {
        let number = CallId::BACKOFF | u64::from(request);
        CallId { run, number }
    }

    /// Returns the id of the request if this is the id of a [`BackingOffCall`](super::BackingOffCall).
    pub fn backoff_request(self) -> Option<u32> {
        (self.number ^ CallId::BACKOFF).try_into().ok()
    }

    /// Returns how often earlier tries of its step have sent the request, up to 255.
    pub fn earlier_sends(self) -> u32 {
        u32::from((self.number >> CallId::EARLIER_SENDS_SHIFT) as u8)
    }

    /// Adds flags to a call number. The flags travel with the request, so the callee needs to deduplicate only the
    /// calls that can be retried.
    pub(crate) const fn with_flags(number: u64, is_retried: bool, handles_errors: bool) -> u64 {
        match (is_retried, handles_errors) {
            (true, _) => number | CallId::RETRIED | CallId::HANDLES_ERRORS,
            (false, true) => number | CallId::HANDLES_ERRORS,
            (false, false) => number,
        }
    }

    /// Returns the sequence number without flags.
    pub(crate) const fn sequence(number: u64) -> u64 {
        number
            & !(0xff << CallId::EARLIER_SENDS_SHIFT
                | CallId::RETRIED
                | CallId::HANDLES_ERRORS
                | CallId::ANSWERED
                | CallId::ABORTS_ATTEMPTS
                | CallId::HIGH_PRIORITY
                | CallId::LOW_PRIORITY
                | CallId::RECORDS_RELEASE
                | CallId::AT_MOST_ONCE)
    }

    /// Returns whether this is [`CallId::ONE_WAY`], or the id that a reply to it carries.
    #[must_use]
    pub fn is_one_way(self) -> bool {
        self.answered() == CallId::ONE_WAY
    }

    /// Returns whether the sender of a message with this id waits for a reply.
    pub(crate) fn awaits_reply(self) -> bool {
        self != CallId::CLIENT && !self.is_one_way()
    }

    /// Returns whether the request may be resent.
    #[must_use]
    pub const fn is_retried(self) -> bool {
        self.has(CallId::RETRIED)
    }

    /// Returns whether the caller handles errors, and so is notified of a missing reply even if one may still come.
    #[must_use]
    pub const fn handles_errors(self) -> bool {
        self.has(CallId::HANDLES_ERRORS)
    }

    /// Returns whether a timeout aborts the service's attempt, instead of leaving it to run.
    #[must_use]
    pub const fn aborts_attempts(self) -> bool {
        self.has(CallId::ABORTS_ATTEMPTS)
    }

    /// Returns the priority of a request to a service: -1 for low, 0 for normal and 1 for high.
    #[must_use]
    pub const fn priority(self) -> i8 {
        self.has(CallId::HIGH_PRIORITY) as i8 - self.has(CallId::LOW_PRIORITY) as i8
    }

    /// Returns whether a request that may have reached its service must not be sent again.
    #[must_use]
    pub const fn is_at_most_once(self) -> bool {
        self.has(CallId::AT_MOST_ONCE)
    }

    /// Returns whether the shard records if the request has left.
    #[must_use]
    pub const fn records_release(self) -> bool {
        self.has(CallId::RECORDS_RELEASE)
    }

    /// Returns the code of a reply that does not come from the receiver, but confirms a timeout or recall of this call.
    #[must_use]
    pub fn recall_code(self, reply: &Data) -> Option<&'static str> {
        let Data::Error(error) = reply else {
            return None;
        };
        // The failure of a worker can have any code.
        if !self.records_release() || error.properties().contains(&"value".into()) {
            return None;
        }
        let code = error.properties().get(&"code".into())?.as_text()?;
        [codes::TIMED_OUT.code, codes::RECALLED]
            .into_iter()
            .find(|known| *code == **known)
    }

    pub(crate) const fn is_answered(self) -> bool {
        self.has(CallId::ANSWERED)
    }

    const fn has(self, flag: u64) -> bool {
        self.number & flag != 0 && self.client_message().is_none()
    }

    pub(crate) const fn answered(self) -> CallId {
        CallId {
            run: self.run,
            number: self.number | CallId::ANSWERED,
        }
    }

    /// Returns the id as the caller knows it, without the `ANSWERED` flag.
    pub(crate) const fn original(self) -> CallId {
        if self.is_answered() {
            CallId {
                run: self.run,
                number: self.number & !CallId::ANSWERED,
            }
        } else {
            self
        }
    }

    /// Returns a call id that stands for the external client that sent `message` and may be waiting for a reply.
    #[must_use]
    pub const fn of_client(message: [u8; 16]) -> CallId {
        CallId {
            run: message,
            number: u64::MAX,
        }
    }

    /// Returns the message id from which `of_client` created this call id, if it did.
    pub(crate) const fn client_message(self) -> Option<[u8; 16]> {
        match self.number {
            u64::MAX => Some(self.run),
            _ => None,
        }
    }
}

/// The idempotency key of a request to a service. A repeated step has the same key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StepKey(pub [u8; 16]);

/// The options with which the host sends a request to a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestOptions {
    /// The idempotency key.
    pub key: StepKey,
    /// The number of this attempt, from 1.
    pub attempt: u32,
    /// Whether an earlier call may have used the same key.
    pub may_repeat: bool,
    /// The maximum number of attempts. `None` retries until the deadline.
    pub attempts: Option<u32>,
    /// The backoff after a retryable error.
    pub backoff: Option<Backoff>,
    /// The deadline in milliseconds since 1970. `None` uses the host's default.
    pub until_ms: Option<u64>,
}

/// Returns whether an error status is retryable, for the bus, HTTP and tests alike. For a repeated request, 409 means
/// that the first one is still in progress.
pub const fn is_retryable(status: u16, is_repeat: bool) -> bool {
    match status {
        408 | 425 | 429 => true,
        409 => is_repeat,
        501 => false,
        status => status >= 500 && status < 600,
    }
}

/// The kind of a message. Messages are stored, so variants must only be appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Intent {
    /// A one-way message.
    #[default]
    Send,
    /// A call that waits for a reply.
    Call(CallId),
    /// The reply to a call.
    Reply(CallId),
    /// A subscription to the result or named state that the message body specifies.
    Subscribe(CallId),
    /// Cancels a subscription.
    Unsubscribe(CallId),
    /// An update from a source, with the source's step number.
    Emit(CallId, u64),
    /// A one-way message with an idempotency key, because its target may be a service.
    Step(StepKey),
    /// A call with request options, because its target may be a service.
    Request(CallId, RequestOptions),
    /// Withdraws the request of a call. If the body is an error, this is a recall: the caller still waits, and gets that
    /// error as its reply.
    Withdraw(CallId),
    /// Like `Step`, but an earlier try may have sent it already.
    Repeat(StepKey),
    /// A progress report for a call.
    Progress(CallId),
    /// The outcome of one attempt of a request, for the caller's history. Scripts never see it.
    Report,
    /// A one-way message for an existing run. It never starts one.
    Existing,
    /// A `Send` (without a call id) or a `Call` that has already started one run and must not start another.
    StartedRun(Option<CallId>),
    /// Like `Existing`, from a client that waits for the reply.
    CallExisting,
    /// A message whose answer is discarded: its key if the target may be a service, and whether that may have been used.
    OneWay(Option<StepKey>, bool),
    /// Notifies a worker that its caller has received an error and will retry, so the retry is not a duplicate.
    Reopen(CallId),
}

/// The names of earlier releases.
#[doc(hidden)]
#[allow(non_upper_case_globals, reason = "they stand for variants")]
impl Intent {
    pub const Tell: Intent = Intent::Send;
    pub const Ask: fn(CallId) -> Intent = Intent::Call;
    pub const Answer: fn(CallId) -> Intent = Intent::Reply;
    pub const ASK_OF_CLIENT: Intent = Intent::CLIENT_CALL;
}

impl Intent {
    /// A message from a client that waits for the reply of a class worker.
    pub const CLIENT_CALL: Intent = Intent::Call(CallId::WAITING_CLIENT);

    /// Returns whether the message must not start a run.
    pub fn needs_existing_run(self) -> bool {
        matches!(self, Intent::Existing | Intent::CallExisting)
    }

    /// Returns the call that waits for a reply to this message.
    pub fn call_id(self) -> Option<CallId> {
        match self {
            Intent::Call(CallId::ONE_WAY) | Intent::StartedRun(Some(CallId::ONE_WAY)) => None,
            Intent::Call(call) | Intent::Request(call, _) => Some(call),
            Intent::StartedRun(call) => call,
            Intent::CallExisting => Some(CallId::WAITING_CLIENT),
            _ => None,
        }
    }

    /// Returns the idempotency key, if the target may be a service.
    pub fn step_key(self) -> Option<StepKey> {
        match self {
            Intent::Step(key) | Intent::Repeat(key) => Some(key),
            Intent::Request(_, options) => Some(options.key),
            Intent::OneWay(key, _) => key,
            _ => None,
        }
    }

    /// Converts the intent of a `send` to one whose answer is discarded.
    pub(crate) fn one_way(self) -> Intent {
        Intent::OneWay(self.step_key(), matches!(self, Intent::Repeat(_)))
    }

    /// Returns whether the sender discards the answer.
    pub fn is_one_way(self) -> bool {
        matches!(self, Intent::OneWay(..) | Intent::Call(CallId::ONE_WAY))
    }

    /// Marks the message as having started a run.
    #[must_use]
    pub fn having_started_run(self) -> Intent {
        match self {
            Intent::Send => Intent::StartedRun(None),
            Intent::Call(call) => Intent::StartedRun(Some(call)),
            other => other,
        }
    }

    /// Reverts `having_started_run`.
    #[must_use]
    pub fn without_started_run(self) -> Intent {
        match self {
            Intent::StartedRun(call) => call.map_or(Intent::Send, Intent::Call),
            other => other,
        }
    }

    /// Removes the idempotency key and request options, for delivery to a worker.
    #[must_use]
    pub fn to_worker(self) -> Intent {
        match self {
            Intent::Step(_) | Intent::Repeat(_) => Intent::Send,
            Intent::Request(call, _) => Intent::Call(call),
            Intent::OneWay(..) => Intent::Call(CallId::ONE_WAY),
            other => other,
        }
    }
}

/// The destination of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// The output of a root instance, which its host publishes.
    Outbox,
    /// An instance (with a key) or a name (without one).
    Address(Address),
}

/// The prefix of an outbox address. No worker or service name has it.
pub const OUTBOX_PREFIX: &str = "outbox:";

/// Returns the outbox address of an instance without a parent. Messages sent there are published as its output.
pub fn outbox_of(root: &Address) -> Address {
    Address {
        name: format!("{OUTBOX_PREFIX}{}", root.name),
        key: root.key.clone(),
    }
}

/// The instance key prefix of a limiter, which enforces a worker's `limit` option by admitting its runs.
pub const LIMITER_PREFIX: &str = "~limit:";

/// Returns the address of the limiter that enforces the `limit` option of this instance's worker.
pub(crate) fn limiter_of(instance: &Address) -> Address {
    let key = format!("{LIMITER_PREFIX}{}", instance.name);
    Address::keyed(instance.name.clone(), key)
}

/// Returns whether an address is the outbox of a root instance.
pub(crate) fn is_outbox_of(address: &Address, root: &Address) -> bool {
    address.name.strip_prefix(OUTBOX_PREFIX) == Some(&root.name) && address.key == root.key
}
