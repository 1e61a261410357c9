//! The runtime files of the first release with standard programs, and `steps.ts`.
//!
//! Instances hold their objects and closures, and a migration carries those over only if the file is unchanged. These
//! files therefore never change. Newer files replace their globals, and edition 2 leaves the replaced ones out.
//! Those are in `vm/runtime/legacy`, which their names in programs omit.

use crate::modules::Graph;

/// A file of the runtime.
struct RuntimeFile {
    name: &'static str,
    text: &'static str,
    /// The globals that it defines. A file without any is part of every program.
    globals: &'static [&'static str],
}

/// The file that only editions with `step` have.
const STEPS: &str = "steps.ts";

/// The files, each after those that its top level uses.
const FILES: &[RuntimeFile] = &[
    RuntimeFile {
        name: "tasks.ts",
        text: include_str!("../../../runtime/tasks.ts"),
        globals: &[],
    },
    RuntimeFile {
        name: STEPS,
        text: include_str!("../../../runtime/steps.ts"),
        globals: &[],
    },
    RuntimeFile {
        name: "exceptions.ts",
        text: include_str!("../../../runtime/legacy/exceptions.ts"),
        globals: &["DOMException"],
    },
    RuntimeFile {
        name: "events.ts",
        text: include_str!("../../../runtime/legacy/events.ts"),
        globals: &["AbortController", "AbortSignal", "Event", "EventTarget"],
    },
    RuntimeFile {
        name: "encoding.ts",
        text: include_str!("../../../runtime/legacy/encoding.ts"),
        globals: &["TextDecoder", "TextEncoder", "atob", "btoa"],
    },
    RuntimeFile {
        name: "crypto.ts",
        text: include_str!("../../../runtime/legacy/crypto.ts"),
        globals: &["CryptoKey", "crypto"],
    },
    RuntimeFile {
        name: "url.ts",
        text: include_str!("../../../runtime/legacy/url.ts"),
        globals: &["URL", "URLSearchParams"],
    },
    RuntimeFile {
        name: "fetch.ts",
        text: include_str!("../../../runtime/legacy/fetch.ts"),
        globals: &["Headers", "Request", "Response", "fetch"],
    },
];

/// Returns whether a file of the runtime defines a global.
pub(crate) fn defines(name: &str) -> bool {
    FILES.iter().any(|file| file.globals.contains(&name))
}

/// Returns whether the source with this name implements the script API, which needs a running worker.
pub(super) fn is_script_api(name: &str) -> bool {
    let path = name.strip_prefix(vm::source::RUNTIME_PREFIX);
    path.is_some_and(|path| path.starts_with("api/"))
        || (FILES.iter()).any(|file| Some(file.name) == path && file.globals.is_empty())
}

/// Returns whether a name occurs as a whole word. That also finds `globalThis.crypto` and `globalThis["crypto"]`.
pub(crate) fn mentions(text: &str, name: &str) -> bool {
    let is_part = |character: char| character.is_alphanumeric() || matches!(character, '_' | '$');
    text.match_indices(name).any(|(at, _)| {
        !text[..at].ends_with(is_part) && !text[at + name.len()..].starts_with(is_part)
    })
}

/// Returns whether a file defines a global.
pub(super) fn file_defines(path: &str, name: &str) -> bool {
    (FILES.iter()).any(|file| file.name == path && file.globals.contains(&name))
}

pub(super) fn text(path: &str) -> Option<&'static str> {
    Some(FILES.iter().find(|file| file.name == path)?.text)
}

/// Returns the files that a program mentions, directly or through other such files, in the order in which they run.
pub(super) fn needed(graph: &Graph) -> impl Iterator<Item = &'static str> + use<> {
    let has_steps = graph.edition.has_steps() && !graph.edition.records_steps();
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
    let files = FILES.iter().zip(is_needed);
    files.filter_map(|(file, is_needed)| is_needed.then_some(file.name))
}
