//! The function objects of the script API. Each forwards to the host, which decides what a call means: the build stage
//! records a command, and an async worker acts at once.

use super::{Library, Realm};
use crate::builtins::support::natives;
use crate::data::value::Value;
use crate::image::{Attributes, Intrinsic, Slot};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

/// The functions of the script API in a standard program. Stored programs depend on their order.
const API_NAMES: &[&str] = &[
    "act",
    "attempt",
    "call",
    "cancel",
    "clock",
    "compensate",
    "computeState",
    "delay",
    "effect",
    "forEach",
    "kill",
    "modifyState",
    "noop",
    "parallel",
    "race",
    "reactive",
    "readState",
    "receive",
    "remote",
    "reply",
    "saga",
    "send",
    "sender",
    "sequence",
    "sleep",
    "spawn",
    "state",
    "stateOf",
    "until",
    "waitFor",
    "waitForValue",
    "when",
    "whenState",
    "whileLoop",
    "withState",
    "worker",
    "step",
];

/// The global functions of the web platform that act on the run.
const TIMER_NAMES: &[&str] = &["setTimeout", "setInterval", "clearTimeout", "clearInterval"];

/// The operations on which the runtime's TypeScript files build `saga`, `step`, `attempt` and the like.
const RUNTIME_NAMES: &[&str] = &[
    "abortCall",
    "addStepUndo",
    "addUndo",
    "beginAttempt",
    "beginSaga",
    "beginStep",
    "beginStepUndo",
    "beginUndos",
    "cancelScope",
    "endAttempt",
    "endSaga",
    "endStep",
    "endStepUndo",
    "failUndo",
    "linkCall",
    "newScope",
    "nextUndo",
    "resumeStep",
    "retryDelay",
    "runIn",
    "stepTimeout",
];

pub(super) static LIBRARY: Library = Library {
    families: &[&Family {
        natives: natives! {
            "#api" / 0 => call;
            "#defaultKey" / 0 => |machine, _, _| Ok(machine.text("default"));
        },
        constants: &[],
    }],
    setup,
};

fn setup(realm: &mut Realm) {
    let holders = [
        (Intrinsic::Api, API_NAMES),
        (Intrinsic::GlobalObject, TIMER_NAMES),
        (Intrinsic::Runtime, RUNTIME_NAMES),
    ];
    for (holder, names) in holders {
        for name in names {
            let function = realm.function("#api");
            realm.node(function).set_slot(0, Slot::from(*name));
            realm.value(holder, *name, function, Attributes::METHOD);
        }
    }
    realm.value(
        Intrinsic::Runtime,
        "api",
        Intrinsic::Api.id(),
        Attributes::METHOD,
    );
}

fn call<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let name = machine
        .node(machine.callee())
        .slot(0)
        .as_text()
        .cloned()
        .unwrap_or_default();
    machine.host.api(machine, &name, arguments)
}
