//! Encodes the frames for a user, and keeps the internals of the application out of them.

use api::Problem;
use api::live::NodeFrame;
use axum::extract::ws::{CloseFrame, close_code};
use bytes::Bytes;
use futures::stream::BoxStream;
use vm::placeholder;

/// The frames of one call or subscription. An error ends the connection.
pub(super) type Frames = BoxStream<'static, Result<String, Close>>;

/// The reason why a connection ends.
#[derive(Clone, Copy, Debug)]
pub(super) enum Close {
    /// The client has left, or is silent.
    Gone,
    /// The client should try again, preferably at another node.
    Unavailable(&'static str),
    BadFrame(&'static str),
    Unauthorized(&'static str),
    ForeignOrigin,
    TooManyConnections,
}

impl Close {
    pub(super) const CUT_OFF: Close = Close::Unavailable("this node cannot reach the instance");

    pub(super) fn frame(self) -> CloseFrame {
        let (code, reason) = match self {
            Close::Gone => (close_code::AWAY, ""),
            Close::Unavailable(reason) => (close_code::AGAIN, reason),
            Close::BadFrame(reason) => (4400, reason),
            Close::Unauthorized(reason) => (4401, reason),
            Close::ForeignOrigin => (
                4403,
                "the page's origin is not among the `origins` of `[user_tokens]` in access.toml",
            ),
            Close::TooManyConnections => (
                4429,
                "the user has too many connections; give each guest an id of its own",
            ),
        };
        let reason = reason.into();
        CloseFrame { code, reason }
    }
}

/// Returns the text of a frame, without the placeholders and the readable values of secrets.
pub(super) fn encode(frame: &NodeFrame<'_>) -> String {
    let mut text = serde_json::to_string(frame).expect("a frame has only string keys");
    if text.contains(placeholder::MARKER) {
        text = placeholder::hidden(&text);
    }
    match crate::known_secrets::redactor() {
        Some(redactor) => String::from_utf8_lossy(&redactor.bytes(Bytes::from(text))).into_owned(),
        None => text,
    }
}

/// Returns the frame for a request that the connection itself refuses.
pub(super) fn refusal(id: u64, code: &str, message: &str) -> String {
    encode(&NodeFrame::Error {
        id,
        code,
        message,
        data: None,
        ended: true,
    })
}

/// Whether a connection receives the details of errors, which can name fields, code and other instances. Only a client
/// that has full access anyway does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ErrorDetails {
    Shown,
    Hidden,
}

/// Returns the frame for an error of the cluster.
pub(super) fn failure(details: ErrorDetails, id: u64, problem: &Problem, ended: bool) -> String {
    encode(&NodeFrame::Error {
        id,
        code: &problem.code,
        message: match details {
            ErrorDetails::Shown => &problem.detail,
            ErrorDetails::Hidden => &problem.title,
        },
        data: None,
        ended,
    })
}
