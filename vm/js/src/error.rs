//! Script errors: [`Trap`] inside the interpreter, and [`ScriptError`] for storage and display.

use serde::{Deserialize, Serialize};

use crate::codes::{self, CANCELLED, ErrorCode};
use crate::data::{Data, FunctionIndex};
use crate::limits::{Limit, Limits};
use crate::semantics::Semantics;
use crate::source::diagnostic::Diagnostic;
use crate::source::{Sources, Span};
use crate::stored::messages::{Corruption, revised};

/// An error of a script, with a stable code and a script stack.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ScriptError {
    /// Stable code, for example `E0301`.
    pub code: String,
    /// The problem, and possibly how to fix it.
    pub message: String,
    /// Innermost call first.
    pub stack: Vec<StackFrame>,
    /// The thrown value, if it can be stored.
    pub value: Option<Data>,
}

/// A frame of a script stack.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StackFrame {
    /// The name of the function, or `(anonymous)`.
    pub function: String,
    /// The name of the source file.
    pub file: String,
    /// 1-based.
    pub line: u32,
    /// 1-based.
    pub column: u32,
}

/// The function and instruction of each active call, innermost first.
pub type CallSites = Vec<(FunctionIndex, u32)>;

/// An abrupt completion: a thrown value or a fatal error.
#[derive(Debug)]
pub struct Trap(pub Box<TrapData>);

/// The content of a trap.
#[derive(Debug)]
pub struct TrapData {
    /// Its kind.
    pub kind: TrapKind,
    /// The call stack, which the interpreter fills in when it starts unwinding.
    pub call_sites: CallSites,
    /// For a thrown error, a code that replaces the generic `E0301`.
    pub code: Option<ErrorCode>,
}

/// The kinds of trap.
#[derive(Debug)]
pub enum TrapKind {
    /// A thrown value, which a script can catch. The value itself is stored in the interpreter.
    Throw,
    /// An error that a script cannot catch, such as an exceeded limit.
    Fatal {
        /// Stable code.
        code: ErrorCode,
        /// The problem.
        message: String,
    },
    /// A build-stage error with a source range and a hint.
    Rejected(Box<Diagnostic>),
}

impl Trap {
    /// Returns the trap for a thrown value. The value itself is stored in the interpreter.
    pub fn thrown() -> Trap {
        Trap::new(TrapKind::Throw)
    }

    /// Returns a trap that a script cannot catch.
    pub fn fatal(code: ErrorCode, message: impl Into<String>) -> Trap {
        Trap::new(TrapKind::Fatal {
            code,
            message: message.into(),
        })
    }

    /// Returns the trap for a build-stage error.
    pub fn rejected(diagnostic: Diagnostic) -> Trap {
        Trap::new(TrapKind::Rejected(Box::new(diagnostic)))
    }

    fn new(kind: TrapKind) -> Trap {
        Trap(Box::new(TrapData {
            kind,
            call_sites: Vec::new(),
            code: None,
        }))
    }
}

impl ScriptError {
    /// Creates an error without a stack.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> ScriptError {
        ScriptError {
            code: code.code.to_owned(),
            message: message.into(),
            stack: Vec::new(),
            value: None,
        }
    }

    /// Returns the error for a limit that the command interpreter enforces.
    pub fn limit(limit: Limit, limits: &Limits, semantics: Semantics) -> ScriptError {
        let code = match limit {
            Limit::StateBytes => codes::LIMIT_STATE,
            Limit::MessageBytes => codes::LIMIT_MESSAGE,
            Limit::TurnSends => codes::LIMIT_SENDS,
            Limit::ReactiveSources => codes::LIMIT_SOURCES,
            Limit::ValueDepth => codes::LIMIT_VALUE_DEPTH,
            _ => codes::LIMIT_VALUE_SIZE,
        };
        ScriptError::new(code, limit.message_for(limits, semantics))
    }

    /// Returns the error for a value that is not a valid instance key.
    pub fn bad_key(found: &str, semantics: Semantics) -> ScriptError {
        let message = revised!(
            semantics,
            bad_key(found),
            "a key must be a non-empty string or an integer, got {found}"
        );
        ScriptError::new(codes::BAD_KEY, message)
    }

    /// Returns the error for a run that is inconsistent with its program, due to a bug or a corrupt store.
    pub fn corrupt(corruption: Corruption, semantics: Semantics) -> ScriptError {
        let message = revised!(
            semantics,
            corrupt(corruption.legacy_text()),
            "the stored run does not match its program: {corruption:?}"
        );
        ScriptError::new(codes::CORRUPT_WORKER, message)
    }

    /// Returns the error for an input to a run that has ended.
    pub fn ended(semantics: Semantics) -> ScriptError {
        let message = revised!(
            semantics,
            ended(),
            "the run has ended and accepts no more input"
        );
        ScriptError::new(codes::ENDED, message)
    }

    /// Returns the error with which a cancelled run ends.
    pub fn cancelled() -> ScriptError {
        ScriptError {
            code: CANCELLED.to_owned(),
            message: "the run was cancelled".to_owned(),
            stack: Vec::new(),
            value: None,
        }
    }

    /// Returns the error for an input before `Start`.
    pub fn not_started(semantics: Semantics) -> ScriptError {
        let message = revised!(
            semantics,
            not_started(),
            "the run has not started; its first input must be `Start`"
        );
        ScriptError::new(codes::NOT_STARTED, message)
    }

    /// Returns the error for a message to a run that is not waiting for one.
    pub fn not_listening(semantics: Semantics) -> ScriptError {
        let message = revised!(
            semantics,
            not_listening(),
            "the run is in a delay or call; messages stay in the mailbox until it ends"
        );
        ScriptError::new(codes::NOT_LISTENING, message)
    }

    /// Returns the value that a handler receives: the thrown value, or else an object with `message` and `code`.
    pub fn to_value(&self) -> Data {
        let mut properties: Vec<(&str, Data)> = Vec::new();
        let mut message = Data::from(self.message.as_str());
        let mut code = Data::from(self.code.as_str());
        match &self.value {
            Some(Data::Error(thrown)) => {
                properties.push(("name", Data::from(thrown.kind.name())));
                if let Some(own) = thrown.properties().get(&"message".into()) {
                    message = own.clone();
                }
                if let Some(own @ Data::Text(_)) = thrown.properties().get(&"code".into()) {
                    code = own.clone();
                }
            }
            Some(Data::Undefined) | None => {}
            Some(value) if value.shape().has_function || value.shape().has_symbolic => {}
            Some(value) => return value.clone(),
        }
        properties.push(("message", message));
        properties.push(("code", code));
        let properties = properties.into_iter();
        Data::object(properties.map(|(key, value)| (key.into(), value)).collect())
            .unwrap_or_default()
    }

    /// Adds a source position as the outermost frame.
    pub fn at(mut self, function: &str, sources: &Sources, span: Span) -> ScriptError {
        self.stack.extend(frame(function, sources, span));
        self
    }
}

fn frame(function: &str, sources: &Sources, span: Span) -> Option<StackFrame> {
    let (source, position) = sources.locate(span.start)?;
    let function = if function.is_empty() {
        "(anonymous)"
    } else {
        function
    };
    Some(StackFrame {
        function: function.to_owned(),
        file: source.name.clone(),
        line: position.line,
        column: position.column,
    })
}

impl std::fmt::Display for ScriptError {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}: {}", self.code, self.message)?;
        for frame in &self.stack {
            write!(
                formatter,
                "\n    at {} ({}:{}:{})",
                frame.function, frame.file, frame.line, frame.column
            )?;
        }
        Ok(())
    }
}

impl std::error::Error for ScriptError {}
