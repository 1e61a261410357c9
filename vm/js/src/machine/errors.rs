//! Creates the errors that the interpreter throws, and converts traps to [`ScriptError`]s.
//!
//! The conversion never fails, even if the turn has exhausted its limits.

use super::Machine;
use crate::bytecode::Code;
use crate::bytecode::standard::FileOrigin;
use crate::codes::{self, ErrorCode};
use crate::data::value::Value;
use crate::data::{Data, ErrorKind, PropertyTable};
use crate::error::{CallSites, ScriptError, StackFrame, Trap, TrapKind};
use crate::heap::{HeapObject, ObjectKind};
use crate::image::Class;
use crate::limits::Limit;
use crate::machine::freeze::Purpose;
use crate::source::lines::Lines;
use crate::stored::messages::revised;
use crate::text::Text;

impl<'p> Machine<'p> {
    /// Returns a trap that throws a new error, like `throw new TypeError(message)`.
    pub fn error(&mut self, kind: ErrorKind, message: impl Into<String>) -> Trap {
        if self.is_standard() {
            let error = self.new_error(kind, message.into());
            self.note_engine_error(kind, error);
            return self.throw(Value::Node(error));
        }
        let mut properties = PropertyTable::with_capacity(1);
        properties.insert(Text::from("message"), self.text(message.into()));
        let object = HeapObject {
            kind: ObjectKind::Error(kind),
            properties,
            base: None,
        };
        let object = self.heap.add_object(object);
        self.throw(Value::Object(object))
    }

    /// Returns a trap that throws a `TypeError`.
    pub fn type_error(&mut self, message: impl Into<String>) -> Trap {
        self.error(ErrorKind::TypeError, message)
    }

    /// Returns a trap that throws a `RangeError`.
    pub fn range_error(&mut self, message: impl Into<String>) -> Trap {
        self.error(ErrorKind::RangeError, message)
    }

    /// Returns a trap for an attempt to modify a frozen value. `hint` shows how to make a modified copy.
    pub fn frozen_error(&mut self, description: &str, hint: &str) -> Trap {
        self.coded_error(
            codes::FROZEN,
            format!("cannot {description}: the value is frozen; write {hint}"),
        )
    }

    /// Returns a trap that throws a `TypeError`, which fails the turn under `code` if no handler catches it.
    pub fn coded_error(&mut self, code: ErrorCode, message: impl Into<String>) -> Trap {
        let mut trap = self.type_error(message);
        trap.0.code = Some(code);
        if let Value::Node(error) = self.thrown {
            self.set_error_code(error, code.code);
        }
        trap
    }

    /// Creates the trap for an exceeded limit.
    #[cold]
    pub fn limit_exceeded(&self, code: ErrorCode, limit: Limit) -> Trap {
        Trap::fatal(code, limit.message_for(self.limits, self.semantics))
    }

    pub(super) fn not_a_function(&mut self, value: &Value<'p>, method: Option<&Text>) -> Trap {
        let description = match method {
            Some(name) if value.is_nullish() => {
                let value = self.describe(value);
                return self.type_error(format!(
                    "cannot read properties of {value} (reading '{name}')"
                ));
            }
            Some(name) if *name == *"bind" && value.is_function() => {
                return self.type_error(
                    "functions have no `bind`, as there is no `this`: write `(...rest) => f(first, ...rest)`",
                );
            }
            Some(name) => format!("`.{name}` of {}", self.describe(value)),
            None => self.describe(value),
        };
        self.type_error(format!("{description} is not a function"))
    }

    /// Returns a short description of a value for error messages.
    pub fn describe(&self, value: &Value<'p>) -> String {
        match value {
            Value::Undefined => "undefined".into(),
            Value::Text(text) => {
                let ellipsis = if text.len() > 40 { "…" } else { "" };
                let shown = format!("{}{ellipsis}", text.slice(0, 40));
                revised!(self.semantics, string_value(shown), "the string '{shown}'")
            }
            Value::Null => "null".into(),
            Value::Boolean(boolean) => boolean.get().to_string(),
            Value::Number(number) => crate::text::number::number_to_text(number.get()).to_string(),
            Value::Frozen(Data::Array(_)) | Value::Array(_) => "an array".into(),
            Value::Frozen(Data::Address(address)) => format!("the address {address}"),
            Value::Frozen(Data::Symbolic(_)) => "an address".into(),
            Value::Host(_) => "a command".into(),
            Value::Iterator(_) => "an iterator".into(),
            Value::Symbol(_) => "a symbol".into(),
            Value::BigInt(_) => "a BigInt".into(),
            _ if self.node_of(value, Class::Array).is_some() => "an array".into(),
            _ if self.node_of(value, Class::Promise).is_some() => "a promise".into(),
            _ if value.is_function() => "a function".into(),
            _ => "an object".into(),
        }
    }

    /// Converts a trap to an error with a code, a message and a script stack.
    pub fn script_error(&mut self, trap: Trap) -> ScriptError {
        let data = *trap.0;
        let stack = script_stack(self.code, &data.call_sites);
        match data.kind {
            TrapKind::Fatal { code, message } => ScriptError {
                code: code.code.into(),
                message,
                stack,
                value: None,
            },
            TrapKind::Rejected(diagnostic) => ScriptError {
                code: diagnostic.code.code.into(),
                message: diagnostic.message,
                stack,
                value: None,
            },
            TrapKind::Throw if self.is_standard() => {
                let mut error = self.uncaught(&self.thrown);
                if let Some(code) = data.code {
                    error.code = code.code.into();
                }
                let thrown = self.thrown;
                if self.is_restricted_error(&thrown) {
                    error.value = self.freeze(&thrown, Purpose::State).ok();
                }
                if error.stack.is_empty() {
                    error.stack = stack;
                }
                error
            }
            TrapKind::Throw => {
                let value = self.thrown;
                let code = data.code.unwrap_or(codes::THROWN);
                let message = self.thrown_message(&value);
                let value = self.freeze(&value, Purpose::State).ok();
                ScriptError {
                    code: code.code.into(),
                    message,
                    stack,
                    value,
                }
            }
        }
    }

    /// Formats a thrown error like `toString`, without running script code. Any other value is described.
    fn thrown_message(&self, value: &Value<'p>) -> String {
        let own = |name: &str| -> Option<Text> {
            let key = Text::from(name);
            let found = match value {
                Value::Object(id) => self.heap.object(*id).properties.get(&key).copied(),
                Value::Frozen(Data::Error(error)) => error.properties().get(&key).map(Value::of),
                _ => None,
            };
            match found {
                Some(Value::Text(text)) if !text.is_empty() => Some(text.clone()),
                _ => None,
            }
        };
        let kind = match value {
            Value::Object(id) => match self.heap.object(*id).kind {
                ObjectKind::Error(kind) => kind,
                _ => return format!("{} was thrown", self.describe(value)),
            },
            Value::Frozen(Data::Error(error)) => error.kind,
            _ => return format!("{} was thrown", self.describe(value)),
        };
        let name = own("name").unwrap_or_else(|| Text::from(kind.name()));
        match own("message") {
            Some(message) => format!("{name}: {message}"),
            None => name.to_string(),
        }
    }
}

/// Resolves call sites to function names and source positions.
pub(super) fn script_stack(code: &Code, sites: &CallSites) -> Vec<StackFrame> {
    let frames = sites.iter().filter_map(|(index, instruction)| {
        let function = code.functions.get(index.0 as usize)?;
        let offset = function.span_of(*instruction).start;
        let (source, position) = match code.details(*index) {
            Some(details) if details.origin == FileOrigin::Runtime => return None,
            Some(_) => code
                .links
                .lines
                .get_or_init(|| Lines::of(&code.sources))
                .locate(&code.sources, offset)?,
            None => code.sources.locate(offset)?,
        };
        let name = if index.0 == 0 {
            "(module)".to_owned()
        } else if function.name.is_empty() {
            "(anonymous)".to_owned()
        } else {
            function.name.to_string()
        };
        Some(StackFrame {
            function: name,
            file: source.name.clone(),
            line: position.line,
            column: position.column,
        })
    });
    frames.collect()
}
