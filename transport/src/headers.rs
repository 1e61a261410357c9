//! Headers of bus messages, and the encoding of a [`Stamp`] (id, cause, time, trace) as headers for external programs.
//!
//! Headers are size-limited and cannot contain characters that would break the NATS protocol. Encoding and decoding a
//! stamp preserves everything but its span id; see [`Headers::of_stamp`].

use std::borrow::Cow;

use crate::clock::{HybridTime, TimeError};
use crate::ids::{IdError, MessageId};
use crate::limits::{HEADER_NAME_BYTES_MAX, HEADER_VALUE_BYTES_MAX, HEADERS_MAX};
use crate::stamp::Stamp;
use crate::trace::{HopKind, TraceContext, TraceError};

/// The message's own id.
pub const MESSAGE_ID: &str = "Troupe-Message-Id";
/// The id of the message that caused this one; absent if there is none.
pub const CAUSATION_ID: &str = "Troupe-Causation-Id";
/// The id of the first message in the chain of causes that led to this one.
pub const CORRELATION_ID: &str = "Troupe-Correlation-Id";
/// The message's send time on the hybrid logical clock, as `MILLISECONDS.COUNTER`.
pub const TIMESTAMP: &str = "Troupe-Timestamp";
/// W3C trace context.
pub const TRACEPARENT: &str = "traceparent";
/// W3C trace state.
pub const TRACESTATE: &str = "tracestate";

/// Marks the bus's notice that a request's subject has no subscriber. Only a bus sets it.
pub const NO_RESPONDERS: &str = "Troupe-Nobody-Listens";

/// Marks a response with which a node returns a service request unprocessed, so that the leader publishes it again.
pub const RETURNED: &str = "Troupe-Returned";
/// Announces to a shard's leader that a node is about to unsubscribe from the service subject in this header.
pub const LEAVING: &str = "Troupe-Leaving";
/// Announces to a shard's leader that a node receives the service subject in this header for a host.
pub const HOSTING: &str = "Troupe-Hosting";
/// The idempotency key of a service request, which is the same for all attempts. It has the same name as in HTTP.
pub const IDEMPOTENCY_KEY: &str = "Idempotency-Key";
/// The attempt number of a service request, starting at 1.
pub const ATTEMPT: &str = "Troupe-Attempt";
/// The deadline of a service request, in Unix milliseconds.
pub const DEADLINE: &str = "Troupe-Deadline";

/// Invalid headers.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HeaderError {
    /// The message has too many headers.
    #[error("a message has at most {HEADERS_MAX} headers")]
    TooMany,
    /// A name is empty, too long, or contains a colon or anything but visible ASCII.
    #[error("{name:?} is not a valid header name")]
    Name {
        /// The name, as given.
        name: String,
    },
    /// A value is too long, is not printable ASCII, or starts or ends with a space.
    #[error("the value of {name} is not printable ASCII of at most {HEADER_VALUE_BYTES_MAX} bytes")]
    Value {
        /// The header's name.
        name: String,
    },
    /// A header that [`Headers::stamp`] requires is missing.
    #[error("missing header {name}")]
    Missing {
        /// The header's name.
        name: &'static str,
    },
    /// A header does not contain a valid id.
    #[error("{name}: {source}")]
    Id {
        /// The header's name.
        name: &'static str,
        /// The parse error.
        source: IdError,
    },
    /// The timestamp is invalid.
    #[error("{TIMESTAMP}: {0}")]
    Time(#[from] TimeError),
    /// The trace context is invalid.
    #[error("{TRACEPARENT}: {0}")]
    Trace(#[from] TraceError),
}

/// The headers of one message. Names are case-insensitive, and a bus may reorder them.
#[derive(Debug, Clone, Default)]
pub struct Headers {
    entries: Vec<(Cow<'static, str>, String)>,
}

impl Headers {
    /// Creates empty headers without allocating.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            entries: Vec::new(),
        }
    }

    /// Sets a header, replacing any with the same name.
    pub fn set(
        &mut self,
        name: impl Into<Cow<'static, str>>,
        value: impl Into<String>,
    ) -> Result<(), HeaderError> {
        let (name, value) = (name.into(), value.into());
        if !is_name(&name) {
            return Err(HeaderError::Name {
                name: name.into_owned(),
            });
        }
        let printable = value.bytes().all(|byte| (0x20..0x7f).contains(&byte));
        // NATS strips surrounding spaces, so reject them on every bus.
        if !printable || value.len() > HEADER_VALUE_BYTES_MAX || value.trim() != value {
            return Err(HeaderError::Value {
                name: name.into_owned(),
            });
        }
        if let Some(entry) = self.entries.iter_mut().find(|entry| same(&entry.0, &name)) {
            entry.1 = value;
        } else if self.entries.len() == HEADERS_MAX {
            return Err(HeaderError::TooMany);
        } else {
            self.entries.push((name, value));
        }
        Ok(())
    }

    /// Returns the value of a header.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.entries
            .iter()
            .find(|entry| same(&entry.0, name))
            .map(|entry| entry.1.as_str())
    }

    /// Iterates over names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.entries
            .iter()
            .map(|(name, value)| (name.as_ref(), value.as_str()))
    }

    /// Returns the number of headers.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns whether there are no headers.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the size of the headers on NATS, which counts towards the payload limit: a version line, one line per
    /// header and an empty line. Returns 0 if there are no headers.
    #[must_use]
    pub fn wire_bytes(&self) -> usize {
        if self.entries.is_empty() {
            return 0;
        }
        let lines: usize = self
            .entries
            .iter()
            .map(|(name, value)| name.len() + value.len() + ": \r\n".len())
            .sum();
        "NATS/1.0\r\n\r\n".len() + lines
    }

    /// Encodes a stamp as headers for external programs. `traceparent` refers to the message's `turn` span, the only
    /// span that is certain to exist, so that the external program's spans have a parent.
    #[must_use]
    pub fn of_stamp(stamp: &Stamp) -> Self {
        let trace = stamp.trace.child(stamp.id, HopKind::Turn);
        let mut entries = Vec::with_capacity(6);
        let mut add = |name, value| entries.push((Cow::Borrowed(name), value));
        add(MESSAGE_ID, stamp.id.to_string());
        if let Some(cause) = stamp.cause {
            add(CAUSATION_ID, cause.to_string());
        }
        add(CORRELATION_ID, stamp.root.to_string());
        add(TIMESTAMP, stamp.time.to_string());
        add(TRACEPARENT, trace.to_string());
        if let Some(state) = &trace.state {
            add(TRACESTATE, state.as_str().to_owned());
        }
        Self { entries }
    }

    /// Decodes the stamp that `of_stamp` wrote, with the trace context from `traceparent`.
    pub fn stamp(&self) -> Result<Stamp, HeaderError> {
        Ok(Stamp {
            id: self
                .id(MESSAGE_ID)?
                .ok_or(HeaderError::Missing { name: MESSAGE_ID })?,
            cause: self.id(CAUSATION_ID)?,
            root: self.id(CORRELATION_ID)?.ok_or(HeaderError::Missing {
                name: CORRELATION_ID,
            })?,
            time: self
                .time()?
                .ok_or(HeaderError::Missing { name: TIMESTAMP })?,
            trace: self
                .trace()?
                .ok_or(HeaderError::Missing { name: TRACEPARENT })?,
        })
    }

    /// Returns the sender's trace context, if any.
    pub fn trace(&self) -> Result<Option<TraceContext>, HeaderError> {
        let Some(parent) = self.get(TRACEPARENT) else {
            return Ok(None);
        };
        Ok(Some(TraceContext::parse(parent, self.get(TRACESTATE))?))
    }

    fn id(&self, name: &'static str) -> Result<Option<MessageId>, HeaderError> {
        let parse = |text: &str| {
            text.parse()
                .map_err(|source| HeaderError::Id { name, source })
        };
        self.get(name).map(parse).transpose()
    }

    fn time(&self) -> Result<Option<HybridTime>, HeaderError> {
        Ok(self.get(TIMESTAMP).map(str::parse).transpose()?)
    }
}

/// Headers are equal if they have the same names and values, in any order.
impl PartialEq for Headers {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len()
            && self
                .iter()
                .all(|(name, value)| other.get(name) == Some(value))
    }
}

impl Eq for Headers {}

fn same(left: &str, right: &str) -> bool {
    left.eq_ignore_ascii_case(right)
}

/// Accepts visible ASCII without a colon, which would end the name.
fn is_name(name: &str) -> bool {
    let visible = |byte: u8| (0x21..0x7f).contains(&byte) && byte != b':';
    !name.is_empty() && name.len() <= HEADER_NAME_BYTES_MAX && name.bytes().all(visible)
}

#[cfg(test)]
mod tests;
