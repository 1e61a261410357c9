//! A deterministic, metered JavaScript engine: values, bytecode, the interpreter and the built-ins.
//!
//! It knows nothing about workers. The caller implements [`machine::host::Host`], which supplies time, randomness and
//! the script API. No script can hang the engine, exhaust its memory, overflow its stack or make it panic.
//!
//! A program uses one of two object models. Standard JavaScript keeps its objects in an [`image`], which outlives
//! turns, and has the built-ins of [`builtins::standard`]. The older model keeps them in a [`heap`] for one turn, and
//! has the built-ins of [`restricted`].

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod builtins;
pub mod bytecode;
pub mod codes;
pub mod data;
pub mod error;
pub mod heap;
pub mod image;
pub mod limits;
mod link;
pub mod machine;
pub mod observation;
pub mod regex;
pub mod restricted;
pub mod segments;
pub mod semantics;
pub mod source;
pub mod stored;
pub mod text;
pub mod time_zones;
