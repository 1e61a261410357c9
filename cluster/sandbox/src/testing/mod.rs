//! A test harness for workers, for programs that embed the runtime. `troupe test` offers the same to scripts.
//!
//! A [`TestWorker`] runs one instance and its children in a [`Sandbox`]. Messages to other names are recorded, not
//! delivered, and the test mocks the services. The same script, messages and seed give the same result. Timers fire
//! only when the test advances time.
//!
//! ```
//! use serde_json::json;
//! use sandbox::testing::Script;
//!
//! let script = Script::compile("counter.js", "
//!     export const Counter = act((self, { outbox }) =>
//!       withState(() => 0, total =>
//!         whileLoop(() =>
//!           waitFor(m => m.type === 'add', add =>
//!             sequence(() => [
//!               modifyState(total, computeState([add], m => n => n + m.amount)),
//!               send(outbox, computeState(total, n => ({ total: n }))),
//!             ])))), { daemon: true });
//! ")?;
//! let mut counter = script.worker("Counter").start()?;
//! counter.process_message(json!({ "type": "add", "amount": 2 }))?;
//! counter.process_message(json!({ "type": "add", "amount": 3 }))?;
//! assert_eq!(counter.state(None), Some(json!(5)));
//! assert_eq!(counter.emitted_messages(), [json!({ "total": 2 }), json!({ "total": 5 })]);
//! # Ok::<(), sandbox::testing::TestError>(())
//! ```

mod calls;
mod json;
mod options;
mod overrides;
mod project;
mod publish;
mod record;
mod resume;
mod running;
mod script;
#[cfg(test)]
mod service_error_tests;
mod service_errors;
mod services;
mod source_labels;
#[cfg(test)]
mod source_tests;
mod sources;
mod stand_in;
#[cfg(test)]
mod step_tests;
#[cfg(test)]
mod tests;
mod views;
#[cfg(test)]
mod web_tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use transport::{Address, AddressError, Namespace};
use vm::data::JsonError;
use vm::{Data, Intent, Limits, Program, ScriptError};

use crate::run::{RunError, named_worker};
use crate::{InjectedMessage, SandboxError};

pub use calls::{CALLER_RUN, OpenCall};
pub use options::TestOptions;
pub use record::{DeadLetter, Emitted, Failure, Logged};
pub use script::{NewWorker, Script};
pub use service_errors::{MockError, WorkReport};
pub use sources::TestSource;

use calls::Service;
use record::Record;
use running::Running;

/// An error that stops a test.
#[derive(Debug, thiserror::Error)]
pub enum TestError {
    /// The script does not compile. Holds the diagnostics as `troupe check` prints them.
    #[error("the script does not compile\n{}", .0.join("\n"))]
    Script(Vec<String>),
    /// The worker does not exist, or the workers exceeded the turn limit.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The value is not a valid message: JSON within the depth and size limits.
    #[error("invalid message: {0}")]
    Message(#[from] JsonError),
    /// The worker's `key` function failed for its first message.
    #[error("the worker's `key` function failed for its first message: {0}")]
    Key(Box<ScriptError>),
    /// A handler of a class threw. Holds the error's `name`, `message` and own properties.
    #[error("the handler failed: {0}")]
    Handler(Value),
    /// A query function failed.
    #[error("the query failed: {0}")]
    Query(Box<ScriptError>),
    /// The `labels` function failed.
    #[error("the `labels` function failed: {0}")]
    Labels(String),
    /// The worker has no such query.
    #[error("`{worker}` has no query `{query}`; available queries: {known}")]
    NoQuery {
        /// The worker's name.
        worker: String,
        /// The requested query.
        query: String,
        /// The worker's queries.
        known: String,
    },
    /// The test replied, but no matching call is open.
    #[error("no open call to `{name}`; {open}")]
    NoCall {
        /// The name of the replying service.
        name: String,
        /// A description of the open calls.
        open: String,
    },
    /// The test set the value of a source (see [`TestSource`]) that no worker or reactive function is reading.
    #[error("`{source_text}` has no reader; {read}")]
    NotRead {
        /// The source, in script syntax.
        source_text: String,
        /// A description of the sources that have readers.
        read: String,
    },
    /// The test set a source that cannot be overridden.
    #[error("`{source_text}` cannot be set: {why}")]
    NotSet {
        /// The source, in script syntax.
        source_text: String,
        /// The reason.
        why: &'static str,
    },
    /// No run is suspended, or a run cannot migrate to the fixed script.
    #[error("cannot resume: {0}")]
    NotResumed(String),
    /// A workflow has refused its input, or has been started with another.
    #[error("the start was refused: {0}")]
    NotStarted(String),
    /// A project has nothing to deploy.
    #[error(
        "there are no workers to deploy; import a script, or list it in the `entries` of troupe.project.json"
    )]
    EmptyProject,
    /// The test names a worker that its project does not have.
    #[error("`{name}` is not deployed; {known}")]
    NotDeployed {
        /// The worker's name.
        name: String,
        /// A description of the deployed workers.
        known: String,
    },
    /// An instance that is not part of the test.
    #[error("`{address}` is neither the worker under test nor one of its children; {known}")]
    UnknownChild {
        /// The requested address.
        address: Address,
        /// A description of the existing children.
        known: String,
    },
}

impl From<SandboxError> for TestError {
    fn from(error: SandboxError) -> TestError {
        TestError::Run(error.into())
    }
}

impl From<AddressError> for TestError {
    fn from(error: AddressError) -> TestError {
        TestError::Run(error.into())
    }
}

/// One instance of a worker and its children.
///
/// The instance starts immediately, unless the worker has a `key` function and the test specifies no key: then the
/// first message starts it and determines its key. A script error does not fail the test automatically; see
/// [`TestWorker::failures`].
pub struct TestWorker {
    program: Arc<Program>,
    name: String,
    /// The start options, until the instance has started.
    start_options: Option<TestOptions>,
    running: Option<Running>,
    limits: Limits,
    clock_ms: u64,
    record: Record,
    /// Mock services by name.
    served: BTreeMap<String, Service>,
    calls_made: u64,
    /// Whether the instance key was computed from the first message, rather than chosen by the test.
    keyed_by_message: bool,
    project: Option<project::Project>,
}

impl TestWorker {
    /// Starts a worker of a program.
    ///
    /// # Errors
    /// Fails if the worker is unknown or ambiguous.
    pub fn new(program: Arc<Program>, options: TestOptions) -> Result<TestWorker, TestError> {
        let name = named_worker(&program, options.worker.as_deref())?;
        let definition = program.worker(&name);
        let keyed = definition.is_some_and(|definition| definition.options.keyed());
        let starts = options.key.is_some() || !keyed;
        let mut worker = TestWorker::unstarted(program, name, options.limits.clone());
        worker.start_options = Some(options);
        if starts {
            worker.start(None)?;
        }
        Ok(worker)
    }

    fn unstarted(program: Arc<Program>, name: String, limits: Limits) -> TestWorker {
        TestWorker {
            program,
            name,
            limits,
            start_options: None,
            running: None,
            clock_ms: 0,
            record: Record::default(),
            served: BTreeMap::new(),
            calls_made: 0,
            keyed_by_message: false,
            project: None,
        }
    }

    /// Sends the worker a message without a sender, and runs all resulting work except timers.
    pub fn process_message(&mut self, message: impl Into<Value>) -> Result<(), TestError> {
        let body = self.data_of(&message.into())?;
        self.process_data(None, None, body)
    }

    /// Sends the worker a message from `NAME/KEY` or `NAME`, which the script sees as `sender(h)`.
    pub fn process_message_from(
        &mut self,
        sender: &str,
        message: impl Into<Value>,
    ) -> Result<(), TestError> {
        let body = self.data_of(&message.into())?;
        self.process_data(None, Some(sender), body)
    }

    /// Sends a message to a child.
    pub fn process_message_to(
        &mut self,
        child: &Address,
        message: impl Into<Value>,
    ) -> Result<(), TestError> {
        let body = self.data_of(&message.into())?;
        self.process_data(Some(child), None, body)
    }

    /// Sends a script value to the worker or a child, optionally from a sender.
    pub fn process_data(
        &mut self,
        child: Option<&Address>,
        sender: Option<&str>,
        body: Data,
    ) -> Result<(), TestError> {
        let sender = sender.map(parsed).transpose()?;
        self.inject(child, sender, body, Intent::Send)
    }

    /// Advances time, firing timers and restarts after failures in order.
    pub fn advance(&mut self, ms: u64) -> Result<(), TestError> {
        let to_ms = self.clock_ms.saturating_add(ms);
        loop {
            // Advance one timer at a time, so that mock services reply at the time of the call.
            let due_ms = self.next_due_ms().filter(|due_ms| *due_ms < to_ms);
            self.clock_ms = due_ms.unwrap_or(to_ms);
            if let Some(running) = &mut self.running {
                running.sandbox.advance(self.clock_ms)?;
            }
            self.settle()?;
            if due_ms.is_none() {
                return Ok(());
            }
        }
    }

    /// Cancels the worker or a child, like `troupe cancel`: it compensates its open sagas and ends. If a compensation
    /// waits for a timer or a reply, the run ends only after the test has advanced time or replied.
    pub fn cancel(&mut self, child: Option<&Address>) -> Result<(), TestError> {
        let target = self.resolve_target(child)?;
        if let (Some(running), Some(target)) = (&mut self.running, target) {
            running.sandbox.stop(&target, true)?;
        }
        self.settle()
    }

    /// Returns the address of the worker or the given child, or `None` if the worker has not started.
    fn resolve_target(&self, child: Option<&Address>) -> Result<Option<Address>, TestError> {
        let Some(running) = &self.running else {
            return Ok(None);
        };
        let target = child.unwrap_or(&running.root);
        if *target == running.root || self.record.children.contains(target) {
            return Ok(Some(target.clone()));
        }
        let children = self.record.children.iter().map(ToString::to_string);
        Err(TestError::UnknownChild {
            address: target.clone(),
            known: listed(children, "it has no children"),
        })
    }

    /// Converts JSON to a message within the test's limits.
    fn data_of(&self, value: &Value) -> Result<Data, TestError> {
        Ok(Data::from_json(&value.to_string(), &self.limits)?)
    }

    /// Sends a message to the worker or a child.
    fn inject(
        &mut self,
        child: Option<&Address>,
        from: Option<Address>,
        body: Data,
        intent: Intent,
    ) -> Result<(), TestError> {
        self.start(Some(&body))?;
        let (Some(to), Some(running)) = (self.resolve_target(child)?, &mut self.running) else {
            return Ok(());
        };
        running.sandbox.inject(InjectedMessage {
            to,
            from,
            body,
            intent,
        })?;
        self.settle()
    }

    /// Starts the worker if it has not started yet. If the worker needs a key, computes it from the message `first`.
    fn start(&mut self, first: Option<&Data>) -> Result<(), TestError> {
        let Some(mut options) = self.start_options.take() else {
            return Ok(());
        };
        let definition = self.program.worker(&self.name);
        let keyed = definition.is_some_and(|definition| definition.options.keyed());
        if let (None, Some(message), true) = (&options.key, first, keyed) {
            let key = self.program.key_of(&self.name, message, &self.limits);
            options.key = Some(key.map_err(|error| TestError::Key(Box::new(error)))?);
            self.keyed_by_message = true;
        }
        let running = Running::start(&self.program, &self.name, &options)?;
        let running = self.running.insert(running);
        running.sandbox.advance(self.clock_ms)?;
        self.settle()
    }

    /// Records events and lets mock services reply until no work is due.
    fn settle(&mut self) -> Result<(), TestError> {
        loop {
            if let Some(running) = &mut self.running {
                let functions = &running.sandbox.services().functions.clone();
                for event in running.sandbox.take_events() {
                    if let Some(project) = &mut self.project {
                        if let Some(reply) = calls::reply_in(&event) {
                            self.record.replies.push(reply);
                            continue;
                        }
                        project.add(&running.root, &event);
                    }
                    self.record.add(&running.root, functions, event);
                }
            }
            if !self.serve_next()? {
                return Ok(());
            }
        }
    }
}

/// Parses `NAME/KEY` or `NAME`.
fn parsed(text: &str) -> Result<Address, AddressError> {
    Address::parse(Namespace::default(), text)
}

fn address(text: &str) -> Option<Address> {
    parsed(text).ok()
}

/// Lists the valid choices for an error message, or returns `none` if there are none.
fn listed(items: impl Iterator<Item = String>, none: &str) -> String {
    let quoted: Vec<String> = items.map(|item| format!("`{item}`")).collect();
    if quoted.is_empty() {
        none.to_owned()
    } else {
        format!("expected one of {}", quoted.join(", "))
    }
}
