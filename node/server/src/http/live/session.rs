//! Handles the frames of an authenticated connection, in order.
//!
//! Each call and subscription becomes a stream of frames, which the socket merges. Nothing survives the connection.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use api::JsonText;
use api::live::{ClientFrame, FrameKind, NodeFrame};
use cluster::codes;
use futures::stream::{self, AbortHandle, StreamExt};
use tokio::sync::{Semaphore, watch};
use transport::Address;
use vm::Data;

use super::calls::OpenCall;
use super::credentials;
use super::frames::{self, Close, ErrorDetails, Frames};
use super::outputs::{self, Cursor, Start};
use super::values::{Feed, arguments, presence_frames, reactive_instance};
use crate::access::user_tokens::{Action, UserToken};
use crate::gateway::GatewayError;
use crate::http::Context;
use crate::live::{Member, Membership, Source};

/// The most calls of a connection that wait for their replies.
const CALLS_MAX: usize = 256;
const STATE_BYTES_MAX: usize = 1 << 10;

/// The reason why a frame is not carried out.
enum Refusal {
    /// The code and the message of an error that reveals nothing about the application.
    Plain(&'static str, &'static str),
    Gateway(GatewayError),
}

impl From<GatewayError> for Refusal {
    fn from(error: GatewayError) -> Refusal {
        Refusal::Gateway(error)
    }
}

const NOT_ALLOWED: (&str, &str) = ("E-not-allowed", "the token does not allow this");

/// A subscription, which ends when this is dropped.
struct Subscribed {
    instance: Address,
    action: Action,
    abort: AbortHandle,
    feed: Option<Arc<Feed>>,
    membership: Option<Membership>,
}

impl Drop for Subscribed {
    fn drop(&mut self) {
        self.abort.abort();
    }
}

pub(super) struct Session {
    context: Context,
    origin: Option<String>,
    details: ErrorDetails,
    connection: String,
    pub(super) token: UserToken,
    /// The text of the latest token, for the check of its validity.
    pub(super) token_text: watch::Sender<String>,
    subscriptions: BTreeMap<u64, Subscribed>,
    calls: Arc<Semaphore>,
}

fn once(frame: String) -> Frames {
    stream::iter([Ok(frame)]).boxed()
}

impl Session {
    pub(super) fn open(
        context: &Context,
        token: String,
        origin: Option<String>,
        details: ErrorDetails,
    ) -> Result<Session, Close> {
        let header = context
            .gateway()
            .and_then(|gateway| gateway.header(None, None));
        let stamp = header
            .map_err(|_| Close::Unavailable("the node is not ready"))?
            .stamp;
        let id = blake3::hash(&stamp.id.0).to_hex();
        Ok(Session {
            token: credentials::verify(context, &token, origin.as_deref())?,
            token_text: watch::Sender::new(token),
            context: Arc::clone(context),
            origin,
            details,
            connection: format!("{:012x}{}", stamp.time.millis(), &id[..12]),
            subscriptions: BTreeMap::new(),
            calls: Arc::new(Semaphore::new(CALLS_MAX)),
        })
    }

    pub(super) fn ready(&self) -> Frames {
        once(frames::encode(&NodeFrame::Ready {
            namespace: &self.token.namespace,
            user: &self.token.user,
            connection: &self.connection,
            expires_in_ms: self.token.remaining_ms(self.context.now_ms()),
            message_bytes: self.token.limits.message_bytes,
        }))
    }

    /// Carries out a frame of `bytes` bytes, and returns the frames that answer it.
    pub(super) async fn handle(
        &mut self,
        frame: ClientFrame,
        bytes: usize,
    ) -> Result<Option<Frames>, Close> {
        let id = frame.id;
        let result = match frame.kind {
            FrameKind::Auth => return self.renew(frame.token).map(Some),
            _ if bytes > self.token.limits.message_bytes as usize => Err(Refusal::Plain(
                "E-too-large",
                "the message is larger than the token allows",
            )),
            FrameKind::Pong => Ok(None),
            FrameKind::Stop => {
                self.subscriptions.remove(&id);
                Ok(None)
            }
            FrameKind::Call => self.call(&frame).await.map(Some),
            FrameKind::Presence if self.subscriptions.contains_key(&id) => {
                self.set_state(frame).map(|()| None)
            }
            _ => self.subscribe(frame).await.map(Some),
        };
        let frame = match result {
            Ok(frames) => return Ok(frames),
            Err(Refusal::Plain(code, message)) => frames::refusal(id, code, message),
            // The client repeats its calls in order, so none overtakes this one.
            Err(Refusal::Gateway(error)) if is_transient(&error) => {
                return Err(Close::Unavailable("the cluster is busy or has no leader"));
            }
            Err(Refusal::Gateway(error)) => {
                frames::failure(self.details, id, &error.problem(), true)
            }
        };
        self.subscriptions.remove(&id);
        Ok(Some(once(frame)))
    }

    /// Replaces the token, and ends the subscriptions that the new one does not allow.
    fn renew(&mut self, text: String) -> Result<Frames, Close> {
        let token = credentials::verify(&self.context, &text, self.origin.as_deref())?;
        if (&token.namespace, &token.user) != (&self.token.namespace, &self.token.user) {
            return Err(Close::Unauthorized("the token is for another user"));
        }
        self.token = token;
        self.token_text.send_replace(text);
        let (mut kept, mut refusals) = (0, Vec::new());
        for (id, subscribed) in std::mem::take(&mut self.subscriptions) {
            if kept < self.token.limits.subscriptions
                && self
                    .require(&subscribed.instance, &subscribed.action)
                    .is_ok()
            {
                kept += 1;
                self.subscriptions.insert(id, subscribed);
            } else {
                refusals.push(Ok(frames::refusal(id, NOT_ALLOWED.0, NOT_ALLOWED.1)));
            }
        }
        Ok(stream::iter(refusals).chain(self.ready()).boxed())
    }

    /// Returns the instance that a frame names. Its key is exact: another spelling could belong to another user.
    fn instance(&self, frame: &ClientFrame) -> Result<Address, GatewayError> {
        self.context
            .gateway()?
            .address(&self.token.namespace, &frame.worker, Some(&frame.key))
    }

    fn require(&self, instance: &Address, action: &Action) -> Result<(), Refusal> {
        let gateway = self.context.gateway()?;
        // A renamed worker has several names.
        let is_name = |name: &str| {
            let resolved = || gateway.address(&self.token.namespace, name, None);
            name == instance.name() || resolved().is_ok_and(|it| it.name() == instance.name())
        };
        if self.token.allows(instance, action, is_name) {
            return Ok(());
        }
        let message = match action {
            Action::Call(_) => "the token does not list this method for this instance",
            Action::Watch(..) | Action::Reactive(_) => {
                "the token does not list this value with these arguments; a grant needs `args` or `moreArgs` to allow any"
            }
            Action::Output | Action::Presence => NOT_ALLOWED.1,
        };
        Err(Refusal::Plain(NOT_ALLOWED.0, message))
    }

    /// Commits a call. The next frame waits for that, which keeps calls in order.
    async fn call(&mut self, frame: &ClientFrame) -> Result<Frames, Refusal> {
        let (gateway, to) = (self.context.gateway()?, self.instance(frame)?);
        self.require(&to, &Action::Call(frame.method.clone()))?;
        if frame.idempotency_key.is_empty() {
            return Err(Refusal::Plain(
                "E-bad-request",
                "a call needs an `idempotency_key`",
            ));
        }
        let permit = Arc::clone(&self.calls).try_acquire_owned();
        let permit = permit.map_err(|_| {
            Refusal::Plain(codes::QUOTA, "too many calls are waiting for their replies")
        })?;
        let arguments = arguments(gateway, &to, frame.args.as_ref().map(JsonText::as_str)).await?;
        let message = Data::object_from([
            ("type", Data::text(frame.method.as_str())),
            ("args", arguments),
        ]);
        let user =
            serde_json::json!({ "id": self.token.user, "claims": self.token.claims }).to_string();
        let (Ok(message), Ok(user)) = (message, Data::from_plain_json(&user, gateway.limits()))
        else {
            return Err(Refusal::Plain(
                "E-bad-body",
                "the arguments or the claims cannot be represented",
            ));
        };
        // No user can choose the key of another, and so read that user's reply or suppress a call.
        let scope = serde_json::json!([self.token.user, frame.idempotency_key]).to_string();
        let key = format!("user:{}", blake3::hash(scope.as_bytes()).to_hex());
        let feeds = self.subscriptions.values().filter(|it| it.instance == to);
        let feeds: Vec<Weak<Feed>> = feeds
            .filter_map(|it| it.feed.as_ref().map(Arc::downgrade))
            .collect();
        let call = OpenCall {
            id: frame.id,
            details: self.details,
            admitted: gateway.call_as_user(&to, &message, &user, key).await?,
            feeds,
            _permit: permit,
        };
        Ok(call.frames(Arc::clone(&self.context)))
    }

    async fn requested(&self, frame: &ClientFrame) -> Result<(Address, Action), GatewayError> {
        let (gateway, json) = (
            self.context.gateway()?,
            frame.args.as_ref().map(JsonText::as_str),
        );
        if frame.kind == FrameKind::Reactive {
            let (instance, arguments) =
                reactive_instance(gateway, (&self.token.namespace, &frame.name), json).await?;
            return Ok((instance, Action::Reactive(arguments)));
        }
        let instance = self.instance(frame)?;
        let action = match frame.kind {
            FrameKind::Output => Action::Output,
            FrameKind::Presence => Action::Presence,
            _ => Action::Watch(
                frame.name.clone(),
                arguments(gateway, &instance, json).await?,
            ),
        };
        Ok((instance, action))
    }

    async fn subscribe(&mut self, frame: ClientFrame) -> Result<Frames, Refusal> {
        let (instance, action) = self.requested(&frame).await?;
        self.require(&instance, &action)?;
        if self.subscriptions.len() >= self.token.limits.subscriptions as usize {
            return Err(Refusal::Plain(
                codes::QUOTA,
                "the connection has as many subscriptions as the token allows",
            ));
        }
        let (id, context) = (frame.id, Arc::clone(&self.context));
        let components = self.context.components()?;
        let (mut feed, mut membership) = (None, None);
        let mut watch = |source| {
            let watched = feed.insert(Feed::new(id, components.values.subscribe(source)?));
            Ok::<_, GatewayError>(Arc::clone(watched).frames(self.details))
        };
        let frames = match action.clone() {
            Action::Watch(name, arguments) => {
                watch(Source::Query(instance.clone(), name, arguments))?
            }
            Action::Reactive(arguments) => watch(Source::Reactive(instance.clone(), arguments))?,
            Action::Output => {
                let after = frame.after.as_deref().map(Cursor::parse).transpose()?;
                let count = components
                    .values
                    .subscribe(Source::Output(instance.clone()))?;
                outputs::frames(
                    context,
                    id,
                    count,
                    after.map_or(Start::Last(frame.last), Start::After),
                )
            }
            Action::Presence | Action::Call(_) => {
                let member = Member {
                    connection: self.connection.clone(),
                    user: self.token.user.clone(),
                    state: presence_state(frame)?,
                };
                let (joined, lists) = components.presence.join(&instance, member);
                membership = Some(joined);
                presence_frames(self.details, id, lists)
            }
        };
        let gateway = &components.gateway;
        let unfit = gateway.unfit_for(gateway.shard_of(&instance)?);
        let frames = frames
            .take_until(unfit)
            .chain(stream::iter([Err(Close::CUT_OFF)]));
        let (frames, abort) = stream::abortable(frames);
        let subscribed = Subscribed {
            instance,
            action,
            abort,
            feed,
            membership,
        };
        self.subscriptions.insert(id, subscribed);
        Ok(frames.boxed())
    }

    fn set_state(&self, frame: ClientFrame) -> Result<(), Refusal> {
        let membership = self
            .subscriptions
            .get(&frame.id)
            .and_then(|it| it.membership.as_ref());
        let membership = membership.ok_or(Refusal::Plain(
            "E-bad-request",
            "the id belongs to another subscription",
        ))?;
        membership.set_state(presence_state(frame)?);
        Ok(())
    }
}

fn presence_state(frame: ClientFrame) -> Result<JsonText, Refusal> {
    let state = frame
        .state
        .unwrap_or_else(|| JsonText::of("null".to_owned()));
    if state.as_str().len() > STATE_BYTES_MAX {
        return Err(Refusal::Plain(
            "E-too-large",
            "the state of a presence can have at most 1 KiB",
        ));
    }
    Ok(state)
}

/// Returns whether a request can succeed soon. A full mailbox or quota is an answer, and must not hold up other calls.
fn is_transient(error: &GatewayError) -> bool {
    let is_lasting = [codes::MAILBOX_FULL, codes::QUOTA, "E-disk-full"].contains(&error.code());
    error.code() == codes::OUTCOME_UNKNOWN || error.retry_after_ms().is_some() && !is_lasting
}
