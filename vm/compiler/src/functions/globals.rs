//! Resolves JavaScript globals.
//!
//! The table of built-ins alone determines which ones exist. All others are rejected at compile time.

use oxc_ast::ast::Expression;
use vm::builtins;
use vm::bytecode::Instruction;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;

use super::Compiler;
use super::unsupported::Construct;

/// Globals that may have entries in the table of built-ins.
pub(super) const NAMES: &[&str] = &[
    "Array",
    "Boolean",
    "Date",
    "Error",
    "EvalError",
    "Infinity",
    "JSON",
    "Map",
    "Math",
    "NaN",
    "Number",
    "Object",
    "RangeError",
    "ReferenceError",
    "RegExp",
    "Set",
    "String",
    "SyntaxError",
    "TypeError",
    "URIError",
    "console",
    "decodeURI",
    "decodeURIComponent",
    "encodeURI",
    "encodeURIComponent",
    "isFinite",
    "isNaN",
    "now",
    "parseFloat",
    "parseInt",
    "structuredClone",
    "undefined",
    "uuid",
];

/// Returns the suggested alternative to an unsupported global.
pub(super) fn unsupported_global_hint(name: &str) -> Option<&'static str> {
    Some(match name {
        "Promise" | "queueMicrotask" => {
            "use commands for asynchronous work: `call(F, msg, m => …)`, `parallel([…])`"
        }
        "setTimeout"
        | "setInterval"
        | "setImmediate"
        | "clearTimeout"
        | "clearInterval"
        | "requestAnimationFrame" => "use the `delay(ms)` command",
        "fetch" | "XMLHttpRequest" | "WebSocket" | "EventSource" | "navigator" => {
            "call the `Http` service: `call(Http, { url }, response => …)`"
        }
        "URL" | "URLSearchParams" => {
            "process the string with `split`, `encodeURIComponent` and `decodeURIComponent`"
        }
        "Intl" => "write your own formatting function",
        "AggregateError" => {
            "pass the errors as the `cause` of one error: `new Error(text, { cause: errors })`"
        }
        "Symbol" => "use a string as the key",
        "Proxy" | "Reflect" => "read and write properties directly",
        "WeakMap" | "WeakSet" | "WeakRef" | "FinalizationRegistry" => {
            "use an object, `Map` or `Set`"
        }
        "BigInt" | "BigInt64Array" | "BigUint64Array" => {
            "use a number (integers are exact up to 2 ** 53) or a string of digits"
        }
        "ArrayBuffer" | "SharedArrayBuffer" | "DataView" | "Atomics" | "Int8Array"
        | "Uint8Array" | "Uint8ClampedArray" | "Int16Array" | "Uint16Array" | "Int32Array"
        | "Uint32Array" | "Float16Array" | "Float32Array" | "Float64Array" | "Buffer" => {
            "use an array of numbers"
        }
        "TextEncoder" | "TextDecoder" => "read the string's code units with `charCodeAt`",
        "eval" | "Function" => "write the code as a function",
        "globalThis" | "window" | "global" => "refer to the value directly",
        "process" | "require" | "module" | "exports" | "Deno" | "Bun" => {
            "scripts have no access to files, environment variables or packages; import local modules and pass \
             settings in `config`"
        }
        "document" | "alert" | "prompt" | "localStorage" | "sessionStorage" => {
            "workers have no browser APIs; send a message instead"
        }
        "performance" => "use `Date.now()`, which returns the time of the current message",
        "crypto" => "use `uuid()` or `Math.random()`",
        "AbortController" | "Event" | "EventTarget" => {
            "workers communicate through messages: `send`, `waitFor`"
        }
        "Temporal" => "use `Date` and milliseconds",
        "Iterator" | "AsyncIterator" => "use arrays",
        "escape" | "unescape" => "use `encodeURIComponent` and `decodeURIComponent`",
        _ => return None,
    })
}

/// Returns the suggested alternative to an unsupported member of a global.
fn member_hint(name: &str) -> Option<&'static str> {
    Some(match name {
        "Object.defineProperty"
        | "Object.defineProperties"
        | "Object.create"
        | "Object.setPrototypeOf" => "create a plain object: `{ ...base, key: value }`",
        _ if name.ends_with(".prototype") => {
            "call the method on a value: `list.map(…)`; prototypes cannot be accessed or modified"
        }
        "Object.seal" | "Object.preventExtensions" => {
            "use `Object.freeze` to make an object immutable, or `{ ...object }` for a mutable copy"
        }
        "Array.fromAsync" => "use `Array.from`",
        "console.error" | "console.warn" | "console.info" | "console.debug" => {
            "use `console.log(…)`"
        }
        _ => return None,
    })
}

impl Compiler<'_> {
    /// Emits code that pushes the value of a global. Returns false if `name` is not a global.
    pub(super) fn read_global(&mut self, name: &str, span: Span) -> bool {
        match name {
            "undefined" => {
                self.emit(Instruction::Undefined);
            }
            "NaN" => self.emit_number(f64::NAN),
            "Infinity" => self.emit_number(f64::INFINITY),
            "arguments" => self.reject_value(
                Construct::Arguments,
                oxc_span::Span::new(span.start, span.end),
            ),
            _ if builtins::NATIVES.find(name).is_some() => {
                let native = self.native(name);
                self.emit(Instruction::Native(native));
            }
            _ if self.reject_global(name, span) => {
                self.emit(Instruction::Undefined);
            }
            _ if is_namespace(name) => {
                self.reject_value(
                    Construct::NamespaceValue,
                    oxc_span::Span::new(span.start, span.end),
                );
            }
            _ if NAMES.contains(&name) => {
                self.report_missing_built_in(name, span);
                self.emit(Instruction::Undefined);
            }
            _ => return false,
        }
        true
    }

    /// Reports an error and returns true if `name` is an unsupported global.
    pub(super) fn reject_global(&mut self, name: &str, span: Span) -> bool {
        let Some(hint) = unsupported_global_hint(name) else {
            return false;
        };
        let message = format!("`{name}` is not supported");
        self.report(Diagnostic::error(codes::UNSUPPORTED_BUILT_IN, span, message).with_hint(hint));
        true
    }

    /// Returns the name of the global that an expression refers to, if any.
    pub(super) fn global_of<'e>(&self, expression: &'e Expression<'_>) -> Option<&'e str> {
        let Expression::Identifier(identifier) = expression else {
            return None;
        };
        let name = identifier.name.as_str();
        let is_global = !self.is_standard()
            && self.symbol_of(identifier).is_none()
            && !self.names.is_ambient(name);
        (is_global && (NAMES.contains(&name) || unsupported_global_hint(name).is_some()))
            .then_some(name)
    }

    /// Looks up a built-in such as `Math.floor`, and reports an error if it does not exist.
    pub(super) fn built_in(&mut self, name: &str, span: Span) -> Option<u32> {
        if builtins::NATIVES.find(name).is_some() {
            return Some(self.native(name));
        }
        self.report_missing_built_in(name, span);
        None
    }

    pub(super) fn report_missing_built_in(&mut self, name: &str, span: Span) {
        let global = name
            .split('.')
            .next()
            .unwrap_or(name)
            .trim_start_matches("new ");
        if self.reject_global(global, span) {
            return;
        }
        let diagnostic = Diagnostic::error(
            codes::UNSUPPORTED_BUILT_IN,
            span,
            format!("`{name}` is not supported"),
        );
        let guess = || {
            closest(name, builtins::NATIVES.names()).map(|guess| format!("did you mean `{guess}`?"))
        };
        let hint = member_hint(name).map(str::to_owned).or_else(guess);
        self.report(match hint {
            Some(hint) => diagnostic.with_hint(hint),
            None => diagnostic,
        });
    }

    /// Emits code that pushes a member of a global, such as `Math.PI` or `Math.max`.
    pub(super) fn read_global_member(&mut self, global: &str, member: &str, span: Span) {
        let name = format!("{global}.{member}");
        if let Some(number) = builtins::NATIVES.constant(&name) {
            return self.emit_number(number);
        }
        match self.built_in(&name, span) {
            Some(native) => {
                self.emit(Instruction::Native(native));
            }
            None => {
                self.emit(Instruction::Undefined);
            }
        }
    }
}

fn is_namespace(name: &str) -> bool {
    matches!(name, "Math" | "JSON" | "console")
        || (NAMES.contains(&name) && name.starts_with(char::is_uppercase) && has_members(name))
}

fn has_members(name: &str) -> bool {
    let prefix = format!("{name}.");
    builtins::NATIVES
        .names()
        .any(|known| known.starts_with(&prefix))
}
