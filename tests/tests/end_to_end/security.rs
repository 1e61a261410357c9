//! Tests permissions over HTTP and on the bus, and the handling of secrets.

mod access;
mod closed_bus;
mod owners;
mod secrets;
mod strangers;
