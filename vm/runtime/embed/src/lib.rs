//! The files that the compiler adds to programs: the runtime's own, and the libraries that the build has bundled.
//!
//! A debug build reads them from the directory `TROUPE_RUNTIME_DIR` if that is set, so that a change needs no rebuild.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

static EMBEDDED: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/sources.rs"));
/// Compressed with gzip, and named accordingly.
static LIBRARIES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/libraries.rs"));

static DIRECTORY: LazyLock<Option<PathBuf>> = LazyLock::new(|| {
    let directory = std::env::var_os("TROUPE_RUNTIME_DIR");
    directory
        .filter(|_| cfg!(debug_assertions))
        .map(PathBuf::from)
});

/// The runtime's own files in its subdirectories, each with its path, sorted.
pub static SOURCES: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
    let Some(root) = &*DIRECTORY else {
        return EMBEDDED.to_vec();
    };
    let mut sources = Vec::new();
    read_sources(root, "", &mut sources);
    sources.sort_unstable();
    sources
});

fn read_sources(root: &Path, prefix: &str, sources: &mut Vec<(&'static str, &'static str)>) {
    for entry in std::fs::read_dir(root.join(prefix))
        .into_iter()
        .flatten()
        .flatten()
    {
        let path = format!("{prefix}{}", entry.file_name().to_string_lossy());
        match std::fs::read_to_string(entry.path()) {
            Ok(_) if prefix.is_empty() || path.ends_with(".d.ts") => {}
            Ok(text) => sources.push((path.leak(), text.leak())),
            Err(_) if ["embed", "libraries"].contains(&&*path) => {}
            Err(_) => read_sources(root, &format!("{path}/"), sources),
        }
    }
}

/// Returns a bundled library, such as `buffer.cjs`, or `None` if this binary does not have it.
#[must_use]
pub fn library(name: &str) -> Option<String> {
    let name = format!("{name}.gz");
    let compressed = match &*DIRECTORY {
        Some(root) => std::fs::read(root.join("libraries/dist").join(name)).ok()?,
        None => LIBRARIES
            .iter()
            .find(|(known, _)| *known == name)?
            .1
            .to_vec(),
    };
    let mut text = String::new();
    let mut decoder = flate2::read::GzDecoder::new(compressed.as_slice());
    decoder.read_to_string(&mut text).ok().map(|_| text)
}
