//! Sends the changes of a value or a presence to one subscriber.

use std::sync::Arc;

use api::live::NodeFrame;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::watch;
use transport::Address;
use vm::Data;

use super::frames::{self, ErrorDetails, Frames};
use crate::gateway::{Gateway, GatewayError};
use crate::live::{LiveValue, Subscription};

/// Parses the arguments of a value or a method.
pub(super) async fn arguments(
    gateway: &Gateway,
    of: &Address,
    json: Option<&str>,
) -> Result<Data, GatewayError> {
    let arguments = gateway
        .read_message_to(of, json.unwrap_or("[]").as_bytes())
        .await?;
    if arguments.as_array().is_none() {
        return Err(GatewayError::BadRequest(
            "`args` must be a JSON array".to_owned(),
        ));
    }
    Ok(arguments)
}

/// Returns the instance of a reactive function for its arguments, and those arguments.
pub(super) async fn reactive_instance(
    gateway: &Gateway,
    (namespace, name): (&str, &str),
    json: Option<&str>,
) -> Result<(Address, Data), GatewayError> {
    let function = gateway.address(namespace, name, None)?;
    let arguments = arguments(gateway, &function, json).await?;
    Ok((
        function.with_key(vm::reactive::instance_key(&arguments))?,
        arguments,
    ))
}

/// The subscription of a connection to a value. Both its own stream and the replies to calls send its frames.
pub(super) struct Feed {
    id: u64,
    pub(super) subscription: Subscription,
    /// The version that the client has.
    sent: Mutex<Option<String>>,
}

impl Feed {
    pub(super) fn new(id: u64, subscription: Subscription) -> Arc<Feed> {
        Arc::new(Feed {
            id,
            subscription,
            sent: Mutex::default(),
        })
    }

    /// Returns the frame for the newest value, unless the client has it. The caller must yield it without waiting, or
    /// a later value could overtake it.
    pub(super) fn next_frame(&self, details: ErrorDetails) -> Option<String> {
        let current = self.subscription.current()?;
        let before = self.sent.lock().replace(current.version.clone());
        (before.as_ref() != Some(&current.version)).then(|| frame(details, self.id, &current))
    }

    /// Returns the frames of the current value and its changes. A value is read only when the socket can take it.
    pub(super) fn frames(self: Arc<Self>, details: ErrorDetails) -> Frames {
        let changes = self.subscription.clone();
        let frames = stream::unfold(
            (self, details, changes, true),
            |(feed, details, mut changes, is_first)| async move {
                if is_first {
                    changes.refresh().await;
                }
                loop {
                    if let Some(frame) = feed.next_frame(details) {
                        return Some((Ok(frame), (feed, details, changes, false)));
                    }
                    changes.changed().await;
                }
            },
        );
        frames.boxed()
    }
}

/// Returns the frames for the lists of a presence.
pub(super) fn presence_frames(
    details: ErrorDetails,
    id: u64,
    lists: watch::Receiver<Option<Arc<LiveValue>>>,
) -> Frames {
    let frames = stream::unfold((details, lists), move |(details, mut lists)| async move {
        lists.changed().await.ok()?;
        let list = lists.borrow_and_update().clone()?;
        Some((Ok(frame(details, id, &list)), (details, lists)))
    });
    frames.boxed()
}

fn frame(details: ErrorDetails, id: u64, value: &LiveValue) -> String {
    match &value.outcome {
        Ok(value) => frames::encode(&NodeFrame::Value {
            id,
            value: value.as_ref(),
        }),
        Err(problem) => frames::failure(details, id, problem, false),
    }
}
