//! The gateway, through which client requests from HTTP and the bus enter the cluster.
//!
//! It gives each request an id and a timestamp, and proposes it to the leader of its shard. Retries until the deadline
//! reuse the request's sequence number, so nothing is applied twice.

mod admission;
mod arrivals;
mod bus;
mod callbacks;
mod deadlocks;
mod error;
mod fitness;
mod history;
mod idempotency;
mod lineage;
mod listen;
mod listing;
mod names;
mod normalization;
pub(crate) mod outcomes;
mod overview;
mod parse;
mod plans;
mod propagation;
pub mod queries;
mod reactive;
mod reads;
pub(crate) mod replaying;
mod replies;
mod reply_status;
mod requests;
mod restart;
mod resume;
mod route;
mod services;
mod upgrade;
mod values;
mod waits;
mod writes;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cluster::SystemState;
use cluster::command::{GatewayHeader, GatewaySequence, Idempotency};
use cluster_raft::Groups;
use transport::{
    Address, Bus, GatewayOrigin, HybridTime, MessageId, Namespace, NodeId, ShardId, SpanSink,
    Stamp, TraceContext,
};

pub use admission::GatewayLimits;
pub use bus::serve_bus;
pub(crate) use callbacks::property_at;
pub(crate) use deadlocks::watch_deadlocks;
pub use error::GatewayError;
pub(crate) use error::{CLOCK_BUSY, REPEATS_WRITES, RUN_GONE, SPLIT_IMPOSSIBLE};
pub(crate) use lineage::Activations;
pub use listen::Listener;
pub(crate) use listen::Wakeup;
pub(crate) use listing::check_error_code;
pub use listing::{InstanceList, ListOrder, address_cursor};
pub use outcomes::MessageInfo;
pub(crate) use plans::MigrationPath;
pub use queries::DecodedInstance;
pub use queries::expression::StateExpression;
pub use queries::migration_check::MigrationTarget;
pub use queries::migration_preview::{MigrationPreview, PreviewPage};
pub use queries::select::{Position, Row, Select, Selected, TableRange, with_members};
pub use queries::wire::Consistency;
pub(crate) use reactive::is_result;
pub use reads::serve_queries;
pub use replies::Replied;
pub use reply_status::ReplyStatus;
pub use requests::{Admitted, Delivery, KillCall, SendCall, StartCall, Wait, WebhookCall};
pub use resume::ResumePlans;
pub(crate) use resume::group::{GroupDecision, undecided_suspension};
pub(crate) use route::group_range;
pub(crate) use waits::WAIT_MAX;
pub(crate) use writes::{InstanceSelector, hide_stand_ins};

/// How long the gateway tries to reach a leader. Longer than an election and shorter than typical client timeouts.
pub const HANDOVER_DEADLINE: Duration = Duration::from_secs(10);

/// The key of the single instance of a daemon that has no `key` option.
const DEFAULT_KEY: &str = "default";

/// The gateway of a node.
pub struct Gateway {
    groups: Groups,
    bus: Arc<dyn Bus>,
    spans: Option<Arc<crate::telemetry::OtlpSink>>,
    limits: vm::Limits,
    pub(crate) budget_max: u32,
    message_bytes_max: usize,
    admission: admission::Admission,
    pub(crate) programs: Arc<crate::program_cache::ProgramCache>,
    compared_secrets: crate::outgoing::ComparedSecrets,
    plans: plans::PlanCache,
    expressions: queries::expression::ExpressionCache,
    sequence: AtomicU64,
    clock: AtomicU64,
}

impl Gateway {
    /// Creates a gateway. `of_turns` are the limits under which this node runs scripts.
    #[must_use]
    pub(crate) fn new(
        groups: Groups,
        bus: Arc<dyn Bus>,
        spans: Option<Arc<crate::telemetry::OtlpSink>>,
        limits: GatewayLimits,
        of_turns: vm::Limits,
        programs: Arc<crate::program_cache::ProgramCache>,
        egress: Arc<crate::outgoing::EgressPolicy>,
    ) -> Gateway {
        Gateway {
            sequence: AtomicU64::new(groups.first_sequence()),
            compared_secrets: crate::outgoing::ComparedSecrets::new(egress, groups.system()),
            groups,
            bus,
            spans,
            limits: of_turns,
            budget_max: limits.budget_max,
            message_bytes_max: limits.message_bytes_max,
            admission: admission::Admission::new(limits),
            plans: plans::PlanCache::default(),
            programs,
            expressions: queries::expression::ExpressionCache::default(),
            clock: AtomicU64::new(0),
        }
    }

    /// Returns the ids of all shards.
    #[must_use]
    pub fn shards(&self) -> Vec<ShardId> {
        (0..self.system().shard_count).map(ShardId).collect()
    }

    /// Returns the node's raft groups.
    #[must_use]
    pub fn groups(&self) -> &Groups {
        &self.groups
    }

    /// Returns the numbers of in-flight and queued client requests.
    #[must_use]
    pub fn requests(&self) -> (u64, u64) {
        self.admission.counts()
    }

    /// Returns the bus.
    #[must_use]
    pub fn bus(&self) -> &dyn Bus {
        &*self.bus
    }

    /// Returns this node's copy of the system state: members, shard map, programs and names.
    #[must_use]
    pub fn system(&self) -> Arc<SystemState> {
        self.groups.system_state()
    }

    /// Returns the VM limits, which also bound message bodies.
    #[must_use]
    pub fn limits(&self) -> &vm::Limits {
        &self.limits
    }

    /// Returns this node's time in Unix milliseconds, which a test clock may have advanced.
    pub(crate) fn now_ms(&self) -> u64 {
        self.groups.wall_ms()
    }

    /// Returns the shard of an address.
    ///
    /// # Errors
    /// If the cluster has not formed yet.
    pub fn shard_of(&self, address: &Address) -> Result<ShardId, GatewayError> {
        let shard_count = self.system().shard_count;
        if shard_count == 0 {
            return Err(GatewayError::NotReady);
        }
        Ok(cluster::shard_of(address, shard_count))
    }

    /// Builds an address from the parts of a request.
    ///
    /// # Errors
    /// If the namespace, name or key is invalid.
    pub fn address(
        &self,
        namespace: &str,
        name: &str,
        key: Option<&str>,
    ) -> Result<Address, GatewayError> {
        let namespace = Namespace::new(namespace)?;
        let resolved = self.resolve_name(&namespace, name);
        let name = resolved.as_deref().unwrap_or(name);
        self.client_address(Address::new(namespace, name, key)?)
    }

    /// Assigns a request its sequence number, id, time and trace context.
    pub(crate) fn header(
        &self,
        trace: Option<&TraceContext>,
        idempotency: Option<Idempotency>,
    ) -> Result<GatewayHeader, GatewayError> {
        let cluster = self.groups.cluster().ok_or(GatewayError::NotReady)?;
        let origin = GatewaySequence {
            node: NodeId(self.groups.local()),
            incarnation: self.groups.incarnation(),
            sequence: self.sequence.fetch_add(1, Ordering::Relaxed),
        };
        let id = MessageId::root(&GatewayOrigin {
            cluster,
            node: origin.node,
            node_incarnation: origin.incarnation,
            sequence: origin.sequence,
        });
        let mut stamp = Stamp::root(id, self.tick(), trace);
        let is_sampled =
            (self.spans.as_ref()).map_or(stamp.trace.is_sampled(), |sink| sink.samples(&stamp));
        stamp.trace.set_sampled(is_sampled);
        Ok(GatewayHeader {
            origin,
            stamp,
            idempotency,
        })
    }

    fn tick(&self) -> HybridTime {
        let wall_ms = self.groups.wall_ms();
        let ticked = self
            .clock
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |packed| {
                Some(HybridTime::from_packed(packed).tick(wall_ms).packed())
            });
        let before = ticked.unwrap_or_else(|packed| packed);
        HybridTime::from_packed(before).tick(wall_ms)
    }
}

/// Returns the local wall-clock time in Unix nanoseconds, for spans.
pub(crate) fn unix_nanos() -> u64 {
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    u64::try_from(since.as_nanos()).unwrap_or(u64::MAX)
}
