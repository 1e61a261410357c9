//! Locates service binaries through the environment variables that `./test` exports, or in `tests/.cache`.
//!
//! A missing binary fails the test, with the command that installs it.

use std::path::{Path, PathBuf};

/// Returns the path of `nats-server`.
#[must_use]
pub fn nats_server() -> PathBuf {
    find("TROUPE_TEST_NATS_SERVER", "nats-server", "nats.sh")
}

/// Returns the path of `jaeger`.
#[must_use]
pub fn jaeger_server() -> PathBuf {
    find("TROUPE_TEST_JAEGER", "jaeger", "jaeger.sh")
}

/// Returns the path of `weed`, the server of SeaweedFS.
#[must_use]
pub fn seaweedfs() -> PathBuf {
    find("TROUPE_TEST_WEED", "weed", "tool.sh weed")
}

/// Returns the path of the TypeScript compiler, which needs Node.js.
#[must_use]
pub fn typescript() -> PathBuf {
    find("TROUPE_TEST_TSC", "tsc", "typescript.sh")
}

/// Returns the path of the list of installed npm packages, which is next to their `node_modules`.
#[must_use]
pub fn packages() -> PathBuf {
    find("TROUPE_TEST_PACKAGES", "packages", "packages.sh")
}

fn find(variable: &str, name: &str, installer: &str) -> PathBuf {
    let cache = match std::env::var_os("TROUPE_TEST_CACHE") {
        Some(directory) => PathBuf::from(directory),
        None => Path::new(env!("CARGO_MANIFEST_DIR")).join(".cache"),
    };
    let configured = std::env::var_os(variable)
        .filter(|path| !path.is_empty())
        .map(PathBuf::from);
    choose(configured, &cache.join("bin").join(name)).unwrap_or_else(|reason| {
        panic!("{reason}. Install it with `tests/services/{installer}`, and set {variable} to the path that it prints")
    })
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
    use super::{choose, find};

    #[test]
    #[should_panic(expected = "Install it with `tests/services/absent.sh`")]
    fn a_missing_binary_fails_the_test_and_names_its_installer() {
        find("TROUPE_TEST_ABSENT", "absent", "absent.sh");
    }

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
