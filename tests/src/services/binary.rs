//! Locates service binaries through the environment variables that `./test` exports, or in `tests/.cache`.
//!
//! A missing binary causes a panic, so that a test is never skipped silently. With `TROUPE_TEST_ALLOW_MISSING=1`, these
//! functions print "not tested" and return `None` instead.

use std::path::{Path, PathBuf};

use crate::optional::{ALLOW_MISSING, allows_missing};

/// Returns the path of `nats-server`.
#[must_use]
pub fn nats_server() -> Option<PathBuf> {
    find("TROUPE_TEST_NATS_SERVER", "nats-server")
}

/// Returns the path of `jaeger`.
#[must_use]
pub fn jaeger_server() -> Option<PathBuf> {
    find("TROUPE_TEST_JAEGER", "jaeger")
}

/// Returns the path of `weed`, the server of SeaweedFS.
#[must_use]
pub fn seaweedfs() -> Option<PathBuf> {
    find("TROUPE_TEST_WEED", "weed")
}

/// Returns the path of the TypeScript compiler, which needs Node.js.
#[must_use]
pub fn typescript() -> Option<PathBuf> {
    find("TROUPE_TEST_TSC", "tsc")
}

/// Returns the path of the list of installed npm packages, which is next to their `node_modules`.
#[must_use]
pub fn packages() -> Option<PathBuf> {
    find("TROUPE_TEST_PACKAGES", "packages")
}

fn find(variable: &str, name: &str) -> Option<PathBuf> {
    let cache = match std::env::var_os("TROUPE_TEST_CACHE") {
        Some(directory) => PathBuf::from(directory),
        None => Path::new(env!("CARGO_MANIFEST_DIR")).join(".cache"),
    };
    let configured = std::env::var_os(variable)
        .filter(|path| !path.is_empty())
        .map(PathBuf::from);
    match choose(configured, &cache.join("bin").join(name)) {
        Ok(path) => Some(path),
        Err(reason) if allows_missing() => {
            eprintln!("not tested: {reason}");
            None
        }
        Err(reason) => panic!(
            "{reason}. Run `./test` to install it, set {variable} to its path, or set {ALLOW_MISSING}=1 to skip \
             the tests that need it"
        ),
    }
}

/// Returns the configured path if there is one, otherwise the cached one. The file must exist.
fn choose(configured: Option<PathBuf>, cached: &Path) -> Result<PathBuf, String> {
    match configured {
        Some(path) if path.is_file() => Ok(path),
        Some(path) => Err(format!("{} does not exist", path.display())),
        None if cached.is_file() => Ok(cached.to_path_buf()),
        None => Err(format!("{} does not exist", cached.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::choose;

    #[test]
    fn a_configured_path_takes_precedence_and_must_exist() {
        let directory = tempfile::tempdir().unwrap();
        let (configured, cached) = (
            directory.path().join("given"),
            directory.path().join("cached"),
        );
        assert!(choose(None, &cached).unwrap_err().contains("cached"));
        std::fs::write(&cached, "").unwrap();
        assert_eq!(choose(None, &cached).unwrap(), cached);
        assert!(
            choose(Some(configured.clone()), &cached)
                .unwrap_err()
                .contains("given")
        );
        std::fs::write(&configured, "").unwrap();
        assert_eq!(
            choose(Some(configured.clone()), &cached).unwrap(),
            configured
        );
    }
}
