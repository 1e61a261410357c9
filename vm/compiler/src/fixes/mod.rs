//! Computes automatic fixes for diagnostics, used by `check --fix` and by editors.
//!
//! A fix does not change the meaning of unrelated code, and is offered only for recognized syntax. A file is parsed
//! again only if one of its diagnostics may have a fix.

mod apply;
mod call;
mod helper;
mod message;
mod read;

use vm::codes;
use vm::source::diagnostic::{Diagnostic, Fix, Repair};
use vm::source::{Lookup, Sources, Span};

use crate::syntax::parsed::{self, File};

pub use apply::{AppliedFix, FixedFile, apply_fixes};

/// Edits to one file: spans and their replacement text.
type Edits = Vec<(Span, String)>;

pub(crate) fn attach(diagnostics: &mut [Diagnostic], sources: &Sources) {
    for at in 0..sources.len() {
        let Some((source, base)) = sources.file(at) else {
            continue;
        };
        let is_here = |span: Span| {
            sources
                .file_at(span.start)
                .is_some_and(|(_, other)| other == base)
        };
        let wanted: Vec<usize> = (0..diagnostics.len())
            .filter(|at| may_have_fix(&diagnostics[*at]) && is_here(diagnostics[*at].span))
            .collect();
        if wanted.is_empty() {
            continue;
        }
        parsed::with_file(source, |file| {
            for at in wanted {
                if let Some((precise_span, fix)) = compute_fix(file, diagnostics, at, base) {
                    let global = |(span, text): (Span, String)| (span.shifted(base), text);
                    let edits = fix.edits.into_iter().map(global).collect();
                    diagnostics[at].fix = Some(Fix::new(fix.title, edits));
                    diagnostics[at].span = precise_span
                        .map_or(diagnostics[at].span, |precise_span| {
                            precise_span.shifted(base)
                        });
                }
            }
        });
    }
}

fn may_have_fix(diagnostic: &Diagnostic) -> bool {
    let code = diagnostic.code;
    diagnostic.repair.is_some() || code == codes::UNKNOWN_NAME || code == codes::HOST_MISUSE
}

/// Computes the fix for a diagnostic, and a more precise span if one is found.
fn compute_fix(
    file: &File<'_, '_>,
    diagnostics: &[Diagnostic],
    at: usize,
    base: u32,
) -> Option<(Option<Span>, Fix)> {
    let diagnostic = &diagnostics[at];
    let local = |span: Span| -> Option<Span> {
        let start = span.start.checked_sub(base)?;
        Some(Span::new(start, span.end.checked_sub(base)?))
    };
    let span = local(diagnostic.span)?;
    match &diagnostic.repair {
        Some(Repair::Element(index)) => {
            let (precise_span, edits) = call::add_call(file, span, *index)?;
            Some((Some(precise_span), Fix::new("call the function", edits)))
        }
        Some(Repair::Body(body)) => {
            let (precise_span, edits) = call::add_call_to_body(file, local(*body)?)?;
            Some((Some(precise_span), Fix::new("call the function", edits)))
        }
        Some(Repair::Message(wait)) => {
            let is_consistent = |other: &Diagnostic| {
                other.span != diagnostic.span
                    || other.code != diagnostic.code
                    || other.repair == diagnostic.repair
            };
            // A command stored in a variable can be used after several different waits. No single fix suits them all.
            if !diagnostics.iter().all(is_consistent) {
                return None;
            }
            let same = |other: &&Diagnostic| other.repair == diagnostic.repair;
            let uses = diagnostics.iter().filter(same);
            let uses: Option<Vec<Span>> = uses.map(|other| local(other.span)).collect();
            let edits = message::name_message(file, local(*wait)?, &uses?)?;
            Some((None, Fix::new("name the message", edits)))
        }
        None if diagnostic.code == codes::HOST_MISUSE => {
            let edits = read::read_property(file, span)?;
            Some((None, Fix::new("read the property with `readState`", edits)))
        }
        None => {
            let edits = helper::destructure_helper(file, span)?;
            Some((
                None,
                Fix::new(
                    "add the helper to the worker function's second parameter",
                    edits,
                ),
            ))
        }
    }
}
