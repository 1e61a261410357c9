//! `GET /v1/services/{service}/connect`: the WebSocket over which a host provides a service.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use api::socket::NodeFrame;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::extract::{FromRequestParts, Request, State};
use axum::response::Response;
use futures::FutureExt;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::service_address;
use crate::gateway::GatewayError;
use crate::hosts::{Connection, Fault};
use crate::http::Context;
use crate::http::authorization::Revocation;
use crate::http::request::PathParameters;
use crate::http::server::ConnectionPermit;
use crate::http::steering::unfit_error;

/// The interval between pings.
const PING: Duration = Duration::from_secs(10);
/// How long a host may send nothing, or accept nothing, before its connection counts as lost.
const SILENCE: Duration = Duration::from_secs(30);
/// The size limit of a WebSocket message: twice that of a value, so that a large one can share it with other frames.
const MESSAGE_BYTES_MAX: usize = 16 << 20;
/// The library clears its read buffer before each read, so a large one slows small messages down.
const READ_BUFFER_BYTES: usize = 16 << 10;
/// How long to wait for the host to confirm a close.
const CLOSE_WAIT: Duration = Duration::from_secs(1);

/// How long requests wait for a host that may have stopped.
const LOST_HOST_WAIT: Duration = Duration::from_secs(2);
/// How long they wait for one that the node has sent away. That host is alive, but may have to wait for a restart.
const MOVING_HOST_WAIT: Duration = Duration::from_secs(15);

/// The way in which a connection ended.
enum End {
    /// The host closed it, or it broke.
    Closed,
    Silent,
    /// The node is shutting down.
    Leaving,
    /// The node has stalled, or cannot reach the service's shard.
    Unfit,
    Fault(Fault),
}

impl End {
    /// Returns how long the host's running requests wait for it to reconnect, before they are retried.
    fn reconnection_time(&self) -> Option<Duration> {
        match self {
            // A silent host may have reconnected long ago, and otherwise its heartbeats are about to expire anyway.
            End::Silent => None,
            End::Closed | End::Fault(_) => Some(LOST_HOST_WAIT),
            End::Leaving | End::Unfit => Some(MOVING_HOST_WAIT),
        }
    }
}

pub(in crate::http) async fn connect(
    State(context): State<Context>,
    path: PathParameters,
    request: Request,
) -> Result<Response, GatewayError> {
    let service = service_address(&path)?;
    if cluster::BuiltIn::of(service.name()).is_some() {
        return Err(GatewayError::BadRequest(format!(
            "`{}` is a built-in service; choose another name",
            service.name()
        )));
    }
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
    let gateway = context.gateway()?;
    let condition = gateway.groups().condition();
    if condition.is_withdrawn() {
        return Err(unfit_error(condition, false));
    }
    let unfit = gateway.unfit_for(gateway.shard_of(&service)?);
    // The host's last reports, and the time that it gets to reconnect, must be committed before the node stops.
    let shutdown_delay = gateway.groups().delay_shutdown();
    let mut connection =
        Connection::open(Arc::clone(&context.components()?.hosts), service).await?;
    let (revocation, permit) = (
        parts.extensions.remove::<Revocation>(),
        parts.extensions.remove::<ConnectionPermit>(),
    );
    let upgrade = upgrade
        .max_message_size(MESSAGE_BYTES_MAX)
        .max_frame_size(MESSAGE_BYTES_MAX)
        .read_buffer_size(READ_BUFFER_BYTES);
    Ok(upgrade.on_upgrade(move |mut socket| async move {
        let interrupted = interruption(revocation, context.leaving.clone(), unfit);
        let end = serve(&mut socket, &mut connection, interrupted).await;
        let reclaim = end.reconnection_time();
        tokio::join!(
            timeout(CLOSE_WAIT, close(socket, end)).map(drop),
            connection.close(reclaim)
        );
        drop((permit, shutdown_delay));
    }))
}

/// Waits for a reason of the node to end the connection.
async fn interruption(
    revocation: Option<Revocation>,
    mut leaving: watch::Receiver<bool>,
    unfit: impl Future<Output = ()>,
) -> End {
    let revoked = async {
        match revocation {
            Some(Revocation(revoked)) => revoked.await,
            None => pending().await,
        }
    };
    tokio::select! {
        problem = revoked => End::Fault(Fault { code: problem.code, detail: problem.detail }),
        _ = leaving.wait_for(|leaving| *leaving) => End::Leaving,
        () = unfit => End::Unfit,
    }
}

async fn serve(
    socket: &mut WebSocket,
    connection: &mut Connection,
    interrupted: impl Future<Output = End>,
) -> End {
    let mut ended = std::pin::pin!(interrupted);
    let (mut heard, mut pings) = (
        Instant::now(),
        tokio::time::interval_at(Instant::now() + PING, PING),
    );
    loop {
        let (mut ping, is_reading) = (None, connection.accepts_frames());
        tokio::select! {
            end = &mut ended => return end,
            message = socket.recv(), if is_reading => {
                heard = Instant::now();
                if let Err(end) = receive(connection, message).await {
                    return end;
                }
            }
            is_due = connection.wait() => if is_due {
                connection.maintain().await;
            },
            _ = pings.tick() => match (is_reading, heard.elapsed() > SILENCE) {
                (true, true) => return End::Silent,
                (true, false) => ping = Some(Message::Ping(bytes::Bytes::new())),
                (false, _) => (heard, ping) = (Instant::now(), Some(Message::Ping(bytes::Bytes::new()))),
            },
        }
        for message in ping
            .into_iter()
            .chain(connection.take_output().map(Message::text))
        {
            match timeout(SILENCE, socket.send(message)).await {
                Ok(Ok(())) => {}
                Ok(Err(_)) => return End::Closed,
                Err(_) => return End::Silent,
            }
        }
    }
}

async fn receive(
    connection: &mut Connection,
    message: Option<Result<Message, axum::Error>>,
) -> Result<(), End> {
    match message {
        Some(Ok(Message::Text(text))) => connection.receive(&text).await.map_err(End::Fault),
        Some(Ok(Message::Ping(_) | Message::Pong(_))) => Ok(()),
        Some(Ok(Message::Binary(_))) => {
            Err(End::Fault(Fault::bad_frame("expected a text message")))
        }
        // If the connection is broken, sending the fault fails harmlessly.
        Some(Err(error)) => Err(End::Fault(Fault::bad_frame(format!(
            "invalid WebSocket message: {error}"
        )))),
        Some(Ok(Message::Close(_))) | None => Err(End::Closed),
    }
}

/// Tells the host why the connection ends, and completes the closing handshake.
async fn close(mut socket: WebSocket, end: End) -> Result<(), axum::Error> {
    let code = match end {
        End::Silent => return Ok(()),
        End::Closed => None,
        End::Leaving => Some(close_code::AWAY),
        End::Unfit => Some(close_code::AGAIN),
        End::Fault(Fault { code, detail }) => {
            let fault = serde_json::to_string(&NodeFrame::Fault {
                code: &code,
                detail: &detail,
            });
            socket
                .send(Message::text(fault.map_err(axum::Error::new)?))
                .await?;
            Some(close_code::POLICY)
        }
    };
    if let Some(code) = code {
        socket
            .send(Message::Close(Some(CloseFrame {
                code,
                reason: "".into(),
            })))
            .await?;
    }
    while socket.recv().await.transpose()?.is_some() {}
    Ok(())
}
