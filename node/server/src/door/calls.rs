//! What can be asked of the door that changes something: send, start, kill. Each becomes one command of
//! one shard. Comes after the HTTP handlers and the bus; before `route`.

mod left;

use cluster::codes;
use cluster::command::{
    Command, DeadLetterRequest, KillRequest, PauseRequest, SendRequest, StartRequest,
};
use cluster::message::Body;
use cluster::outcome::{Outcome, Receipt};
use cluster_raft::driver::waiters::Topic;
use transport::{
    Address, Attribute, HopKind, MessageId, ShardId, Span, SpanSink, Stamp, TraceContext,
};

use super::repeats::{Order, idempotency, is_reused};
use super::{Door, DoorError, Listener, unix_nanos};

/// When a request is answered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wait {
    /// It is committed.
    #[default]
    Commit,
    /// Its turn is done.
    Turn,
    /// Its run has ended.
    Outcome,
    /// Its worker has replied to it.
    Reply,
}

/// What every call brings with it.
#[derive(Clone, Debug, Default)]
pub struct Delivery {
    /// The client's trace.
    pub trace: Option<TraceContext>,
    /// The client's idempotency key.
    pub idempotency_key: Option<String>,
    /// When to answer.
    pub wait: Wait,
}

/// A message.
#[derive(Clone, Debug)]
pub struct SendCall {
    /// An instance or a bare name.
    pub to: Address,
    /// What is said.
    pub body: vm::Data,
    /// Whether a worker heard it on the bus: then nobody is told where it cannot be taken, and it is kept.
    pub heard: bool,
    /// How the request is delivered and waited for.
    pub delivery: Delivery,
    /// Whether it is refused where no run takes it.
    pub existing: bool,
}

/// A run to be started.
#[derive(Clone, Debug)]
pub struct StartCall {
    /// An instance, or a bare name for a fresh key.
    pub to: Address,
    /// Its configuration.
    pub config: Option<vm::Data>,
    /// Its first message.
    pub message: Option<vm::Data>,
    /// How the request is delivered and waited for.
    pub delivery: Delivery,
}

/// An instance to be ended.
#[derive(Clone, Debug)]
pub struct KillCall {
    /// The instance that is meant.
    pub target: Address,
    /// Whether open sagas undo their steps first.
    pub undo: bool,
    /// How the request is delivered and waited for.
    pub delivery: Delivery,
}

/// A request that is on a quorum's disks.
#[derive(Debug)]
pub struct Admitted {
    /// Whom it was for: an instance or a bare name.
    pub to: Address,
    /// Its stamp.
    pub stamp: Stamp,
    /// What the shard said.
    pub receipt: Receipt,
    /// The message that a run was started with.
    pub first: Option<MessageId>,
    /// Whether it is only for a run that is there.
    pub existing: bool,
    /// Hears the shard from before the request, where more than the commit is waited for.
    pub listener: Option<Listener>,
}

impl Admitted {
    /// Whether an earlier request with the client's idempotency key was accepted instead. What the door itself
    /// had to hand over twice is no repeat.
    #[must_use]
    pub fn is_repeat(&self) -> bool {
        self.receipt.message != self.stamp.id
    }
}

impl Door {
    /// Sends a message; returns once it is committed.
    ///
    /// # Errors
    /// The shard refuses it, or no leader takes it in time.
    pub async fn send(&self, call: &SendCall) -> Result<Admitted, DoorError> {
        if call.existing && !self.supports(vm::semantics::has_conditional_commands) {
            return Err(self.not_one_release());
        }
        self.require_receiver(&call.to).await?;
        let order = self.order();
        let mut sent = self.send_once(call, order).await;
        if self.arrived_since(&sent, &call.to).await {
            sent = self.send_once(call, order).await;
        }
        match is_reused(&sent) {
            true => self.send_once(call, order.other()).await,
            false => sent,
        }
    }

    /// A value as it is logged. What the shard would refuse is refused here, before anything is logged.
    fn body(&self, value: vm::Data) -> Result<Body, DoorError> {
        let of_shards = usize::try_from(self.limits().message_bytes).unwrap_or(usize::MAX);
        let max = of_shards.min(self.message_bytes_max);
        let mut body = Body::from_data(value.clone());
        if body.bytes().len() > max && self.supports(vm::semantics::compacts_bodies) {
            body = Body::compact(value);
        }
        match body.bytes().len() <= max {
            true => Ok(body),
            false => Err(DoorError::TooLarge { max }),
        }
    }

    async fn send_once(&self, call: &SendCall, order: Order) -> Result<Admitted, DoorError> {
        let body = self.body(call.body.clone())?;
        let values = [Some(&call.body)];
        let key = idempotency(&call.delivery, order, b"send", &call.to, &values);
        let door = self.header(call.delivery.trace.as_ref(), key)?;
        let stamp = door.stamp.clone();
        let request = SendRequest {
            door,
            to: call.to.clone(),
            from: None,
            body,
        };
        let command = match (call.heard, call.existing) {
            (true, _) => Command::Hear(request),
            (false, false) => Command::Send(request),
            (false, true) => Command::SendExisting(request),
        };
        let admitted = self.admit(&call.to, &call.delivery, stamp, command).await?;
        Ok(Admitted {
            existing: call.existing,
            ..admitted
        })
    }

    /// Starts a run; returns once that is committed.
    ///
    /// # Errors
    /// As for [`Door::send`]; `E-running` while that key runs.
    pub async fn start(&self, call: &StartCall) -> Result<Admitted, DoorError> {
        let program = self.require_worker(&call.to).await?;
        let first = call.message.as_ref();
        let to = self.start_target(&call.to, program, first).await?;
        let order = self.order();
        let started = self.start_once(call, &to, order).await;
        match is_reused(&started) {
            true => self.start_once(call, &to, order.other()).await,
            false => started,
        }
    }

    async fn start_once(
        &self,
        call: &StartCall,
        to: &Address,
        order: Order,
    ) -> Result<Admitted, DoorError> {
        let config = call.config.clone().map(|config| self.body(config));
        let message = call.message.clone().map(|message| self.body(message));
        let (config, message) = (config.transpose()?, message.transpose()?);
        let values = [call.config.as_ref(), call.message.as_ref()];
        let key = idempotency(&call.delivery, order, b"start", to, &values);
        let door = self.header(call.delivery.trace.as_ref(), key)?;
        let stamp = door.stamp.clone();
        let has_message = message.is_some();
        let command = Command::Start(StartRequest {
            door,
            to: to.clone(),
            config,
            message,
        });
        let admitted = self.admit(to, &call.delivery, stamp, command).await?;
        let first = has_message.then(|| MessageId::first_of(admitted.receipt.message));
        Ok(Admitted { first, ..admitted })
    }

    /// Ends an instance; returns once that is committed.
    ///
    /// # Errors
    /// As for [`Door::send`]; `E-unknown-instance` where there is none.
    pub async fn kill(&self, call: &KillCall) -> Result<Admitted, DoorError> {
        if call.undo && !self.supports(vm::semantics::has_conditional_commands) {
            return Err(self.not_one_release());
        }
        let killed = self.kill_once(call).await;
        if self.arrived_since(&killed, &call.target).await {
            return self.kill_once(call).await;
        }
        match killed {
            Err(DoorError::Refused(refusal)) if refusal.code == codes::UNKNOWN_INSTANCE => {
                Err(self.unknown_instance(&call.target).await)
            }
            other => other,
        }
    }

    async fn kill_once(&self, call: &KillCall) -> Result<Admitted, DoorError> {
        let what: &[u8] = if call.undo { b"cancel" } else { b"kill" };
        let key = idempotency(&call.delivery, Order::Sent, what, &call.target, &[]);
        let door = self.header(call.delivery.trace.as_ref(), key)?;
        let stamp = door.stamp.clone();
        let request = KillRequest {
            door,
            target: call.target.clone(),
        };
        let command = match call.undo {
            true => Command::Cancel(request),
            false => Command::Kill(request),
        };
        self.admit(&call.target, &call.delivery, stamp, command)
            .await
    }

    /// Lets an instance hold still, or go on; returns once that is committed.
    ///
    /// # Errors
    /// As for [`Door::kill`].
    pub async fn pause(
        &self,
        target: &Address,
        paused: bool,
        delivery: &Delivery,
    ) -> Result<(), DoorError> {
        let door = self.header(delivery.trace.as_ref(), None)?;
        let stamp = door.stamp.clone();
        let command = Command::Pause(PauseRequest {
            door,
            target: target.clone(),
            paused,
        });
        match self.admit(target, delivery, stamp, command).await {
            Err(DoorError::Refused(refusal)) if refusal.code == codes::UNKNOWN_INSTANCE => {
                Err(self.unknown_instance(target).await)
            }
            other => other.map(drop),
        }
    }

    /// Sends a dead letter again; it is gone from the list then.
    ///
    /// # Errors
    /// As for [`Door::send`]; `E-unknown-dead-letter` where there is none of that number.
    pub async fn retry_dead_letter(
        &self,
        shard: ShardId,
        number: u64,
        delivery: &Delivery,
    ) -> Result<(), DoorError> {
        let door = self.header(delivery.trace.as_ref(), None)?;
        self.settle(
            shard,
            Command::RetryDeadLetter(DeadLetterRequest { door, number }),
        )
        .await
    }

    /// Forgets a dead letter.
    ///
    /// # Errors
    /// As for [`Door::retry_dead_letter`].
    pub async fn discard_dead_letter(
        &self,
        shard: ShardId,
        number: u64,
        delivery: &Delivery,
    ) -> Result<(), DoorError> {
        let door = self.header(delivery.trace.as_ref(), None)?;
        self.settle(
            shard,
            Command::DiscardDeadLetter(DeadLetterRequest { door, number }),
        )
        .await
    }

    async fn settle(&self, shard: ShardId, command: Command) -> Result<(), DoorError> {
        match self.propose(shard, command).await? {
            Outcome::Refused(refusal) => Err(DoorError::Refused(refusal)),
            _ => Ok(()),
        }
    }

    pub(super) async fn admit(
        &self,
        to: &Address,
        delivery: &Delivery,
        stamp: Stamp,
        command: Command,
    ) -> Result<Admitted, DoorError> {
        let span = self.span(to, &stamp, delivery.trace.as_ref());
        let admitted = self.admit_unseen(to, delivery, stamp, command).await;
        span.end(admitted.as_ref().err());
        admitted
    }

    async fn admit_unseen(
        &self,
        to: &Address,
        delivery: &Delivery,
        stamp: Stamp,
        command: Command,
    ) -> Result<Admitted, DoorError> {
        let shard = self.shard_of(to)?;
        let place = self.places.take().await?;
        let topic = match delivery.wait {
            Wait::Commit => None,
            Wait::Turn | Wait::Outcome => Some(Topic::Turn(stamp.id)),
            Wait::Reply => Some(Topic::Reply(stamp.id)),
        };
        let listener = topic.map(|topic| self.listen(shard, topic));
        let outcome = self.propose(shard, command).await;
        drop(place);
        match outcome? {
            Outcome::Accepted(receipt) => Ok(Admitted {
                to: to.clone(),
                stamp,
                receipt,
                first: None,
                existing: false,
                listener,
            }),
            Outcome::Refused(refusal) => Err(DoorError::Refused(refusal)),
            Outcome::ChannelExpects(_)
            | Outcome::Done
            | Outcome::Checkpoint(_)
            | Outcome::Pruned(_)
            | Outcome::Met(_)
            | Outcome::Cut(_)
            | Outcome::Wanted(_)
            | Outcome::Migrated(_)
            | Outcome::Controlled(_)
            | Outcome::ChannelExpectsInCut { .. } => {
                panic!("a door request is accepted or refused, nothing else")
            }
        }
    }

    /// The span of a request, where it is recorded.
    fn span(&self, to: &Address, stamp: &Stamp, caller: Option<&TraceContext>) -> RequestSpan<'_> {
        let start_unix_nanos = unix_nanos();
        let is_wanted = self.spans.is_enabled() && stamp.trace.is_sampled();
        let span = is_wanted.then(|| Span {
            hop: HopKind::Door,
            context: stamp.trace.child(stamp.id, HopKind::Door),
            parent: caller.map(|caller| caller.span_id),
            start_unix_nanos,
            end_unix_nanos: start_unix_nanos,
            attributes: vec![
                (
                    "messaging.destination.name",
                    Attribute::Text(to.to_string()),
                ),
                ("troupe.message.id", Attribute::Text(stamp.id.to_string())),
            ],
            links: Vec::new(),
            error: None,
        });
        RequestSpan {
            sink: &*self.spans,
            span,
        }
    }
}

/// Records the span of a request when it is dropped: a client that goes before its answer leaves a message
/// whose other spans hang below this one.
struct RequestSpan<'d> {
    sink: &'d dyn SpanSink,
    span: Option<Span>,
}

impl RequestSpan<'_> {
    fn end(mut self, error: Option<&DoorError>) {
        if let Some(span) = &mut self.span {
            span.error = error.map(ToString::to_string);
        }
    }
}

impl Drop for RequestSpan<'_> {
    fn drop(&mut self) {
        if let Some(mut span) = self.span.take() {
            span.end_unix_nanos = unix_nanos();
            self.sink.record(span);
        }
    }
}
