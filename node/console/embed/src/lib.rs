//! The files of the web console, which the build script compiles from `node/console` and embeds in compressed form.

#![forbid(unsafe_code)]

/// The path of the page that loads the console.
pub const PAGE: &str = "index.html";

/// A file of the console.
#[derive(Debug)]
pub struct File {
    /// The path below `/console/`.
    pub path: &'static str,
    /// The media type.
    pub content_type: &'static str,
    /// The content, compressed with gzip.
    pub gzip: &'static [u8],
}

/// Empty if the console was not built.
static FILES: &[File] = include!(concat!(env!("OUT_DIR"), "/files.rs"));

/// Returns the file with this path.
#[must_use]
pub fn file(path: &str) -> Option<&'static File> {
    FILES.iter().find(|file| file.path == path)
}
