//! The builder's representation of a command: name, arguments and options.

use serde_json::json;

use super::expression::Expr;
use super::operand::Operand;

/// A worker command. It has no effect until it is passed to another command or returned as a worker's body.
#[derive(Clone, Debug, PartialEq)]
pub struct Command {
    pub(super) name: Name,
    pub(super) arguments: Vec<Argument>,
    pub(super) options: Vec<(&'static str, Argument)>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Name {
    Global(&'static str),
    /// A helper from the second parameter of `act`: `complete` or `fail`.
    Helper(&'static str),
    /// `loop.break`, `loop.continue` or `done`, with the variable number of the loop or sequence that it applies to.
    Jump(u32, &'static str),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Argument {
    Operand(Operand),
    Command(Command),
    /// A callback that takes a handle, such as the received message, and returns the command to run next.
    Continuation(u32, Command),
    /// A function that executes at run time.
    Function(Vec<u32>, Expr),
    /// A function computed from refs: `computeState([a], a => s => …)`.
    ComputedFunction(Vec<Operand>, Vec<u32>, Vec<u32>, Expr),
    /// The body of a sequence: `() => […]`, with a `done` parameter if it is used.
    Body(Option<u32>, Vec<Command>),
    Branches(Vec<Command>),
    /// The name of a worker of the module.
    Worker(String),
}

impl Command {
    pub(super) fn new(name: &'static str, arguments: Vec<Argument>) -> Command {
        Command {
            name: Name::Global(name),
            arguments,
            options: Vec::new(),
        }
    }

    fn option(mut self, name: &'static str, value: Argument) -> Command {
        self.options.retain(|(known, _)| *known != name);
        self.options.push((name, value));
        self
    }

    /// Sets the timeout of a `wait_for` or `call`. Without `otherwise`, the worker fails on timeout.
    #[must_use]
    pub fn timeout(self, milliseconds: impl Into<Operand>) -> Command {
        self.option("timeout", Argument::Operand(milliseconds.into()))
    }

    /// Sets the command to run on timeout, or when the body of an `attempt` fails.
    #[must_use]
    pub fn otherwise(self, command: Command) -> Command {
        self.option("otherwise", Argument::Command(command))
    }

    /// Sets the maximum number of attempts of a `call` or `attempt`. Retries use increasing backoff.
    #[must_use]
    pub fn retry(self, attempts: u32) -> Command {
        let value = json!({ "attempts": attempts });
        self.option("retry", Argument::Operand(value.into()))
    }

    /// Names the state of a `with_state`, for queries and migration.
    #[must_use]
    pub fn named(self, name: &str) -> Command {
        self.option("as", Argument::Operand(name.into()))
    }

    /// Makes a `spawn` command send the parent an `exit` message when the child ends.
    #[must_use]
    pub fn watched(self) -> Command {
        self.option("watch", Argument::Operand(true.into()))
    }

    pub(super) fn with_error(self, variable: u32, command: Command) -> Command {
        self.option("otherwise", Argument::Continuation(variable, command))
    }

    /// Collects the names of all workers spawned by this command or its descendants.
    pub(super) fn spawned<'c>(&'c self, names: &mut Vec<&'c str>) {
        let options = self.options.iter().map(|(_, argument)| argument);
        for argument in self.arguments.iter().chain(options) {
            match argument {
                Argument::Worker(name) => names.push(name),
                Argument::Command(command) | Argument::Continuation(_, command) => {
                    command.spawned(names);
                }
                Argument::Body(_, commands) | Argument::Branches(commands) => {
                    commands.iter().for_each(|command| command.spawned(names));
                }
                Argument::Operand(_) | Argument::Function(..) | Argument::ComputedFunction(..) => {}
            }
        }
    }
}
