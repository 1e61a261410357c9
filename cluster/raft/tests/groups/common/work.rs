//! A cross-shard workload for tests that count delivered messages.

use std::future::Future;

use cluster::engine::model::Do;
use cluster::{Outcome, shard_of};
use cluster_raft::Groups;
use cluster_raft::errors::ProposeError;
use futures::future::join_all;

use super::workers::{address, count, send};
use super::{TIMEOUT, eventually};

pub const SHARDS: u32 = 4;
/// The number of forwarding counters, and of the sinks that they send to.
pub const COUNTERS: u64 = 12;

/// The number of messages sent concurrently.
const AT_A_TIME: u64 = 48;

/// A workload in which each message increments a counter, which then increments its sink.
pub struct Work {
    pub sequence: u64,
    pub sent: Vec<i64>,
}

impl Work {
    pub fn new() -> Self {
        Self {
            sequence: 0,
            sent: vec![0; COUNTERS as usize],
        }
    }

    /// Sends `messages` messages to the counters in turn, and waits until all are acknowledged.
    pub async fn send_many(&mut self, node: &Groups, messages: u64) {
        let mut left = messages;
        while left > 0 {
            let count = left.min(AT_A_TIME);
            left -= count;
            let sent = (0..count).map(|_| self.send_one(node)).collect::<Vec<_>>();
            for submitted in join_all(sent).await {
                submitted.unwrap();
            }
        }
    }

    fn send_one<'a>(
        &mut self,
        node: &'a Groups,
    ) -> impl Future<Output = Result<Vec<Outcome>, ProposeError>> + use<'a> {
        self.sequence += 1;
        let at = self.sequence % COUNTERS;
        self.sent[at as usize] += 1;
        let to = address("Counter", at);
        let add = Do::Send("Sink".into(), Some(sink(at)), vec![Do::Add(1)]);
        let body = Do::body(&[Do::Add(1), add]);
        let command = send(node, self.sequence, to.clone(), body);
        node.submit(shard_of(&to, SHARDS), vec![command], TIMEOUT)
    }

    /// Waits until every sink has exactly the messages that were sent.
    pub async fn await_all(&self, node: &Groups) {
        eventually("all sent messages arrive", || async {
            let counted = self.counted(node).await;
            let over = counted.iter().zip(&self.sent).any(|(got, sent)| got > sent);
            assert!(!over, "doubled: {counted:?} of {:?}", self.sent);
            counted == self.sent
        })
        .await;
    }

    /// Returns the count of each sink, or zeros if a shard cannot be read on `node`.
    pub async fn counted(&self, node: &Groups) -> Vec<i64> {
        let known = all(node, "Sink", 1000).await;
        known.unwrap_or_else(|| vec![0; COUNTERS as usize])
    }

    /// Returns the counts of the sinks and of the counters, if all can be read on `node`.
    pub async fn both(&self, node: &Groups) -> Option<(Vec<i64>, Vec<i64>)> {
        let arrived = all(node, "Sink", 1000).await?;
        Some((arrived, all(node, "Counter", 0).await?))
    }
}

async fn all(node: &Groups, name: &str, from: u64) -> Option<Vec<i64>> {
    let mut all = Vec::new();
    for at in 0..COUNTERS {
        let of = address(name, at + from);
        let read = node.read(shard_of(&of, SHARDS), true).await;
        let reader = read.ok()?;
        let there = cluster::query::instance(&*reader, &of).unwrap();
        all.push(there.map_or(0, |_| count(&*reader, &of)));
    }
    Some(all)
}

fn sink(at: u64) -> String {
    (at + 1000).to_string()
}
