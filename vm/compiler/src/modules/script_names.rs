//! Tells scripts and their tests from other files.

use std::path::Path;

/// Returns whether the path names a test file.
#[must_use]
pub fn is_test(path: &Path) -> bool {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    is_module(path) && stem.ends_with(".test")
}

/// Returns whether the path names a JavaScript or TypeScript module.
#[must_use]
pub fn is_module(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let ends = [".js", ".mjs", ".ts", ".mts"];
    ends.iter().any(|end| name.ends_with(end)) && !name.ends_with(".d.ts")
}
