//! Groups workers into a module and compiles it.

use vm::limits::BuildLimits;
use vm::program::Program;
use vm::source::Source;

use super::names::is_identifier;
use super::reactive::Reactive;
use super::worker::Act;

/// Compile errors of a builder module, such as a handle used outside its block, an unknown worker or an unknown option.
/// Line numbers refer to [`Module::script`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot compile the workers\n{}", .0.join("\n"))]
pub struct BuilderError(pub Vec<String>);

/// A set of workers that are compiled together and can spawn each other.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Module {
    pub(super) members: Vec<Member>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Member {
    /// An exported worker.
    Worker(Act),
    /// A worker that is not exported.
    Child(Act),
    Reactive(Reactive),
}

impl Member {
    /// Returns the worker names that this member declares or spawns.
    fn names(&self) -> Vec<&str> {
        match self {
            Member::Worker(act) | Member::Child(act) => act.names(),
            Member::Reactive(reactive) => vec![&reactive.name],
        }
    }
}

impl Module {
    /// Creates an empty module.
    pub fn new() -> Module {
        Module::default()
    }

    /// Adds a worker.
    #[must_use]
    pub fn worker(mut self, worker: Act) -> Module {
        self.members.push(Member::Worker(worker));
        self
    }

    /// Adds a worker that cannot be addressed, only spawned.
    #[must_use]
    pub fn child(mut self, worker: Act) -> Module {
        self.members.push(Member::Child(worker));
        self
    }

    /// Adds a reactive function.
    #[must_use]
    pub fn reactive(mut self, function: Reactive) -> Module {
        self.members.push(Member::Reactive(function));
        self
    }

    /// Compiles the module.
    ///
    /// # Errors
    /// Returns an error if a worker name is invalid or the generated script does not compile.
    pub fn compile(&self) -> Result<Program, BuilderError> {
        let names = self.members.iter().flat_map(Member::names);
        let invalid = names.filter(|name| !is_identifier(name));
        let invalid: Vec<String> = invalid
            .map(|name| {
                format!("invalid worker name `{name}`; use letters, digits and `_`, and do not start with a digit")
            })
            .collect();
        if !invalid.is_empty() {
            return Err(BuilderError(invalid));
        }
        let source = Source::new("builder.js", self.script());
        match crate::stage::compile(&source, &BuildLimits::default()) {
            Ok(compiled) => Ok(compiled.program),
            Err(diagnostics) => {
                let shown = diagnostics.iter().map(|each| each.render(&source, false));
                Err(BuilderError(shown.collect()))
            }
        }
    }
}

impl Act {
    /// Compiles a module that contains only this worker.
    ///
    /// # Errors
    /// See [`Module::compile`].
    pub fn compile(self) -> Result<Program, BuilderError> {
        Module::new().worker(self).compile()
    }
}
