//! A Rust API for defining workers without writing JavaScript.
//!
//! A builder module is printed as a script and compiled like any other, so it has the same semantics.
//! [`Module::script`] returns that script; line numbers in errors refer to it.
//!
//! A counter:
//!
//! ```
//! use compiler::builder::{Object, act};
//!
//! let counter = act("Counter", |w| {
//!     w.with_state(0, |total| {
//!         w.while_loop(|_| {
//!             w.wait_for(|m| m.field("type").equals("add"), |add| {
//!                 w.sequence([
//!                     w.modify_state_given(total, [add], |n, [m]| n + m.field("amount")),
//!                     w.send(w.outbox(), w.read(total, |n| Object::new().set("total", n))),
//!                 ])
//!             })
//!         })
//!     })
//! })
//! .daemon();
//!
//! let program = counter.compile()?;
//! assert!(program.worker("Counter").is_some_and(|worker| worker.options.daemon));
//! # Ok::<(), compiler::builder::BuilderError>(())
//! ```
//!
//! An account, keyed by name, that rejects overdrafts:
//!
//! ```
//! # use serde_json::json;
//! # use compiler::builder::{Object, act};
//! let account = act("Account", |w| {
//!     w.with_state(0, |balance| {
//!         w.while_loop(|_| {
//!             w.wait_for(|m| m.field("amount").greater_than(0), |order| {
//!                 w.when_state(
//!                     w.compute([balance, order], |[b, m]| b.at_least(m.field("amount")).or(m.field("paid_in"))),
//!                     w.sequence([
//!                         w.modify_state_given(balance, [order], |b, [m]| {
//!                             &b + m.field("paid_in").choose(m.field("amount"), -m.field("amount"))
//!                         }),
//!                         w.send(w.sender(order), json!({ "ok": true })),
//!                     ]),
//!                     w.send(w.sender(order), w.read(order, |m| Object::new().set("refused", m.field("amount")))),
//!                 )
//!             })
//!         })
//!     })
//! })
//! .daemon()
//! .key(|m| m.field("name"));
//!
//! let program = account.compile()?;
//! assert!(program.worker("Account").is_some_and(|worker| worker.options.keyed()));
//! # Ok::<(), compiler::builder::BuilderError>(())
//! ```
//!
//! A transfer with a timeout:
//!
//! ```
//! # use compiler::builder::{Object, act, service};
//! let transfer = act("Transfer", |w| {
//!     w.wait_for(|m| m.field("type").equals("transfer"), |order| {
//!         w.call(
//!             service("Ledger"),
//!             w.read(order, |m| Object::new().spread(m).set("type", "book")),
//!             |answer| w.complete(w.read(answer, |a| a.field("entry"))),
//!         )
//!         .timeout(30_000)
//!         .otherwise(w.fail("the ledger is silent"))
//!     })
//! });
//!
//! let program = transfer.compile()?;
//! assert!(program.names_used().any(|name| name == "Ledger"));
//! # Ok::<(), compiler::builder::BuilderError>(())
//! ```

//! Reactive functions, and a worker that waits for the result of one:
//!
//! ```
//! # use serde_json::json;
//! # use compiler::builder::{Module, Object, act, reactive, value_of};
//! let worth = reactive("Worth", |r, [id]| {
//!     let balance = r.state_of("Account", id, "balance").or_else(0);
//!     balance * r.effect("Rates", Object::new().set("to", "EUR")).field("rate")
//! });
//! let exposure = reactive("Exposure", |r, [name]| {
//!     r.state_of("Customer", name, "accounts").or_else(json!([])).each("map", |id| r.value_of("Worth", [id]))
//! });
//! let alarm = act("Alarm", |w| {
//!     w.wait_for_value(value_of("Exposure", [w.config()]), |all| all.item(1).greater_than(0), |all| w.complete(all))
//!     .timeout(60_000)
//! });
//! let module = Module::new().reactive(worth).reactive(exposure).worker(alarm);
//!
//! let program = module.compile()?;
//! assert_eq!(program.workers().filter(|worker| worker.options.reactive).count(), 2);
//! # Ok::<(), compiler::builder::BuilderError>(())
//! ```

mod command;
mod expression;
mod module;
mod names;
mod operand;
mod print;
mod reactive;
#[cfg(test)]
mod tests;
mod worker;

pub use command::Command;
pub use expression::{Expr, Object, apply, global, list};
pub use module::{BuilderError, Module};
pub use operand::{Handle, Loop, Operand, Sequence, instance, service};
pub use reactive::{Reactive, Reader, Source, reactive, state_of, value_of};
pub use worker::{Act, Worker, act};
