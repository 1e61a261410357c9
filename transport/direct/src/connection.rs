//! A connection between two nodes: reads and writes frames, and matches replies to pending requests.
//!
//! Frames are written in the order in which they were queued. A request ends with its reply, at its deadline, or when
//! the connection closes.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::frame::{self, Content, Frame};
use crate::limits::{BATCH_FRAMES, BUFFER_BYTES, OUTGOING_FRAMES, UNRESPONSIVE_TIMEOUT};

/// The read and write halves of a byte stream.
pub(crate) struct Halves {
    pub(crate) reader: Box<dyn AsyncRead + Send + Unpin>,
    pub(crate) writer: Box<dyn AsyncWrite + Send + Unpin>,
}

/// The reason why a request got no reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestError {
    /// The peer has no subscriber for the subject.
    NoResponders,
    Deadline,
    /// The connection closed. The request may or may not have been processed.
    Ended,
    /// The connection was already closed, and nothing was sent.
    Unsent,
}

type ReplySender = oneshot::Sender<Result<Content, RequestError>>;

pub(crate) struct Connection {
    outgoing: mpsc::Sender<Frame>,
    next: AtomicU64,
    waiting: Mutex<BTreeMap<u64, ReplySender>>,
    /// Arrival time of the last frame, in milliseconds since `opened`.
    received_ms: AtomicU64,
    opened: Instant,
    closed: AtomicBool,
    closing: Notify,
}

/// Removes a pending request when dropped, including on cancellation.
struct Ticket<'a> {
    connection: &'a Connection,
    number: u64,
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.connection.waiting.lock().remove(&self.number);
    }
}

impl Connection {
    /// Creates a connection and the queue that its writer consumes.
    pub(crate) fn new() -> (Arc<Connection>, mpsc::Receiver<Frame>) {
        let (outgoing, queue) = mpsc::channel(OUTGOING_FRAMES);
        let connection = Connection {
            outgoing,
            next: AtomicU64::new(1),
            waiting: Mutex::default(),
            received_ms: AtomicU64::new(0),
            opened: Instant::now(),
            closed: AtomicBool::new(false),
            closing: Notify::new(),
        };
        (Arc::new(connection), queue)
    }

    /// Queues a frame without waiting for a reply.
    pub(crate) async fn send(&self, frame: Frame) -> Result<(), RequestError> {
        if self.is_closed() {
            return Err(RequestError::Unsent);
        }
        let sent = self.outgoing.send(frame).await;
        sent.map_err(|_| RequestError::Unsent)
    }

    /// Sends a request and waits for the reply.
    pub(crate) async fn request(
        &self,
        content: Content,
        deadline: Duration,
    ) -> Result<Content, RequestError> {
        let until = Instant::now() + deadline;
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let (reply, receiver) = oneshot::channel();
        self.waiting.lock().insert(number, reply);
        let _ticket = Ticket {
            connection: self,
            number,
        };
        let sent_ms = self.elapsed_ms();
        match timeout_at(until, self.send(Frame::Request(number, content))).await {
            Ok(sent) => sent?,
            Err(_) => return Err(RequestError::Deadline),
        }
        match timeout_at(until, receiver).await {
            Ok(Ok(reply)) => reply,
            Ok(Err(_)) => Err(RequestError::Ended),
            Err(_) => {
                self.close_if_unresponsive(sent_ms);
                Err(RequestError::Deadline)
            }
        }
    }

    /// Closes the connection if nothing has arrived for `UNRESPONSIVE_TIMEOUT`, counting from `sent_ms` at the
    /// earliest.
    fn close_if_unresponsive(&self, sent_ms: u64) {
        let received_ms = self.received_ms.load(Ordering::Relaxed).max(sent_ms);
        if self.elapsed_ms().saturating_sub(received_ms) >= UNRESPONSIVE_TIMEOUT.as_millis() as u64
        {
            self.close();
        }
    }

    fn elapsed_ms(&self) -> u64 {
        self.opened.elapsed().as_millis() as u64
    }

    /// Passes a reply to its pending request. Late replies are dropped.
    fn complete(&self, number: u64, reply: Result<Content, RequestError>) {
        if let Some(waiting) = self.waiting.lock().remove(&number) {
            // The caller may have cancelled the request.
            let _ = waiting.send(reply);
        }
    }

    /// Closes the connection and fails all pending requests.
    pub(crate) fn close(&self) {
        self.closed.store(true, Ordering::Release);
        self.closing.notify_waiters();
        let waiting = std::mem::take(&mut *self.waiting.lock());
        drop(waiting);
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Reads and writes frames until the connection closes. Passes incoming non-reply frames to `on_frame` in order.
    pub(crate) async fn run(
        &self,
        halves: Halves,
        queue: mpsc::Receiver<Frame>,
        on_frame: impl FnMut(Frame) + Send,
    ) -> io::Result<()> {
        let closing = self.closing.notified();
        let ended = tokio::select! {
            ended = self.read(halves.reader, on_frame) => ended,
            ended = write(halves.writer, queue) => ended,
            () = closing => Ok(()),
        };
        self.close();
        ended
    }

    async fn read(
        &self,
        reader: Box<dyn AsyncRead + Send + Unpin>,
        mut on_frame: impl FnMut(Frame) + Send,
    ) -> io::Result<()> {
        let mut reader = BufReader::with_capacity(BUFFER_BYTES, reader);
        loop {
            let mut length = [0; 4];
            reader.read_exact(&mut length).await?;
            let length = frame::length(length).map_err(io::Error::other)?;
            let mut bytes = BytesMut::zeroed(length);
            reader.read_exact(&mut bytes).await?;
            self.received_ms.store(self.elapsed_ms(), Ordering::Relaxed);
            match Frame::read(bytes.freeze()).map_err(io::Error::other)? {
                Frame::Reply(number, content) => self.complete(number, Ok(content)),
                Frame::NoResponders(number) => {
                    self.complete(number, Err(RequestError::NoResponders));
                }
                other => on_frame(other),
            }
        }
    }
}

async fn write(
    mut writer: Box<dyn AsyncWrite + Send + Unpin>,
    mut queue: mpsc::Receiver<Frame>,
) -> io::Result<()> {
    let mut batch = Vec::with_capacity(BATCH_FRAMES);
    let mut buffer = BytesMut::with_capacity(BUFFER_BYTES);
    while queue.recv_many(&mut batch, BATCH_FRAMES).await > 0 {
        for frame in batch.drain(..) {
            frame.write(&mut buffer);
        }
        writer.write_all(&buffer).await?;
        writer.flush().await?;
        buffer.clear();
        if buffer.capacity() > 2 * BUFFER_BYTES {
            buffer = BytesMut::with_capacity(BUFFER_BYTES);
        }
    }
    Ok(())
}
