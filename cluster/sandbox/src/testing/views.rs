//! Read-only accessors for assertions: states, results, failures, sent messages, children and time.

use serde_json::Value;
use transport::Address;
use vm::{Data, Identity, Labels, Program, QueryContext, QueryReader, ScriptError, Worker};

use super::services::Services;
use super::{DeadLetter, Emitted, Failure, Logged, TestError, TestWorker, json};
use crate::{DEFAULT_KEY, InstanceSummary, Status};

impl TestWorker {
    /// Returns the bodies of the messages that the worker and its children sent to others, in order.
    pub fn emitted_messages(&self) -> Vec<Value> {
        let bodies = self.record.emitted.iter();
        bodies.map(Emitted::json).collect()
    }

    /// Like [`TestWorker::emitted_messages`], but includes the sender, recipient and time of each message.
    pub fn emitted(&self) -> &[Emitted] {
        &self.record.emitted
    }

    /// Returns, as JSON, the value of the open `withState` block with the given `as` name, or of the outermost block.
    pub fn state(&self, name: Option<&str>) -> Option<Value> {
        self.state_data(name).map(|data| json::value_of(&data))
    }

    /// Like [`TestWorker::state`], but preserves maps, sets, dates and `undefined`.
    pub fn state_data(&self, name: Option<&str>) -> Option<Data> {
        let running = self.running.as_ref()?;
        running.state_of(&running.root, name)
    }

    /// Like [`TestWorker::state_data`], for a child.
    pub fn state_of(&self, child: &Address, name: Option<&str>) -> Option<Data> {
        self.running.as_ref()?.state_of(child, name)
    }

    /// Runs a function of the `query` option on the state of the worker or a child, or a getter of its class.
    pub fn query(
        &self,
        child: Option<&Address>,
        query: &str,
        arguments: &[Data],
    ) -> Result<Data, TestError> {
        let worker = child.map_or(self.name.as_str(), Address::name);
        let running = self.running.as_ref();
        let run = running.and_then(|running| running.worker(child.unwrap_or(&running.root)));
        let options = self.start_options.as_ref();
        let key = match running {
            Some(running) => running.root.key(),
            None => options.and_then(|it| it.key.as_deref()),
        };
        let identity = Identity {
            address: vm::Address::keyed(worker, key.unwrap_or(DEFAULT_KEY)),
            run: [0; 16],
        };
        let run = run.or_else(|| Worker::new(&self.program, worker, identity).ok());
        let rows = running.map(|it| it.sandbox.shard.rows());
        let context = QueryContext {
            reader: QueryReader::Client,
            now_ms: match running {
                Some(running) => running.sandbox.shard_ms(),
                None => options.map_or(0, |it| it.now_ms) + self.clock_ms,
            },
            limits: &self.limits,
            semantics: vm::semantics::LATEST,
            rows: rows
                .as_ref()
                .map_or(&vm::tables::NoRows, |it| it as &dyn vm::tables::Rows),
        };
        let result =
            run.and_then(|it| it.query(&self.program, (query, arguments), &context, &mut 0));
        let result = result.ok_or_else(|| TestError::NoQuery {
            worker: worker.to_owned(),
            query: query.to_owned(),
            known: self.program.queries(worker).join(", "),
        })?;
        result.map_err(|error| TestError::Query(Box::new(error)))
    }

    /// Returns the labels of the worker or a child.
    pub fn labels(&self, child: Option<&Address>) -> Result<Labels, TestError> {
        let Some(running) = &self.running else {
            return Ok(Labels::new());
        };
        let found = running.labels_of(child.unwrap_or(&running.root));
        match found.error {
            Some(error) => Err(TestError::Labels(error)),
            None => Ok(found.labels),
        }
    }

    /// Describes the side effects that the worker or a child has reported as unresolved.
    pub fn unresolved(&self, child: Option<&Address>) -> Vec<String> {
        let running = self.running.as_ref();
        let run = running.and_then(|running| running.worker(child.unwrap_or(&running.root)));
        let entries = run.iter().flat_map(vm::Worker::unresolved);
        entries.map(|entry| entry.to_string()).collect()
    }

    /// Returns the worker's status. A failed worker that will restart after a backoff counts as `Waiting`.
    pub fn status(&self) -> Status {
        self.summary().status
    }

    /// Returns the value that the script passed to `complete`, if any.
    pub fn result(&self) -> Option<Value> {
        let result = self.summary().result;
        (!matches!(result, Data::Undefined)).then(|| json::value_of(&result))
    }

    /// Returns the error that ended the run, with its script stack.
    pub fn error(&self) -> Option<ScriptError> {
        self.summary().error
    }

    fn summary(&self) -> InstanceSummary {
        let running = self.running.as_ref();
        let summary = running.and_then(|running| running.summary_of(&running.root));
        summary.unwrap_or_default()
    }

    /// Returns the status and outcome of a child.
    pub fn summary_of(&self, child: &Address) -> Option<InstanceSummary> {
        self.running.as_ref()?.summary_of(child)
    }

    /// Returns all descendants in spawn order.
    pub fn children(&self) -> &[Address] {
        &self.record.children
    }

    /// Returns every failure of the worker and its children, including those it recovered from: script errors, `fail`
    /// and timeouts.
    pub fn failures(&self) -> &[Failure] {
        &self.selected_record().failures
    }

    /// Describes the rejected promises of the worker and its children that have not had a listener so far.
    pub fn unhandled_rejections(&self) -> Vec<String> {
        let Some(running) = &self.running else {
            return Vec::new();
        };
        if let Some(project) = &self.project {
            return project.unhandled_rejections(running);
        }
        let instances = std::iter::once(&running.root).chain(&self.record.children);
        instances
            .flat_map(|it| running.unhandled_rejections(&self.program, it))
            .collect()
    }

    /// Returns the messages that could not be delivered or whose turn failed.
    pub fn dead_letters(&self) -> &[DeadLetter] {
        &self.selected_record().dead_letters
    }

    /// Returns the output of `console.log`.
    pub fn log(&self) -> &[Logged] {
        &self.selected_record().log
    }

    /// Returns the worker's address, once it has a key.
    pub fn address(&self) -> Option<&Address> {
        self.running.as_ref().map(|running| &running.root)
    }

    /// Returns the key of `message` if a cluster would route it to a different instance. Always `None` if the test
    /// chose the key, because a message can address an instance directly.
    pub fn other_key(&self, message: &Data) -> Option<String> {
        let address = self.address().filter(|_| self.keyed_by_message)?;
        let key = self.program.key_of(&self.name, message, &self.limits);
        key.ok().filter(|key| address.key() != Some(key))
    }

    /// Returns the virtual time in milliseconds from the start of the test.
    pub fn clock_ms(&self) -> u64 {
        self.clock_ms
    }

    /// Returns the program.
    pub fn program(&self) -> &Program {
        &self.program
    }

    /// Returns when the next timer or retry is due, in virtual milliseconds from the start of the test.
    pub fn next_due_ms(&self) -> Option<u64> {
        self.running.as_ref()?.sandbox.next_due_ms()
    }

    pub(super) fn services(&self) -> Option<&Services> {
        self.running
            .as_ref()
            .map(|running| running.sandbox.services())
    }

    pub(super) fn services_mut(&mut self) -> Option<&mut Services> {
        let running = self.running.as_mut();
        running.map(|running| running.sandbox.services_mut())
    }
}
