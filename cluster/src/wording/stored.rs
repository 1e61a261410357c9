//! The message texts of semantics versions 1 to 3. Replicas and old logs depend on every byte, so never edit them.

use transport::{Address, ShardId};

use super::Wording;
use crate::limits::BODY_BYTES_MAX;
use crate::record::InstanceStatus;

/// Returns the error for a restart under semantics version 1. Later versions support restarts.
pub(crate) fn restart_unsupported(target: &Address) -> String {
    format!("{target} cannot be restarted yet: its shard follows version 2 in a moment")
}

pub(super) struct Earlier;

impl Wording for Earlier {
    fn key_required(&self, name: &Address) -> String {
        format!("{name} is no instance: name one, as in {name}/KEY")
    }

    fn no_instance(&self, target: &Address) -> String {
        format!("{target} is no instance")
    }

    fn no_output_owner(&self, owner: &Address) -> String {
        format!("there is no instance {owner} whose output it is for")
    }

    fn reserved_key(&self, prefix: char) -> String {
        format!("keys that begin with {prefix:?} are made by the runtime")
    }

    fn already_running(&self, instance: &Address) -> String {
        format!("{instance} runs already; kill it first, or choose another key")
    }

    fn not_running(&self, to: &Address, status: Option<InstanceStatus>) -> String {
        let status = status.map_or("not there", InstanceStatus::as_str);
        format!("{to} is {status}, and the message is to start no run")
    }

    fn ended_at_start(&self, to: &Address, status: InstanceStatus) -> String {
        format!("{to} {} before it took a message", status.as_str())
    }

    fn cancel_reactive(&self, target: &Address) -> String {
        format!("{target} is computed from what it reads: it ends without readers")
    }

    fn pause_reactive(&self, target: &Address) -> String {
        format!("{target} is computed from what it reads, and takes no messages that could wait")
    }

    fn restart_reactive(&self, target: &Address) -> String {
        format!("{target} is computed from what it reads: a deploy or a new reader begins it again")
    }

    fn restart_completed(&self, target: &Address) -> String {
        format!("{target} has completed: `troupe start`, or a message, begins its next run")
    }

    fn key_failed(&self, worker: &str, error: &str) -> String {
        format!("the `key` of {worker} has no key for the message: {error}")
    }

    fn start_too_large(&self, bytes: usize) -> String {
        format!("it has {bytes} bytes, at most {BODY_BYTES_MAX} can travel")
    }

    fn parcel_too_large(&self, bytes: usize) -> String {
        format!(
            "the message or configuration has {bytes} bytes, at most {BODY_BYTES_MAX} can \
             travel between shards; send less, or a reference to it"
        )
    }

    fn chain_too_long(&self, hops: u32) -> String {
        format!(
            "{hops} messages caused each other without anything from outside (limit \
             `chain_hops`): a loop that does not end by itself"
        )
    }

    fn queue_busy(&self, jobs: u64, shard: ShardId) -> String {
        format!("{jobs} deliveries wait in shard {shard} (limit `queue_soft`); try again later")
    }

    fn mailbox_busy(&self, messages: u64, instance: &Address) -> String {
        format!("{messages} messages wait for {instance} (limit `mailbox_soft`); try again later")
    }

    fn mailbox_full(&self, messages: u64, instance: &Address) -> String {
        format!("{messages} messages wait for {instance} already (limit `mailbox_messages`)")
    }

    fn service_full(&self, messages: u64, service: &Address) -> String {
        format!(
            "{messages} messages wait for the service {service} already (limit `service_queue`)"
        )
    }

    fn too_many_readers(&self, readers: u64, source: &Address) -> String {
        format!("{readers} readers read {source} already (limit `source_readers`)")
    }

    fn source_key_required(&self, name: &Address) -> String {
        let worker = name.name();
        format!("{name} has an instance for each key: say which, `worker(\"{worker}\", key)`")
    }

    fn invalid_subscription(&self) -> &'static str {
        "no such request"
    }

    fn value_too_large(&self) -> &'static str {
        "the value is too large to be told"
    }

    fn no_reply(&self, callee: &Address, code: &str, reason: &str) -> String {
        format!("{callee} gives no reply: [{code}] {reason}")
    }

    fn restarted_from_start(&self) -> &'static str {
        "its run began anew"
    }

    fn undo_timed_out(&self) -> &'static str {
        "the run was cancelled, and its time was over before all was undone"
    }

    fn request_expired(&self) -> &'static str {
        "its time is over"
    }

    fn attempt_timed_out(&self) -> &'static str {
        "no answer in time"
    }

    fn attempt_note(&self, result: &str, delay: Option<&str>) -> String {
        match delay {
            Some(delay) => format!("{result}, again in {delay}"),
            None => format!("{result}, asked again"),
        }
    }
}
