//! Implements `troupe run`: runs one instance with a list of messages, alongside the other workers of its module.
//!
//! Messages sent to the worker's name before the instance starts are delivered to it. Calls to services get no reply.

use transport::{Address, AddressError, Namespace};
use vm::data::messages::TimedMessage;
use vm::{Data, Intent, Limits, Program};

use crate::{
    DEFAULT_KEY, Event, ExternalServices, InjectedMessage, InstanceSummary, NoServices, Sandbox,
    SandboxError, Settings, Status,
};

/// Default virtual time to keep running after the last message: one hour.
const AFTER_LAST_MS: u64 = 3_600_000;

/// Options of a run.
#[derive(Clone, Debug)]
pub struct RunOptions {
    /// The worker to run; optional if the module exports only one.
    pub worker: Option<String>,
    /// The key of the instance; defaults to `default`.
    pub key: Option<String>,
    /// The config of the instance.
    pub config: Data,
    /// The virtual clock's start, in milliseconds since 1970.
    pub now_ms: u64,
    /// The random seed.
    pub seed: u64,
    /// When to stop, in virtual milliseconds from the start. Defaults to one hour after the last message.
    pub until_ms: Option<u64>,
    /// Resource limits for turns.
    pub limits: Limits,
    /// Whether instances are decoded from their stored bytes between turns, as after a restart.
    pub reload: bool,
}

impl Default for RunOptions {
    fn default() -> RunOptions {
        let Settings {
            now_ms,
            seed,
            limits,
            ..
        } = Settings::default();
        RunOptions {
            worker: None,
            key: None,
            config: Data::Undefined,
            now_ms,
            seed,
            until_ms: None,
            limits,
            reload: false,
        }
    }
}

/// An error that prevents a run from starting or continuing.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The module has no such worker.
    #[error("the module has no worker `{name}`; it exports {known}")]
    UnknownWorker {
        /// The requested name.
        name: String,
        /// The exported names.
        known: String,
    },
    /// The module exports several workers and none was specified.
    #[error("the module exports several workers; specify one of {known}")]
    AmbiguousWorker {
        /// The exported names.
        known: String,
    },
    /// The key is invalid.
    #[error(transparent)]
    Key(#[from] AddressError),
    /// The message times are out of order.
    #[error("a message at {at_ms} ms follows one at {before_ms} ms; sort the messages by time")]
    Backwards {
        /// The time of the message.
        at_ms: u64,
        /// The time of the previous message.
        before_ms: u64,
    },
    /// The workers exceeded the turn limit, or an input is too large.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
}

/// The results of a run.
#[derive(Debug)]
pub struct Observed {
    /// The events of all workers.
    pub events: Vec<Event>,
    /// The state of the main instance at the end.
    pub end: InstanceSummary,
    /// The instructions of all turns.
    pub instructions: u64,
    /// The spans that have ended, if the run was traced.
    pub spans: Vec<cluster::action::SpanBatch>,
}

/// A run that has not started.
pub struct Run<'p> {
    program: &'p Program,
    options: RunOptions,
    root: Address,
}

impl<'p> Run<'p> {
    /// Selects the worker to run.
    ///
    /// # Errors
    /// Fails if the worker is unknown or ambiguous, or the key is invalid.
    pub fn new(program: &'p Program, options: RunOptions) -> Result<Run<'p>, RunError> {
        let name = named_worker(program, options.worker.as_deref())?;
        let root = instance(&name, options.key.as_deref())?;
        Ok(Run {
            program,
            options,
            root,
        })
    }

    /// Returns the address of the main instance.
    pub fn root(&self) -> &Address {
        &self.root
    }

    /// Delivers the messages and runs to the end. A message without a time has the time of the previous one.
    ///
    /// # Errors
    /// Fails if the times are out of order or the workers exceed the turn limit.
    pub fn execute(
        self,
        messages: &[TimedMessage],
    ) -> Result<(Vec<Event>, InstanceSummary), RunError> {
        let observed = self.observe(messages, false)?;
        Ok((observed.events, observed.end))
    }

    /// Like [`Run::execute`], with more detail and optionally with tracing.
    ///
    /// # Errors
    /// As for [`Run::execute`].
    pub fn observe(self, messages: &[TimedMessage], is_traced: bool) -> Result<Observed, RunError> {
        let mut sandbox = self.start(is_traced)?;
        // The user reads the output, and so counts as a client that waits for the replies of a class.
        let worker = self.program.worker(self.root.name());
        let intent = match worker.and_then(|worker| worker.class()) {
            Some(_) => Intent::CLIENT_CALL,
            None => Intent::Send,
        };
        let mut last_ms = 0;
        for message in messages {
            let at_ms = message.at_ms.unwrap_or(last_ms);
            if at_ms < last_ms {
                let before_ms = last_ms;
                return Err(RunError::Backwards { at_ms, before_ms });
            }
            last_ms = at_ms;
            sandbox.advance(at_ms)?;
            sandbox.inject(InjectedMessage {
                to: self.root.clone(),
                from: None,
                body: message.body.clone(),
                intent,
            })?;
        }
        let until_ms = last_ms.saturating_add(AFTER_LAST_MS);
        sandbox.advance(self.options.until_ms.unwrap_or(until_ms))?;
        let end = sandbox.summary_of(self.program, &self.root)?;
        Ok(Observed {
            events: sandbox.take_events(),
            end: end.unwrap_or_default(),
            instructions: sandbox.instructions,
            spans: sandbox.spans,
        })
    }

    /// Deploys the other workers, then starts the main instance.
    fn start(&self, is_traced: bool) -> Result<Sandbox<NoServices>, RunError> {
        let settings = Settings {
            now_ms: self.options.now_ms,
            seed: self.options.seed,
            limits: self.options.limits.clone(),
            ..Settings::default()
        };
        let mut sandbox = Sandbox::empty(settings, NoServices)?;
        if is_traced {
            sandbox.apply_entry(vec![cluster::Command::SetTracing(true)])?;
        }
        if self.options.reload {
            sandbox.disable_cache();
        }
        let exported = self.program.workers().filter(|worker| worker.exported);
        let names = exported.map(|worker| worker.name.as_str());
        let others: Vec<&str> = names.filter(|name| *name != self.root.name()).collect();
        sandbox.deploy(self.program, &others)?;
        start(&mut sandbox, self.program, &self.root, &self.options.config)?;
        Ok(sandbox)
    }
}

/// Starts an instance and deploys its name, so that messages queued for the name reach it.
pub(crate) fn start<O: ExternalServices>(
    sandbox: &mut Sandbox<O>,
    program: &Program,
    root: &Address,
    config: &Data,
) -> Result<(), SandboxError> {
    let worker = program.worker(root.name());
    let starts_automatically = root.key() == Some(DEFAULT_KEY)
        && worker.is_some_and(|worker| worker.options.daemon && !worker.options.keyed());
    // As in a client's request to a node, `null` is no config.
    let config = Some(config).filter(|config| !config.is_nullish());
    if !starts_automatically || config.is_some() {
        sandbox.start(program, root, config.cloned().unwrap_or_default())?;
        let end = sandbox.summary_of(program, root)?;
        let has_ended = end.is_some_and(|end| end.status != Status::Waiting);
        // The daemon has already ended. Deploying its name now would start it again, without the config.
        if starts_automatically && has_ended {
            return Ok(());
        }
    }
    sandbox.deploy(program, &[root.name()])
}

/// Returns the address of an instance, using the default key if none is given.
pub(crate) fn instance(worker: &str, key: Option<&str>) -> Result<Address, AddressError> {
    Address::instance(Namespace::default(), worker, key.unwrap_or(DEFAULT_KEY))
}

/// Returns the requested worker, or the only exported one.
///
/// # Errors
/// Fails if the worker is unknown or ambiguous.
pub fn named_worker(program: &Program, requested: Option<&str>) -> Result<String, RunError> {
    let exported = program.workers().filter(|worker| worker.exported);
    let exported: Vec<&str> = exported.map(|worker| worker.name.as_str()).collect();
    let requested = requested.map(|name| program.worker(name).map_or(name, |it| it.name.as_str()));
    let known = || {
        let quoted: Vec<String> = exported.iter().map(|name| format!("`{name}`")).collect();
        quoted.join(", ")
    };
    // If no worker is requested, ignore reactive functions unless the module exports nothing else.
    let is_reactive = |name: &&str| {
        let worker = program.worker(name);
        worker.is_some_and(|worker| worker.options.reactive)
    };
    let workers: Vec<&str> = exported
        .iter()
        .copied()
        .filter(|name| !is_reactive(name))
        .collect();
    match requested {
        Some(name) if exported.contains(&name) => Ok(name.to_owned()),
        Some(name) => Err(RunError::UnknownWorker {
            name: name.to_owned(),
            known: known(),
        }),
        None => match (workers.as_slice(), exported.as_slice()) {
            ([only], _) | ([], [only]) => Ok((*only).to_owned()),
            _ => Err(RunError::AmbiguousWorker { known: known() }),
        },
    }
}
