//! Accepts the asynchronous replies (webhooks) that external servers post to `/v1/answers/…`.
//!
//! Success is reported only after the reply is committed. After the first reply, only identical repeats succeed.

use cluster::Outcome;
use cluster::command::Command;
use cluster::dispatch::{RequestEvent, ServiceReport};
use cluster::message::Body;
use transport::ShardId;
use vm::StepKey;

use super::queries::CallbackToken;
use super::{Consistency, Gateway, GatewayError};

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
        let (body, max) = (Body::from_data(reply), cluster::limits::BODY_BYTES_MAX);
        match body.bytes().len() <= max {
            true => Ok(body),
            false => Err(GatewayError::TooLarge { max }),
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
        let read = self.query_shard(
            callback.shard,
            CallbackToken(callback.step),
            Consistency::Linearisable,
        );
        let (token, request) = read.await?;
        // `blake3::Hash` compares in constant time.
        if token.map(blake3::Hash::from) != Some(callback.token.into()) {
            return Err(unknown());
        }
        let request = request.ok_or(GatewayError::LateReply)?;
        let report = RequestEvent::Answer(Some(self.reply_body(reply)?));
        let command = Command::ServiceReport(ServiceReport {
            request,
            event: report,
        });
        match self.propose(callback.shard, command).await? {
            Outcome::Wanted(true) => Ok(()),
            _ => Err(GatewayError::LateReply),
        }
    }
}
