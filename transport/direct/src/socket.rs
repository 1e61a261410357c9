//! Opens TCP connections with a short timeout and configures them to detect a dead peer.

use std::io;

use rustix::net::sockopt;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::limits::{KEEPALIVE_IDLE, TCP_CONNECT_DEADLINE, USER_TIMEOUT};

pub(crate) async fn connect(address: &str) -> io::Result<TcpStream> {
    let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "TCP connect timed out");
    let connecting = timeout(TCP_CONNECT_DEADLINE, TcpStream::connect(address));
    let stream = connecting.await.map_err(timed_out)??;
    prepare(&stream)?;
    Ok(stream)
}

/// Sets the socket options for either end of a connection.
pub(crate) fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    detect_dead_peer(stream)
}

fn detect_dead_peer(stream: &TcpStream) -> io::Result<()> {
    // macOS lacks this option. There, unacknowledged data keeps a connection until a request times out or TCP gives up.
    #[cfg(target_os = "linux")]
    sockopt::set_tcp_user_timeout(stream, USER_TIMEOUT.as_millis() as u32)?;
    sockopt::set_tcp_keepidle(stream, KEEPALIVE_IDLE)?;
    sockopt::set_tcp_keepintvl(stream, USER_TIMEOUT)?;
    sockopt::set_socket_keepalive(stream, true)?;
    Ok(())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn both_ends_detect_a_dead_peer() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (reached, accepted) = tokio::join!(connect(&address), listener.accept());
        let (reached, (accepted, _)) = (reached.unwrap(), accepted.unwrap());
        prepare(&accepted).unwrap();
        for end in [&reached, &accepted] {
            assert_eq!(sockopt::tcp_user_timeout(end).unwrap(), 2_000);
            assert!(sockopt::socket_keepalive(end).unwrap());
        }
    }
}
