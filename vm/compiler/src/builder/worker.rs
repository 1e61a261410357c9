//! Builds workers and their commands. Each method corresponds to a command of the script API.

use std::cell::Cell;

use serde_json::Value;

use super::command::{Argument, Command, Name};
use super::expression::{Expr, Node};
use super::operand::{Handle, Kind, Loop, Operand, Sequence};
use super::reactive::Source;

/// Creates the commands of one worker.
#[derive(Debug, Default)]
pub struct Worker {
    numbers: Cell<u32>,
}

/// A worker with its options.
#[derive(Clone, Debug, PartialEq)]
pub struct Act {
    pub(super) name: String,
    pub(super) body: Command,
    pub(super) options: Vec<(&'static str, Argument)>,
    numbers: u32,
}

/// Defines a worker that is addressed as `name` and runs the command returned by `body`.
pub fn act(name: &str, body: impl FnOnce(&Worker) -> Command) -> Act {
    let worker = Worker::default();
    let body = body(&worker);
    Act {
        name: name.to_owned(),
        body,
        options: Vec::new(),
        numbers: worker.numbers.get(),
    }
}

impl Act {
    fn option(mut self, name: &'static str, value: Argument) -> Act {
        self.options.retain(|(known, _)| *known != name);
        self.options.push((name, value));
        self
    }

    /// Makes the worker a daemon: it starts on deploy, or with the first message for a key, and restarts when it ends.
    #[must_use]
    pub fn daemon(self) -> Act {
        self.option("daemon", Argument::Operand(true.into()))
    }

    /// Sets the function that computes the instance key of a message sent to the worker's name.
    #[must_use]
    pub fn key(mut self, key: impl FnOnce(Expr) -> Expr) -> Act {
        self.numbers += 1;
        let number = self.numbers;
        let body = key(Expr::of(Node::Variable(number)));
        self.option("key", Argument::Function(vec![number], body))
    }

    /// Returns the names of this worker and of the workers that it spawns.
    pub(super) fn names(&self) -> Vec<&str> {
        let mut names = vec![self.name.as_str()];
        self.body.spawned(&mut names);
        names
    }

    /// Sets any other option of `act`, such as `restart`, `reuse`, `schedule` or `idle`.
    #[must_use]
    pub fn with(self, option: &'static str, value: impl Into<Value>) -> Act {
        self.option(option, Argument::Operand(value.into().into()))
    }
}

impl Worker {
    fn number(&self) -> u32 {
        self.numbers.set(self.numbers.get() + 1);
        self.numbers.get()
    }

    fn parameters<const N: usize>(&self) -> ([u32; N], [Expr; N]) {
        let numbers = [(); N].map(|()| self.number());
        (
            numbers,
            numbers.map(|number| Expr::of(Node::Variable(number))),
        )
    }

    fn function(&self, function: impl FnOnce(Expr) -> Expr) -> Argument {
        let ([number], [parameter]) = self.parameters::<1>();
        Argument::Function(vec![number], function(parameter))
    }

    fn computed_function<const N: usize>(
        &self,
        refs: [impl Into<Operand>; N],
        function: impl FnOnce(Expr, [Expr; N]) -> Expr,
    ) -> Argument {
        let (outer, values) = self.parameters::<N>();
        let ([inner], [parameter]) = self.parameters::<1>();
        let refs = refs.into_iter().map(Into::into).collect();
        let body = function(parameter, values);
        Argument::ComputedFunction(refs, outer.to_vec(), vec![inner], body)
    }

    fn continuation(&self, body: impl FnOnce(Handle) -> Command) -> Argument {
        let number = self.number();
        Argument::Continuation(number, body(Handle(number)))
    }

    // -- Addresses and refs

    /// Returns the worker's own address.
    pub fn myself(&self) -> Operand {
        Operand(Kind::Myself)
    }

    /// Returns the address that receives the worker's output.
    pub fn outbox(&self) -> Operand {
        Operand(Kind::Helper("outbox"))
    }

    /// Returns the config that the run was started with.
    pub fn config(&self) -> Operand {
        Operand(Kind::Helper("config"))
    }

    /// Returns the address of a message's sender.
    pub fn sender(&self, message: Handle) -> Operand {
        Operand(Kind::Sender(message.0))
    }

    /// Applies a function to a state, message or other run-time value, like `readState` in a script.
    pub fn read<T: Into<Expr>>(
        &self,
        source: impl Into<Operand>,
        selector: impl FnOnce(Expr) -> T,
    ) -> Operand {
        let ([number], [parameter]) = self.parameters::<1>();
        let body = selector(parameter).into();
        Operand(Kind::Read(Box::new(source.into()), number, body))
    }

    /// Applies a function to several run-time values, like `computeState` in a script.
    pub fn compute<const N: usize, T: Into<Expr>>(
        &self,
        sources: [impl Into<Operand>; N],
        combiner: impl FnOnce([Expr; N]) -> T,
    ) -> Operand {
        let (numbers, parameters) = self.parameters::<N>();
        let body = combiner(parameters).into();
        let sources = sources.into_iter().map(Into::into).collect();
        Operand(Kind::Compute(sources, numbers.to_vec(), body))
    }

    // -- Commands

    /// Does nothing.
    pub fn noop(&self) -> Command {
        Command::new("noop", Vec::new())
    }

    /// Runs commands in order.
    pub fn sequence(&self, body: impl IntoIterator<Item = Command>) -> Command {
        let body = body.into_iter().collect();
        Command::new("sequence", vec![Argument::Body(None, body)])
    }

    /// Runs commands in order. [`Worker::done`] exits the sequence from any nesting depth.
    pub fn sequence_with(&self, body: impl FnOnce(Sequence) -> Vec<Command>) -> Command {
        let number = self.number();
        let body = body(Sequence(number));
        Command::new("sequence", vec![Argument::Body(Some(number), body)])
    }

    /// Exits a sequence.
    pub fn done(&self, sequence: Sequence) -> Command {
        jump(sequence.0, "done")
    }

    /// Sends a message.
    pub fn send(&self, target: impl Into<Operand>, message: impl Into<Operand>) -> Command {
        let operands = [target.into(), message.into()];
        Command::new("send", operands.map(Argument::Operand).to_vec())
    }

    /// Consumes messages until one satisfies the predicate, then runs the callback's command with that message.
    pub fn wait_for(
        &self,
        predicate: impl FnOnce(Expr) -> Expr,
        then: impl FnOnce(Handle) -> Command,
    ) -> Command {
        let arguments = vec![self.function(predicate), self.continuation(then)];
        Command::new("waitFor", arguments)
    }

    /// Like [`Worker::wait_for`], but the predicate also receives the values of `refs`.
    pub fn wait_for_given<const N: usize>(
        &self,
        refs: [impl Into<Operand>; N],
        predicate: impl FnOnce(Expr, [Expr; N]) -> Expr,
        then: impl FnOnce(Handle) -> Command,
    ) -> Command {
        let arguments = vec![
            self.computed_function(refs, predicate),
            self.continuation(then),
        ];
        Command::new("waitFor", arguments)
    }

    /// Waits until a changing value (`Source`) satisfies the predicate, then runs the callback's command with it.
    /// Messages stay in the mailbox meanwhile. The command fails if computing the value fails.
    pub fn wait_for_value(
        &self,
        source: Source,
        predicate: impl FnOnce(Expr) -> Expr,
        then: impl FnOnce(Handle) -> Command,
    ) -> Command {
        let source = Argument::Operand(source.0);
        let arguments = vec![source, self.function(predicate), self.continuation(then)];
        Command::new("waitForValue", arguments)
    }

    /// Consumes one message and runs `matched` or `otherwise`, depending on the predicate.
    pub fn when(
        &self,
        predicate: impl FnOnce(Expr) -> Expr,
        matched: impl FnOnce(Handle) -> Command,
        otherwise: impl FnOnce(Handle) -> Command,
    ) -> Command {
        let predicate = self.function(predicate);
        let branches = [self.continuation(matched), self.continuation(otherwise)];
        Command::new("when", [vec![predicate], branches.to_vec()].concat())
    }

    /// Runs `then` if the condition is truthy, and `otherwise` if not.
    pub fn when_state(
        &self,
        condition: impl Into<Operand>,
        then: Command,
        otherwise: Command,
    ) -> Command {
        let condition = Argument::Operand(condition.into());
        let branches = [then, otherwise].map(Argument::Command);
        Command::new("whenState", [vec![condition], branches.to_vec()].concat())
    }

    /// Declares a state variable with an initial value, and runs a block that can read and modify it.
    pub fn with_state(
        &self,
        initial: impl Into<Expr>,
        body: impl FnOnce(Handle) -> Command,
    ) -> Command {
        let initial = Argument::Function(Vec::new(), initial.into());
        Command::new("withState", vec![initial, self.continuation(body)])
    }

    /// Like [`Worker::with_state`], but computes the initial state from a run-time value such as the config.
    pub fn with_state_from(
        &self,
        source: impl Into<Operand>,
        initial: impl FnOnce(Expr) -> Expr,
        body: impl FnOnce(Handle) -> Command,
    ) -> Command {
        let ([number], [parameter]) = self.parameters::<1>();
        let initial = Argument::ComputedFunction(
            vec![source.into()],
            vec![number],
            Vec::new(),
            initial(parameter),
        );
        Command::new("withState", vec![initial, self.continuation(body)])
    }

    /// Replaces a state with the result of `updater`.
    pub fn modify_state(&self, state: Handle, updater: impl FnOnce(Expr) -> Expr) -> Command {
        let state = Argument::Operand(state.into());
        Command::new("modifyState", vec![state, self.function(updater)])
    }

    /// Like [`Worker::modify_state`], but the updater also receives the values of `refs`.
    pub fn modify_state_given<const N: usize>(
        &self,
        state: Handle,
        refs: [impl Into<Operand>; N],
        updater: impl FnOnce(Expr, [Expr; N]) -> Expr,
    ) -> Command {
        let state = Argument::Operand(state.into());
        Command::new(
            "modifyState",
            vec![state, self.computed_function(refs, updater)],
        )
    }

    /// Repeats a command until the loop is exited.
    pub fn while_loop(&self, body: impl FnOnce(Loop) -> Command) -> Command {
        let number = self.number();
        let body = Argument::Continuation(number, body(Loop(number)));
        Command::new("whileLoop", vec![body])
    }

    /// Breaks out of a loop from any nesting depth.
    pub fn leave(&self, repeated: Loop) -> Command {
        jump(repeated.0, "break")
    }

    /// Starts the next iteration of a loop from any nesting depth.
    pub fn again(&self, repeated: Loop) -> Command {
        jump(repeated.0, "continue")
    }

    /// Starts a worker of this module as a child, then runs the callback's command with the child's address.
    pub fn spawn(
        &self,
        worker: &str,
        config: impl Into<Operand>,
        then: impl FnOnce(Handle) -> Command,
    ) -> Command {
        let arguments = vec![
            Argument::Worker(worker.to_owned()),
            Argument::Operand(config.into()),
            self.continuation(then),
        ];
        Command::new("spawn", arguments)
    }

    /// Terminates a worker.
    pub fn kill(&self, target: impl Into<Operand>) -> Command {
        Command::new("kill", vec![Argument::Operand(target.into())])
    }

    /// Waits for the given time.
    pub fn delay(&self, milliseconds: impl Into<Operand>) -> Command {
        Command::new("delay", vec![Argument::Operand(milliseconds.into())])
    }

    /// Ends this run with a result.
    pub fn complete(&self, result: impl Into<Operand>) -> Command {
        helper("complete", result.into())
    }

    /// Ends this run with an error.
    pub fn fail(&self, error: impl Into<Operand>) -> Command {
        helper("fail", error.into())
    }

    /// Sends a message and waits for the reply to it.
    pub fn call(
        &self,
        target: impl Into<Operand>,
        message: impl Into<Operand>,
        then: impl FnOnce(Handle) -> Command,
    ) -> Command {
        let operands = [target.into(), message.into()].map(Argument::Operand);
        let then = self.continuation(then);
        Command::new("call", [operands.to_vec(), vec![then]].concat())
    }

    /// Replies to the sender of a message.
    pub fn reply(&self, message: Handle, body: impl Into<Operand>) -> Command {
        let operands = [message.into(), body.into()];
        Command::new("reply", operands.map(Argument::Operand).to_vec())
    }

    /// Runs branches concurrently until all have finished.
    pub fn parallel(&self, branches: impl IntoIterator<Item = Command>) -> Command {
        let branches = branches.into_iter().collect();
        Command::new("parallel", vec![Argument::Branches(branches)])
    }

    /// Runs branches concurrently until the first one finishes.
    pub fn race(&self, branches: impl IntoIterator<Item = Command>) -> Command {
        let branches = branches.into_iter().collect();
        Command::new("race", vec![Argument::Branches(branches)])
    }

    /// Runs `body` and passes its error to `otherwise` if it fails.
    pub fn attempt(&self, body: Command, otherwise: impl FnOnce(Handle) -> Command) -> Command {
        let number = self.number();
        let attempt = Command::new("attempt", vec![Argument::Command(body)]);
        attempt.with_error(number, otherwise(Handle(number)))
    }

    /// Runs `body` and undoes its completed steps if it fails.
    pub fn saga(&self, body: Command) -> Command {
        Command::new("saga", vec![Argument::Command(body)])
    }

    /// Defines a saga step and the command that undoes it.
    pub fn compensate(&self, body: Command, undo: Command) -> Command {
        Command::new("compensate", [body, undo].map(Argument::Command).to_vec())
    }

    /// Runs a command for each item of a list.
    pub fn for_each(
        &self,
        items: impl Into<Operand>,
        body: impl FnOnce(Handle) -> Command,
    ) -> Command {
        let items = Argument::Operand(items.into());
        Command::new("forEach", vec![items, self.continuation(body)])
    }
}

fn jump(number: u32, name: &'static str) -> Command {
    Command {
        name: Name::Jump(number, name),
        ..Command::new("", Vec::new())
    }
}

fn helper(name: &'static str, operand: Operand) -> Command {
    Command {
        name: Name::Helper(name),
        ..Command::new("", vec![Argument::Operand(operand)])
    }
}
