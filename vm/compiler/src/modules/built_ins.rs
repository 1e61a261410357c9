//! The names of the modules of Node.js, and which of them the runtime implements.

/// The modules that can be imported without the prefix `node:`.
const NAMES: &str = "assert async_hooks buffer child_process cluster console constants crypto dgram \
    diagnostics_channel dns domain events fs http http2 https inspector module net os path perf_hooks process \
    punycode querystring readline repl stream string_decoder sys timers tls trace_events tty url util v8 vm wasi \
    worker_threads zlib";

pub(super) fn exists(name: &str) -> bool {
    NAMES.split(' ').any(|module| module == name)
}

/// Returns the name of the module that a specifier such as `node:fs` or `fs/promises` refers to.
pub(super) fn name(specifier: &str) -> Option<&str> {
    let is_known = || exists(specifier.split('/').next().unwrap_or_default());
    (specifier.strip_prefix("node:")).or_else(|| is_known().then_some(specifier))
}

/// Returns whether a specifier refers to a module that needs files, sockets or processes.
pub(crate) fn is_missing(specifier: &str) -> bool {
    name(specifier).is_some_and(|name| name == "net" || !is_supported(name))
}

/// Returns whether the runtime implements a module, such as `path` or `node:stream/promises`.
pub(crate) fn is_supported(specifier: &str) -> bool {
    let name = specifier.strip_prefix("node:").unwrap_or(specifier);
    let path = format!("node/{name}.ts");
    !name.starts_with("internal/")
        && runtime_files::SOURCES
            .iter()
            .any(|(known, _)| *known == path)
}
