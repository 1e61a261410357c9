//! Resolves worker names to their active programs, and builds the errors for unknown workers and instances.
//!
//! A worker that was just deployed through another node is always found.

use std::sync::Arc;

use cluster::codes;
use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::outcome::Rejection;
use cluster::record::InstanceStatus;
use transport::{Address, Namespace};
use vm::Program;
use vm::Semantics;

use super::queries::{self, Serving};
use super::{Consistency, DEFAULT_KEY, Gateway, GatewayError};

impl Gateway {
    /// Returns the active program of a worker. Fails for an external service, which clients must call on the bus.
    ///
    /// # Errors
    /// `E-unknown-worker`, or if the shard that routes the worker's name cannot be read.
    pub async fn require_worker(&self, to: &Address) -> Result<ProgramId, GatewayError> {
        let serving = self.serving(to).await?;
        serving.ok_or_else(|| self.unknown_worker(to))
    }

    /// Like [`Gateway::require_worker`], but also accepts a running instance of an undeployed worker.
    ///
    /// # Errors
    /// As for [`Gateway::require_worker`].
    pub(super) async fn require_receiver(&self, to: &Address) -> Result<ProgramId, GatewayError> {
        if let Some(program) = self.serving(to).await? {
            return Ok(program);
        }
        let found = match to.key() {
            Some(_) => self.instance(to, Consistency::Linearisable).await?,
            None => None,
        };
        match found {
            Some(found) if found.view.status == InstanceStatus::Running => Ok(found.view.program),
            _ => Err(self.unknown_worker(to)),
        }
    }

    /// Returns an address with the first name of its worker, under which a renamed worker is stored.
    pub(crate) fn stored(&self, address: Address) -> Address {
        self.system()
            .renames
            .aliases
            .resolve(&address)
            .unwrap_or(address)
    }

    /// Like [`Gateway::stored`], for `NAME` or `NAME/KEY` in a filter.
    pub(crate) fn stored_text(&self, namespace: &Namespace, text: &str) -> String {
        match Address::parse(namespace.clone(), text) {
            Ok(address) => self.stored(address).to_string(),
            Err(_) => text.to_owned(),
        }
    }

    /// Returns the name of a worker in its deployed source, if that differs from its stored name.
    pub(crate) fn present_name(&self, stored: &Address) -> Option<String> {
        let system = self.system();
        let present = system.present_name(stored.namespace(), stored.name());
        (present != stored.name()).then(|| present.to_owned())
    }

    /// Returns the deployed program of a worker.
    pub(super) async fn deployed(&self, to: &Address) -> Option<Arc<Program>> {
        let id = self.require_worker(to).await.ok()?;
        self.program(id, to).await.ok()
    }

    /// Returns whether an address names a deployed workflow.
    pub(crate) async fn is_workflow(&self, to: &Address) -> bool {
        self.deployed(to).await.is_some_and(|it| {
            it.worker(to.name())
                .is_some_and(|worker| it.is_workflow(worker))
        })
    }

    /// Returns whether a program may define the worker of an address as a class. It consults only the cache, so that a
    /// message does not depend on the name's home shard. A shard ignores a waiting client for other workers.
    pub(super) fn may_be_class(&self, id: ProgramId, to: &Address) -> bool {
        let is_class = |program: Arc<Program>| {
            let worker = program.worker(to.name());
            worker.is_some_and(|worker| worker.class().is_some())
        };
        self.supports(Semantics::runs_standard_programs)
            && self.programs.known(id).is_none_or(is_class)
    }

    /// Returns the active program of a worker name, if any.
    ///
    /// # Errors
    /// If the name's home shard cannot be read.
    pub async fn serving(&self, to: &Address) -> Result<Option<ProgramId>, GatewayError> {
        let name = (to.namespace().clone(), to.name().to_owned());
        if let Some(active) = self.system().names.get(&name) {
            return Ok(Some(active.program));
        }
        // This node's copy of the system state may miss the latest deploy, so ask the shard that routes the name.
        let bare = to.without_key();
        let home = self.shard_of(&bare)?;
        self.read(home, Serving(bare)).await
    }

    /// Returns a decoded program, from the cache or from the shard that routes the worker name in `of`.
    ///
    /// # Errors
    /// If the shard cannot be read or does not have the program.
    pub async fn program(&self, id: ProgramId, of: &Address) -> Result<Arc<Program>, GatewayError> {
        if let Some(known) = self.programs.known(id) {
            return Ok(known);
        }
        let shard = self.shard_of(&of.without_key())?;
        let read = self.read(shard, queries::Program(id));
        let bytes = read.await?;
        let decode = || match bytes {
            Some(bytes) => {
                let length = bytes.len();
                script::decode(&bytes).map(|program| Some((program, length)))
            }
            None => Ok(None),
        };
        let unreadable = |why: String| GatewayError::Unavailable {
            detail: format!("cannot read program {id}: {why}"),
            unknown: false,
        };
        let program = self.programs.get(id, decode).map_err(unreadable)?;
        program.ok_or_else(|| unreadable(format!("it is not installed in shard {shard}")))
    }

    /// Returns the instance to start if the client gave no key: `default` for a daemon without the `key` option, or the
    /// key that this option derives from the first message. The gateway must resolve the key, because only the
    /// instance's own shard knows whether it is already running.
    ///
    /// # Errors
    /// If the program cannot be read or the `key` function fails.
    pub(super) async fn start_target(
        &self,
        to: &Address,
        program: ProgramId,
        message: Option<&vm::Data>,
    ) -> Result<Address, GatewayError> {
        if to.key().is_some() {
            return Ok(to.clone());
        }
        let program = self.program(program, to).await?;
        let name = to.name();
        let options = program.worker(name).map(|worker| &worker.options);
        match (options, message) {
            (Some(options), Some(message)) if options.keyed() => {
                let key = program.key_of(name, message, &self.limits);
                let key = key.map_err(|error| {
                    let detail = format!(
                        "the `key` function of {name} returned no key for the message: {error}"
                    );
                    GatewayError::Refused(Rejection::new(codes::KEY_FAILED, detail))
                })?;
                Ok(to.with_key(key)?)
            }
            (Some(options), _) if options.daemon && !options.keyed() => {
                Ok(to.with_key(DEFAULT_KEY)?)
            }
            _ => Ok(to.clone()),
        }
    }

    /// Returns the deployed worker names of a namespace, from this node's system state.
    #[must_use]
    pub fn names(&self, namespace: &Namespace) -> Vec<(String, ProgramId)> {
        let system = self.system();
        let all = system.names.iter();
        let own = all.filter(|((space, _), _)| space == namespace);
        own.map(|((_, name), active)| (name.clone(), active.program))
            .collect()
    }

    /// Returns the error for an unknown worker, with the closest deployed name.
    pub(super) fn unknown_worker(&self, to: &Address) -> GatewayError {
        GatewayError::UnknownWorker {
            name: to.name().to_owned(),
            guess: self.guess(to),
        }
    }

    /// Returns the error for an unknown instance, with a hint that fits its worker.
    pub async fn unknown_instance(&self, address: &Address) -> GatewayError {
        let name = address.name();
        let serving = self.serving(address).await.ok().flatten();
        let expired = self.expired_status(address).await.ok().flatten();
        let hint = match serving {
            _ if let Some(status) = expired => format!(
                "its last run has ended as {}, and its data has expired; the option `retention` keeps it longer, and its children and recipients have their own",
                status.as_str()
            ),
            None => match self.guess(address) {
                Some(guess) => format!("no worker `{name}` is deployed; did you mean `{guess}`?"),
                None => format!(
                    "no worker `{name}` is deployed; `troupe list` shows the existing instances"
                ),
            },
            Some(id) => {
                let program = self.program(id, address).await.ok();
                let worker = program.as_ref().and_then(|program| program.worker(name));
                let options = worker.map(|worker| &worker.options);
                let is_default = address.key() == Some(DEFAULT_KEY);
                match options {
                    Some(options) if options.reactive => {
                        format!(
                            "{name} is a reactive function; read it with `troupe watch {quoted_name} ARGS`",
                            quoted_name = crate::terminal::shell_word(name)
                        )
                    }
                    Some(options) if is_default && (options.keyed() || !options.daemon) => format!(
                        "{name} can have many instances; specify one as {name}/KEY, or list them with `troupe \
                         list {name}`"
                    ),
                    _ if self.is_workflow(address).await => format!(
                        "`troupe list {quoted_name}` shows the runs that have been started, and `troupe mailbox {quoted_name} --early` \
                         the messages that wait for a start",
                        quoted_name = crate::terminal::shell_word(name)
                    ),
                    _ => format!(
                        "`troupe list {quoted_name}` shows its instances",
                        quoted_name = crate::terminal::shell_word(name)
                    ),
                }
            }
        };
        GatewayError::UnknownInstance {
            address: address.to_string(),
            hint,
        }
    }

    /// Returns how the last expired run of an instance has ended.
    pub(crate) async fn expired_status(
        &self,
        address: &Address,
    ) -> Result<Option<cluster::record::InstanceStatus>, GatewayError> {
        if !self.supports(vm::Semantics::remembers_scheduled_times) {
            return Ok(None);
        }
        let query = crate::gateway::queries::Expired(address.clone());
        self.read(self.shard_of(address)?, query).await
    }

    fn guess(&self, to: &Address) -> Option<String> {
        let names = self.names(to.namespace());
        let system = self.system();
        let names = names
            .iter()
            .map(|(name, _)| system.present_name(to.namespace(), name));
        vm::closest(to.name(), names).map(str::to_owned)
    }
}
