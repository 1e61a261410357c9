//! Evaluates the functions in a worker's options outside a turn. They have no time or randomness, so every caller gets
//! the same result.

use super::compute;
use crate::commands::instruction::{Instruction, Operand, OperandIndex, TimeoutOptions};
use crate::program::{Program, WorkerDefinition};
use crate::protocol::key_text_for;
use js::data::Data;
use js::data::value::Value;
use js::error::ScriptError;
use js::limits::Limits;
use js::machine::freeze::Purpose;
use js::machine::is_truthy;
use js::semantics::Semantics;
use js::text::Text;
use js::{codes, semantics};

impl Program {
    /// Returns the key of the instance that receives a message, using the worker's `key` function.
    pub fn key_of(
        &self,
        worker: &str,
        message: &Data,
        limits: &Limits,
    ) -> Result<String, ScriptError> {
        self.key_for(worker, message, limits, semantics::LATEST, &mut 0)
    }

    /// Like [`Program::key_of`], under a given semantics version, and adds its cost to `instructions`. Shards must use
    /// this.
    pub fn key_for(
        &self,
        worker: &str,
        message: &Data,
        limits: &Limits,
        semantics: Semantics,
        instructions: &mut u64,
    ) -> Result<String, ScriptError> {
        let definition = self.worker(worker);
        let function = definition.and_then(|it| it.options.key.as_ref());
        let Some((definition, function)) = definition.zip(function) else {
            return Err(ScriptError::new(
                codes::NO_KEY,
                format!("the worker `{worker}` has no `key`"),
            ));
        };
        let arguments = &[message.to_plain()];
        let key = super::compute_metered(
            self,
            definition,
            function,
            arguments,
            Purpose::Capture,
            (limits, semantics),
            instructions,
        )?;
        key_text_for(&key, semantics)
    }

    /// Returns whether the `unless` predicate of `restart` forbids a restart after an error. Returns false if the
    /// predicate fails.
    pub fn forbids_restart(
        &self,
        worker: &str,
        error: &ScriptError,
        limits: &Limits,
        semantics: Semantics,
    ) -> bool {
        let Some(definition) = self.worker(worker) else {
            return false;
        };
        let Some(Instruction::RestartUnless { predicate }) = definition.code.instructions.first()
        else {
            return false;
        };
        let Some(function) = definition.constant(*predicate) else {
            return false;
        };
        let result = compute(
            self,
            definition,
            function,
            &[error.to_value()],
            Purpose::Capture,
            limits,
            semantics,
        );
        result.is_ok_and(|result| is_truthy(&Value::of(&result)))
    }

    /// Returns the names of a worker's queries in declaration order.
    pub fn queries(&self, worker: &str) -> Vec<String> {
        let queries = self.worker(worker).into_iter().flat_map(queries);
        let class = self.worker(worker).and_then(WorkerDefinition::class);
        let getters = class
            .into_iter()
            .flat_map(|class| class.getters.iter().cloned());
        getters
            .chain(queries.map(|(name, _)| name.to_string_lossy()))
            .collect()
    }

    /// Returns whether a worker is an actor, which exists for every key.
    pub fn is_actor(&self, worker: &str) -> bool {
        let is_class =
            |worker: &WorkerDefinition| worker.class().is_some() && !self.is_workflow(worker);
        self.rules().has_workflows() && self.worker(worker).is_some_and(is_class)
    }
}

impl WorkerDefinition {
    /// Returns a function of the `query` option.
    pub(crate) fn query(&self, name: &str) -> Option<&Data> {
        let found = queries(self).find(|(known, _)| known.to_string_lossy() == name);
        found.map(|(_, function)| function)
    }

    /// Returns whether the option `retention` also limits the history of a living instance.
    pub fn expires_history(&self) -> bool {
        let is_actor = self.options.daemon && self.class().is_some();
        self.layout.is_strict && is_actor && self.options.retention_ms.is_some()
    }

    /// Iterates over the leading instructions that declare options, such as queries and `labels`.
    pub(super) fn declarations(&self) -> impl Iterator<Item = &Instruction> {
        let instructions = self.code.instructions.iter();
        instructions.take_while(|instruction| instruction.is_declaration())
    }

    /// Returns the options `onIdle` and `onChildTimeout`, or `None` if both have their defaults.
    pub fn timeout_options(&self) -> Option<TimeoutOptions> {
        self.declarations()
            .find_map(|instruction| match instruction {
                Instruction::Timeouts(options) => Some(*options),
                _ => None,
            })
    }

    /// Returns the options `transient` and `formerly`, if either is set.
    pub(crate) fn field_options(&self) -> Option<&crate::commands::instruction::FieldOptions> {
        self.declarations()
            .find_map(|instruction| match instruction {
                Instruction::Fields(options) => Some(&**options),
                _ => None,
            })
    }

    /// Returns whether two versions of a class agree in the options that convert or rename fields.
    pub fn has_field_options_of(&self, other: &Self) -> bool {
        let version = |worker: &Self| worker.class().map(|class| class.version);
        version(self) == version(other) && self.field_options() == other.field_options()
    }

    /// Returns the names after the first, which is `name`. The list is empty for `formerNames: []`, and `None` without
    /// that option.
    pub fn later_names(&self) -> Option<&[String]> {
        self.declarations()
            .find_map(|instruction| match instruction {
                Instruction::Names(names) => Some(names.as_slice()),
                _ => None,
            })
    }

    /// Returns the name that the worker has in its source.
    pub fn present_name(&self) -> &str {
        self.later_names()
            .and_then(<[String]>::last)
            .unwrap_or(&self.name)
    }

    /// Returns the option `version`.
    pub fn version(&self) -> u32 {
        let of_function = self.declarations().find_map(|it| match it {
            Instruction::Version(version) => Some(*version),
            _ => None,
        });
        self.class()
            .map_or(of_function.unwrap_or(1), |class| class.version)
    }

    /// Returns whether the worker has the option `migrate`.
    pub fn has_migrate(&self) -> bool {
        let mut instructions = self.code.instructions.iter();
        instructions.any(|it| {
            matches!(
                it,
                Instruction::RunTasks {
                    migrate: Some(_),
                    ..
                }
            )
        })
    }

    /// Returns the option `budget`.
    pub fn budget(&self) -> Option<u32> {
        self.declarations()
            .find_map(|instruction| match instruction {
                Instruction::Budget(factor) => Some(*factor),
                _ => None,
            })
    }

    /// Returns whether the worker continues at a child's `timeout` without waiting for the child's undos.
    pub(crate) fn detaches_children(&self) -> bool {
        self.timeout_options()
            .is_some_and(|options| options.detaches_children)
    }

    /// Returns the `config` of a run that was started without one.
    pub(crate) fn default_config(&self) -> Data {
        let config = self
            .declarations()
            .find_map(|instruction| match instruction {
                Instruction::UsualConfig { config } => self.constant(*config),
                _ => None,
            });
        config.cloned().unwrap_or_default()
    }

    /// Returns an operand if it is a constant.
    pub(crate) fn constant(&self, index: OperandIndex) -> Option<&Data> {
        match self.code.operands.get(index.0 as usize) {
            Some(Operand::Value(value)) => Some(value),
            _ => None,
        }
    }
}

/// Iterates over the names and functions of a worker's queries.
fn queries(worker: &WorkerDefinition) -> impl Iterator<Item = (&Text, &Data)> {
    worker
        .declarations()
        .filter_map(|instruction| match instruction {
            Instruction::Query { name, function } => Some((
                worker.constant(*name)?.as_text()?,
                worker.constant(*function)?,
            )),
            _ => None,
        })
}
