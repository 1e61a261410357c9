//! Stamps and traces the messages of a stream, which reach their shards in batches instead of as requests.

use cluster::command::StreamMessage;
use cluster::record::StreamMark;
use transport::TraceContext;

use super::InstanceSelector;
use super::span::RequestSpan;
use crate::gateway::{Gateway, GatewayError};

impl Gateway {
    /// Gives a message its id and its instance.
    pub(crate) fn stream_message(
        &self,
        selector: &InstanceSelector,
        mark: StreamMark,
        body: cluster::Body,
        trace: Option<&TraceContext>,
    ) -> Result<StreamMessage, GatewayError> {
        let mut message = self.message_to_name(selector.name(), mark, body, trace)?;
        if let Some(instance) = selector.select(message.stamp.id, &message.body) {
            message.to = instance;
        }
        Ok(message)
    }

    /// Stamps a message whose instance the shard of `name` selects.
    pub(crate) fn message_to_name(
        &self,
        name: &transport::Address,
        mark: StreamMark,
        body: cluster::Body,
        trace: Option<&TraceContext>,
    ) -> Result<StreamMessage, GatewayError> {
        Ok(StreamMessage {
            mark,
            to: name.clone(),
            stamp: self.header(trace, None)?.stamp,
            body,
        })
    }

    /// Records the span of an accepted message, below the span of its publisher.
    pub(crate) fn trace_accepted(&self, message: &StreamMessage, publisher: Option<[u8; 8]>) {
        if let Some(sink) = &self.spans
            && message.stamp.trace.is_sampled()
        {
            RequestSpan::record_accepted(sink, message, publisher);
        }
    }
}
