//! `GET /v1/live`: the WebSocket of a page.
//!
//! Reading and writing proceed independently. The writer polls the streams of frames only when the socket can take
//! more, so a slow client skips values instead of filling a queue.

use std::time::Duration;

use api::live::{ClientFrame, FrameKind, NodeFrame};
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::extract::{FromRequestParts, Request, State};
use axum::response::Response;
use futures::stream::{SelectAll, SplitSink, SplitStream};
use futures::{SinkExt, StreamExt};
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval_at, timeout};

use super::credentials;
use super::frames::{self, Close, ErrorDetails, Frames};
use super::session::Session;
use super::users::UserPermit;
use crate::access::user_tokens::MESSAGE_BYTES_MAX;
use crate::gateway::GatewayError;
use crate::http::server::ConnectionPermit;
use crate::http::steering::unfit_error;
use crate::http::{Context, origin};

const AUTH_WITHIN: Duration = Duration::from_secs(10);
const PING: Duration = Duration::from_secs(10);
/// How long a client may send nothing, or accept nothing, before its connection counts as lost.
const SILENCE: Duration = Duration::from_secs(45);
/// How long to wait for the client to confirm a close.
const CLOSE_WAIT: Duration = Duration::from_secs(1);
/// Most connections are idle, and each has its own buffer.
const READ_BUFFER_BYTES: usize = 1 << 10;
/// The number of answers that can wait for the writer, before the reader waits too.
const ANSWERS_MAX: usize = 8;

type Reader = SplitStream<WebSocket>;
type Writer = SplitSink<WebSocket, Message>;

pub(in crate::http) async fn connect(
    State(context): State<Context>,
    request: Request,
) -> Result<Response, GatewayError> {
    let details = if context.trust.trusts(&request) {
        ErrorDetails::Shown
    } else {
        ErrorDetails::Hidden
    };
    let (mut parts, _) = request.into_parts();
    let upgrade = WebSocketUpgrade::from_request_parts(&mut parts, &()).await;
    let upgrade = upgrade.map_err(|error| {
        GatewayError::BadRequest(format!(
            "expected a WebSocket upgrade: {}",
            error.body_text()
        ))
    })?;
    if *context.leaving.borrow() {
        return Err(GatewayError::Starting("it is shutting down".to_owned()));
    }
    let condition = context.gateway()?.groups().condition();
    if condition.is_withdrawn() {
        return Err(unfit_error(condition, false));
    }
    // A page cannot read the response to its handshake, so its origin is refused with a close frame.
    let origin = origin::foreign_origin(&parts.headers).map(str::to_owned);
    let permit = parts.extensions.remove::<ConnectionPermit>();
    let upgrade = upgrade
        .max_message_size(MESSAGE_BYTES_MAX as usize)
        .max_frame_size(MESSAGE_BYTES_MAX as usize)
        .read_buffer_size(READ_BUFFER_BYTES);
    Ok(upgrade.on_upgrade(move |socket| async move {
        let (mut writer, mut reader) = socket.split();
        let (close, user) = match authenticate(&context, &mut reader, origin.clone(), details).await
        {
            Ok((session, user)) => {
                let close = serve(
                    &context,
                    (&mut reader, &mut writer),
                    (session, &user),
                    origin.as_deref(),
                )
                .await;
                (close, Some(user))
            }
            Err(close) => (close, None),
        };
        // Dropping a socket that has unread data would reset it, and the client would miss the reason.
        let closed = async move {
            let _ = writer.send(Message::Close(Some(close.frame()))).await;
            while let Some(Ok(_)) = reader.next().await {}
        };
        let _ = timeout(CLOSE_WAIT, closed).await;
        drop(permit);
        if let Some(user) = user {
            user.release().await;
        }
    }))
}

async fn authenticate(
    context: &Context,
    reader: &mut Reader,
    origin: Option<String>,
    details: ErrorDetails,
) -> Result<(Session, UserPermit), Close> {
    let first = timeout(AUTH_WITHIN, receive(reader)).await;
    let first = first.map_err(|_| Close::Unauthorized("no token has arrived"))??;
    let Some((frame, _)) = first.filter(|(frame, _)| frame.kind == FrameKind::Auth) else {
        return Err(Close::Unauthorized("the first frame must be `auth`"));
    };
    let session = Session::open(context, frame.token, origin, details)?;
    let components = context.components().map_err(|_| Close::CUT_OFF)?;
    let user = components
        .users
        .admit(&session.token.namespace, &session.token.user);
    Ok((session, user.ok_or(Close::TooManyConnections)?))
}

async fn serve(
    context: &Context,
    (reader, writer): (&mut Reader, &mut Writer),
    (session, user): (Session, &UserPermit),
    origin: Option<&str>,
) -> Close {
    let (answers, added) = mpsc::channel(ANSWERS_MAX);
    let (ready, tokens) = (session.ready(), session.token_text.subscribe());
    let mut leaving = context.leaving.clone();
    tokio::select! {
        biased;
        close = credentials::revocation(context, tokens, origin) => close,
        _ = leaving.wait_for(|leaving| *leaving) => Close::Unavailable("the node is stopping"),
        Err(close) = write(writer, ready, added) => close,
        Err(close) = read(reader, session, user, answers) => close,
    }
}

/// Returns the next frame with its size, or `None` for a ping or pong of the WebSocket protocol.
async fn receive(reader: &mut Reader) -> Result<Option<(ClientFrame, usize)>, Close> {
    match timeout(SILENCE, reader.next()).await {
        Ok(Some(Ok(Message::Text(text)))) => match serde_json::from_str(&text) {
            Ok(frame) => Ok(Some((frame, text.len()))),
            Err(_) => Err(Close::BadFrame("the frame is not valid")),
        },
        Ok(Some(Ok(Message::Ping(_) | Message::Pong(_)))) => Ok(None),
        Ok(Some(Ok(Message::Binary(_)))) => Err(Close::BadFrame("a frame must be text")),
        _ => Err(Close::Gone),
    }
}

async fn read(
    reader: &mut Reader,
    mut session: Session,
    user: &UserPermit,
    answers: mpsc::Sender<Frames>,
) -> Result<(), Close> {
    loop {
        let received = receive(reader).await?;
        user.pace(session.token.limits.frames_per_second).await;
        // Boxed, so that an idle connection is small.
        if let Some((frame, bytes)) = received
            && let Some(frames) = Box::pin(session.handle(frame, bytes)).await?
        {
            answers.send(frames).await.map_err(|_| Close::Gone)?;
        }
    }
}

async fn write(
    writer: &mut Writer,
    first: Frames,
    mut added: mpsc::Receiver<Frames>,
) -> Result<(), Close> {
    let mut all = SelectAll::from_iter([first]);
    let mut pings = interval_at(Instant::now() + PING, PING);
    pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let text = tokio::select! {
            _ = pings.tick() => frames::encode(&NodeFrame::Ping),
            Some(frame) = all.next() => frame?,
            Some(frames) = added.recv() => {
                all.push(frames);
                continue;
            }
        };
        let sent = timeout(SILENCE, writer.send(Message::text(text))).await;
        sent.ok().and_then(Result::ok).ok_or(Close::Gone)?;
    }
}
