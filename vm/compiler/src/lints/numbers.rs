//! Lints integer literals that a double cannot represent exactly, such as unquoted 64-bit ids.
//!
//! A literal that JavaScript would print unchanged is not reported, nor is one in a package.

use oxc_ast::AstKind;
use vm::codes;
use vm::data::is_exact;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::number::number_to_text;

use super::Trees;
use crate::syntax::parsed;

/// Every integer with fewer digits is exact.
const DIGITS: usize = 16;

pub(super) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for at in 0..trees.sources.len() {
        let Some((source, base)) = trees.sources.file(at) else {
            continue;
        };
        if !source.is_own() || !has_long_number(&source.text) {
            continue;
        }
        parsed::with_file(source, |file| {
            for node in file.semantic.nodes().iter() {
                if let AstKind::NumericLiteral(literal) = node.kind() {
                    let span = Span::from(literal.span);
                    found.extend(lint(file.text(span), literal.value, span.shifted(base)));
                }
            }
        });
    }
    found
}

/// Returns whether a file contains a long run of digits. This cheap test avoids parsing most files.
fn has_long_number(text: &str) -> bool {
    let is_part = |byte: &u8| byte.is_ascii_digit() || *byte == b'_';
    let mut parts = text.as_bytes().split(|byte| !is_part(byte));
    parts.any(|part| part.len() >= DIGITS)
}

fn lint(text: &str, value: f64, span: Span) -> Option<Diagnostic> {
    let digits = text.replace('_', "");
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) || is_exact(&digits, value) {
        return None;
    }
    let nearest = number_to_text(value);
    let message = format!("{text} exceeds 2^53 and is rounded to {nearest}");
    let hint = format!("use a string: \"{digits}\"");
    Some(Diagnostic::lint(codes::INEXACT_NUMBER, span, message).with_hint(hint))
}
