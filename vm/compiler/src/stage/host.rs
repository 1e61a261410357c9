//! The VM host for the build stage: provides the script API and handles calls to it.
//!
//! Commands are recorded, not executed. Time and randomness are unavailable.

use vm::codes;
use vm::data::value::{HostRef, Value};
use vm::data::{Address, Data, Symbolic};
use vm::error::Trap;
use vm::machine::Machine;
use vm::machine::host::{Host, Misuse};
use vm::source::Span;
use vm::text::Text;

use super::commands;
use super::misuse;
use super::tables::{Action, AddressSpec, Kind, OperandSpec, RefSpec, WaitSpec, host};
use super::{Stage, current_span, timers};
use crate::syntax::TREE_NAMES;
use crate::trees::UnmatchedPolicy;

/// Describes a function of the scheduler in the terms of the API, which calls some of them internally.
fn public_name(name: &Text) -> String {
    match name.to_string().as_str() {
        "address" | "beginFrame" => "this function".to_owned(),
        name => format!("`{name}`"),
    }
}

fn literals<'p>(machine: &mut Machine<'p>, values: &[Value<'p>]) -> Result<Vec<Value<'p>>, Trap> {
    values.iter().map(|it| machine.to_literal(*it)).collect()
}

impl<'p> Stage<'_, 'p> {
    /// Returns the error for a value that only a running worker has. `source` is the call that produces it.
    fn missing_at_deploy(&self, value: &str, source: &str) -> Trap {
        let remedy = if !self.has_trees {
            "use it in a workflow or a method".to_owned()
        } else {
            format!("use it inside a worker, or in a tree with `withState(() => {source}, …)`")
        };
        Trap::fatal(
            codes::STAGE,
            format!("{value} is not available at deploy time; {remedy}"),
        )
    }

    /// Returns the error for a function that only a running workflow or actor can call.
    fn unavailable(&self, machine: &Machine<'p>, name: &Text) -> Trap {
        let function = public_name(name);
        let hint = "call it in a workflow or in a method of an actor";
        let (message, hint) = if self.sealed.get() {
            let hint = match misuse::tree_counterpart(&name.to_string()) {
                Some(command) => format!("{hint}; a command tree uses `{command}`"),
                None => hint.to_owned(),
            };
            (format!("{function} cannot be used in a command tree"), hint)
        } else {
            (
                format!("{function} cannot be used at the top level, which runs at deploy time"),
                format!("{hint}; for recurring work, use a schedule"),
            )
        };
        let error = vm::Diagnostic::error(codes::STAGE, timers::own_span(machine), message);
        Trap::rejected(error.with_hint(hint))
    }

    /// Records a failed API call and returns a placeholder, so that the following code is checked too. Fatal errors are
    /// propagated.
    fn placeholder(&self, name: &str, trap: Trap, span: Span) -> Result<Value<'p>, Trap> {
        if matches!(name, "act" | "reactive") {
            return Err(trap);
        }
        self.record_error(trap)?;
        let mut tables = self.tables.borrow_mut();
        Ok(match name {
            "readState" | "computeState" | "stateOf" | "effect" | "clock" => {
                tables.reference(RefSpec::Config)
            }
            "worker" | "sender" => tables.address(AddressSpec::Myself),
            // Substitute a wait, not a no-op, so that later uses of its message do not cause more errors.
            "waitFor" => {
                let predicate = OperandSpec::Constant(Data::Null);
                let wait = Action::WaitFor(WaitSpec {
                    predicate,
                    then: None,
                    timeout: None,
                    others: UnmatchedPolicy::Unspecified,
                    debounce: None,
                });
                tables.command(wait, span)
            }
            _ => tables.command(Action::Noop, span),
        })
    }
}

impl<'p> Host<'p> for Stage<'_, 'p> {
    fn ambient(&self, _: &mut Machine<'p>, name: &Text) -> Result<Value<'p>, Trap> {
        let index = TREE_NAMES.iter().position(|known| *name == **known);
        index
            .map(|index| host(Kind::Function, index))
            .ok_or_else(|| {
                Trap::fatal(
                    codes::UNKNOWN_NAME,
                    format!("`{name}` is not part of the script API"),
                )
            })
    }

    fn api(
        &self,
        machine: &mut Machine<'p>,
        name: &Text,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        match name.as_ascii().unwrap_or_default() {
            "setTimeout" | "setInterval" if machine.is_deploying_for_package() => {
                return timers::set(machine);
            }
            "clearTimeout" | "clearInterval" => return Ok(Value::Undefined),
            "defineWorker" => {
                let (span, values) = (current_span(machine), literals(machine, arguments)?);
                return commands::define_worker(self, machine, &values, span);
            }
            _ => {}
        }
        if !TREE_NAMES.iter().any(|known| *name == **known) {
            return Err(self.unavailable(machine, name));
        }
        let function = self.ambient(machine, name)?;
        machine.call(&function, arguments)
    }

    fn shorthand(&self, machine: &mut Machine<'p>, name: &Text) -> Result<Value<'p>, Trap> {
        let span = current_span(machine);
        Ok(self.tables.borrow_mut().reference(RefSpec::Closest {
            name: name.clone(),
            span,
        }))
    }

    fn call(
        &self,
        machine: &mut Machine<'p>,
        callee: HostRef,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        let span = current_span(machine);
        let arguments = &literals(machine, arguments)?[..];
        let index = callee.index() as usize;
        match Kind::of(callee) {
            Some(Kind::Function) => {
                let name = TREE_NAMES.get(index).copied();
                let result = commands::call(self, machine, name, arguments, span);
                result.or_else(|trap| self.placeholder(name.unwrap_or_default(), trap, span))
            }
            Some(Kind::Helper) => {
                let result = commands::call_helper(self, machine, callee.index(), arguments, span);
                result.or_else(|trap| self.placeholder("", trap, span))
            }
            Some(Kind::Jump) => commands::jump(self, machine, index, arguments, span),
            Some(Kind::Worker) => commands::reactive::apply(self, machine, callee, arguments, span),
            _ => Err(self.misuse(machine, callee, Misuse::Call)),
        }
    }

    fn call_address(
        &self,
        machine: &mut Machine<'p>,
        address: &Address,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        commands::reactive::apply_name(machine, address, arguments)
    }

    fn property(
        &self,
        machine: &mut Machine<'p>,
        object: HostRef,
        key: &Text,
    ) -> Result<Value<'p>, Trap> {
        if Kind::of(object) == Some(Kind::Loop)
            && let Some(jump) = commands::loop_property(self, object.index(), key)
        {
            return Ok(jump);
        }
        if Kind::of(object) == Some(Kind::Item)
            && let Some(done) = commands::item_property(self, object.index(), key)
        {
            return Ok(done);
        }
        Err(self.misuse(machine, object, Misuse::Property(key.clone())))
    }

    fn misuse(&self, machine: &mut Machine<'p>, value: HostRef, misuse: Misuse) -> Trap {
        Trap::rejected(misuse::misuse(self, value, &misuse, current_span(machine)))
    }

    fn keep(&self, value: HostRef) -> Option<Data> {
        let tables = self.tables.borrow();
        let index = value.index() as usize;
        match Kind::of(value)? {
            Kind::Worker => {
                let worker = tables.workers.get(index)?;
                // A workflow needs the address of an unexported worker to spawn it.
                (worker.exported || self.is_standard)
                    .then(|| Data::from(Address::bare(worker.name.clone())))
            }
            Kind::Address => match tables.addresses.get(index)? {
                AddressSpec::Myself => Some(Data::Symbolic(Symbolic::Itself)),
                AddressSpec::Outbox => Some(Data::Symbolic(Symbolic::Outbox)),
                AddressSpec::Child(handle) => Some(Data::Symbolic(Symbolic::Child(handle.0))),
                AddressSpec::Sender(message) => match tables.refs.get(message.index() as usize)? {
                    RefSpec::Message(handle) => Some(Data::Symbolic(Symbolic::Slot(handle.0))),
                    _ => None,
                },
                AddressSpec::Keyed { .. } => None,
            },
            _ => None,
        }
    }

    fn resolve(&self, _: Symbolic) -> Option<Data> {
        None
    }

    fn now_ms(&self) -> Result<f64, Trap> {
        Err(self.missing_at_deploy("the current time", "Date.now()"))
    }

    fn clock(&self, machine: &Machine<'p>, _: f64) -> f64 {
        self.randomness.time_ms(machine)
    }

    fn draw(&self, machine: &Machine<'p>, bytes: &mut [u8], is_secure: bool) {
        if !is_secure && let Ok(bytes) = <&mut [u8; 8]>::try_from(bytes) {
            *bytes = self.randomness.bits(machine).to_be_bytes();
        }
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        if self.randomness.is_trial {
            // `draw` supplies the value, because it can see the caller.
            return Ok(0);
        }
        self.randomness.is_requested.set(true);
        Err(self.missing_at_deploy("randomness", "Math.random()"))
    }

    fn print(&self, _: String) {}
}
