//! Builds reactive functions and the sources that a worker can wait for.

use super::expression::{Expr, Node, global};
use super::names::is_worker_name;
use super::operand::{Kind, Operand};

/// A function that is recomputed whenever a value that it read (a source, such as a worker's state) changes.
#[derive(Clone, Debug, PartialEq)]
pub struct Reactive {
    pub(super) name: String,
    pub(super) parameters: Vec<u32>,
    pub(super) body: Expr,
}

/// Lets a reactive function read worker states, other reactive functions, service responses and the clock.
#[derive(Debug)]
pub struct Reader(());

/// A changing value that a worker can wait for with [`Worker::wait_for_value`](super::Worker::wait_for_value).
#[derive(Clone, Debug, PartialEq)]
pub struct Source(pub(super) Operand);

/// Defines the reactive function `name`. `body` computes the result from its arguments and sources.
pub fn reactive<const N: usize, T: Into<Expr>>(
    name: &str,
    body: impl FnOnce(&Reader, [Expr; N]) -> T,
) -> Reactive {
    let mut number = 0;
    let parameters = [(); N].map(|()| {
        number += 1;
        number
    });
    let arguments = parameters.map(|number| Expr::of(Node::Variable(number)));
    Reactive {
        name: name.to_owned(),
        parameters: parameters.to_vec(),
        body: body(&Reader(()), arguments).into(),
    }
}

/// Refers to the result of a reactive function in any module: `Exposure("ann")`.
pub fn value_of<const N: usize>(name: &str, arguments: [Operand; N]) -> Source {
    Source(Operand(Kind::Value(name.to_owned(), arguments.into())))
}

/// Refers to a named state of a worker: `stateOf(worker("Account", id), "balance")`. A missing state is `undefined`.
pub fn state_of(of: impl Into<Operand>, name: &str) -> Source {
    Source(Operand(Kind::StateOf(Box::new(of.into()), name.to_owned())))
}

impl Reader {
    /// Reads a named state of the instance `key`, or `undefined` if there is none.
    pub fn state_of(&self, worker: &str, key: impl Into<Expr>, name: &str) -> Expr {
        let address = call(global("worker"), vec![worker.into(), key.into()]);
        get("stateOf", vec![address, name.into()])
    }

    /// Reads a named state of an unkeyed worker, or `undefined` if there is none.
    pub fn state_of_one(&self, worker: &str, name: &str) -> Expr {
        get("stateOf", vec![named(worker), name.into()])
    }

    /// Reads the result of another reactive function in any module.
    pub fn value_of<const N: usize>(&self, name: &str, arguments: [Expr; N]) -> Expr {
        call(global("get"), vec![call(named(name), arguments.into())])
    }

    /// Reads the response of a service. Each distinct request is sent once.
    pub fn effect(&self, service: &str, request: impl Into<Expr>) -> Expr {
        get("effect", vec![named(service), request.into()])
    }

    /// Reads the current time, which is updated once every `milliseconds` (at least 100).
    pub fn clock(&self, milliseconds: u32) -> Expr {
        get("clock", vec![milliseconds.into()])
    }
}

/// Builds the expression `get(source(…arguments))`, with which a reactive function reads a value.
fn get(source: &str, arguments: Vec<Expr>) -> Expr {
    call(global("get"), vec![call(global(source), arguments)])
}

fn call(function: Expr, arguments: Vec<Expr>) -> Expr {
    Expr::of(Node::Call(function, arguments))
}

/// Returns the address of a worker, service or reactive function.
fn named(name: &str) -> Expr {
    if is_worker_name(name) {
        global(name)
    } else {
        call(global("worker"), vec![name.into()])
    }
}
