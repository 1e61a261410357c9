//! [`MigrationHost`]: what initialisers and `migrate` functions can use.

use std::cell::RefCell;

use crate::commands::durations::duration_ms_under;
use crate::functions::RunHost;
use crate::program::Program;
use crate::protocol::{RunCore, TurnContext};
use crate::tables::{Access, OPERATION_PREFIX, Rows, Session};
use js::codes;
use js::data::value::{HostRef, Value};
use js::data::{Data, Symbolic};
use js::error::Trap;
use js::machine::Machine;
use js::machine::host::Host;
use js::text::Text;

/// Provides the time of the migration, random values and the instance's address, but nothing that has an effect.
pub(in crate::tasks::migration) struct MigrationHost<'a> {
    run: RunHost<'a>,
    rows: &'a dyn Rows,
    tables: RefCell<Session>,
}

impl<'a> MigrationHost<'a> {
    /// Returns `None` if the code must depend only on its arguments.
    pub(in crate::tasks::migration) fn new(
        program: &Program,
        core: &'a RunCore,
        context: &TurnContext<'a>,
    ) -> Option<MigrationHost<'a>> {
        if !context.semantics.initialises_in_migrations() || !program.rules().has_workflows() {
            return None;
        }
        // The seed may also be that of a turn or of another migration, whose values must not repeat.
        let mut context = *context;
        let mut hasher = blake3::Hasher::new();
        hasher.update(&context.seed).update(&program.hash().0);
        hasher.finalize_xof().fill(&mut context.seed);
        Some(MigrationHost {
            run: RunHost::new(core, &context),
            rows: context.rows,
            tables: RefCell::default(),
        })
    }
}

impl<'p> Host<'p> for MigrationHost<'_> {
    fn api(
        &self,
        machine: &mut Machine<'p>,
        name: &Text,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        if let Some(name) = name
            .as_ascii()
            .and_then(|it| it.strip_prefix(OPERATION_PREFIX))
        {
            return Session::run(
                &self.tables,
                machine,
                self.rows,
                Access::Migrate,
                name,
                arguments,
            );
        }
        let first = arguments
            .first()
            .and_then(|it| Some(it.as_text()?.to_string_lossy()));
        match (name.as_ascii().unwrap_or_default(), first.as_deref()) {
            ("address", Some("self")) => {
                Ok(machine.value(self.run.resolve(Symbolic::Itself).unwrap_or_default()))
            }
            // A stub converts its `timeout`. Each of its calls checks the range.
            ("duration", _) => {
                let given = arguments.get(1).copied().unwrap_or(Value::Undefined);
                let text = given.as_text().and_then(|text| text.as_ascii());
                let parsed = text.and_then(|text| duration_ms_under(text, machine.semantics));
                let time_ms = parsed.map(|time_ms| time_ms as f64).or(given.as_number());
                time_ms
                    .map(Value::number)
                    .ok_or_else(|| Trap::fatal(codes::DELAY_TIME, "invalid duration"))
            }
            // `randomUUID` asks for the record of the running method, and there is none.
            ("earlierProgress", _) => Ok(Value::Undefined),
            ("worker", _) => self.run.api(machine, name, arguments),
            _ => Err(Trap::fatal(
                codes::STAGE,
                "a new field or variable, or `migrate`, cannot send, wait, schedule or create a state; do that in a \
                 method or after `upgrade()`, instead of",
            )),
        }
    }

    fn call(
        &self,
        machine: &mut Machine<'p>,
        function: HostRef,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        self.run.call(machine, function, arguments)
    }

    fn resolve(&self, symbolic: Symbolic) -> Option<Data> {
        self.run.resolve(symbolic)
    }

    fn now_ms(&self) -> Result<f64, Trap> {
        self.run.now_ms()
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        self.run.random_bits()
    }

    fn secure_bytes(&self, bytes: &mut [u8]) -> Result<(), Trap> {
        self.run.secure_bytes(bytes)
    }

    fn print(&self, _: String) {}
}
