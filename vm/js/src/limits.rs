//! Resource limits for turns and for the build stage, with their units and defaults.
//!
//! An error caused by a limit names the setting that changes it. In a cluster, limits change only through a command in
//! the shard's log.

use serde::{Deserialize, Serialize};

use crate::semantics::Semantics;
use crate::stored::messages;

macro_rules! limits {
    (
        $(#[$struct_doc:meta])*
        $struct:ident, $kind:ident, prefix $prefix:literal, also $(#[$other_doc:meta])* $other:ident: $other_type:ty;
        $( $(#[$doc:meta])* $field:ident: $type:ty, $variant:ident, $default:expr, $unit:literal; )*
    ) => {
        $(#[$struct_doc])*
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        pub struct $struct {
            $( $(#[$doc])* pub $field: $type, )*
            $(#[$other_doc])*
            pub $other: $other_type,
        }

        impl Default for $struct {
            fn default() -> $struct {
                $struct { $( $field: $default, )* $other: <$other_type>::default() }
            }
        }

        /// Identifies one limit.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $kind { $( $(#[$doc])* $variant, )* }

        impl $kind {
            /// All limits of this kind, in declaration order.
            pub const ALL: &'static [$kind] = &[ $( $kind::$variant, )* ];

            /// Returns the field name of the limit.
            pub fn name(self) -> &'static str { match self { $( $kind::$variant => stringify!($field), )* } }

            /// Returns the name of the setting that changes it.
            pub fn setting(self) -> &'static str {
                match self { $( $kind::$variant => concat!($prefix, ".", stringify!($field)), )* }
            }

            /// Describes the limited quantity. The text appears in stored errors, so it must not change.
            pub fn unit(self) -> &'static str { match self { $( $kind::$variant => $unit, )* } }

            /// Returns the value of this limit in `limits`.
            pub fn of(self, limits: &$struct) -> u64 { match self { $( $kind::$variant => u64::from(limits.$field), )* } }

            /// Sets this limit in `limits`, saturating at the maximum of its type.
            pub fn set(self, limits: &mut $struct, value: u64) {
                match self { $( $kind::$variant => limits.$field = <$type>::try_from(value).unwrap_or(<$type>::MAX), )* }
            }

            /// Returns the error message for exceeding this limit.
            pub fn message(self, limits: &$struct) -> String {
                format!(
                    "limit exceeded: more than {} {} (setting `{}`)",
                    self.of(limits), self.unit(), self.setting()
                )
            }
        }
    };
}

/// The largest factor by which a setting can raise a limit above its default.
const RAISED_MAX: u64 = 100;

/// An invalid limit setting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    /// No limit has this name.
    #[error("unknown limit `{name}`; expected one of {known}")]
    Unknown {
        /// The given name.
        name: String,
        /// The valid names.
        known: String,
    },
    /// The value is zero or above the supported maximum.
    #[error("`limits.{name}` must be between 1 and {max}, got {value}")]
    Range {
        /// The limit.
        name: &'static str,
        /// The maximum.
        max: u64,
        /// The given value.
        value: u64,
    },
}

impl Limit {
    /// Returns the error message for exceeding this limit, worded as in the given semantics version.
    pub fn message_for(self, limits: &Limits, semantics: Semantics) -> String {
        if semantics.uses_revised_messages() {
            self.message(limits)
        } else {
            messages::limit(self.of(limits), self.unit(), self.name())
        }
    }

    /// Returns the largest allowed value. Limits that protect an encoding or the native stack cannot be raised.
    #[must_use]
    pub fn upper_bound(self) -> u64 {
        let default_value = self.of(&Limits::default());
        match self {
            Limit::NativeDepth
            | Limit::ValueDepth
            | Limit::ValueBytes
            | Limit::StateBytes
            | Limit::MessageBytes
            | Limit::ProgramBytes => default_value,
            _ => default_value * RAISED_MAX,
        }
    }
}

/// The largest factor by which a worker's `budget` raises its memory limit, which unlike time is a resource of the node.
const BUDGET_MEMORY_MAX: u32 = 8;

impl Limits {
    /// Returns the limits for the turns of a worker with the option `budget`.
    #[must_use]
    pub fn with_budget(&self, factor: u32) -> Limits {
        let times = |limit: u64, factor: u32| limit.saturating_mul(factor.into());
        Limits {
            turn_instructions: times(self.turn_instructions, factor),
            turn_regex_steps: times(self.turn_regex_steps, factor),
            turn_allocated_bytes: times(self.turn_allocated_bytes, factor.min(BUDGET_MEMORY_MAX)),
            ..self.clone()
        }
    }

    /// Returns the defaults with some limits overridden. Names have no `limits.` prefix, as in `turn_sends`.
    ///
    /// # Errors
    /// Fails if a name is unknown or a value is out of range.
    pub fn with<'a>(
        settings: impl IntoIterator<Item = (&'a str, u64)>,
    ) -> Result<Limits, SettingError> {
        let mut limits = Limits::default();
        for (name, value) in settings {
            let Some(limit) = Limit::ALL.iter().find(|limit| limit.name() == name) else {
                let known: Vec<&str> = Limit::ALL.iter().map(|limit| limit.name()).collect();
                return Err(SettingError::Unknown {
                    name: name.to_owned(),
                    known: known.join(", "),
                });
            };
            let (name, max) = (limit.name(), limit.upper_bound());
            if !(1..=max).contains(&value) {
                return Err(SettingError::Range { name, max, value });
            }
            limit.set(&mut limits, value);
        }
        Ok(limits)
    }
}

limits! {
    /// Limits on turns, values, messages and instances. All replicas of a shard use the same values.
    Limits, Limit, prefix "limits", also
    /// The time zone rules that the shard has loaded. Like the limits, they apply to all its turns, but they are stored apart.
    #[serde(skip)]
    time_zones: Option<crate::time_zones::Release>;
    /// Instructions per turn, counting both commands and functions. Keeps a turn well under a second.
    turn_instructions: u64, TurnInstructions, 10_000_000, "instructions in one turn";
    /// Bytes allocated per turn. Nothing is freed before the turn ends, so this bounds its memory.
    turn_allocated_bytes: u64, TurnAllocatedBytes, 64 << 20, "bytes allocated in one turn";
    /// Regular expression steps per turn. Bounds backtracking.
    turn_regex_steps: u64, TurnRegexSteps, 10_000_000, "regular-expression steps in one turn";
    /// Depth of nested script function calls.
    call_depth: u32, CallDepth, 10_000, "nested calls";
    /// Depth of nested calls through built-ins, such as callbacks. These use the native stack.
    native_depth: u32, NativeDepth, 100, "nested calls through built-ins";
    /// Nesting depth of a stored or sent value, at most `data::DEPTH_MAX`. Bounds all recursion over values.
    value_depth: u16, ValueDepth, 128, "levels of nesting in one value";
    /// Size of a stored or sent value. A shared part counts each time it occurs.
    value_bytes: u32, ValueBytes, 16 << 20, "bytes in one value";
    /// Total size of an instance's state, which is held in memory and written to every snapshot.
    state_bytes: u64, StateBytes, 16 << 20, "bytes of state in one worker";
    /// Size of a message after normalisation. Larger payloads belong in an object store.
    message_bytes: u64, MessageBytes, 8 << 20, "bytes in one message";
    /// Messages, spawns and kills per turn. Bounds the effects of one turn.
    turn_sends: u64, TurnSends, 10_000, "messages, spawns and kills in one turn";
    /// Queued messages per instance. The host enforces this limit.
    mailbox_messages: u64, MailboxMessages, 100_000, "messages waiting for one worker";
    /// Size of a program, which is transferred whole and held by every replica that runs it.
    program_bytes: u64, ProgramBytes, 8 << 20, "bytes in one program";
    /// Sources that a reactive function reads at once. Each is a subscription and is looked up in every turn.
    reactive_sources: u32, ReactiveSources, 1_000, "sources of one reactive function";
    /// Bytes of console output that a turn may add to history.
    turn_console_bytes: u64, TurnConsoleBytes, 64 << 10, "bytes of console output in one turn";
}

limits! {
    /// Limits on compiling a program and running its build stage.
    BuildLimits, BuildLimit, prefix "build", also
    /// The limits for running the script's top level.
    run: Limits;
    /// Source size of one module.
    source_bytes: u32, SourceBytes, 1 << 20, "bytes of source in one module";
    /// Files in a program: the entry module and its imports.
    modules: u32, Modules, 256, "modules in one program";
    /// Total source size of a program, which includes its sources.
    all_source_bytes: u64, AllSourceBytes, 4 << 20, "bytes of source in all modules of one program";
    /// Nesting depth of brackets and operators. The parser recurses on the native stack.
    nesting_depth: u32, NestingDepth, 200, "levels of nesting in the source";
    /// Functions in a program.
    functions: u32, Functions, 20_000, "functions in one program";
    /// Instructions in all functions of a program.
    program_instructions: u32, ProgramInstructions, 1 << 20, "instructions in one program";
    /// Nesting depth of commands in a worker.
    command_depth: u32, CommandDepth, 150, "levels of nested commands";
    /// Commands in all workers of a module, after expansion.
    commands: u32, Commands, 100_000, "commands in one module";
    /// Size of the compiled program.
    program_bytes: u64, ProgramBytes, 8 << 20, "bytes in one compiled program";
    /// Files of packages in a program. They do not count towards `modules`.
    package_modules: u32, PackageModules, 16_384, "files of packages in one program";
    /// Total source size of the packages in a program. They do not count towards the other limits on source size.
    package_source_bytes: u64, PackageSourceBytes, 24 << 20, "bytes of source in the packages of one program";
}

impl BuildLimits {
    /// Returns the limits for a program with packages. Loading them can be much more work than a turn, and runs once.
    #[must_use]
    pub fn for_packages(&self) -> BuildLimits {
        const CODE_FACTOR: u32 = 10;
        BuildLimits {
            functions: self.functions.saturating_mul(CODE_FACTOR),
            program_instructions: self.program_instructions.saturating_mul(CODE_FACTOR),
            run: self.run.with_budget(100),
            ..self.clone()
        }
    }
}

/// The longest delay: 100 years of 365.25 days, in milliseconds.
pub const DELAY_MAX_MS: f64 = 100.0 * 365.25 * 24.0 * 3600.0 * 1000.0;

/// The number of open waits of an async worker, and of the questions and the keys in doubt that it remembers.
pub const WAITS_MAX: usize = 10_000;

/// The maximum length of a regular expression, in UTF-16 units. Its compiled form is about 100 times larger.
pub const PATTERN_UNITS_MAX: usize = 32 << 10;

/// The maximum nesting depth of groups and classes in a pattern. The parser recurses on the native stack.
pub const PATTERN_DEPTH_MAX: usize = 50;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_names_limit_and_setting() {
        let limits = Limits {
            turn_sends: 3,
            ..Limits::default()
        };
        assert_eq!(
            Limit::TurnSends.message(&limits),
            "limit exceeded: more than 3 messages, spawns and kills in one turn (setting `limits.turn_sends`)"
        );
        assert_eq!(BuildLimit::Commands.setting(), "build.commands");
    }

    #[test]
    fn limits_can_be_set_within_their_range() {
        let limits = Limits::with([("turn_sends", 20_000)]).unwrap();
        assert_eq!(limits.turn_sends, 20_000);
        assert_eq!(limits.call_depth, Limits::default().call_depth);
        for limit in Limit::ALL {
            assert!(Limits::with([(limit.name(), limit.upper_bound())]).is_ok());
            assert!(Limits::with([(limit.name(), limit.upper_bound() + 1)]).is_err());
            assert!(Limits::with([(limit.name(), 0)]).is_err());
        }
        let unknown = Limits::with([("turn_sent", 1)]).unwrap_err().to_string();
        assert!(unknown.contains("turn_sends"), "{unknown}");
    }
}
