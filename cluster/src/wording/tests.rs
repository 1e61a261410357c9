//! Pins the released message texts, and checks that version 4 rewords each of them.

use transport::Namespace;
use vm::Semantics;

use super::*;

/// The lines of [`render`], as the released versions wrote them.
const RELEASED: &str = "\
Cart is no instance: name one, as in Cart/KEY
Cart/a is no instance
there is no instance Cart/a whose output it is for
keys that begin with '~' are made by the runtime
Cart/a runs already; kill it first, or choose another key
Cart/a is not there, and the message is to start no run
Cart/a is killed, and the message is to start no run
Cart/a failed before it took a message
Cart/a is computed from what it reads: it ends without readers
Cart/a is computed from what it reads, and takes no messages that could wait
Cart/a is computed from what it reads: a deploy or a new reader begins it again
Cart/a has completed: `troupe start`, or a message, begins its next run
the `key` of Cart has no key for the message: boom
it has 7 bytes, at most 9502720 can travel
the message or configuration has 7 bytes, at most 9502720 can travel between shards; send less, or a reference to it
7 messages caused each other without anything from outside (limit `chain_hops`): a loop that does not end by itself
7 deliveries wait in shard 2 (limit `queue_soft`); try again later
7 messages wait for Cart/a (limit `mailbox_soft`); try again later
7 messages wait for Cart/a already (limit `mailbox_messages`)
7 messages wait for the service Cart already (limit `service_queue`)
7 readers read Cart/a already (limit `source_readers`)
Cart has an instance for each key: say which, `worker(\"Cart\", key)`
no such request
the value is too large to be told
Cart/a gives no reply: [E-killed] its run began anew
the run was cancelled, and its time was over before all was undone
its time is over
no answer in time, asked again
503 busy, again in 2 s";

fn render(version: u32) -> Vec<String> {
    let parse = |address: &str| Address::parse(Namespace::default(), address).unwrap();
    let (wording, name, instance) = (
        of(Semantics::new(version)),
        &parse("Cart"),
        &parse("Cart/a"),
    );
    vec![
        wording.key_required(name),
        wording.no_instance(instance),
        wording.no_output_owner(instance),
        wording.reserved_key('~'),
        wording.already_running(instance),
        wording.not_running(instance, None),
        wording.not_running(instance, Some(InstanceStatus::Killed)),
        wording.ended_at_start(instance, InstanceStatus::Failed),
        wording.cancel_reactive(instance),
        wording.pause_reactive(instance),
        wording.restart_reactive(instance),
        wording.restart_completed(instance),
        wording.key_failed("Cart", "boom"),
        wording.start_too_large(7),
        wording.parcel_too_large(7),
        wording.chain_too_long(7),
        wording.queue_busy(7, ShardId(2)),
        wording.mailbox_busy(7, instance),
        wording.mailbox_full(7, instance),
        wording.service_full(7, name),
        wording.too_many_readers(7, instance),
        wording.source_key_required(name),
        wording.invalid_subscription().to_owned(),
        wording.value_too_large().to_owned(),
        wording.no_reply(instance, "E-killed", wording.restarted_from_start()),
        wording.undo_timed_out().to_owned(),
        wording.request_expired().to_owned(),
        wording.attempt_note(wording.attempt_timed_out(), None),
        wording.attempt_note("503 busy", Some("2 s")),
    ]
}

#[test]
fn versions_1_to_3_keep_the_released_texts() {
    for version in 1..=3 {
        assert_eq!(render(version), RELEASED.lines().collect::<Vec<_>>());
    }
}

#[test]
fn version_4_rewords_every_message() {
    let current = render(4);
    for (new, old) in current.iter().zip(RELEASED.lines()) {
        assert_ne!(new, old);
    }
    for expected in [
        "there is no instance Cart/a",
        "Cart/a did not reply: [E-killed] its run restarted from the beginning",
        "503 busy; retrying in 2 s",
    ] {
        assert!(current.iter().any(|text| text == expected), "{expected}");
    }
}

#[test]
fn attempt_notes_of_every_version_can_be_parsed() {
    for version in 1..=vm::semantics::LATEST.number() {
        for (delay, ms) in [(None, 0), (Some("2 s"), 2000), (Some("250 ms"), 250)] {
            let note = super::of(Semantics::new(version)).attempt_note("503, again in 1 s", delay);
            assert_eq!(
                super::parse_attempt_note(&note),
                ("503, again in 1 s", Some(ms))
            );
        }
    }
}
