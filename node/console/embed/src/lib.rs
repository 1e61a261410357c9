//! The files of the web console, which the build script compiles from `node/console` and embeds in compressed form.

#![forbid(unsafe_code)]

/// The path of each file below `/console/`, and its content in gzip format. Empty if the console was not built.
pub static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));
