//! Answers that a server outside posts once it has them.
//!
//! Before it: `POST /v1/answers/…` at any node, with the address that the server was given. After it: the call that waits.
//! Guarantees: who posts is told of success only when the answer is on the disks of a quorum; the first answer counts, and
//! only the same one is taken again.
//! Leaves to others: what a token is (the shard), the address (`Http`).

use cluster::Outcome;
use cluster::command::Command;
use cluster::dispatch::{Heard, Word};
use cluster::message::Body;
use transport::ShardId;
use vm::StepKey;

use super::questions::PostedStep;
use super::{Consistency, Door, DoorError};

/// What an address names.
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
    /// The reply to a call as it is logged.
    ///
    /// # Errors
    /// It is too large to be delivered.
    pub fn answer_body(&self, answer: vm::Data) -> Result<Body, DoorError> {
        let (body, max) = (Body::from_data(answer), cluster::limits::BODY_BYTES_MAX);
        match body.bytes().len() <= max {
            true => Ok(body),
            false => Err(DoorError::TooLarge { max }),
        }
    }

    /// Takes the answer to a request.
    ///
    /// # Errors
    /// Nobody was given the address, or nobody waits any more.
    pub async fn take_posted(&self, address: &str, answer: vm::Data) -> Result<(), DoorError> {
        let unknown = || DoorError::NotFound("no request has this address".to_owned());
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
        // Hashes are compared in the same time whatever differs.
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
