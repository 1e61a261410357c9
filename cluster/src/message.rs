//! Messages, and the parcels that carry them through channels between shards.
//!
//! Every parcel has a stamp, so it can be traced and keeps its identity when it is resent.

mod erasure;
mod permit;

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::{Address, MessageId, Stamp};
use vm::methods::{Interface, Signature, call_in};
use vm::spans::SpanContext;
use vm::{CallId, Cause, Intent, KeySalt, Renewal};

pub use erasure::ErasureNotice;
pub use permit::{Caller, PermitId, PermitNotice, PermitStep};

/// The hash that identifies a program.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProgramId(pub [u8; 32]);

impl std::fmt::Display for ProgramId {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(&transport::hex(&self.0))
    }
}

impl std::fmt::Debug for ProgramId {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "ProgramId({self})")
    }
}

/// A script value in the encoding of `vm::Data`. Only turns interpret it.
///
/// A body that a turn has just sent also caches the decoded value, so that a receiver in the same shard need not decode
/// it. Only the bytes are compared. They are stored behind the lineage, if there is one.
#[derive(Clone, Default, Deserialize)]
#[serde(from = "Bytes")]
pub struct Body {
    bytes: Bytes,
    data: Option<vm::Data>,
    lineage: Option<Box<Lineage>>,
}

/// The facts from which the receiver of a body derives its idempotency keys and its spans.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Lineage {
    cause: Option<Cause>,
    /// In the `config` of a run, the renewals of the previous run.
    renewals: Vec<Renewal>,
    /// The span that sent the body. It is stored behind its own mark, so that other bodies keep their bytes.
    #[serde(skip)]
    span: Option<SpanContext>,
    /// In the `config` of a run, the salt of its keys. It also has its own mark.
    #[serde(skip)]
    key_salt: Option<KeySalt>,
    /// In the `config` and the requests of a child, the [`Caller::group`] of its parent. It also has its own mark.
    #[serde(skip)]
    tenant: Option<u64>,
    /// Set in the call of a method. It also has its own mark.
    #[serde(skip)]
    method: Option<MethodCall>,
}

#[derive(Clone, Serialize, Deserialize)]
struct MethodCall {
    /// The [`Signature::text`] for which the call was written.
    signature: Arc<str>,
    /// While the call is returned to its caller, the reason.
    returned: Option<Box<str>>,
}

/// Precedes the lineage in a stored body. No encoded value starts with it.
const LINEAGE_MARK: [u8; 2] = [0xff, 0];
/// Precedes the sender's span in a stored body. The rest of the lineage follows it.
const SPAN_MARK: [u8; 2] = [0xff, 1];
/// Precedes the salt in a stored body. The span and the rest of the lineage follow it.
const SALT_MARK: [u8; 2] = [0xff, 2];
/// Precedes the tenant in a stored body. The marks above follow it.
const TENANT_MARK: [u8; 2] = [0xff, b't'];
/// Precedes the [`MethodCall`] in a stored body. All other marks follow it.
const METHOD_MARK: [u8; 2] = [0xff, b'm'];

impl Body {
    /// Wraps bytes without validating them.
    #[must_use]
    pub const fn from_bytes(bytes: Bytes) -> Body {
        Body {
            bytes,
            data: None,
            lineage: None,
        }
    }

    /// Encodes a value.
    #[must_use]
    pub fn from_data(data: vm::Data) -> Body {
        Body {
            bytes: Bytes::from(data.encode()),
            data: Some(data),
            lineage: None,
        }
    }

    /// Encodes a script's message. Only a request that the VM has measured as UTF-8 can need the compact form.
    pub(crate) fn of_script(data: vm::Data) -> Body {
        if data.shape().byte_count as usize > crate::limits::MESSAGE_BYTES {
            Body::compact(data)
        } else {
            Body::from_data(data)
        }
    }

    /// Encodes a value with [`vm::Data::encode_compact`].
    #[must_use]
    pub fn compact(data: vm::Data) -> Body {
        Body {
            bytes: Bytes::from(data.encode_compact()),
            data: Some(data),
            lineage: None,
        }
    }

    /// Sets the cause from which the receiver derives its idempotency keys.
    #[must_use]
    pub fn with_cause(mut self, cause: Option<Cause>) -> Body {
        let span = self.span();
        let tenant = self.tenant();
        let method = self.lineage.take().and_then(|it| it.method);
        self.lineage = (method.is_some() || cause.is_some() || span.is_some() || tenant.is_some())
            .then(|| {
                Box::new(Lineage {
                    cause,
                    span,
                    tenant,
                    method,
                    ..Lineage::default()
                })
            });
        self
    }

    /// Sets the span that the receiver continues.
    #[must_use]
    pub fn with_span(mut self, span: Option<SpanContext>) -> Body {
        if span.is_some() || self.lineage.is_some() {
            self.lineage.get_or_insert_default().span = span;
        }
        self
    }

    /// Returns the span that sent the body, if it was traced.
    #[must_use]
    pub fn span(&self) -> Option<SpanContext> {
        self.lineage.as_ref()?.span
    }

    /// Returns the cause, if the sender has set one.
    #[must_use]
    pub fn cause(&self) -> Option<Cause> {
        self.lineage.as_ref()?.cause
    }

    /// Unlike [`Body::with_cause`], keeps the rest of the lineage.
    pub(crate) fn set_cause(&mut self, cause: Cause) {
        self.lineage.get_or_insert_default().cause = Some(cause);
    }

    pub(crate) fn set_renewals(&mut self, renewals: &[Renewal]) {
        if !renewals.is_empty() {
            self.lineage.get_or_insert_default().renewals = renewals.to_vec();
        }
    }

    pub(crate) fn renewals(&self) -> &[Renewal] {
        self.lineage
            .as_ref()
            .map_or(&[], |lineage| &lineage.renewals)
    }

    pub(crate) fn set_key_salt(&mut self, salt: KeySalt) {
        self.lineage.get_or_insert_default().key_salt = Some(salt);
    }

    pub(crate) fn key_salt(&self) -> Option<KeySalt> {
        self.lineage.as_ref()?.key_salt
    }

    pub(crate) fn with_tenant(mut self, tenant: Option<u64>) -> Body {
        if tenant.is_some() || self.lineage.is_some() {
            self.lineage.get_or_insert_default().tenant = tenant;
        }
        self
    }

    pub(crate) fn tenant(&self) -> Option<u64> {
        self.lineage.as_ref()?.tenant
    }

    /// Returns the bytes with which the stored body begins if it has a tenant.
    pub(crate) fn stored_tenant(&self) -> Vec<u8> {
        let encode = |tenant: u64| [&TENANT_MARK[..], &tenant.to_le_bytes()[..]].concat();
        self.tenant().map(encode).unwrap_or_default()
    }

    /// Records the signature for which a call was written, if it is known.
    pub(crate) fn sign(&mut self, signature: Option<&Signature>) {
        if let Some(signature) = signature {
            self.lineage.get_or_insert_default().method = Some(MethodCall {
                signature: Arc::clone(signature.text()),
                returned: None,
            });
        }
    }

    /// Signs a call for one of these methods. It keeps the decoded value for the turn.
    pub(crate) fn sign_for(&mut self, interface: &Interface) {
        self.data = self.data().ok();
        if let Some((method, Some(_))) = self.data.as_ref().and_then(call_in) {
            self.sign(interface.method(&method));
        }
    }

    pub(crate) fn signature(&self) -> Option<&str> {
        Some(&self.lineage.as_ref()?.method.as_ref()?.signature)
    }

    /// Returns why the receiver of a signed call has returned it.
    pub(crate) fn returned(&self) -> Option<&str> {
        self.lineage.as_ref()?.method.as_ref()?.returned.as_deref()
    }

    pub(crate) fn set_returned(&mut self, reason: Option<String>) {
        if let Some(method) = self.lineage.as_mut().and_then(|it| it.method.as_mut()) {
            method.returned = reason.map(String::into_boxed_str);
        }
    }

    /// Replaces the value, and keeps the lineage.
    pub(crate) fn set_data(&mut self, data: vm::Data) {
        self.bytes = Bytes::from(data.encode());
        self.data = Some(data);
    }

    /// Returns the encoded bytes.
    #[must_use]
    pub const fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Returns the value if it has [tags](vm::data::tagged). Other bodies are not decoded.
    pub(crate) fn tagged(&self) -> Option<vm::Data> {
        let marker = vm::data::tagged::TAG_PROPERTY.as_bytes();
        let may_have_tags = match &self.data {
            Some(data) => data.shape().needs_normalising,
            None => memchr::memmem::find(&self.bytes, marker).is_some(),
        };
        may_have_tags
            .then(|| self.data().ok())?
            .filter(vm::Data::has_tags)
    }

    /// Returns the body as a service gets it.
    pub(crate) fn to_plain(&self) -> Body {
        let plain = |data: vm::Data| {
            Body::from_data(data.to_plain())
                .with_span(self.span())
                .with_tenant(self.tenant())
        };
        self.tagged().map_or_else(|| self.clone(), plain)
    }

    /// Decodes the value. An empty body is `undefined`.
    pub fn data(&self) -> Result<vm::Data, vm::data::DecodeError> {
        match &self.data {
            Some(data) => Ok(data.clone()),
            None if self.bytes.is_empty() => Ok(vm::Data::Undefined),
            None => vm::Data::decode(&self.bytes),
        }
    }
}

/// If a reply is an error, returns a plain object with its `name`, `message` and own properties, as clients see it.
#[must_use]
pub fn error_fields(reply: &vm::Data) -> Option<vm::Data> {
    let vm::Data::Error(error) = reply.to_plain() else {
        return None;
    };
    let mut fields = vm::data::PropertyTable::default();
    fields.insert("name".into(), vm::Data::from(error.kind.name()));
    fields.insert("message".into(), vm::Data::from(""));
    for (name, value) in vm::ErrorOrigin::own_fields(&error).iter() {
        fields.insert(name.clone(), value.clone());
    }
    // For callers in scripts, `value` repeats the other properties.
    if let Some(vm::Data::Object(value)) = fields.get(&"value".into())
        && value
            .properties()
            .iter()
            .all(|(name, value)| fields.get(name) == Some(value))
    {
        fields.remove(&"value".into());
    }
    vm::Data::object(fields).ok()
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Body {
        let marked = bytes.strip_prefix(&METHOD_MARK);
        let Some(Ok((method, rest))) = marked.map(postcard::take_from_bytes::<MethodCall>) else {
            return Body::with_stored_tenant(bytes);
        };
        let mut body = Body::with_stored_tenant(bytes.slice_ref(rest));
        body.lineage.get_or_insert_default().method = Some(method);
        body
    }
}

impl Body {
    fn with_stored_tenant(bytes: Bytes) -> Body {
        let marked = bytes.strip_prefix(&TENANT_MARK);
        let Some((tenant, rest)) = marked.and_then(<[u8]>::split_first_chunk::<8>) else {
            return Body::with_stored_salt(bytes);
        };
        Body::with_stored_salt(bytes.slice_ref(rest)).with_tenant(Some(u64::from_le_bytes(*tenant)))
    }

    fn with_stored_salt(bytes: Bytes) -> Body {
        let salted = bytes.strip_prefix(&SALT_MARK);
        let Some(Ok((salt, rest))) = salted.map(postcard::take_from_bytes) else {
            return Body::with_stored_span(bytes);
        };
        let mut body = Body::with_stored_span(bytes.slice_ref(rest));
        body.set_key_salt(salt);
        body
    }

    fn with_stored_span(bytes: Bytes) -> Body {
        match bytes
            .strip_prefix(&SPAN_MARK)
            .map(postcard::take_from_bytes)
        {
            Some(Ok((span, rest))) => {
                Body::with_stored_lineage(bytes.slice_ref(rest)).with_span(Some(span))
            }
            _ => Body::with_stored_lineage(bytes),
        }
    }

    fn with_stored_lineage(bytes: Bytes) -> Body {
        match bytes
            .strip_prefix(&LINEAGE_MARK)
            .map(postcard::take_from_bytes)
        {
            Some(Ok((lineage, value))) => Body {
                lineage: Some(lineage),
                ..Body::from_bytes(bytes.slice_ref(value))
            },
            _ => Body::from_bytes(bytes),
        }
    }
}

impl Serialize for Body {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Some(lineage) = &self.lineage else {
            return serializer.serialize_bytes(&self.bytes);
        };
        let mut bytes = Vec::with_capacity(64 + self.bytes.len());
        if let Some(method) = &lineage.method {
            bytes = postcard::to_extend(&(METHOD_MARK, method), bytes)
                .map_err(serde::ser::Error::custom)?;
        }
        bytes.extend_from_slice(&self.stored_tenant());
        if let Some(salt) = lineage.key_salt {
            bytes = postcard::to_extend(&(SALT_MARK, salt), bytes)
                .map_err(serde::ser::Error::custom)?;
        }
        if let Some(span) = lineage.span {
            bytes = postcard::to_extend(&(SPAN_MARK, span), bytes)
                .map_err(serde::ser::Error::custom)?;
        }
        if lineage.cause.is_some() || !lineage.renewals.is_empty() {
            bytes = postcard::to_extend(&(LINEAGE_MARK, lineage), bytes)
                .map_err(serde::ser::Error::custom)?;
        }
        bytes.extend_from_slice(&self.bytes);
        serializer.serialize_bytes(&bytes)
    }
}

impl From<Body> for Bytes {
    fn from(body: Body) -> Bytes {
        body.bytes
    }
}

impl PartialEq for Body {
    fn eq(&self, other: &Body) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for Body {}

impl std::fmt::Debug for Body {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "Body({} bytes)", self.bytes.len())
    }
}

/// One message for a worker, an instance or an external service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The message's id, cause and time.
    pub stamp: Stamp,
    /// The sender; `None` for a client.
    pub from: Option<Address>,
    /// The target: an instance, or a bare name, which its home shard routes to an instance.
    pub to: Address,
    /// The program to use if this message starts a run, as chosen by the shard that owns the worker name.
    pub program: Option<ProgramId>,
    /// The length of the chain of messages since the last external input.
    pub hops: u32,
    /// The message body.
    pub body: Body,
    /// The kind of message, such as a call or a reply.
    pub intent: Intent,
}

impl Message {
    /// Creates a message that begins a chain, and for which no shard has chosen a program yet.
    #[must_use]
    pub fn new(
        stamp: Stamp,
        from: Option<Address>,
        to: Address,
        body: Body,
        intent: Intent,
    ) -> Message {
        Message {
            stamp,
            from,
            to,
            program: None,
            hops: 0,
            body,
            intent,
        }
    }
}

/// A request to start a run: a spawned child, or a start whose key the home shard generated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spawn {
    /// The id, cause and time of the start request, which is the cause of the run's first turn.
    pub stamp: Stamp,
    /// The new instance.
    pub child: Address,
    /// Its program.
    pub program: ProgramId,
    /// The worker within the program.
    pub worker: String,
    /// Its configuration.
    pub config: Body,
    /// The recipient of messages that the run sends to `outbox`; `None` for the instance's own output.
    pub outbox: Option<Address>,
    /// The instance to notify when the run ends.
    pub watcher: Option<Address>,
    /// As in [`Message::hops`].
    pub hops: u32,
}

/// A request to start a child whose result is the reply to its parent's call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChildCall {
    /// The request to start the child. Its `watcher` is the parent.
    pub spawn: Spawn,
    /// The call.
    pub call: CallId,
}

/// A request to kill an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kill {
    /// The stamp of the kill.
    pub stamp: Stamp,
    /// The requester; `None` for a client.
    pub from: Option<Address>,
    /// The instance to kill.
    pub target: Address,
}

/// A request to cancel an instance, which undoes its sagas first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cancel {
    /// The target and the requester.
    pub kill: Kill,
    /// The time limit for the undos, in milliseconds; `None` for no limit.
    pub within_ms: Option<u64>,
}

/// The unit that a channel carries from one shard to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Parcel {
    /// A message.
    Message(Message),
    /// A start.
    Spawn(Spawn),
    /// A kill.
    Kill(Kill),
    /// The start of a child whose result the parent waits for.
    Call(ChildCall),
    /// A cancellation.
    Cancel(Cancel),
    /// A step in obtaining a permit from the limit of a service or host.
    Permit(PermitNotice),
    /// The notice that an instance was erased. Since semantics version 8.
    Erasure(ErasureNotice),
}

impl Parcel {
    /// Returns the parcel's stamp.
    #[must_use]
    pub fn stamp(&self) -> &Stamp {
        match self {
            Parcel::Message(message) => &message.stamp,
            Parcel::Spawn(spawn) => &spawn.stamp,
            Parcel::Kill(kill) => &kill.stamp,
            Parcel::Call(called) => &called.spawn.stamp,
            Parcel::Cancel(cancel) => &cancel.kill.stamp,
            Parcel::Permit(notice) => &notice.stamp,
            Parcel::Erasure(notice) => &notice.stamp,
        }
    }

    /// Returns the parcel's id.
    #[must_use]
    pub fn id(&self) -> MessageId {
        self.stamp().id
    }

    /// Returns the recipient.
    #[must_use]
    pub fn target(&self) -> &Address {
        match self {
            Parcel::Message(message) => &message.to,
            Parcel::Spawn(spawn) => &spawn.child,
            Parcel::Kill(kill) => &kill.target,
            Parcel::Call(called) => &called.spawn.child,
            Parcel::Cancel(cancel) => &cancel.kill.target,
            Parcel::Permit(notice) => &notice.target,
            Parcel::Erasure(notice) => &notice.erased,
        }
    }

    /// Encodes the parcel for a channel.
    ///
    /// # Errors
    ///
    /// `TooLarge` beyond [`crate::limits::PARCEL_BYTES_MAX`].
    pub fn encode(&self) -> Result<Bytes, transport::EncodeError> {
        transport::codec::encode(self, crate::limits::PARCEL_BYTES_MAX)
    }

    /// Decodes the output of [`Parcel::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Parcel, transport::DecodeError> {
        transport::codec::decode(bytes, crate::limits::PARCEL_BYTES_MAX)
    }
}
