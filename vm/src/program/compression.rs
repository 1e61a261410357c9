//! Compresses a program that would not fit in a log entry. Smaller ones stay plain, so that their versions share chunks
//! in the store.

use std::borrow::Cow;

use super::{COMPRESSED_PROGRAM_VERSION, ProgramError};

const PLAIN_BYTES_MAX: usize = 16 << 20;
const EXPANDED_BYTES_MAX: usize = 64 << 20;

pub(super) fn is_compressed(bytes: &[u8]) -> bool {
    bytes.first() == Some(&COMPRESSED_PROGRAM_VERSION)
}

fn check_size(bytes: usize) -> Result<(), ProgramError> {
    match bytes <= EXPANDED_BYTES_MAX {
        true => Ok(()),
        false => Err(ProgramError::TooLarge(format!(
            "it has {bytes} bytes before compression, and the limit is {EXPANDED_BYTES_MAX}"
        ))),
    }
}

pub(super) fn compress_if_large(plain: Vec<u8>) -> Result<Vec<u8>, ProgramError> {
    if plain.len() <= PLAIN_BYTES_MAX {
        return Ok(plain);
    }
    check_size(plain.len())?;
    let block = lz4_flex::compress_prepend_size(&plain);
    Ok([&[COMPRESSED_PROGRAM_VERSION], &block[..]].concat())
}

/// Returns the plain encoding of a program.
pub(super) fn expand(bytes: &[u8]) -> Result<Cow<'_, [u8]>, ProgramError> {
    if !is_compressed(bytes) {
        return Ok(bytes.into());
    }
    let malformed =
        |error: lz4_flex::block::DecompressError| ProgramError::Malformed(error.to_string());
    let (size, block) = lz4_flex::block::uncompressed_size(&bytes[1..]).map_err(malformed)?;
    check_size(size)?;
    Ok(lz4_flex::decompress(block, size).map_err(malformed)?.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_program_is_compressed_and_damage_is_an_error() {
        let small = vec![4; 1000];
        assert_eq!(compress_if_large(small.clone()).unwrap(), small);
        let large = vec![4; PLAIN_BYTES_MAX + 1];
        let mut bytes = compress_if_large(large.clone()).unwrap();
        assert!(is_compressed(&bytes) && bytes.len() < 1 << 20);
        assert!(expand(&bytes).unwrap() == large);
        for length in [1, 3, bytes.len() / 2] {
            assert!(matches!(
                expand(&bytes[..length]),
                Err(ProgramError::Malformed(_))
            ));
        }
        bytes[4] = 0xff;
        assert!(matches!(expand(&bytes), Err(ProgramError::TooLarge(_))));
    }
}
