//! Accepts the asynchronous replies (webhooks) that external servers post to `/v1/answers/…`.
//!
//! Success is reported only after the reply is committed. After the first reply, only identical repeats succeed. A
//! body that matches the request's `interim` field is a progress report instead, and leaves the call open.

use cluster::Outcome;
use cluster::command::Command;
use cluster::dispatch::{RequestEvent, ServiceReport};
use cluster::message::Body;
use transport::{MessageId, ShardId};
use vm::Semantics;
use vm::{Data, StepKey};

use super::queries::{CallbackToken, InterimCondition};
use super::{Gateway, GatewayError};

struct CallbackAddress {
    shard: ShardId,
    step: StepKey,
    token: [u8; 32],
}

fn bytes<const N: usize>(hex: &str) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    if hex.len() != 2 * N || !hex.is_ascii() {
        return None;
    }
    for (at, byte) in bytes.iter_mut().enumerate() {
        *byte = u8::from_str_radix(&hex[2 * at..2 * at + 2], 16).ok()?;
    }
    Some(bytes)
}

impl CallbackAddress {
    fn parse(address: &str) -> Option<CallbackAddress> {
        let mut parts = address.split('.');
        let shard = ShardId(parts.next()?.parse().ok()?);
        let step = StepKey(bytes(parts.next()?)?);
        let token = bytes(parts.next()?)?;
        parts
            .next()
            .is_none()
            .then_some(CallbackAddress { shard, step, token })
    }
}

impl Gateway {
    /// Encodes the reply to a call for the log.
    ///
    /// # Errors
    /// If it is too large to be delivered.
    pub fn reply_body(&self, reply: vm::Data) -> Result<Body, GatewayError> {
        let body = Body::from_data(self.conceal(reply));
        let max = cluster::limits::BODY_BYTES_MAX;
        if body.bytes().len() <= max {
            Ok(body)
        } else {
            Err(GatewayError::TooLarge { max })
        }
    }

    /// Delivers a reply that was posted to a callback address.
    ///
    /// # Errors
    /// If the address is unknown or the call is no longer open.
    pub async fn accept_callback(
        &self,
        address: &str,
        reply: vm::Data,
    ) -> Result<(), GatewayError> {
        let unknown = || GatewayError::NotFound("unknown callback address".to_owned());
        let callback = CallbackAddress::parse(address).ok_or_else(unknown)?;
        if !self.shards().contains(&callback.shard) {
            return Err(unknown());
        }
        let read = self.read(callback.shard, CallbackToken(callback.step));
        let (token, request) = read.await?;
        // `blake3::Hash` compares in constant time.
        if token.map(blake3::Hash::from) != Some(callback.token.into()) {
            return Err(unknown());
        }
        let request = request.ok_or(GatewayError::LateReply)?;
        let report = self.callback_event(callback.shard, request, reply).await?;
        let command = Command::ServiceReport(ServiceReport {
            request,
            event: report,
        });
        match self.propose(callback.shard, command).await? {
            Outcome::Wanted(true) => Ok(()),
            _ => Err(GatewayError::LateReply),
        }
    }

    /// Decides whether a callback is the call's reply or a progress report.
    async fn callback_event(
        &self,
        shard: ShardId,
        request: MessageId,
        body: Data,
    ) -> Result<RequestEvent, GatewayError> {
        /// Exceeds the difference between a node's clock and shard time, so that the wait is never shortened.
        const CLOCK_MARGIN_MS: u64 = 1_000;
        let condition = if self.supports(Semantics::accepts_interim_callbacks) {
            self.read(shard, InterimCondition(request)).await?
        } else {
            None
        };
        let is_met = |(condition, _): &(Body, u64)| {
            condition
                .data()
                .is_ok_and(|condition| is_interim(&condition, &body))
        };
        let Some((_, until_ms)) = condition.filter(is_met) else {
            return Ok(RequestEvent::Answer(Some(self.reply_body(body)?)));
        };
        let report = Data::object_from([("type", Data::text("callback")), ("body", body)]);
        let report = report.map_err(|error| GatewayError::BadBody(error.to_string()))?;
        Ok(RequestEvent::Progress {
            for_ms: until_ms
                .saturating_sub(self.groups.wall_ms())
                .saturating_add(CLOCK_MARGIN_MS),
            body: self.reply_body(report)?,
        })
    }
}

/// Returns the value at a dotted path, such as `data.object.id` or `items.0.id`. A property whose name is the whole
/// path takes precedence, because the names of form fields may contain dots.
pub(crate) fn property_at<'d>(value: &'d Data, path: &str) -> Option<&'d Data> {
    let step = |value: &'d Data, name: &str| match value.as_array() {
        Some(items) => items.get(name.parse::<usize>().ok()?),
        None => value.property(name),
    };
    value
        .property(path)
        .or_else(|| path.split('.').try_fold(value, step))
}

/// Returns whether `body` has one of the listed values at each path in `condition`.
fn is_interim(condition: &Data, body: &Data) -> bool {
    let Data::Object(condition) = condition else {
        return false;
    };
    // The fields of a form are strings, so `1` also matches `"1"`.
    let text = |value: &Data| {
        value
            .as_text()
            .map_or_else(|| value.to_json(), |text| text.to_string_lossy())
    };
    condition.properties().iter().all(|(path, listed)| {
        let listed = listed.as_array().unwrap_or(std::slice::from_ref(listed));
        let found = property_at(body, &path.to_string_lossy()).unwrap_or(&Data::Null);
        let found = text(found);
        listed.iter().any(|value| text(value) == found)
    })
}
