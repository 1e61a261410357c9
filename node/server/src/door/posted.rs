//! Accepts the asynchronous replies that external servers post to `/v1/answers/…`.
//!
//! Success is reported only after the reply is committed. The first reply wins; only an identical one is accepted
//! again.

use cluster::Outcome;
use cluster::command::Command;
use cluster::dispatch::{Heard, Word};
use cluster::message::Body;
use transport::ShardId;
use vm::StepKey;

use super::questions::PostedStep;
use super::{Consistency, Door, DoorError};

/// A parsed callback address.
struct Posted {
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

impl Posted {
    fn parse(address: &str) -> Option<Posted> {
        let mut parts = address.split('.');
        let shard = ShardId(parts.next()?.parse().ok()?);
        let step = StepKey(bytes(parts.next()?)?);
        let token = bytes(parts.next()?)?;
        parts
            .next()
            .is_none()
            .then_some(Posted { shard, step, token })
    }
}

impl Door {
    /// Encodes the reply to a call for the log.
    ///
    /// # Errors
    /// If it is too large to be delivered.
    pub fn answer_body(&self, answer: vm::Data) -> Result<Body, DoorError> {
        let (body, max) = (Body::from_data(answer), cluster::limits::BODY_BYTES_MAX);
        match body.bytes().len() <= max {
            true => Ok(body),
            false => Err(DoorError::TooLarge { max }),
        }
    }

    /// Delivers a reply that was posted to a callback address.
    ///
    /// # Errors
    /// If the address is unknown or the call is no longer open.
    pub async fn take_posted(&self, address: &str, answer: vm::Data) -> Result<(), DoorError> {
        let unknown = || DoorError::NotFound("unknown callback address".to_owned());
        let posted = Posted::parse(address).ok_or_else(unknown)?;
        if !self.shards().contains(&posted.shard) {
            return Err(unknown());
        }
        let asked = self.ask(
            posted.shard,
            PostedStep(posted.step),
            Consistency::Linearisable,
        );
        let (token, request) = asked.await?;
        // `blake3::Hash` compares in constant time.
        if token.map(blake3::Hash::from) != Some(posted.token.into()) {
            return Err(unknown());
        }
        let request = request.ok_or(DoorError::Late)?;
        let word = Word::Answer(Some(self.answer_body(answer)?));
        let heard = Command::Heard(Heard { request, word });
        match self.propose(posted.shard, heard).await? {
            Outcome::Wanted(true) => Ok(()),
            _ => Err(DoorError::Late),
        }
    }
}
