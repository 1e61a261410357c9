//! Collects the records of a message, or of its story (all messages caused by the same request), from all shards.
//!
//! The ids of a story's messages share a prefix, so each shard finds its part without an index.

use std::collections::{BTreeMap, BTreeSet};

use cluster::record::MessageFate;
use futures::future::try_join_all;
use transport::{MessageId, ShardId, Stamp, TraceContext};
use vm::Semantics;

use super::Inspection;
use crate::gateway::GatewayError;
use crate::gateway::MessageInfo;
use crate::gateway::queries::{self, CallNames, Message, StoryCalls};

/// The maximum number of messages collected per story. A daemon's story may never end.
pub(super) const STORY_MESSAGES_MAX: usize = 10_000;

/// The maximum number of ancestors looked up individually if a story is truncated.
const CAUSES_MAX: usize = 100;

/// The number of steps whose calls one query reads.
const STEPS_PER_QUERY: usize = 200;

/// The messages that follow from one request.
#[derive(Clone, Debug)]
pub struct Story {
    /// The first message.
    pub root: MessageId,
    /// The story's trace context.
    pub trace: Option<TraceContext>,
    /// The messages, ordered by time.
    pub messages: Vec<MessageInfo>,
    /// Whether the story reaches the limit of messages, so that messages may be missing.
    pub is_truncated: bool,
}

impl Inspection {
    /// Returns the record of a message from the shard where it got furthest. Shards that forwarded it have records too.
    pub async fn message(&self, id: MessageId) -> Result<Option<MessageInfo>, GatewayError> {
        let known = self.message_everywhere(id).await?;
        Ok(known.into_iter().max_by_key(MessageInfo::rank))
    }

    async fn message_everywhere(&self, id: MessageId) -> Result<Vec<MessageInfo>, GatewayError> {
        let read = self.gateway.shards().into_iter().map(|shard| async move {
            let read = self.gateway.read(shard, Message(id));
            let known = |(record, kind)| MessageInfo {
                shard,
                record,
                kind,
            };
            read.await.map(|found| found.map(known))
        });
        Ok(try_join_all(read).await?.into_iter().flatten().collect())
    }

    /// Returns all messages caused by the same request as `id`; `None` if no shard has it. If the size limit would cut
    /// off `id`, returns its ancestors and the messages after it instead.
    pub async fn story(&self, id: MessageId) -> Result<Option<Story>, GatewayError> {
        let known = self.message_everywhere(id).await?;
        let Some(first) = known.first() else {
            return Ok(None);
        };
        let stamp = first.record.stamp.clone();
        let mut messages = self.messages_after(&stamp, None).await?;
        let is_truncated = messages.len() >= STORY_MESSAGES_MAX;
        messages.truncate(STORY_MESSAGES_MAX);
        if !messages.iter().any(|known| known.record.stamp.id == id) {
            let mut later = self.messages_after(&stamp, Some(id)).await?;
            later.retain(|known| known.record.stamp.time >= stamp.time);
            messages = self.causes(known).await?;
            messages.extend(later);
            messages.truncate(STORY_MESSAGES_MAX);
        }
        Ok(Some(Story {
            root: stamp.root,
            trace: Some(stamp.trace),
            messages,
            is_truncated,
        }))
    }

    /// Returns the names of the messages that are calls, which the turns that made them have recorded.
    pub async fn call_names(
        &self,
        messages: &[MessageInfo],
    ) -> Result<BTreeMap<MessageId, CallNames>, GatewayError> {
        let mut names = BTreeMap::new();
        if !self.gateway.supports(Semantics::records_spans) {
            return Ok(names);
        }
        let causes: BTreeSet<_> = messages
            .iter()
            .filter_map(|it| it.record.stamp.cause)
            .collect();
        let mut steps = BTreeMap::<ShardId, Vec<_>>::new();
        for MessageInfo { shard, record, .. } in messages {
            if let MessageFate::Applied { step, .. } | MessageFate::Started { step: Some(step) } =
                record.fate
                && causes.contains(&record.stamp.id)
            {
                steps
                    .entry(*shard)
                    .or_default()
                    .push((record.to.clone(), step));
            }
        }
        for (shard, steps) in steps {
            for page in steps.chunks(STEPS_PER_QUERY) {
                let query = StoryCalls(page.to_vec());
                names.extend(self.gateway.read(shard, query).await?);
            }
        }
        Ok(names)
    }

    /// Returns a message preceded by its nearest [`CAUSES_MAX`] ancestors.
    async fn causes(&self, known: Vec<MessageInfo>) -> Result<Vec<MessageInfo>, GatewayError> {
        let mut chain = vec![known];
        while chain.len() <= CAUSES_MAX
            && let Some(cause) = chain
                .last()
                .and_then(|known| known.first()?.record.stamp.cause)
        {
            chain.push(self.message_everywhere(cause).await?);
        }
        Ok(chain.into_iter().rev().flatten().collect())
    }

    /// Returns the messages of a story ordered by time, starting after `after` if given.
    async fn messages_after(
        &self,
        stamp: &Stamp,
        after: Option<MessageId>,
    ) -> Result<Vec<MessageInfo>, GatewayError> {
        let parts = self.gateway.shards().into_iter();
        let parts = parts.map(|shard| self.story_part(shard, stamp, after));
        let mut messages: Vec<_> = try_join_all(parts).await?.into_iter().flatten().collect();
        messages.sort_by_key(|known| {
            let record = &known.record;
            (record.stamp.time, record.time_ms, record.stamp.id)
        });
        Ok(messages)
    }

    async fn story_part(
        &self,
        shard: ShardId,
        stamp: &Stamp,
        mut after: Option<MessageId>,
    ) -> Result<Vec<MessageInfo>, GatewayError> {
        let mut part = Vec::new();
        while part.len() < STORY_MESSAGES_MAX {
            let story = queries::Story {
                id: stamp.id,
                after,
            };
            let page = self.gateway.read(shard, story).await?;
            after = page.last().map(|(record, _)| record.stamp.id);
            let full = page.len() == cluster::limits::PAGE_ROWS_MAX;
            // Unrelated requests may share an id prefix, so compare the root message too.
            let mine = page
                .into_iter()
                .filter(|(record, _)| record.stamp.root == stamp.root);
            part.extend(mine.map(|(record, kind)| MessageInfo {
                shard,
                record,
                kind,
            }));
            if !full {
                break;
            }
        }
        Ok(part)
    }
}
