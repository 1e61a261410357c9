//! Compresses a program that would not fit in a log entry. Smaller ones stay plain, so that their versions share chunks
//! in the store.

use std::borrow::Cow;

use js::bytecode::Code;
use js::source::Span;

use super::{COMPRESSED_PROGRAM_VERSION, DEFLATED_PROGRAM_VERSION, ProgramError};

const STORED_BYTES_MAX: usize = 16 << 20;
const EXPANDED_BYTES_MAX: usize = 64 << 20;
/// Higher levels take several times as long, and save little.
const DEFLATE_LEVEL: u8 = 3;

pub(super) fn is_compressed(bytes: &[u8]) -> bool {
    matches!(
        bytes.first(),
        Some(&(COMPRESSED_PROGRAM_VERSION | DEFLATED_PROGRAM_VERSION))
    )
}

fn check_size(bytes: usize) -> Result<(), ProgramError> {
    if bytes > EXPANDED_BYTES_MAX {
        return Err(ProgramError::TooLarge(format!(
            "it has {bytes} bytes before compression, and the limit is {EXPANDED_BYTES_MAX}"
        )));
    }
    Ok(())
}

/// Returns a program as it is or in format 6, or `None` if neither fits in a log entry.
pub(super) fn compress_if_large(plain: Vec<u8>) -> Option<Vec<u8>> {
    if plain.len() <= STORED_BYTES_MAX {
        return Some(plain);
    }
    check_size(plain.len()).ok()?;
    let block = lz4_flex::compress_prepend_size(&plain);
    (block.len() < STORED_BYTES_MAX).then(|| [&[COMPRESSED_PROGRAM_VERSION], &block[..]].concat())
}

/// Returns format 7 of a program that was encoded after `make_spans_relative`.
pub(super) fn deflate(plain: &[u8]) -> Result<Vec<u8>, ProgramError> {
    check_size(plain.len())?;
    let stream = miniz_oxide::deflate::compress_to_vec(plain, DEFLATE_LEVEL);
    Ok([&[DEFLATED_PROGRAM_VERSION], &stream[..]].concat())
}

/// Returns the plain encoding of a program.
pub(super) fn expand(bytes: &[u8]) -> Result<Cow<'_, [u8]>, ProgramError> {
    let malformed = |error: &dyn std::fmt::Display| ProgramError::Malformed(error.to_string());
    Ok(match bytes.split_first() {
        Some((&COMPRESSED_PROGRAM_VERSION, rest)) => {
            let (size, block) =
                lz4_flex::block::uncompressed_size(rest).map_err(|error| malformed(&error))?;
            check_size(size)?;
            lz4_flex::decompress(block, size)
                .map_err(|error| malformed(&error))?
                .into()
        }
        Some((&DEFLATED_PROGRAM_VERSION, stream)) => {
            let plain =
                miniz_oxide::inflate::decompress_to_vec_with_limit(stream, EXPANDED_BYTES_MAX);
            plain.map_err(|error| malformed(&error))?.into()
        }
        _ => bytes.into(),
    })
}

/// Replaces the span of each instruction with its distance from the previous one, and its length. As offsets, the
/// spans of a large program have eight bytes each and never repeat, so they do not compress.
pub(super) fn make_spans_relative(code: &mut Code) {
    for function in &mut code.functions {
        let (mut last_instruction, mut last_start) = (0, function.span.start);
        for (instruction, span) in &mut function.spans {
            let distance = span.start.wrapping_sub(last_start).cast_signed();
            let relative = Span {
                // The zigzag encoding keeps a small negative distance short.
                start: (distance << 1 ^ distance >> 31).cast_unsigned(),
                end: span.end.wrapping_sub(span.start),
            };
            let step = instruction.wrapping_sub(last_instruction);
            (last_instruction, last_start) = (*instruction, span.start);
            (*instruction, *span) = (step, relative);
        }
    }
}

/// Reverts `make_spans_relative`.
pub(super) fn make_spans_absolute(code: &mut Code) {
    for function in &mut code.functions {
        let (mut last_instruction, mut start) = (0u32, function.span.start);
        for (instruction, span) in &mut function.spans {
            last_instruction = last_instruction.wrapping_add(*instruction);
            start = start.wrapping_add(span.start >> 1 ^ (span.start & 1).wrapping_neg());
            let end = start.wrapping_add(span.end);
            (*instruction, *span) = (last_instruction, Span { start, end });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_program_is_compressed_and_damage_is_an_error() {
        let small = vec![4; 1000];
        assert_eq!(compress_if_large(small.clone()).unwrap(), small);
        let large = vec![4; STORED_BYTES_MAX + 1];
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

    #[test]
    fn a_deflated_program_decodes_to_the_same_code_and_damage_is_an_error() {
        let spans = [
            (0, 20, 29),
            (1, 12, 13),
            (300, 900_000, 900_000),
            (301, 0, u32::MAX),
        ];
        let spans = spans.map(|(instruction, start, end)| (instruction, Span { start, end }));
        let function = js::bytecode::Function {
            span: Span::new(10, 40),
            spans: spans.to_vec(),
            ..Default::default()
        };
        let mut code = Code {
            functions: vec![function],
            ..Code::default()
        };
        make_spans_relative(&mut code);
        assert_eq!(code.functions[0].spans[1], (1, Span { start: 15, end: 1 }));
        let bytes = deflate(&postcard::to_stdvec(&code).unwrap()).unwrap();
        let mut decoded: Code = postcard::from_bytes(&expand(&bytes).unwrap()).unwrap();
        make_spans_absolute(&mut decoded);
        assert_eq!(decoded.functions[0].spans, spans);
        for length in [1, 3, bytes.len() / 2] {
            assert!(matches!(
                expand(&bytes[..length]),
                Err(ProgramError::Malformed(_))
            ));
        }
    }
}
