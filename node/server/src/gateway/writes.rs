//! Write requests: send, start, kill, pause and dead letter handling. Each becomes one command in one shard's log.

mod delayed;
mod leftovers;
mod selection;
mod span;
mod streams;
mod subjects;
mod tokens;
mod users;

use cluster::codes;
use cluster::command::{
    Command, DeadLetterRequest, Idempotency, KillRequest, PauseRequest, SendMode, SendRequest,
    StartOrSendRequest, StartRequest,
};
use cluster::message::Body;
use cluster::outcome::Outcome;
use cluster_raft::state_machine::events::Topic;
use transport::{Address, MessageId, ShardId, Stamp};

use super::idempotency::{PropertyOrder, idempotency, is_reused};
use super::{Admitted, Delivery, KillCall, SendCall, StartCall, Wait, WebhookCall};
use super::{Gateway, GatewayError};
pub(crate) use selection::InstanceSelector;
use span::RequestSpan;
pub(crate) use tokens::hide_stand_ins;
use vm::Semantics;

impl Gateway {
    /// Sends a message and waits for the commit.
    ///
    /// # Errors
    /// If the shard rejects the message or no leader accepts it in time.
    pub async fn send(&self, call: &SendCall) -> Result<Admitted, GatewayError> {
        let key = call.delivery.idempotency_key.as_deref();
        self.require_space(&call.to, &call.body, key).await?;
        self.send_unchecked(call).await
    }

    /// Like [`Gateway::send`], for a sender that cannot be asked to wait. Its message to a bare name is better kept in a
    /// long mailbox, or even as a dead letter, than dropped.
    pub(crate) async fn send_unchecked(&self, call: &SendCall) -> Result<Admitted, GatewayError> {
        if call.existing && !self.supports(Semantics::has_conditional_commands) {
            return Err(self.upgrade_in_progress());
        }
        let program = self.require_receiver(&call.to).await?;
        let asks = call.expects_reply && self.may_be_class(program, &call.to);
        let order = self.order();
        let mut sent = self.send_once(call, asks, order).await;
        if self.arrived_since(&sent, &call.to).await {
            sent = self.send_once(call, asks, order).await;
        }
        if is_reused(&sent) {
            self.send_once(call, asks, order.other()).await
        } else {
            sent
        }
    }

    /// Sends the message of an incoming webhook, unless it is a redelivery, and waits for the commit.
    ///
    /// # Errors
    /// As for [`Gateway::send`].
    pub async fn deliver_webhook(&self, call: WebhookCall) -> Result<Admitted, GatewayError> {
        self.require_receiver(&call.to).await?;
        let key = call.id.as_deref().map(Idempotency::of_webhook);
        let stored_key = key.as_ref().map(|it| it.key.as_str());
        self.require_space(&call.to, &call.body, stored_key).await?;
        let (to, body) = (call.to, self.body(call.body)?);
        let (to, body, key, trace) = (&to, &body, &key, call.trace.as_ref());
        let send = |command: fn(SendRequest) -> Command| async move {
            let gateway = self.header(trace, key.clone())?;
            let stamp = gateway.stamp.clone();
            let command = command(SendRequest {
                gateway,
                to: to.clone(),
                from: None,
                body: body.clone(),
            });
            self.admit(to, &Delivery::default(), stamp, command).await
        };
        let mut sent = send(Command::Send).await;
        if self.arrived_since(&sent, to).await {
            sent = send(Command::Send).await;
        }
        match sent {
            // A provider would retry a late event for days, and then disable the endpoint. It becomes a dead letter.
            Err(GatewayError::Refused(refusal)) if refusal.code == cluster::codes::ENDED => {
                send(Command::BusMessage).await
            }
            sent => sent,
        }
    }

    /// Encodes a value from outside the cluster for the log. An oversized value is rejected here, before anything is logged.
    pub(crate) fn body(&self, value: vm::Data) -> Result<Body, GatewayError> {
        let of_shards = usize::try_from(self.limits().message_bytes).unwrap_or(usize::MAX);
        let max = of_shards.min(self.message_bytes_max);
        let value = self.conceal(value);
        let mut body = Body::from_data(value.clone());
        if body.bytes().len() > max && self.supports(Semantics::compacts_bodies) {
            body = Body::compact(value);
        }
        if body.bytes().len() <= max {
            Ok(body)
        } else {
            Err(GatewayError::TooLarge { max })
        }
    }

    async fn send_once(
        &self,
        call: &SendCall,
        asks: bool,
        order: PropertyOrder,
    ) -> Result<Admitted, GatewayError> {
        let body = self.body(call.body.clone())?;
        let values = [Some(&call.body)];
        let key = idempotency(&call.delivery, order, b"send", &call.to, &values);
        let gateway = self.header(call.delivery.trace.as_ref(), key)?;
        let stamp = gateway.stamp.clone();
        let request = SendRequest {
            gateway,
            to: call.to.clone(),
            from: None,
            body,
        };
        let command = match (call.from_subscription, call.existing) {
            (true, _) => Command::BusMessage(request),
            (false, false) if asks => Command::Ask(request),
            (false, true) if asks => Command::AskExisting(request),
            (false, false) => Command::Send(request),
            (false, true) => Command::SendExisting(request),
        };
        let admitted = self.admit(&call.to, &call.delivery, stamp, command).await?;
        Ok(Admitted {
            existing: call.existing,
            asks: asks && !call.from_subscription,
            ..admitted
        })
    }

    /// Starts a run and waits for the commit.
    ///
    /// # Errors
    /// As for [`Gateway::send`]; `E-running` if the instance is already running.
    pub async fn start(&self, call: &StartCall) -> Result<Admitted, GatewayError> {
        if call.once && !self.supports(Semantics::attaches_starts)
            || call.deliver && !self.supports(Semantics::starts_or_sends)
        {
            return Err(self.upgrade_in_progress());
        }
        let to = self.instance_to_start(call).await?;
        let order = self.order();
        let started = self.propose_start(call, &to, order).await;
        if is_reused(&started) {
            self.propose_start(call, &to, order.other()).await
        } else {
            started
        }
    }

    /// Returns the instance that a start addresses, or the worker's name if the shard generates the key.
    pub(crate) async fn instance_to_start(
        &self,
        call: &StartCall,
    ) -> Result<Address, GatewayError> {
        let program = self.require_worker(&call.to).await?;
        self.start_target(&call.to, program, call.message.as_ref())
            .await
    }

    async fn propose_start(
        &self,
        call: &StartCall,
        to: &Address,
        order: PropertyOrder,
    ) -> Result<Admitted, GatewayError> {
        let config = call.config.clone().map(|config| self.body(config));
        let message = call.message.clone().map(|message| self.body(message));
        let (config, message) = (config.transpose()?, message.transpose()?);
        let values = [call.config.as_ref(), call.message.as_ref()];
        let kind: &[u8] = match (call.deliver, call.once) {
            (true, _) => b"deliver",
            (false, true) => b"attach",
            (false, false) => b"start",
        };
        let key = idempotency(&call.delivery, order, kind, to, &values);
        let gateway = self.header(call.delivery.trace.as_ref(), key)?;
        let stamp = gateway.stamp.clone();
        let has_message = message.is_some();
        let request = StartRequest {
            gateway,
            to: to.clone(),
            config,
            message,
        };
        let command = if call.deliver {
            let mode = SendMode {
                expects_reply: call.expects_reply
                    && self.may_be_class(self.require_worker(to).await?, to),
                is_for_existing_run: call.once,
            };
            Command::StartOrSend(StartOrSendRequest {
                start: request,
                mode,
            })
        } else if call.once {
            Command::StartOnce(request)
        } else {
            Command::Start(request)
        };
        let admitted = self.admit(to, &call.delivery, stamp, command).await?;
        let first = has_message.then(|| MessageId::first_of(admitted.receipt.message));
        Ok(Admitted { first, ..admitted })
    }

    /// Kills or cancels an instance and waits for the commit.
    ///
    /// # Errors
    /// As for [`Gateway::send`]; `E-unknown-instance` if the instance does not exist.
    pub async fn kill(&self, call: &KillCall) -> Result<Admitted, GatewayError> {
        if call.undo && !self.supports(Semantics::has_conditional_commands) {
            return Err(self.upgrade_in_progress());
        }
        let killed = self.kill_once(call).await;
        if self.arrived_since(&killed, &call.target).await {
            return self.kill_once(call).await;
        }
        match killed {
            Err(GatewayError::Refused(refusal)) if refusal.code == codes::UNKNOWN_INSTANCE => {
                Err(self.unknown_instance(&call.target).await)
            }
            other => other,
        }
    }

    async fn kill_once(&self, call: &KillCall) -> Result<Admitted, GatewayError> {
        let kind: &[u8] = if call.undo { b"cancel" } else { b"kill" };
        let key = idempotency(&call.delivery, PropertyOrder::Sent, kind, &call.target, &[]);
        let gateway = self.header(call.delivery.trace.as_ref(), key)?;
        let stamp = gateway.stamp.clone();
        let request = KillRequest {
            gateway,
            target: call.target.clone(),
        };
        let command = if call.undo {
            Command::Cancel(request)
        } else {
            Command::Kill(request)
        };
        self.admit(&call.target, &call.delivery, stamp, command)
            .await
    }

    /// Pauses or resumes an instance and waits for the commit.
    ///
    /// # Errors
    /// As for [`Gateway::kill`].
    pub async fn pause(
        &self,
        target: &Address,
        paused: bool,
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        let gateway = self.header(delivery.trace.as_ref(), None)?;
        let stamp = gateway.stamp.clone();
        let command = Command::Pause(PauseRequest {
            gateway,
            target: target.clone(),
            paused,
        });
        match self.admit(target, delivery, stamp, command).await {
            Err(GatewayError::Refused(refusal)) if refusal.code == codes::UNKNOWN_INSTANCE => {
                Err(self.unknown_instance(target).await)
            }
            other => other.map(drop),
        }
    }

    /// Resends a dead letter and removes it from the list.
    ///
    /// # Errors
    /// As for [`Gateway::send`]; `E-unknown-dead-letter` if it does not exist.
    pub async fn retry_dead_letter(
        &self,
        shard: ShardId,
        number: u64,
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        let gateway = self.header(delivery.trace.as_ref(), None)?;
        self.propose_checked(
            shard,
            Command::RetryDeadLetter(DeadLetterRequest { gateway, number }),
        )
        .await
    }

    /// Deletes a dead letter.
    ///
    /// # Errors
    /// As for [`Gateway::retry_dead_letter`].
    pub async fn discard_dead_letter(
        &self,
        shard: ShardId,
        number: u64,
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        let gateway = self.header(delivery.trace.as_ref(), None)?;
        self.propose_checked(
            shard,
            Command::DiscardDeadLetter(DeadLetterRequest { gateway, number }),
        )
        .await
    }

    async fn propose_checked(&self, shard: ShardId, command: Command) -> Result<(), GatewayError> {
        match self.propose(shard, command).await? {
            Outcome::Rejected(refusal) => Err(GatewayError::Refused(refusal)),
            _ => Ok(()),
        }
    }

    pub(crate) async fn admit(
        &self,
        to: &Address,
        delivery: &Delivery,
        stamp: Stamp,
        command: Command,
    ) -> Result<Admitted, GatewayError> {
        let span = RequestSpan::start(self.spans.as_deref(), (to, &stamp), delivery, &command);
        let admitted = self.admit_untraced(to, delivery, stamp, command).await;
        if let Some(span) = span {
            span.end(admitted.as_ref().err());
        }
        admitted
    }

    async fn admit_untraced(
        &self,
        to: &Address,
        delivery: &Delivery,
        stamp: Stamp,
        command: Command,
    ) -> Result<Admitted, GatewayError> {
        let shard = self.shard_of(to)?;
        let permit = self.admission.acquire().await?;
        let topic = match delivery.wait {
            Wait::Commit => None,
            Wait::Turn | Wait::Outcome => Some(Topic::Turn(stamp.id)),
            Wait::Reply => Some(Topic::Reply(stamp.id)),
        };
        let listener = topic.map(|topic| self.listen(shard, topic));
        let outcome = self.propose(shard, command).await;
        drop(permit);
        match outcome? {
            Outcome::Accepted(receipt) => Ok(Admitted {
                to: to.clone(),
                stamp,
                receipt,
                first: None,
                existing: false,
                asks: false,
                listener,
            }),
            Outcome::Rejected(refusal) => Err(GatewayError::Refused(refusal)),
            Outcome::ChannelExpects(_)
            | Outcome::Done
            | Outcome::Checkpoint(_)
            | Outcome::Pruned(_)
            | Outcome::HandshakeAck(_)
            | Outcome::Cut(_)
            | Outcome::Wanted(_)
            | Outcome::Migrated(_)
            | Outcome::MigratedRuns(_)
            | Outcome::StreamPosition { .. }
            | Outcome::StreamAccepted { .. }
            | Outcome::Controlled(_)
            | Outcome::Erased(_)
            | Outcome::ChannelExpectsInCut { .. } => {
                panic!("a gateway request must be accepted or rejected")
            }
        }
    }
}
