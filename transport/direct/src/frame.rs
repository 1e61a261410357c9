//! The wire format of direct connections: length, kind, number, subject, headers and payload.
//!
//! Decoding is bounded and never panics.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use transport::{Headers, Subject};

use crate::limits::{FRAME_OVERHEAD_BYTES, PAYLOAD_BYTES};

#[derive(Clone, Debug)]
pub(crate) enum Frame {
    /// A request, with a number that identifies it on this connection.
    Request(u64, Content),
    /// A reply, with the number of the request that it answers.
    Reply(u64, Content),
    /// A notice that the numbered request found no subscriber.
    NoResponders(u64),
    Message(Content),
}

/// The message in a frame.
#[derive(Clone, Debug)]
pub(crate) struct Content {
    pub(crate) subject: Subject,
    pub(crate) headers: Headers,
    pub(crate) payload: Bytes,
}

const REQUEST: u8 = 1;
const REPLY: u8 = 2;
const NO_RESPONDERS: u8 = 3;
const MESSAGE: u8 = 4;

/// An invalid frame, which closes the connection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum FrameError {
    #[error("frame of {0} bytes exceeds the size limit")]
    TooLong(usize),
    #[error("malformed frame")]
    Malformed,
}

/// Decodes and checks a frame's length prefix. The length excludes the prefix.
pub(crate) fn length(bytes: [u8; 4]) -> Result<usize, FrameError> {
    let length = u32::from_be_bytes(bytes) as usize;
    if length > PAYLOAD_BYTES + FRAME_OVERHEAD_BYTES {
        return Err(FrameError::TooLong(length));
    }
    Ok(length)
}

impl Frame {
    /// Appends the frame to `buffer`.
    pub(crate) fn write(&self, buffer: &mut BytesMut) {
        let start = buffer.len();
        buffer.put_u32(0);
        match self {
            Frame::Request(number, content) => write_content(buffer, REQUEST, *number, content),
            Frame::Reply(number, content) => write_content(buffer, REPLY, *number, content),
            Frame::Message(content) => write_content(buffer, MESSAGE, 0, content),
            Frame::NoResponders(number) => {
                buffer.put_u8(NO_RESPONDERS);
                buffer.put_u64(*number);
            }
        }
        let length = (buffer.len() - start - 4) as u32;
        buffer[start..start + 4].copy_from_slice(&length.to_be_bytes());
    }

    /// Decodes a frame without its length prefix.
    pub(crate) fn read(mut bytes: Bytes) -> Result<Frame, FrameError> {
        let kind = bytes.try_get_u8().map_err(|_| FrameError::Malformed)?;
        let number = bytes.try_get_u64().map_err(|_| FrameError::Malformed)?;
        match kind {
            REQUEST => Ok(Frame::Request(number, read_content(bytes)?)),
            REPLY => Ok(Frame::Reply(number, read_content(bytes)?)),
            MESSAGE => Ok(Frame::Message(read_content(bytes)?)),
            NO_RESPONDERS if bytes.is_empty() => Ok(Frame::NoResponders(number)),
            _ => Err(FrameError::Malformed),
        }
    }
}

fn write_content(buffer: &mut BytesMut, kind: u8, number: u64, content: &Content) {
    buffer.put_u8(kind);
    buffer.put_u64(number);
    write_text(buffer, content.subject.as_str());
    buffer.put_u16(content.headers.len() as u16);
    for (name, value) in content.headers.iter() {
        write_text(buffer, name);
        write_text(buffer, value);
    }
    buffer.put_slice(&content.payload);
}

/// Writes a string with a `u16` length prefix. The limits on subjects and headers ensure that the length fits.
fn write_text(buffer: &mut BytesMut, text: &str) {
    buffer.put_u16(text.len() as u16);
    buffer.put_slice(text.as_bytes());
}

fn read_content(mut bytes: Bytes) -> Result<Content, FrameError> {
    let subject = read_text(&mut bytes)?;
    let subject = Subject::new(&subject).map_err(|_| FrameError::Malformed)?;
    let count = bytes.try_get_u16().map_err(|_| FrameError::Malformed)?;
    let mut headers = Headers::new();
    for _ in 0..count {
        let (name, value) = (read_text(&mut bytes)?, read_text(&mut bytes)?);
        let set = headers.set(name, value);
        set.map_err(|_| FrameError::Malformed)?;
    }
    Ok(Content {
        subject,
        headers,
        payload: bytes,
    })
}

fn read_text(bytes: &mut Bytes) -> Result<String, FrameError> {
    let length = usize::from(bytes.try_get_u16().map_err(|_| FrameError::Malformed)?);
    if bytes.len() < length {
        return Err(FrameError::Malformed);
    }
    String::from_utf8(bytes.split_to(length).to_vec()).map_err(|_| FrameError::Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content() -> Content {
        let mut headers = Headers::new();
        headers.set("Troupe-Message-Id", "abc").unwrap();
        Content {
            subject: Subject::new("troupe.c.node.1.shard").unwrap(),
            headers,
            payload: Bytes::from_static(b"payload"),
        }
    }

    #[test]
    fn frames_round_trip() {
        let frames = [
            Frame::Request(7, content()),
            Frame::Reply(u64::MAX, content()),
            Frame::Message(content()),
            Frame::NoResponders(3),
        ];
        for frame in frames {
            let mut buffer = BytesMut::new();
            frame.write(&mut buffer);
            let mut bytes = buffer.freeze();
            let first: [u8; 4] = bytes.split_to(4).as_ref().try_into().unwrap();
            assert_eq!(length(first).unwrap(), bytes.len());
            let read = Frame::read(bytes).unwrap();
            assert_eq!(format!("{read:?}"), format!("{frame:?}"));
        }
    }

    #[test]
    fn truncated_and_unknown_frames_are_rejected() {
        let mut buffer = BytesMut::new();
        Frame::Request(7, content()).write(&mut buffer);
        let whole = buffer.freeze().slice(4..);
        // Only the payload can be truncated without an error.
        for end in 0..whole.len() - content().payload.len() {
            assert!(Frame::read(whole.slice(..end)).is_err(), "{end}");
        }
        assert!(Frame::read(Bytes::from_static(&[9; 40])).is_err());
        assert_eq!(
            length([0xff; 4]),
            Err(FrameError::TooLong(u32::MAX as usize))
        );
    }
}
