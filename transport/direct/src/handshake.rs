//! The handshake that authenticates a connection and selects its lane.
//!
//! The client must present the token that this node announced on the bus. Otherwise the connection is closed without a
//! response.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::lane::LaneKind;

/// A secret that a node announces on the bus and that connecting peers must present. Regenerated at every startup.
pub(crate) type Token = [u8; 16];

const MAGIC: &[u8; 7] = b"troupe\0";
const VERSION: u8 = 1;
const WELCOME: u8 = 0x2a;
const BYTES: usize = MAGIC.len() + 1 + 16 + 1;

/// Generates a token from the operating system's random source.
pub(crate) fn fresh_token() -> io::Result<Token> {
    let mut token = [0; 16];
    getrandom::fill(&mut token).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(token)
}

/// Performs the client side of the handshake.
pub(crate) async fn greet(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    token: &Token,
    lane: LaneKind,
) -> io::Result<()> {
    let mut greeting = Vec::with_capacity(BYTES);
    greeting.extend_from_slice(MAGIC);
    greeting.push(VERSION);
    greeting.extend_from_slice(token);
    greeting.push(lane as u8);
    stream.write_all(&greeting).await?;
    stream.flush().await?;
    match stream.read_u8().await? {
        WELCOME => Ok(()),
        _ => Err(io::Error::other(
            "the peer is not a Troupe node with this protocol version",
        )),
    }
}

/// Performs the server side of the handshake and returns the requested lane.
pub(crate) async fn admit(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    token: &Token,
) -> io::Result<LaneKind> {
    let mut greeting = [0; BYTES];
    stream.read_exact(&mut greeting).await?;
    let (magic, rest) = greeting.split_at(MAGIC.len());
    let presented = &rest[1..17];
    // Compare in constant time.
    let wrong = presented
        .iter()
        .zip(token)
        .fold(0, |all, (a, b)| all | (a ^ b));
    let lane = LaneKind::of(rest[17]);
    match lane {
        Some(lane) if magic == MAGIC && rest[0] == VERSION && wrong == 0 => {
            stream.write_u8(WELCOME).await?;
            stream.flush().await?;
            Ok(lane)
        }
        _ => Err(io::Error::other(
            "invalid handshake; the peer may belong to another cluster or have the token of an earlier \
             incarnation of this node",
        )),
    }
}
