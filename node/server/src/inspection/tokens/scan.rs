//! Searches the history of an instance for its tokens, and remembers how far it has read.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cluster::record::{HistoryRecord, TurnInput};
use futures::future::join_all;
use parking_lot::Mutex;
use transport::{Address, MessageId};

use super::set::IssuedTokens;
use crate::gateway::{Consistency, GatewayError};
use crate::inspection::Inspection;

/// The number of an instance's latest steps that are searched, and of the tokens after which a search starts again.
const STEPS_MAX: u64 = 10_000;
const STEPS_PER_READ: usize = 200;
/// The number of an instance's latest senders whose tokens it may have received, as from an actor that caches one.
const SENDERS_MAX: usize = 8;
/// A history must stay readable while the shard of a sender is unavailable.
const SENDER_DEADLINE: Duration = Duration::from_secs(2);
const SCANS_MAX: usize = 256;

/// The searches of recently viewed instances. A console polls history, and a command reads it page by page.
#[derive(Default)]
pub(in crate::inspection) struct Scans(Mutex<BTreeMap<Address, Scan>>);

#[derive(Clone, Default)]
struct Scan {
    /// The last step that was read, and the id of its input.
    last: Option<(u64, MessageId)>,
    tokens: IssuedTokens,
    /// Newest first.
    senders: VecDeque<Address>,
}

impl Scan {
    fn add(&mut self, number: u64, step: &HistoryRecord) {
        self.last = Some((number, step.stamp.id));
        self.tokens.add_step(step);
        let sender = match &step.input {
            TurnInput::Message { from, .. } | TurnInput::Reply { from, .. } => from.as_ref(),
            TurnInput::Start { outbox, .. } => outbox.as_ref(),
            _ => None,
        };
        if let Some(sender) = sender.filter(|it| it.key().is_some()) {
            self.senders.retain(|known| known != sender);
            self.senders.push_front(sender.clone());
            self.senders.truncate(SENDERS_MAX);
        }
    }
}

impl Scans {
    fn save(&self, address: &Address, scan: &Scan) {
        let mut scans = self.0.lock();
        if scans.len() >= SCANS_MAX && !scans.contains_key(address) {
            scans.clear();
        }
        scans.insert(address.clone(), scan.clone());
    }
}

impl Inspection {
    /// Returns the tokens that an instance or its latest senders have received in replies.
    pub(crate) async fn issued_tokens(
        &self,
        address: &Address,
    ) -> Result<IssuedTokens, GatewayError> {
        let Scan {
            mut tokens,
            senders,
            ..
        } = self.scan(address).await?;
        let of_senders = senders
            .iter()
            .map(|sender| tokio::time::timeout(SENDER_DEADLINE, self.scan(sender)));
        for scan in join_all(of_senders).await.into_iter().flatten().flatten() {
            tokens.extend(scan.tokens);
        }
        Ok(tokens)
    }

    async fn scan(&self, address: &Address) -> Result<Scan, GatewayError> {
        let latest = self.gateway.latest_run(address, Consistency::Linearisable);
        let Some(view) = latest.await? else {
            return Ok(Scan::default());
        };
        let shard = self.gateway.shard_of(address)?;
        let oldest = view.history_first.max(view.step.saturating_sub(STEPS_MAX));
        let saved = self.token_scans.0.lock().get(address).cloned();
        let mut scan = saved.unwrap_or_default();
        if let Some((number, id)) = scan.last {
            // After an erasure, another instance has this address and the same numbers.
            let steps = self.history(shard, address, number, 1).await?;
            let is_same = steps.first().is_some_and(|(_, step)| step.stamp.id == id);
            if !is_same || number < oldest || scan.tokens.values().len() as u64 > STEPS_MAX {
                scan = Scan::default();
            }
        }
        loop {
            let from = scan.last.map_or(oldest, |(number, _)| number + 1);
            if from > view.step {
                return Ok(scan);
            }
            let steps = self.history(shard, address, from, STEPS_PER_READ).await?;
            if steps.is_empty() {
                return Ok(scan);
            }
            for (number, step) in &steps {
                scan.add(*number, step);
            }
            self.token_scans.save(address, &scan);
        }
    }
}
