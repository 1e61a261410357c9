//! Who may do what, over HTTP and on the bus, and where secrets stand.

mod access;
mod closed_bus;
mod owners;
mod secrets;
