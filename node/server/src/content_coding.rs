//! Decompresses request bodies that have a `Content-Encoding`, with a limit on the size of the result.

use std::io::Read;

use bytes::Bytes;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

/// More layers than these have no use, and each costs time.
const LAYERS_MAX: usize = 2;

/// The reason why a body cannot be decompressed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CodingError {
    #[error("the decompressed body is too large")]
    TooLarge,
    #[error("the Content-Encoding `{0:.40}` is not supported; use gzip, deflate or none")]
    Unsupported(String),
    #[error("the body is not valid for the Content-Encoding `{0}`")]
    Invalid(String),
}

/// Reverses `codings`, the value of the header. No layer may exceed `max` bytes.
pub(crate) fn decode(codings: &str, body: &Bytes, max: usize) -> Result<Bytes, CodingError> {
    if codings.split(',').count() > LAYERS_MAX {
        return Err(CodingError::Unsupported(codings.to_owned()));
    }
    codings.rsplit(',').try_fold(body.clone(), |body, coding| {
        decompress(coding.trim().to_ascii_lowercase(), &body, max)
    })
}

fn decompress(coding: String, body: &Bytes, max: usize) -> Result<Bytes, CodingError> {
    let read = |decoder: &mut dyn Read| {
        let mut plain = Vec::new();
        let read = decoder.take(max as u64 + 1).read_to_end(&mut plain);
        read.ok().map(|_| Bytes::from(plain))
    };
    let plain = match coding.as_str() {
        "gzip" | "x-gzip" => read(&mut MultiGzDecoder::new(&body[..])),
        // Some senders omit the zlib wrapper that the standard requires.
        "deflate" => read(&mut ZlibDecoder::new(&body[..]))
            .or_else(|| read(&mut DeflateDecoder::new(&body[..]))),
        "identity" | "" => Some(body.clone()),
        _ => return Err(CodingError::Unsupported(coding)),
    };
    match plain {
        Some(plain) if plain.len() > max => Err(CodingError::TooLarge),
        Some(plain) => Ok(plain),
        None => Err(CodingError::Invalid(coding)),
    }
}

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::read::{DeflateEncoder, GzEncoder, ZlibEncoder};

    use super::*;

    fn all(mut encoder: impl Read) -> Bytes {
        let mut bytes = Vec::new();
        encoder.read_to_end(&mut bytes).unwrap();
        bytes.into()
    }

    #[test]
    fn a_body_is_decoded_completely_and_within_the_limit_or_not_at_all() {
        let (text, level) = ("paid ".repeat(200), Compression::default());
        let gzip = all(GzEncoder::new(text.as_bytes(), level));
        for (codings, body) in [
            ("deflate", all(ZlibEncoder::new(text.as_bytes(), level))),
            ("deflate", all(DeflateEncoder::new(text.as_bytes(), level))),
            ("gzip, deflate", all(ZlibEncoder::new(&gzip[..], level))),
            ("GZIP", gzip.clone()),
        ] {
            assert_eq!(decode(codings, &body, 1000).unwrap(), text.as_bytes());
            assert_eq!(decode(codings, &body, 999), Err(CodingError::TooLarge));
            let cut = decode(codings, &body.slice(..body.len() - 6), 1000);
            assert!(matches!(cut, Err(CodingError::Invalid(_))), "{codings}");
        }
        let unsupported = CodingError::Unsupported("br".to_owned());
        assert_eq!(decode("br", &gzip, 1000), Err(unsupported));
    }
}
