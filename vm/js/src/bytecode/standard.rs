//! The tables that a program of format 4 has in addition to its functions.
//!
//! Besides the base, they hold the names and origins by which the debugger shows a suspended call and a migration pairs
//! it with new code.

use serde::{Deserialize, Serialize};

use crate::source::Span;
use crate::stored::Rules;

/// The parts of a program that uses standard JavaScript.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Standard {
    /// The details of each entry of `Code::functions`.
    pub functions: Vec<Details>,
    /// The top-level variables of all modules.
    pub variables: Vec<ModuleVariable>,
    /// The top-level statements of the script's own files, and one entry for each other file, in evaluation order.
    pub statements: Vec<Statement>,
    /// The encoded [`Base`](crate::image::Base). It is empty until the build stage has run.
    pub base: Vec<u8>,
    /// The program's rules, which follow these tables in format 5.
    #[serde(skip)]
    pub rules: Rules,
}

impl Standard {
    /// Returns the empty tables of a program that is compiled today.
    #[must_use]
    pub fn current() -> Standard {
        Standard {
            rules: Rules::Current,
            ..Standard::default()
        }
    }
}

/// The source of a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileOrigin {
    /// The script, or a file that it imports by a relative path.
    #[default]
    Script,
    /// An npm package.
    Package,
    /// The parts of the script API and the web APIs that are written in TypeScript.
    Runtime,
}

/// The kind of a function, which determines its prototype and whether it is a constructor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FunctionKind {
    /// An arrow function, a method or an accessor.
    #[default]
    Method,
    /// A `function`, which is also a constructor.
    Plain,
    /// The constructor of a class without `extends`.
    Class,
    /// The constructor of a class with `extends`.
    DerivedClass,
    /// A generator function or method.
    Generator,
    /// An async function, arrow function or method.
    Async,
    /// An async generator function or method.
    AsyncGenerator,
}

impl FunctionKind {
    /// Returns whether the function can contain `await`.
    pub fn is_async(self) -> bool {
        matches!(self, FunctionKind::Async | FunctionKind::AsyncGenerator)
    }

    /// Returns whether the function can contain `yield`.
    pub fn is_generator(self) -> bool {
        matches!(self, FunctionKind::Generator | FunctionKind::AsyncGenerator)
    }

    /// Returns whether the function is the constructor of a class.
    pub fn is_class(self) -> bool {
        matches!(self, FunctionKind::Class | FunctionKind::DerivedClass)
    }
}

/// Further facts about a function.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Details {
    /// Its kind.
    pub kind: FunctionKind,
    /// The source of its file.
    pub origin: FileOrigin,
    /// Whether it is a method marked `private` or `protected`, which is not a handler.
    pub is_private: bool,
    /// The name of each capture, as an index into `Code::keys`.
    pub captures: Vec<u32>,
    /// Its named variables. Empty in packages.
    pub variables: Vec<Variable>,
    /// The first instruction of each statement, sorted. Empty outside the script's own files.
    pub statements: Vec<u32>,
    /// For the initialiser of a class's instances, the names of their fields, as indices into `Code::keys`. Called with
    /// one of these names, it initialises only that field. A computed key is named by its source, in brackets.
    pub fields: Vec<u32>,
}

/// A parameter or local variable. The compiler's own variables have names that are not identifiers, such as `this`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Variable {
    /// Its name, as an index into `Code::keys`.
    pub name: u32,
    /// Its slot.
    pub slot: u16,
    /// Whether the slot holds a node that closures share.
    pub is_shared: bool,
    /// The first instruction of its scope.
    pub start: u32,
    /// The first instruction after its scope.
    pub end: u32,
}

/// A top-level variable of a module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModuleVariable {
    /// The index of its file.
    pub file: u32,
    /// Its name, as an index into `Code::keys`.
    pub name: u32,
}

/// A unit of top-level code, to which the base nodes that it created are attributed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    /// The index of its file.
    pub file: u32,
    /// The source of its file.
    pub origin: FileOrigin,
    /// Its source range.
    pub span: Span,
    /// A hash of its source text, which the program may not contain.
    pub digest: u64,
    /// The module variables that it initialises.
    pub declares: Vec<u32>,
    /// The module variables that it or its functions read or assign.
    pub uses: Vec<u32>,
}

impl Statement {
    /// Creates a statement whose digest covers `parts`.
    pub fn new((file, origin): (usize, FileOrigin), span: Span, parts: [&str; 2]) -> Statement {
        let hash = blake3::Hasher::new()
            .update(parts[0].as_bytes())
            .update(parts[1].as_bytes())
            .finalize();
        let digest = hash
            .as_bytes()
            .first_chunk()
            .copied()
            .map_or(0, u64::from_le_bytes);
        Statement {
            file: file as u32,
            origin,
            span,
            digest,
            ..Statement::default()
        }
    }
}
