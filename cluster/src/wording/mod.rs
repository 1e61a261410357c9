//! The stored messages whose text depends on the semantics version.
//!
//! A shard stores its error messages in failures, dead letters, history and the outcomes of gateway requests, and
//! scripts can read some of them. They are part of the state hash, so a released text must never change. To reword a
//! message, add it to [`Wording`] and keep its old text in [`stored`]. Messages that all versions share stay inline.

pub(crate) mod stored;
#[cfg(test)]
mod tests;

use transport::{Address, ShardId};
use vm::Semantics;

use crate::limits::BODY_BYTES_MAX;
use crate::record::InstanceStatus;

/// Returns the wording of a semantics version.
pub(crate) fn of(semantics: Semantics) -> &'static dyn Wording {
    if semantics.uses_revised_messages() {
        &Current
    } else {
        &stored::Earlier
    }
}

struct Current;

impl Wording for Current {}

/// The texts of stored messages. The default methods return the current texts, and [`stored`] overrides all of them.
pub(crate) trait Wording {
    fn key_required(&self, name: &Address) -> String {
        format!("{name} is not the address of an instance; add a key, as in {name}/KEY")
    }

    fn no_instance(&self, target: &Address) -> String {
        format!("there is no instance {target}")
    }

    fn no_output_owner(&self, owner: &Address) -> String {
        format!("cannot write to the output of {owner}: the instance does not exist")
    }

    fn reserved_key(&self, prefix: char) -> String {
        format!("keys that start with {prefix:?} are reserved for the runtime")
    }

    fn already_running(&self, instance: &Address) -> String {
        format!("{instance} is already running; kill it first, or use another key")
    }

    /// `status` is `None` if the instance does not exist.
    fn not_running(&self, to: &Address, status: Option<InstanceStatus>) -> String {
        let state = match status {
            Some(status) => format!("has ended ({})", status.as_str()),
            None => "does not exist".to_owned(),
        };
        format!("{to} {state}, and the message requires a running instance")
    }

    fn ended_at_start(&self, to: &Address, status: InstanceStatus) -> String {
        let status = status.as_str();
        format!("{to} ended ({status}) before it could receive a message")
    }

    fn cancel_reactive(&self, target: &Address) -> String {
        format!("cannot cancel {target}: a reactive function ends when it has no readers")
    }

    fn pause_reactive(&self, target: &Address) -> String {
        format!("cannot pause or resume {target}: a reactive function has no mailbox")
    }

    fn restart_reactive(&self, target: &Address) -> String {
        format!("cannot restart {target}: only a deploy or a new reader starts a reactive function")
    }

    fn restart_completed(&self, target: &Address) -> String {
        format!("{target} has completed; start its next run with `troupe start` or a message")
    }

    fn key_failed(&self, worker: &str, error: &str) -> String {
        format!("the `key` function of {worker} failed for this message: {error}")
    }

    fn start_too_large(&self, bytes: usize) -> String {
        format!("the configuration or message has {bytes} bytes; the maximum is {BODY_BYTES_MAX}")
    }

    fn parcel_too_large(&self, bytes: usize) -> String {
        format!(
            "the message or configuration has {bytes} bytes, but the maximum is {BODY_BYTES_MAX}; \
             send less data, or a reference to it"
        )
    }

    fn chain_too_long(&self, hops: u32) -> String {
        format!(
            "a chain of {hops} messages had no external input (limit `chain_hops`); \
             check the workers for an endless loop"
        )
    }

    fn queue_busy(&self, jobs: u64, shard: ShardId) -> String {
        format!("{jobs} jobs are queued in shard {shard} (limit `queue_soft`); try again later")
    }

    fn mailbox_busy(&self, messages: u64, instance: &Address) -> String {
        format!(
            "the mailbox of {instance} has {messages} messages (limit `mailbox_soft`); try again later"
        )
    }

    fn mailbox_full(&self, messages: u64, instance: &Address) -> String {
        format!("the mailbox of {instance} is full: {messages} messages (limit `mailbox_messages`)")
    }

    fn service_full(&self, messages: u64, service: &Address) -> String {
        format!(
            "the queue of the service {service} is full: {messages} messages (limit `service_queue`)"
        )
    }

    fn too_many_readers(&self, readers: u64, source: &Address) -> String {
        format!("{source} already has {readers} readers (limit `source_readers`)")
    }

    fn source_key_required(&self, name: &Address) -> String {
        let worker = name.name();
        format!("{name} has one instance per key; specify the key with `worker(\"{worker}\", key)`")
    }

    fn invalid_subscription(&self) -> &'static str {
        "invalid subscription request"
    }

    fn value_too_large(&self) -> &'static str {
        "the value is too large to send to its readers"
    }

    fn no_reply(&self, callee: &Address, code: &str, reason: &str) -> String {
        format!("{callee} did not reply: [{code}] {reason}")
    }

    /// A reason for [`Wording::no_reply`].
    fn restarted_from_start(&self) -> &'static str {
        "its run restarted from the beginning"
    }

    fn undo_timed_out(&self) -> &'static str {
        "the run was cancelled, and its undos did not finish within the time limit"
    }

    fn request_expired(&self) -> &'static str {
        "the request expired"
    }

    fn attempt_timed_out(&self) -> &'static str {
        "the attempt timed out"
    }

    /// The history note for a failed attempt. `delay` is `None` for an immediate retry.
    fn attempt_note(&self, result: &str, delay: Option<&str>) -> String {
        match delay {
            Some(delay) => format!("{result}; retrying in {delay}"),
            None => format!("{result}; retrying"),
        }
    }
}

/// Splits the history note of a failed attempt, in any wording, into its error and the delay before the next attempt in
/// milliseconds. The delay is `None` if the note has another form.
#[must_use]
pub fn parse_attempt_note(note: &str) -> (&str, Option<u64>) {
    let immediate = ["; retrying", ", asked again"]
        .into_iter()
        .find_map(|end| note.strip_suffix(end));
    let delayed = ["; retrying in ", ", again in "]
        .into_iter()
        .find_map(|separator| {
            let (error, delay) = note.rsplit_once(separator)?;
            let (number, unit) = delay.split_once(' ')?;
            let unit_ms = [("s", 1000), ("ms", 1)]
                .into_iter()
                .find(|(name, _)| *name == unit)?
                .1;
            Some((
                error,
                Some(number.parse::<u64>().ok()?.saturating_mul(unit_ms)),
            ))
        });
    immediate
        .map(|error| (error, Some(0)))
        .or(delayed)
        .unwrap_or((note, None))
}
