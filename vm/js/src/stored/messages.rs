//! The wording of run-time errors under semantics versions 1 to 3.
//!
//! Error messages are replicated state: scripts can read them, history stores them, and their length counts towards
//! memory limits. A log entry written under an older version must therefore produce the same bytes as it did then.
//! Never edit the strings in this file.

use std::fmt::Display;

/// Formats an error message for a semantics version: `revised!(version, legacy_function(arguments), "current text")`.
#[macro_export]
macro_rules! revised {
    ($semantics:expr, $legacy:ident($($argument:expr),* $(,)?), $current:literal $(,)?) => {
        if $semantics.uses_revised_messages() {
std::fmt::format(format_args!($current))
} else {
$crate::stored::messages::$legacy($($argument),*)
}
    };
}
pub use revised;

macro_rules! messages {
    ($($name:ident($($parameter:ident),*) = $text:literal;)*) => {
        $(
            #[doc = concat!("Formats `", $text, "`.")]
            #[cold]
            pub fn $name($($parameter: impl Display),*) -> String {
                std::fmt::format(format_args!($text))
            }
        )*
    };
}

messages! {
    limit(value, unit, name) = "more than {value} {unit} (limit `{name}`, setting `limits.{name}`)";
    console_truncated(limit) = "(the rest is left out: {limit})";
    string_value(text) = "the text '{text}'";
    string_receiver(method, found) = "`{method}` needs a text, not {found}";
    string_to_string() = "`toString` of a text needs a text";
    regexp_argument(method) = "`{method}` takes a text, not a regular expression: write `re.test(text)`";
    array_from(found) = "`Array.from` cannot take items from {found}";
    json_trailing() = "unexpected text behind the value";
    destructure(found) = "cannot take {found} apart: it has no properties";
    freeze_built_in(name) = "the built-in `{name}` cannot be kept as a value: wrap it in a function, `value => {name}(value)`";
    freeze_iterator() = "an iterator cannot be kept: make an array of it, `[...values]`";
    freeze_cycle() = "the value contains itself: keep a key to look the other part up";
    freeze_function() = "a function cannot be kept in state or sent: keep the data that it needs, and the function in the script";
    capture_assigned() = "a function that runs later assigns a variable of the build stage";
    no_time() = "there is no time here: the result must depend on the message alone";
    no_randomness() = "there is no chance here: the result must depend on the message alone";
    reactive_time() = "a reactive function has no time of its own: read `get(clock(1000))`";
    reactive_randomness() = "a reactive function has no chance of its own: keep a random number in the state of a worker and read that";
    source_pending() = "nothing is known of the source yet";
    only_callable() = "a function of the language can only be called";
    command_at_run_time(name) = "`{name}` makes a command, and commands are made when a worker is deployed: a function that runs later cannot make one";
    shorthand_at_run_time(name) = "`{name}` stands for a message only where commands are made, not in a function that runs later";
    worker_name() = "`worker` needs a name, a string that is not empty";
    mutable_key() = "a key has to be a string that is not empty or an integer";
    bad_key(found) = "a key has to be a string that is not empty or an integer, got {found}";
    state_name() = "`stateOf` needs the name that `as` gave a state: `stateOf(worker(\"Account\", id), \"balance\")`";
    clock_period(found) = "`clock` needs whole milliseconds, 100 at least, got {found}";
    instance_called(address) = "{address} is the address of an instance, which is no function";
    labels_type(found) = "`labels` gives an object such as `{{ status: \"paid\" }}`, got {found}";
    label_type(name, found) = "the label `{name}` is a text, number or boolean, got {found}";
    label_length(name, max) = "the label `{name}` and its value have at most {max} bytes each";
    label_count(max) = "an instance has at most {max} labels";
    update_too_deep() = "the value nests too deep to be told";
    ended() = "the run has ended: it takes no more inputs";
    not_started() = "the run has not started: its first input is `Start`";
    not_listening() = "the worker is in a delay or call: the mailbox keeps messages until it is over";
    no_sender() = "the message came from outside and has no sender that can be answered";
    not_a_function(role, found) = "{role} has to be a function, got {found}: a ref may stand for one, whose combiner returns it (`computeState([m], m => state => …)`)";
    duration_string(found) = "{found} is no time: write milliseconds, or \"30d\", \"12h\", \"90m\", \"10s\" or \"500ms\"";
    duration_nan(role) = "{role} needs milliseconds from 0 to 100 years: its time is NaN";
    duration_too_long(role) = "{role} needs milliseconds from 0 to 100 years: its time is longer than 100 years";
    duration_type(role, found) = "{role} needs milliseconds from 0 to 100 years: its time is {found}, not a number";
    reply_timeout() = "no reply came in time";
    message_timeout() = "no message that matches came in time";
    value_timeout() = "no value that matches came in time";
    child_timeout() = "the child did not end in time";
    service_failed() = "the service refused";
    unwatchable_source() = "`waitForValue` waits for a reactive function or a state: ask a service with `call`, wait for a time with `delay`";
    corrupt(detail) = "the worker does not fit its program: {detail}";
}

macro_rules! corruptions {
    ($($name:ident = $text:literal,)*) => {
        /// An inconsistency between a run and its program. Current messages show the name of the variant.
        #[derive(Clone, Copy, Debug)]
        pub enum Corruption {
            $(#[doc = $text] $name,)*
        }

        impl Corruption {
            pub(crate) fn legacy_text(self) -> &'static str {
                match self {
                    $(Corruption::$name => $text,)*
                }
            }
        }
    };
}

corruptions! {
    StateWithoutValue = "a state has no value",
    MigrateNotAFunction = "the `migrate` of a state is no function",
    MissingInitialiser = "a state has no initialiser",
    MissingBranch = "no branch is left",
    AttemptNotOpen = "an attempt is not open",
    BlockNotOpen = "a block that is not open is left",
    MissingValue = "a value is not there",
    NotAtCall = "it calls where there is no call",
    InvalidPostponedEnd = "a run has postponed what is no end",
    ChildNotAwaited = "a child was not called",
    UnexpectedTimer = "a timer of a wait that has none",
    LoopNotOpen = "a loop over items is not open",
    NoAbandonedBranches = "a branch has given up none",
    ConcurrentLoopNotOpen = "items run that nothing has opened",
    InstructionOutOfRange = "the instruction pointer is outside the program",
    UnknownInstruction = "an instruction is of no family",
    BlockOutOfRange = "a block is not in the program",
    OperandOutOfRange = "an operand is not in the program",
    HandleOutsideBlock = "a handle is used outside its block",
    BranchWithoutParent = "a branch ends that nothing opened",
    ParallelNotOpen = "a parallel is not open",
    NotReactive = "it reads no sources",
    InvalidUndoRecord = "an undo is recorded that is none",
    InvalidUndoEnd = "an undo ends that is none",
    SagaNotFailed = "a saga has not failed",
    SagaNotOpen = "a saga is not open",
    WorkerOutOfRange = "a spawned worker is not in the program",
    StateNotOpen = "a state is changed that is not open",
    NotAtValueWait = "it waits where no value is waited for",
    MessageNotOpen = "a message is replaced that is not open",
    NotAtWait = "it waits where there is no wait",
    MissingDefinition = "its definition is not there",
}

#[cfg(test)]
mod tests;
