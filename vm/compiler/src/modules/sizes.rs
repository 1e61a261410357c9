//! Names the largest packages of a program, for the errors about its size.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use vm::source::diagnostic::Diagnostic;
use vm::source::{PACKAGE_PREFIX, Sources};

use super::path::split_package;

const LISTED_MAX: usize = 5;

/// The number of files and the bytes of source of each package.
#[derive(Default)]
pub(crate) struct PackageSizes(BTreeMap<String, (u64, u64)>);

impl PackageSizes {
    pub(crate) fn of(sources: &Sources) -> PackageSizes {
        let mut sizes = PackageSizes::default();
        for source in sources.iter().filter(|source| !source.text.is_empty()) {
            sizes.add(&source.name, source.text.len() as u64);
        }
        sizes
    }

    /// Counts a file, if it belongs to a package.
    pub(super) fn add(&mut self, file: &str, bytes: u64) {
        if let Some((package, _)) = file.strip_prefix(PACKAGE_PREFIX).and_then(split_package) {
            let size = self.0.entry(package.to_owned()).or_default();
            *size = (size.0 + 1, size.1 + bytes);
        }
    }

    /// Adds a note that lists the largest packages, if there are any.
    pub(crate) fn explain(&self, diagnostic: Diagnostic) -> Diagnostic {
        let mut packages: Vec<_> = self.0.iter().collect();
        if packages.is_empty() {
            return diagnostic;
        }
        let is_about_files = diagnostic.code == vm::codes::LIMIT_MODULES;
        packages.sort_by_key(|(_, (files, bytes))| {
            Reverse(if is_about_files { *files } else { *bytes })
        });
        let listed = packages
            .iter()
            .take(LISTED_MAX)
            .map(|(name, (files, bytes))| {
                let unit = if *files == 1 { "file" } else { "files" };
                format!(
                    "`{name}` ({} KiB of source in {files} {unit})",
                    bytes.div_ceil(1024)
                )
            });
        let listed: Vec<String> = listed.collect();
        diagnostic.with_note(format!("the largest packages are {}", listed.join(", ")))
    }
}
