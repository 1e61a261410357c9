//! Diagnostics for unsupported syntax, each with a suggested alternative.

use oxc_span::Span;
use vm::bytecode::Instruction;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::Compiler;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Construct {
    Async,
    Await,
    Generator,
    Class,
    This,
    Super,
    NewTarget,
    Arguments,
    TaggedTemplate,
    BigInt,
    With,
    Accessor,
    PrivateName,
    DynamicImport,
    ImportMeta,
    Namespace,
    Decorator,
    Jsx,
    Using,
    UserConstructor,
    UserInstanceOf,
    PrototypeKey,
    ImportEquals,
    ForAwait,
    Intrinsic,
    DeleteName,
    NamespaceValue,
    EnumValue,
    Locale,
}

/// The name and hint of each construct.
const TEXTS: &[(Construct, &str, &str)] = &[
    (
        Construct::Async,
        "`async`",
        "use commands for asynchronous work: replace `const m = await f()` with `call(F, msg, m => …)`",
    ),
    (
        Construct::Await,
        "`await` outside an async function",
        "move it into a worker: `act(async self => …)`",
    ),
    (
        Construct::Generator,
        "generators",
        "return an array: `return items.map(item => …)`; for the steps of a worker, use `sequence(() => [ … ])`",
    ),
    (
        Construct::Class,
        "classes",
        "write functions that take and return plain objects: `const make = (a, b) => ({ a, b })`",
    ),
    (
        Construct::This,
        "`this`",
        "pass the object as a parameter: `const total = order => order.price * order.count`",
    ),
    (Construct::Super, "`super`", "call the function by name"),
    (
        Construct::NewTarget,
        "`new.target`",
        "write a plain function",
    ),
    (
        Construct::Arguments,
        "`arguments`",
        "use a rest parameter: `(...values) => …`",
    ),
    (
        Construct::TaggedTemplate,
        "tagged templates",
        "call the function directly: replace tag`a${b}` with `tag('a', b)`",
    ),
    (
        Construct::BigInt,
        "BigInt",
        "use a number (integers are exact up to 2 ** 53) or a string of digits",
    ),
    (
        Construct::With,
        "`with`",
        "destructure the object: `const { a, b } = object`",
    ),
    (
        Construct::Accessor,
        "getters and setters",
        "use a plain property, or a function that computes the value",
    ),
    (
        Construct::PrivateName,
        "private names",
        "use a plain property",
    ),
    (
        Construct::DynamicImport,
        "`import(…)`",
        "import at the top of the file: `import { f } from './f.js'`",
    ),
    (
        Construct::ImportMeta,
        "`import.meta`",
        "scripts have no module metadata; use a constant",
    ),
    (
        Construct::Namespace,
        "`namespace`",
        "export the values from a separate module",
    ),
    (
        Construct::Decorator,
        "decorators",
        "call the function: `const f = decorate(g)`",
    ),
    (Construct::Jsx, "JSX", "use plain objects"),
    (
        Construct::Using,
        "`using`",
        "use `const`; scripts have no resources to dispose of",
    ),
    (
        Construct::UserConstructor,
        "`new` with a user-defined constructor",
        "write a function that returns an object and call it without `new`; to start a worker, use `spawn(Worker, \
         config)`",
    ),
    (
        Construct::UserInstanceOf,
        "`instanceof` with a user-defined type",
        "compare a property: `value.type === 'order'`",
    ),
    (
        Construct::PrototypeKey,
        "`__proto__`",
        "copy the properties: `{ ...base, more }`",
    ),
    (
        Construct::ImportEquals,
        "`import … = …`",
        "use `import { f } from './f.js'`",
    ),
    (
        Construct::ForAwait,
        "`for await`",
        "wait for messages: `whileLoop(() => waitFor(…, h => …))`",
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
        Construct::NamespaceValue,
        "using a built-in namespace as a value",
        "refer to one of its members, such as `Math.max`",
    ),
    (
        Construct::EnumValue,
        "a non-constant enum member",
        "initialize it with a number or a string",
    ),
    (
        Construct::Locale,
        "locale arguments",
        "omit the locale to get the same result on every node, or write your own formatting function",
    ),
];

/// Parser errors that say a construct is in the wrong place, for constructs that scripts cannot use anywhere.
const MISPLACED: &[(&str, Construct)] = &[
    ("'with' statements", Construct::With),
    ("`await`", Construct::Await),
    ("'await'", Construct::Await),
    ("'yield' expression", Construct::Generator),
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

    /// Returns the unsupported construct that a parser message refers to. The parser's own advice, to move the
    /// construct, would be misleading.
    pub(super) fn of_message(message: &str) -> Option<Construct> {
        let mut about = MISPLACED
            .iter()
            .filter(|(words, _)| message.contains(words));
        about.next().map(|(_, construct)| *construct)
    }

    pub(super) fn diagnostic(self, span: vm::source::Span) -> Diagnostic {
        let (name, hint) = self.texts();
        let verb = if name.starts_with('`') || self.is_singular() {
            "is"
        } else {
            "are"
        };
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

impl Construct {
    fn is_singular(self) -> bool {
        matches!(
            self,
            Construct::BigInt | Construct::Jsx | Construct::NamespaceValue | Construct::EnumValue
        ) || self == Construct::Using
    }
}
