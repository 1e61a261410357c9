//! Pins the legacy wording, and checks that the semantics version selects it.

use super::*;
use crate::bytecode::Code;
use crate::error::ScriptError;
use crate::limits::{Limit, Limits};
use crate::machine::Machine;
use crate::machine::host::{Host, NoHost, PureHost};
use crate::machine::memory::Memory;
use crate::restricted::NATIVES;
use crate::semantics::Semantics;

#[track_caller]
fn assert_wording(message: impl Fn(Semantics) -> String, legacy: &str, current: &str) {
    for version in (1..=3).map(Semantics::new) {
        assert_eq!(message(version), legacy, "version {version}");
    }
    assert_eq!(message(Semantics::new(4)), current);
}

fn with_machine(semantics: Semantics, body: impl Fn(&mut Machine<'_>) -> String) -> String {
    let (code, memory) = (Code::default(), Memory::default());
    let limits = Limits {
        turn_allocated_bytes: 1000,
        ..Limits::default()
    };
    let mut machine = Machine::with(&NATIVES, &code, &NoHost, &limits, &memory, semantics);
    body(&mut machine)
}

#[test]
fn machine_errors_follow_the_version() {
    assert_wording(
        |version| with_machine(version, |machine| machine.describe(&machine.text("a"))),
        "the text 'a'",
        "the string 'a'",
    );
    assert_wording(
        |version| {
            with_machine(version, |machine| {
                let trap = machine.charge(2000).unwrap_err();
                machine.script_error(trap).message
            })
        },
        "more than 1000 bytes allocated in one turn (limit `turn_allocated_bytes`, setting `limits.turn_allocated_bytes`)",
        "limit exceeded: more than 1000 bytes allocated in one turn (setting `limits.turn_allocated_bytes`)",
    );
    assert_wording(
        |version| {
            with_machine(version, |machine| {
                let trap = PureHost(version).random_bits().unwrap_err();
                machine.script_error(trap).message
            })
        },
        "there is no chance here: the result must depend on the message alone",
        "randomness is not available here; the result must depend only on the arguments",
    );
}

#[test]
fn run_errors_follow_the_version() {
    assert_wording(
        |version| ScriptError::ended(version).message,
        "the run has ended: it takes no more inputs",
        "the run has ended and accepts no more input",
    );
    assert_wording(
        |version| ScriptError::corrupt(Corruption::SagaNotOpen, version).message,
        "the worker does not fit its program: a saga is not open",
        "the stored run does not match its program: SagaNotOpen",
    );
    let limits = Limits {
        turn_sends: 3,
        ..Limits::default()
    };
    assert_wording(
        |version| ScriptError::limit(Limit::TurnSends, &limits, version).message,
        "more than 3 messages, spawns and kills in one turn (limit `turn_sends`, setting `limits.turn_sends`)",
        "limit exceeded: more than 3 messages, spawns and kills in one turn (setting `limits.turn_sends`)",
    );
}

#[test]
fn common_earlier_messages_are_unchanged() {
    assert_eq!(reply_timeout(), "no reply came in time");
    assert_eq!(message_timeout(), "no message that matches came in time");
    assert_eq!(value_timeout(), "no value that matches came in time");
    assert_eq!(child_timeout(), "the child did not end in time");
    assert_eq!(service_failed(), "the service refused");
    assert_eq!(
        string_receiver("trim", "null"),
        "`trim` needs a text, not null"
    );
}
