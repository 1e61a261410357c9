//! Diagnostics for unsupported syntax, each with a suggested alternative.

use oxc_span::Span;
use vm::bytecode::Instruction;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::Compiler;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Construct {
    /// Anything that only restricted programs lack. The script is then compiled again as a standard program, so users
    /// never see this error.
    Standard,
    Await,
    Arguments,
    With,
    DynamicImport,
    ImportMeta,
    Decorator,
    ParameterDecorator,
    Accessor,
    Jsx,
    Using,
    ImportEquals,
    Intrinsic,
    DeleteName,
    EnumValue,
}

/// The name and hint of each construct.
const TEXTS: &[(Construct, &str, &str)] = &[
    (
        Construct::Standard,
        "standard JavaScript in a restricted program",
        "compile it as a standard program",
    ),
    (
        Construct::Await,
        "`await` outside an async function",
        "mark the function `async`, or move the code into an async worker",
    ),
    (
        Construct::Arguments,
        "`arguments` outside a `function`",
        "use a rest parameter: `(...values) => …`",
    ),
    (
        Construct::With,
        "`with`",
        "destructure the object: `const { a, b } = object`",
    ),
    (
        Construct::DynamicImport,
        "`import(…)` of a computed name",
        "write the name as a string literal, so that the deploy can include the file",
    ),
    (
        Construct::ImportMeta,
        "`import.meta`",
        "scripts have no module metadata; use a constant",
    ),
    (
        Construct::Decorator,
        "a decorator in this position",
        "decorate a class or a public member, or call the function: `const f = decorate(g)`",
    ),
    (
        Construct::ParameterDecorator,
        "a decorator on a parameter",
        "set `experimentalDecorators` in `tsconfig.json`",
    ),
    (
        Construct::Accessor,
        "`accessor`",
        "write a getter and a setter",
    ),
    (Construct::Jsx, "JSX", "use plain objects"),
    (
        Construct::Using,
        "`using`",
        "release the resource in a `finally` block",
    ),
    (
        Construct::ImportEquals,
        "`import … = require(…)` or `export =`",
        "use `import { f } from './f.js'`",
    ),
    (
        Construct::Intrinsic,
        "V8 intrinsics",
        "write your own function",
    ),
    (
        Construct::DeleteName,
        "`delete` on a variable",
        "assign `undefined`, or delete a property: `delete object.key`",
    ),
    (
        Construct::EnumValue,
        "an enum member without a value after a computed one",
        "initialize it with a number or a string",
    ),
];

/// Parser errors that say a construct is in the wrong place, for constructs with advice of their own.
const MISPLACED: &[(&str, Construct)] = &[
    ("'with' statements", Construct::With),
    ("`await` is only allowed", Construct::Await),
    ("Decorators are not valid", Construct::Decorator),
    ("Delete of an unqualified identifier", Construct::DeleteName),
    ("An export assignment", Construct::ImportEquals),
];

impl Construct {
    fn texts(self) -> (&'static str, &'static str) {
        let found = TEXTS.iter().find(|(construct, ..)| *construct == self);
        found.map_or(
            ("this", "use functions and plain objects instead"),
            |(_, name, hint)| (name, hint),
        )
    }

    /// Returns the unsupported construct that a parser message refers to. The parser's own advice would be misleading.
    pub(super) fn of_message(message: &str) -> Option<Construct> {
        let mut about = MISPLACED
            .iter()
            .filter(|(words, _)| message.contains(words));
        about.next().map(|(_, construct)| *construct)
    }

    pub(super) fn diagnostic(self, span: vm::source::Span) -> Diagnostic {
        let (name, hint) = self.texts();
        let is_plural = self == Construct::Intrinsic;
        let verb = if is_plural { "are" } else { "is" };
        let message = format!("{name} {verb} not supported");
        Diagnostic::error(codes::REFUSED, span, message).with_hint(hint)
    }
}

impl Compiler<'_> {
    pub(super) fn reject(&mut self, construct: Construct, span: Span) {
        let diagnostic = construct.diagnostic(span.into());
        if !self.is_foreign() {
            return self.report(diagnostic);
        }
        // A package may contain code that it never runs in a worker.
        self.emit_failure(vm::data::ErrorKind::SyntaxError, &diagnostic.message);
        self.emit(Instruction::Pop);
    }

    /// Reports an unsupported expression and emits a placeholder value so that compilation can continue.
    pub(super) fn reject_value(&mut self, construct: Construct, span: Span) {
        self.reject(construct, span);
        self.emit(Instruction::Undefined);
    }
}
