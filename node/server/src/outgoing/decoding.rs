//! Decompresses a response body that has a `Content-Encoding`. A damaged or incomplete body ends with an error.

use std::io;

use async_compression::tokio::bufread::{BrotliDecoder, DeflateDecoder, GzipDecoder, ZlibDecoder};
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt};
use tokio_util::io::{ReaderStream, StreamReader};

/// More layers than these have no use, and each costs memory.
const LAYERS_MAX: usize = 5;
/// The output that is passed on at a time. Compressed input can grow a thousandfold.
const PART_BYTES: usize = 64 << 10;

pub(super) type Parts = BoxStream<'static, io::Result<Bytes>>;

#[derive(Clone, Copy)]
pub(super) enum Coding {
    Gzip,
    Deflate,
    Brotli,
    /// A compression that the client never offers.
    Unsupported,
}

/// Returns the compressions that a header names, in the order in which they were applied. Other words, such as `utf-8`
/// or `aws-chunked`, are common mistakes that leave a body as it is.
pub(super) fn codings(header: &str) -> Vec<Coding> {
    let coding = |name: &str| match name.trim().to_ascii_lowercase().as_str() {
        "gzip" | "x-gzip" => Some(Coding::Gzip),
        "deflate" => Some(Coding::Deflate),
        "br" => Some(Coding::Brotli),
        "zstd" | "compress" | "x-compress" | "dcb" | "dcz" => Some(Coding::Unsupported),
        _ => None,
    };
    let codings = Vec::from_iter(header.split(',').filter_map(coding));
    if codings.len() > LAYERS_MAX {
        vec![Coding::Unsupported]
    } else {
        codings
    }
}

pub(super) fn decode(body: Parts, codings: &[Coding]) -> Parts {
    let layer = |body, coding: &Coding| stream::once(start(body, *coding)).try_flatten().boxed();
    codings.iter().rev().fold(body, layer)
}

async fn start(body: Parts, coding: Coding) -> io::Result<Parts> {
    fn parts(decoder: impl AsyncRead + Send + 'static) -> io::Result<Parts> {
        Ok(ReaderStream::with_capacity(decoder, PART_BYTES).boxed())
    }
    let mut input = StreamReader::new(body);
    let Some(first) = input.fill_buf().await?.first().copied() else {
        return Ok(stream::empty().boxed());
    };
    match coding {
        Coding::Gzip => Ok(stream::try_unfold(GzipDecoder::new(input), next_of_gzip).boxed()),
        Coding::Deflate if first & 0x0f == 8 => parts(ZlibDecoder::new(input)),
        // Some senders omit the zlib wrapper that the standard requires.
        Coding::Deflate => parts(DeflateDecoder::new(input)),
        Coding::Brotli => parts(BrotliDecoder::new(input)),
        Coding::Unsupported => Err(io::Error::other(
            "its compression is not supported; accept only gzip, deflate and br",
        )),
    }
}

type Gzip = GzipDecoder<StreamReader<Parts, Bytes>>;

/// Reads on through the members of a body. Like other clients, it ignores zeros after the last one.
async fn next_of_gzip(mut decoder: Gzip) -> io::Result<Option<(Bytes, Gzip)>> {
    let mut part = Vec::with_capacity(PART_BYTES);
    while decoder.read_buf(&mut part).await? == 0 {
        let mut input = decoder.into_inner();
        if input
            .fill_buf()
            .await?
            .first()
            .is_none_or(|next| *next == 0)
        {
            return Ok(None);
        }
        decoder = GzipDecoder::new(input);
    }
    Ok(Some((part.into(), decoder)))
}
