//! The slot positions and `word` values of the internal classes. They are stored, so they never change.

/// [`Class::Symbol`](super::Class::Symbol). For a private name, `word` is its kind.
pub mod symbol {
    /// The description, or the name with its `#`.
    pub const DESCRIPTION: usize = 0;
    /// For a private method or accessor, the private name that marks the instances of its class.
    pub const BRAND: usize = 1;
    /// The private method or getter.
    pub const METHOD: usize = 2;
    /// The private setter.
    pub const SETTER: usize = 3;

    /// A private field, or an ordinary symbol.
    pub const IS_FIELD: u32 = 0;
    /// A private method.
    pub const IS_METHOD: u32 = 1;
    /// A private accessor.
    pub const IS_ACCESSOR: u32 = 2;
    /// A symbol from `Symbol.for`.
    pub const IS_REGISTERED: u32 = 3;
}

/// [`Class::Promise`](super::Class::Promise). `word` is its state.
pub mod promise {
    /// The value or the reason. While the promise of a combinator is pending, the record of its inputs.
    pub const RESULT: usize = 0;
    /// The terms of the wait that the promise stands for.
    pub const WAIT: usize = 1;
    /// The first listener: a reaction, or a coroutine that awaits the promise.
    pub const LISTENERS: usize = 2;

    /// Not settled.
    pub const PENDING: u32 = 0;
    /// Fulfilled.
    pub const FULFILLED: u32 = 1;
    /// Rejected.
    pub const REJECTED: u32 = 2;
}

/// [`Class::Reaction`](super::Class::Reaction).
pub mod reaction {
    /// The callback for a value.
    pub const ON_FULFILLED: usize = 0;
    /// The callback for an error.
    pub const ON_REJECTED: usize = 1;
    /// The promise that receives the callback's result.
    pub const PROMISE: usize = 2;
    /// The scope in which the callbacks run.
    pub const SCOPE: usize = 3;
    /// The promise of the combinator that added the reaction.
    pub const COMBINATOR: usize = 4;
    /// The `resolve` function of a promise that a subclass constructed.
    pub const RESOLVE: usize = 5;
    /// Its `reject` function.
    pub const REJECT: usize = 6;
}

/// Generators, async generators and async calls. `word` is the `Suspend` instruction at which the frame was saved.
pub mod coroutine {
    /// The state, as a number.
    pub const STATE: usize = 0;
    /// The promise of an async call, or the record of an async generator's requests.
    pub const RESULT: usize = 1;
    /// The scope in which it runs.
    pub const SCOPE: usize = 2;
    /// The promise that it awaits.
    pub const AWAITED: usize = 3;
    /// The closure of the saved frame.
    pub const FUNCTION: usize = 4;
    /// The first value of the saved frame: the variable slots that are in scope, then the pending operands.
    pub const REGISTERS: usize = 5;

    /// Its frame is on the stack.
    pub const RUNNING: u32 = 0;
    /// Suspended before its body.
    pub const NEW: u32 = 1;
    /// Suspended at a `yield`.
    pub const YIELDED: u32 = 2;
    /// Suspended at an `await`.
    pub const AWAITING: u32 = 3;
    /// An async generator that awaits the argument of its `return` method.
    pub const RETURNING: u32 = 4;
    /// Finished.
    pub const ENDED: u32 = 5;
}

/// [`Class::Cursor`](super::Class::Cursor). `word` is its kind.
pub mod cursor {
    /// The iterator, the array, or the object of a `for…in` loop.
    pub const SOURCE: usize = 0;
    /// The iterator's `next` method, or the next index.
    pub const NEXT: usize = 1;
    /// The first key of a `for…in` loop.
    pub const KEYS: usize = 2;

    /// Calls an iterator.
    pub const OF_ITERATOR: u32 = 0;
    /// Reads an array whose iteration methods are unmodified.
    pub const OF_ARRAY: u32 = 1;
    /// Lists property names.
    pub const OF_KEYS: u32 = 2;
}

/// [`Class::Scope`](super::Class::Scope). `word` is its kind.
pub mod scope {
    /// The enclosing scope.
    pub const PARENT: usize = 0;
    /// The error with which the scope was cancelled.
    pub const CANCELLATION: usize = 1;
    /// The values of `AsyncLocalStorage`, if the scope sets them.
    pub const CONTEXT: usize = 2;
    /// The runtime's record of the run, handler, step or saga that the scope stands for.
    pub const TASK: usize = 3;
    /// In the handler of a user's message, the identity of that user as JSON.
    pub const USER: usize = 4;

    /// Any scope without special rules.
    pub const PLAIN: u32 = 0;
    /// The undos of a saga, which the cancellation of an enclosing scope does not interrupt.
    pub const UNDO: u32 = 1;
    /// The handler of one message.
    pub const HANDLER: u32 = 2;
    /// A step that may finish its calls although an enclosing scope is cancelled.
    pub const SHIELDED: u32 = 3;
}

/// [`Class::Wait`](super::Class::Wait). `word` is its kind.
pub mod wait {
    /// The scope that began the wait.
    pub const SCOPE: usize = 0;
    /// The time at which it ends, in milliseconds since 1970.
    pub const DEADLINE: usize = 1;
    /// The result after a timeout, or empty if a timeout is an error.
    pub const OTHERWISE: usize = 2;
    /// The predicate, the `progress` callback of a call, or the callback of a timer.
    pub const FUNCTION: usize = 3;
    /// Whether `receive` drops other messages, the source of `waitForValue`, the `unless` predicate of a call, or the
    /// arguments of a timer.
    pub const DETAIL: usize = 4;
    /// The sequence number of a call.
    pub const SEQUENCE: usize = 5;
    /// Whether the message of a `receive` becomes the cause of idempotency keys.
    pub const IS_CAUSE: usize = 5;

    /// `receive`
    pub const RECEIVE: u32 = 0;
    /// `sleep`
    pub const SLEEP: u32 = 1;
    /// `until`
    pub const UNTIL: u32 = 2;
    /// `waitForValue`
    pub const VALUE: u32 = 3;
    /// `call`, or `spawn` with `result`.
    pub const CALL: u32 = 4;
    /// `setTimeout` or `setInterval`.
    pub const TIMER: u32 = 5;
}

/// The further slots of the timer's terms that stand for a run's continuation.
pub mod continuation {
    /// The record of the jobs that have not run, if there are any. Before semantics version 8, its `word` is the number
    /// of turns that they have earned.
    pub const JOBS: usize = super::wait::DETAIL;
    /// The record of the errors that the engine has thrown, each followed by whether it is on its way to a handler.
    pub const ENGINE_ERRORS: usize = super::wait::OTHERWISE;
    /// The time of the turn in which the job queue was last empty.
    pub const BEGAN_AT: usize = super::wait::FUNCTION;
    /// The number of earlier turns since the job queue was last empty.
    pub const TURNS: usize = 5;
    /// Whether the jobs follow from a timer.
    pub const IS_TIMER_TURN: usize = 6;
    /// The first of the inputs that wait for the jobs.
    pub const HELD: usize = 7;
}

/// [`Class::Table`](super::Class::Table). Its payload logs the changes that are not in the store yet.
pub mod table {
    /// The number of rows.
    pub const SIZE: usize = 0;
    /// Their bytes.
    pub const BYTES: usize = 1;
    /// The bytes of the largest row that it has had.
    pub const LARGEST: usize = 2;
    /// A hash of all its changes.
    pub const DIGEST: usize = 3;
    /// The name of its rows in the store, once it has any.
    pub const ID: usize = 4;
    /// The number of turns whose changes the store has.
    pub const VERSION: usize = 5;
    /// Its indexes and the version of its rows, as JSON.
    pub const LAYOUT: usize = 6;
    /// Its functions `migrate` and `revert`. Only an instance that a deploy constructs to read them has them.
    pub const MIGRATE: usize = 7;
    /// See [`MIGRATE`].
    pub const REVERT: usize = 8;
}
