//! A bus wrapper that drops or delays a node's requests according to a rule.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::BoxStream;
use transport::{
    Bus, BusError, BusFuture, BusMessage, BusState, Headers, Pattern, Subject, SubscribeOptions,
    Subscription,
};

use super::virtual_time;

/// The treatment of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It is delivered normally.
    Passes,
    /// It is dropped.
    IsLost,
    /// Its response is delayed.
    IsLate(Duration),
    /// It is delayed, so that later requests may overtake it.
    IsHeld(Duration),
}

/// Chooses the treatment of a request from its subject and payload.
pub type Rule = Arc<dyn Fn(&Subject, &Bytes) -> Fate + Send + Sync>;

pub struct RuledBus {
    pub inner: Arc<dyn Bus>,
    pub rule: Rule,
}

impl Bus for RuledBus {
    fn publish(&self, subject: Subject, headers: Headers, payload: Bytes) -> BusFuture<'_, ()> {
        Box::pin(async move {
            if subject.as_str().ends_with(".hello") {
                virtual_time::heartbeat_latency().await;
            }
            self.inner.publish(subject, headers, payload).await
        })
    }

    fn publish_with_reply(
        &self,
        subject: Subject,
        reply: Subject,
        headers: Headers,
        payload: Bytes,
    ) -> BusFuture<'_, ()> {
        self.inner
            .publish_with_reply(subject, reply, headers, payload)
    }

    fn request(
        &self,
        subject: Subject,
        headers: Headers,
        payload: Bytes,
        deadline: Duration,
    ) -> BusFuture<'_, BusMessage> {
        let fate = (self.rule)(&subject, &payload);
        let request = self
            .inner
            .request(subject.clone(), headers, payload, deadline);
        Box::pin(async move {
            let late = async {
                match fate {
                    Fate::IsLost => return std::future::pending().await,
                    Fate::IsHeld(by) => tokio::time::sleep(by).await,
                    Fate::Passes | Fate::IsLate(_) => {}
                }
                let response = request.await;
                if let Fate::IsLate(by) = fate {
                    tokio::time::sleep(by).await;
                }
                response
            };
            let result = tokio::time::timeout(deadline, late).await;
            result.unwrap_or(Err(BusError::Deadline { subject, deadline }))
        })
    }

    fn subscribe(
        &self,
        pattern: Pattern,
        options: SubscribeOptions,
    ) -> BusFuture<'_, Subscription> {
        self.inner.subscribe(pattern, options)
    }

    fn state(&self) -> BusState {
        self.inner.state()
    }

    fn watch_state(&self) -> BoxStream<'static, BusState> {
        self.inner.watch_state()
    }

    fn max_payload(&self) -> usize {
        self.inner.max_payload()
    }

    fn close(&self) -> BusFuture<'_, ()> {
        self.inner.close()
    }
}
