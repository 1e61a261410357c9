//! The sandbox of a started test.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster::dispatch::RequestEvent;
use cluster::query::{self, InstanceView, QueryError};
use cluster::record::LabelsRecord;
use transport::Address;
use vm::{CallId, Data, Program, Worker};

use super::TestError;
use super::options::TestOptions;
use super::overrides::SourceOverrides;
use super::services::Services;
use super::stand_in::{self, TestEngine};
use crate::http_status::http_error;
use crate::run::{RunError, instance, start};
use crate::{InstanceSummary, Sandbox, Settings};

/// Maximum length of a causal chain of messages, low enough to stop message cycles quickly.
const CHAIN_HOPS: u32 = 10_000;

/// A started worker under test.
pub(super) struct Running {
    pub(super) sandbox: Sandbox<Services>,
    /// The worker under test.
    pub(super) root: Address,
    pub(super) overrides: SourceOverrides,
    pub(super) program: Arc<Program>,
}

impl Running {
    /// Deploys only the worker under test and the script's reactive functions, and starts the instance.
    pub(super) fn start(
        program: &Arc<Program>,
        name: &str,
        options: &TestOptions,
    ) -> Result<Running, TestError> {
        let mut running = Running::empty(program, name, options)?;
        if program.rules_of(name).has_workflows() {
            let functions = program.workers().filter(|worker| worker.options.reactive);
            let names = functions.map(|worker| worker.name.clone());
            running
                .overrides
                .mock_all_except(names.chain([name.to_owned()]).collect());
        }
        let functions = running.sandbox.services().functions.clone();
        let others = functions.iter().map(String::as_str);
        let others: Vec<&str> = others.filter(|other| *other != name).collect();
        running.sandbox.deploy(program, &others)?;
        start(
            &mut running.sandbox,
            program,
            &running.root,
            &options.config,
        )?;
        Ok(running)
    }

    /// Creates a sandbox in which nothing is deployed.
    pub(super) fn empty(
        program: &Arc<Program>,
        name: &str,
        options: &TestOptions,
    ) -> Result<Running, TestError> {
        let root = instance(name, options.key.as_deref()).map_err(RunError::from)?;
        let exported = program.workers().filter(|worker| worker.exported);
        let functions = exported.filter(|worker| worker.options.reactive);
        let functions: BTreeSet<String> = functions.map(|worker| worker.name.clone()).collect();
        let overrides = SourceOverrides::default();
        let engine = TestEngine {
            program: Arc::clone(program),
            overrides: overrides.clone(),
        };
        let settings = Settings {
            now_ms: options.now_ms,
            seed: options.seed,
            limits: options.limits.clone(),
            chain_hops: CHAIN_HOPS,
            ..Settings::default()
        };
        let services = Services::of(functions);
        let sandbox = Sandbox::with_engine(settings, services, Arc::new(engine))?;
        Ok(Running {
            sandbox,
            root,
            overrides,
            program: Arc::clone(program),
        })
    }

    pub(super) fn summary_of(&self, instance: &Address) -> Option<InstanceSummary> {
        let end = self.sandbox.summary_of(&self.program, instance);
        end.expect("the sandbox can read its own state")
    }

    /// Returns the value of the open `withState` block with the given `as` name, or of the outermost block.
    pub(super) fn state_of(&self, instance: &Address, name: Option<&str>) -> Option<Data> {
        let worker = self.worker(instance)?;
        match name {
            None => worker.open_states().into_iter().next(),
            Some(name) => {
                let mut named = worker.named_states(&self.program).into_iter();
                named.find(|(known, _)| known == name).map(|found| found.1)
            }
        }
    }

    /// Returns the current VM state of an instance, unless it ended before the script was fixed.
    pub(super) fn worker(&self, instance: &Address) -> Option<Worker> {
        self.worker_in(&self.program, instance)
    }

    /// Describes the rejected promises of an instance that have not had a listener so far.
    pub(super) fn unhandled_rejections(
        &self,
        program: &Program,
        instance: &Address,
    ) -> Vec<String> {
        let run = program
            .is_standard()
            .then(|| self.worker_in(program, instance));
        let rejections = run
            .iter()
            .flatten()
            .flat_map(|run| run.unhandled_rejections(program));
        rejections
            .map(|rejection| format!("{instance}: {rejection}"))
            .collect()
    }

    fn worker_in(&self, program: &Program, instance: &Address) -> Option<Worker> {
        let view = self
            .view(instance)
            .filter(|view| view.program.0 == program.hash().0)?;
        read(query::run(program, &view))
    }

    pub(super) fn view(&self, instance: &Address) -> Option<InstanceView> {
        read(query::instance(self.sandbox.state(), instance))
    }

    pub(super) fn labels_of(&self, instance: &Address) -> LabelsRecord {
        read(query::labels(self.sandbox.state(), instance))
    }

    /// Delivers a service's report on a call. Returns `false` if the call is no longer open.
    pub(super) fn report(&mut self, call: CallId, report: RequestEvent) -> Result<bool, TestError> {
        let mut open = self.sandbox.services_mut().open.iter_mut();
        let Some(open) = open.find(|open| open.call == call) else {
            return Ok(false);
        };
        open.is_due = false;
        let request = open.request.stamp.id;
        let report = http_error(&open.request, &report).map_or(report, RequestEvent::Error);
        self.sandbox.report(request, report)?;
        // A reply or a permanent error closes the call. A call in backoff stays open.
        if !read(query::is_open_request(self.sandbox.state(), request)) {
            let open = &mut self.sandbox.services_mut().open;
            open.retain(|open| open.call != call);
        }
        Ok(true)
    }

    /// Starts a stub at the address of an instance that is not running, to publish the values that the test set for it.
    pub(super) fn start_stand_in(&mut self, instance: &Address) -> Result<(), TestError> {
        let program = self.sandbox.install(stand_in::PROGRAM.into())?;
        self.sandbox.start_in(program, instance, Data::Undefined)?;
        Ok(self.sandbox.settle()?)
    }
}

/// Unwraps the result of a query on the sandbox's in-memory state.
pub(super) fn read<T>(found: Result<T, QueryError>) -> T {
    found.expect("the sandbox can read its own state")
}
