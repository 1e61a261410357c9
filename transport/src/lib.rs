//! Message types shared by all nodes (ids, causal stamps, envelopes, codec and subjects), and the `Bus` trait that the
//! transports implement.
//!
//! This crate is pure: it uses no clock, randomness, threads or files. Every decoder is bounded and never panics.
//! Reliable delivery between shards is implemented in the `cluster` crate.

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod address;
pub mod bus;
pub mod clock;
pub mod codec;
pub mod conformance;
pub mod envelope;
pub mod headers;
pub mod ids;
pub mod limits;
mod message;
pub mod origin;
pub mod span;
pub mod stamp;
pub mod subject;
pub mod subjects;
pub mod subscription;
pub mod token;
pub mod trace;

pub use address::{Address, AddressError, Namespace};
pub use bus::{Bus, BusError, BusFuture, BusMessage, BusState, Listeners, SubscribeOptions};
pub use clock::HybridTime;
pub use codec::{DecodeError, EncodeError};
pub use envelope::Envelope;
pub use headers::{HeaderError, Headers};
pub use ids::{ClusterId, IdError, Incarnation, MessageId, NodeId, RunId, ShardId, hex};
pub use origin::{GatewayOrigin, Origin, RunOrigin};
pub use span::{Attribute, NoSpans, Span, SpanSink};
pub use stamp::Stamp;
pub use subject::{Pattern, Subject, SubjectError};
pub use subjects::{ClusterName, Family, RaftChannel, Route, Subjects};
pub use subscription::{DropCounter, Subscription};
pub use trace::{HopKind, TraceContext, TraceError, TraceState};
