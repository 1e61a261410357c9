//! The gateway, through which client requests from HTTP and the bus enter the cluster.
//!
//! It stamps a request, finds its shard and proposes it to the leader. Retries until the deadline reuse the request's
//! sequence number, so nothing is applied twice.

mod about;
mod arrivals;
mod awaited;
mod backup;
mod bus;
mod calls;
mod census;
mod dead_letters;
mod deploy;
mod error;
mod forks;
mod inside;
mod isolation;
mod judge;
mod lens;
mod listen;
mod members;
mod moments;
mod past;
mod places;
mod posted;
mod programs;
pub mod questions;
mod reactive;
mod reading;
mod reads;
mod recordings;
mod recovery;
mod repeats;
mod replaying;
mod replies;
mod restart;
mod route;
mod schedules;
mod select;
mod served;
mod services;
mod spelling;
mod stories;
mod together;
mod upgrade;
mod waits;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cluster::SystemState;
use cluster::command::{DoorHeader, DoorSequence, Idempotency};
use cluster_raft::Groups;
use tokio::sync::Semaphore;
use transport::{
    Address, Bus, DoorOrigin, HybridTime, MessageId, Namespace, NodeId, ShardId, SpanSink, Stamp,
    TraceContext,
};

use crate::subscriptions::Subscriptions;

pub use about::About;
pub use awaited::Awaited;
pub use bus::serve_bus;
pub use calls::{Admitted, Delivery, KillCall, SendCall, StartCall, Wait};
pub use census::Filter;
pub use dead_letters::{LetterName, Settling};
pub use deploy::{Deploy, Deployed, Migration, Older, Replaced, Scripts, Wishes, program_with};
pub use error::DoorError;
pub use forks::Otherwise;
pub use inside::{Find, Found};
pub use isolation::{WorkerAction, balance_quotas};
pub use judge::{Judged, Moves, MovesPage};
pub use lens::Lens;
pub(crate) use listen::Heard;
pub use listen::Listener;
pub use moments::Moment;
pub use past::{Past, PastStep, Stretch, Verified};
pub use places::DoorLimits;
pub use questions::Shown;
pub use questions::asking::Consistency;
pub use reads::answer_queries;
pub use recordings::Wanted;
pub use recovery::Recovery;
pub use replies::Replied;
pub use schedules::{Scheduled, ScheduledRuns};
pub use select::{Row, Select, Selected};
pub use stories::{Known, Story};
pub use together::{Group, Stood};

/// How long the gateway tries to reach a leader. Longer than an election and shorter than typical client timeouts.
pub const HANDOVER_DEADLINE: Duration = Duration::from_secs(10);

/// The key of the one instance of a worker without `key`.
const DEFAULT_KEY: &str = "default";

/// The gateway of a node.
pub struct Door {
    groups: Groups,
    bus: Arc<dyn Bus>,
    spans: Arc<dyn SpanSink>,
    limits: vm::Limits,
    message_bytes_max: usize,
    places: places::Places,
    /// Allows one replay at a time, so that replays do not starve live turns.
    pasts: Semaphore,
    programs: programs::Programs<vm::Program>,
    lenses: lens::Lenses,
    sequence: AtomicU64,
    clock: AtomicU64,
    heard_refused: AtomicU64,
    subscriptions: Subscriptions,
}

impl Door {
    /// Creates a gateway. `of_turns` are the VM limits of the node's turns.
    #[must_use]
    pub fn new(
        groups: Groups,
        bus: Arc<dyn Bus>,
        spans: Arc<dyn SpanSink>,
        limits: DoorLimits,
        of_turns: vm::Limits,
    ) -> Door {
        Door {
            groups,
            bus,
            spans,
            limits: of_turns,
            message_bytes_max: limits.message_bytes_max,
            places: places::Places::new(limits),
            pasts: Semaphore::new(1),
            programs: programs::Programs::default(),
            lenses: lens::Lenses::default(),
            sequence: AtomicU64::new(1),
            clock: AtomicU64::new(0),
            heard_refused: AtomicU64::new(0),
            subscriptions: Subscriptions::default(),
        }
    }

    /// Counts a subscription message that was dropped because no worker can accept it.
    pub(crate) fn count_heard_refused(&self) {
        self.heard_refused.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of rejected subscription messages.
    #[must_use]
    pub fn heard_refused(&self) -> u64 {
        self.heard_refused.load(Ordering::Relaxed)
    }

    /// Returns the status of the worker subscriptions on this node.
    #[must_use]
    pub fn subscriptions(&self) -> &Subscriptions {
        &self.subscriptions
    }

    /// Returns the node's raft groups.
    #[must_use]
    pub fn groups(&self) -> &Groups {
        &self.groups
    }

    /// Returns the numbers of in-flight and queued client requests.
    #[must_use]
    pub fn requests(&self) -> (u64, u64) {
        self.places.counts()
    }

    /// Returns the bus.
    #[must_use]
    pub fn bus(&self) -> &dyn Bus {
        &*self.bus
    }

    /// Returns this node's copy of the system state: members, shard map, programs and names.
    #[must_use]
    pub fn system(&self) -> Arc<SystemState> {
        Arc::clone(&self.groups.system().borrow())
    }

    /// Returns the VM limits, which also bound message bodies.
    #[must_use]
    pub fn limits(&self) -> &vm::Limits {
        &self.limits
    }

    /// Returns the shard of an address.
    ///
    /// # Errors
    /// If the cluster has not formed yet.
    pub fn shard_of(&self, address: &Address) -> Result<ShardId, DoorError> {
        let shard_count = self.system().shard_count;
        if shard_count == 0 {
            return Err(DoorError::NotReady);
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
    ) -> Result<Address, DoorError> {
        let namespace = Namespace::new(namespace)?;
        let meant = self.name_meant(&namespace, name);
        let name = meant.as_deref().unwrap_or(name);
        Ok(match key {
            Some(key) => Address::instance(namespace, name, key)?,
            None => Address::bare(namespace, name)?,
        })
    }

    /// Assigns a request its sequence number, id, time and trace context.
    fn header(
        &self,
        trace: Option<&TraceContext>,
        idempotency: Option<Idempotency>,
    ) -> Result<DoorHeader, DoorError> {
        let cluster = self.groups.cluster().ok_or(DoorError::NotReady)?;
        let origin = DoorSequence {
            node: NodeId(self.groups.local()),
            incarnation: self.groups.incarnation(),
            sequence: self.sequence.fetch_add(1, Ordering::Relaxed),
        };
        let id = MessageId::root(&DoorOrigin {
            cluster,
            node: origin.node,
            node_incarnation: origin.incarnation,
            sequence: origin.sequence,
        });
        let mut stamp = Stamp::root(id, self.tick(), trace);
        let is_sampled = self.spans.samples(&stamp);
        stamp.trace.set_sampled(is_sampled);
        Ok(DoorHeader {
            origin,
            stamp,
            idempotency,
        })
    }

    fn tick(&self) -> HybridTime {
        let wall_ms = self.groups.wall_ms();
        let ticked = self
            .clock
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |packed| {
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
