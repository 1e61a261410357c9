//! Waits for the reply to a user's call, and decides how much of an error the user may see.

use std::sync::{Arc, Weak};

use api::ErrorView;
use api::live::NodeFrame;
use futures::future::{join_all, ready};
use futures::{StreamExt, stream};
use serde_json::{Map, Value};
use tokio::sync::OwnedSemaphorePermit;

use super::frames::{self, Close, ErrorDetails, Frames};
use super::values::Feed;
use crate::gateway::{Admitted, GatewayError, Replied};
use crate::http::Context;

const HANDLER_FAILED: &str = "E-handler-failed";
/// The properties of a thrown error that are meant for users. Those of a library's error can hold a whole response.
const PUBLIC_PROPERTIES: [&str; 4] = ["name", "code", "data", "issues"];

/// A committed call.
pub(super) struct OpenCall {
    pub(super) id: u64,
    pub(super) details: ErrorDetails,
    pub(super) admitted: Admitted,
    /// The connection's subscriptions to the values of the same instance.
    pub(super) feeds: Vec<Weak<Feed>>,
    pub(super) _permit: OwnedSemaphorePermit,
}

impl OpenCall {
    /// Returns the frames of the values that the call has changed, and then its result.
    pub(super) fn frames(mut self, context: Context) -> Frames {
        let frames = stream::once(async move {
            let last = self.result(&context).await;
            let feeds: Vec<Arc<Feed>> = self.feeds.iter().filter_map(Weak::upgrade).collect();
            join_all(feeds.iter().map(|feed| feed.subscription.refresh())).await;
            let details = self.details;
            // A subscription may end while the socket is busy with the earlier frames.
            let values = stream::iter(self.feeds).filter_map(move |feed| {
                ready(feed.upgrade().and_then(|it| it.next_frame(details)).map(Ok))
            });
            values.chain(stream::iter([last]))
        });
        frames.flatten().boxed()
    }

    async fn result(&mut self, context: &Context) -> Result<String, Close> {
        let value = match self.reply(context).await {
            Ok(Replied::Threw { error, is_bug }) => return Ok(self.thrown(&error, is_bug)),
            Ok(replied) => replied.value(&self.admitted),
            // The client repeats the call with its key, which finds the reply.
            Err(_) => return Err(Close::CUT_OFF),
        };
        Ok(match value {
            Ok(value) => frames::encode(&NodeFrame::Result {
                id: self.id,
                value: &value,
            }),
            Err(error) => frames::failure(self.details, self.id, &error.problem(), true),
        })
    }

    async fn reply(&mut self, context: &Context) -> Result<Replied, GatewayError> {
        let gateway = context.gateway()?;
        loop {
            if let Some(replied) = gateway.wait_for_reply(&mut self.admitted).await? {
                return Ok(replied);
            }
        }
    }

    fn thrown(&self, error: &ErrorView, is_bug: bool) -> String {
        let is_invalid_input = error.code == vm::reserved::INVALID_INPUT;
        let is_public = is_invalid_input
            || self.details == ErrorDetails::Shown
            || !is_bug && is_from_script(error);
        let properties = error
            .value
            .as_ref()
            .and_then(|it| it.read::<Map<String, Value>>().ok());
        let data = properties.filter(|_| is_public).map(|mut all| {
            all.retain(|name, _| PUBLIC_PROPERTIES.contains(&name.as_str()));
            Value::Object(all)
        });
        let hidden = format!(
            "internal error in the method; its message is {}",
            self.admitted.receipt.message
        );
        frames::encode(&NodeFrame::Error {
            id: self.id,
            code: if is_invalid_input {
                &error.code
            } else {
                HANDLER_FAILED
            },
            message: if is_public { &error.message } else { &hidden },
            data: data.as_ref(),
            ended: true,
        })
    }
}

/// Returns whether the application's own code has created an error. Those of Troupe, of services and of packages can
/// quote requests and name other instances.
fn is_from_script(error: &ErrorView) -> bool {
    let is_of_troupe = ![HANDLER_FAILED, vm::codes::THROWN.code].contains(&error.code.as_str())
        && (error.code.starts_with("E-") || error.code.starts_with("E0"));
    let is_own = |file: &str| !file.contains("node_modules/") && !file.starts_with("troupe:");
    !is_of_troupe && error.stack.first().is_none_or(|frame| is_own(&frame.file))
}
