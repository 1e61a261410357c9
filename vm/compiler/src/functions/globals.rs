//! Resolves JavaScript globals.
//!
//! The table of built-ins alone determines which ones a restricted program has. Any other makes the script a standard
//! program, or is rejected at compile time.

use oxc_ast::ast::Expression;
use vm::builtins;
use vm::bytecode::Instruction;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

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

/// Globals that make a script a standard program. In a restricted one, the capitalized names would be addresses.
const STANDARD_NAMES: &[&str] = &[
    "AbortController",
    "AggregateError",
    "ArrayBuffer",
    "BigInt",
    "BigInt64Array",
    "BigUint64Array",
    "DataView",
    "Float32Array",
    "Float64Array",
    "Function",
    "Int16Array",
    "Int32Array",
    "Int8Array",
    "Promise",
    "Proxy",
    "Reflect",
    "Symbol",
    "TextDecoder",
    "TextEncoder",
    "URL",
    "URLSearchParams",
    "Uint16Array",
    "Uint32Array",
    "Uint8Array",
    "Uint8ClampedArray",
    "WeakMap",
    "WeakSet",
];

/// Returns the suggested alternative to a global that no program has.
pub(super) fn unsupported_global_hint(name: &str) -> Option<&'static str> {
    Some(match name {
        "setImmediate" | "requestAnimationFrame" => "use `await sleep(0)` or `setTimeout`",
        "XMLHttpRequest" | "WebSocket" | "EventSource" | "navigator" => {
            "use `fetch`, or call a service"
        }
        "Intl" => "write your own formatting function",
        "WeakRef" | "FinalizationRegistry" => "use a `WeakMap` or an ordinary reference",
        "SharedArrayBuffer" | "Atomics" => {
            "workers share no memory; use an `ArrayBuffer`, and send messages"
        }
        "Float16Array" => "use `Float32Array`",
        "Buffer" => "use `Uint8Array`, `TextEncoder` and `btoa`",
        "window" | "global" => "use `globalThis`",
        "process" => "define the variables of `process.env` in `troupe.project.json`",
        "Deno" | "Bun" => {
            "scripts have no access to files; define settings in `troupe.project.json`, and read them from `process.env`"
        }
        "require" | "module" | "exports" => "use `import` and `export`",
        "document" | "alert" | "prompt" | "localStorage" | "sessionStorage" => {
            "workers have no browser APIs; their state is already durable, and clients reach them through messages"
        }
        "performance" => "use `Date.now()`, which returns the time of the current message",
        "Event" | "EventTarget" => "workers communicate through messages: `send`, `receive`",
        "Temporal" => "use `Date` and milliseconds",
        "Iterator" | "AsyncIterator" => "write a generator function",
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
            _ if NAMES.contains(&name) || STANDARD_NAMES.contains(&name) => {
                self.report(Construct::Standard.diagnostic(span));
                self.emit(Instruction::Undefined);
            }
            _ => return false,
        }
        true
    }

    /// Reports an error and returns true if `name` is an unsupported global.
    fn reject_global(&mut self, name: &str, span: Span) -> bool {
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
        (is_global && (NAMES.contains(&name) || STANDARD_NAMES.contains(&name))).then_some(name)
    }

    /// Looks up a built-in such as `Math.floor`, and reports an error if it does not exist.
    pub(super) fn built_in(&mut self, name: &str, span: Span) -> Option<u32> {
        if builtins::NATIVES.find(name).is_some() {
            return Some(self.native(name));
        }
        self.report(Construct::Standard.diagnostic(span));
        None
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
