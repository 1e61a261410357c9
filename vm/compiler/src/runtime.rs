//! The parts of the script API and of the web APIs that are written in TypeScript (`vm/compiler/runtime`).
//!
//! They are compiled into each standard program that mentions them, so a running instance keeps their behaviour when
//! the node is upgraded.

use std::collections::BTreeMap;

use vm::bytecode::standard::FileOrigin;
use vm::source::Source;

use crate::modules::{FileFormat, FileKind, Graph};

/// A file of the runtime.
struct RuntimeFile {
    name: &'static str,
    text: &'static str,
    /// The globals that it defines. A file without any is part of every program.
    globals: &'static [&'static str],
}

/// The file that only editions with `step` have.
const STEPS: &str = "troupe:steps.ts";

/// The files, each after those that its top level uses.
const FILES: &[RuntimeFile] = &[
    RuntimeFile {
        name: "troupe:tasks.ts",
        text: include_str!("../runtime/tasks.ts"),
        globals: &[],
    },
    RuntimeFile {
        name: STEPS,
        text: include_str!("../runtime/steps.ts"),
        globals: &[],
    },
    RuntimeFile {
        name: "troupe:exceptions.ts",
        text: include_str!("../runtime/exceptions.ts"),
        globals: &["DOMException"],
    },
    RuntimeFile {
        name: "troupe:events.ts",
        text: include_str!("../runtime/events.ts"),
        globals: &["AbortController", "AbortSignal", "Event", "EventTarget"],
    },
    RuntimeFile {
        name: "troupe:encoding.ts",
        text: include_str!("../runtime/encoding.ts"),
        globals: &["TextDecoder", "TextEncoder", "atob", "btoa"],
    },
    RuntimeFile {
        name: "troupe:crypto.ts",
        text: include_str!("../runtime/crypto.ts"),
        globals: &["CryptoKey", "crypto"],
    },
    RuntimeFile {
        name: "troupe:url.ts",
        text: include_str!("../runtime/url.ts"),
        globals: &["URL", "URLSearchParams"],
    },
    RuntimeFile {
        name: "troupe:fetch.ts",
        text: include_str!("../runtime/fetch.ts"),
        globals: &["Headers", "Request", "Response", "fetch"],
    },
];

/// Returns whether a file of the runtime defines a global.
pub(crate) fn defines(name: &str) -> bool {
    FILES.iter().any(|file| file.globals.contains(&name))
}

/// Returns whether a name occurs as a whole word. That also finds `globalThis.crypto` and `globalThis["crypto"]`.
pub(crate) fn mentions(text: &str, name: &str) -> bool {
    let is_part = |character: char| character.is_alphanumeric() || matches!(character, '_' | '$');
    text.match_indices(name).any(|(at, _)| {
        !text[..at].ends_with(is_part) && !text[at + name.len()..].starts_with(is_part)
    })
}

/// Adds the files of the runtime that a program mentions, directly or through other such files, to run before its own.
pub(crate) fn add_to(graph: &mut Graph) {
    let has_steps = graph.edition.has_steps();
    let is_always =
        |file: &RuntimeFile| file.globals.is_empty() && (has_steps || file.name != STEPS);
    let mut is_needed: Vec<bool> = FILES.iter().map(is_always).collect();
    let always = FILES
        .iter()
        .filter(|file| is_always(file))
        .map(|file| file.text);
    let mut unread: Vec<&str> = graph
        .sources
        .iter()
        .map(|source| source.text.as_str())
        .chain(always)
        .collect();
    while let Some(text) = unread.pop() {
        for (file, is_needed) in FILES.iter().zip(&mut is_needed) {
            if !*is_needed && file.globals.iter().any(|name| mentions(text, name)) {
                *is_needed = true;
                unread.push(file.text);
            }
        }
    }
    let first = graph.sources.len();
    for (file, _) in FILES
        .iter()
        .zip(is_needed)
        .filter(|(_, is_needed)| *is_needed)
    {
        graph.sources.add(Source::new(file.name, file.text));
        graph.imports.push(BTreeMap::new());
        graph.kinds.push(FileKind {
            format: FileFormat::Module,
            origin: FileOrigin::Runtime,
        });
    }
    graph.order.splice(0..0, first..graph.sources.len());
}
