//! The built-in services `Http`, `Bus` and `Log`, through which workers perform all I/O.
//!
//! Requests to them are queued in the sender's own shard and performed by its leader. A worker deployed under one of
//! these names replaces the service in its namespace.

/// A built-in service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BuiltIn {
    /// Makes an HTTP request and returns the response or error as a message.
    Http,
    /// Publishes on the bus.
    Bus,
    /// Writes a record to the node's log.
    Log,
}

impl BuiltIn {
    /// All built-in services.
    pub const ALL: [BuiltIn; 3] = [BuiltIn::Http, BuiltIn::Bus, BuiltIn::Log];

    /// Returns the name by which scripts address the service.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            BuiltIn::Http => "Http",
            BuiltIn::Bus => "Bus",
            BuiltIn::Log => "Log",
        }
    }

    /// Returns the built-in service with this name.
    #[must_use]
    pub fn of(name: &str) -> Option<BuiltIn> {
        BuiltIn::ALL.into_iter().find(|one| one.name() == name)
    }
}
