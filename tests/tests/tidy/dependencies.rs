//! Checks crate dependencies from `cargo metadata` against the architecture. Bans on individual functions are in the
//! `clippy.toml` of the deterministic crates.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use serde::Deserialize;

use crate::sources::{report, root};

/// Each product crate, with the workspace crates that it may depend on.
const EDGES: [(&str, &[&str]); 20] = [
    ("base2histogram", &[]),
    ("api", &[]),
    ("console", &[]),
    ("namespaces", &[]),
    ("bench", &["api", "namespaces"]),
    ("crypto", &[]),
    ("runtime-files", &[]),
    ("js", &["crypto"]),
    ("vm", &["js"]),
    ("compiler", &["runtime-files", "vm"]),
    ("transport", &[]),
    ("transport-memory", &["transport"]),
    ("transport-nats", &["transport"]),
    ("transport-direct", &["transport"]),
    ("cluster", &["vm", "transport"]),
    ("cluster-store", &["cluster"]),
    ("cluster-raft", &["cluster", "transport", "vm"]),
    ("sandbox", &["cluster", "compiler", "transport", "vm"]),
    (
        "server",
        &[
            "api",
            "vm",
            "compiler",
            "transport",
            "transport-memory",
            "transport-nats",
            "transport-direct",
            "cluster",
            "cluster-store",
            "cluster-raft",
            "sandbox",
        ],
    ),
    (
        "troupe",
        &[
            "api",
            "bench",
            "console",
            "vm",
            "compiler",
            "transport",
            "transport-memory",
            "transport-nats",
            "transport-direct",
            "cluster",
            "cluster-raft",
            "sandbox",
            "server",
        ],
    ),
];

/// The additional dev-dependencies that each crate may have.
const TEST_EDGES: [(&str, &[&str]); 9] = [
    ("compiler", &["stored-programs"]),
    ("cluster", &["compiler", "stored-programs"]),
    ("sandbox", &["stored-programs"]),
    ("transport-memory", &["tests"]),
    ("transport-nats", &["transport-memory", "tests"]),
    ("transport-direct", &["transport-memory"]),
    ("cluster-store", &["compiler", "vm", "transport", "tests"]),
    (
        "cluster-raft",
        &[
            "cluster-store",
            "transport-memory",
            "transport-nats",
            "tests",
        ],
    ),
    ("troupe", &["tests"]),
];

/// The deterministic crates and their directories. A `clippy.toml` applies to everything below it.
const PURE: [(&str, &str); 7] = [
    ("crypto", "vm/crypto"),
    ("js", "vm/js"),
    ("vm", "vm"),
    ("compiler", "vm/compiler"),
    ("transport", "transport"),
    ("cluster", "cluster"),
    ("sandbox", "cluster/sandbox"),
];

/// Libraries that provide a runtime, networking, disk access or randomness.
const IMPURE: [&str; 11] = [
    "tokio",
    "tokio-util",
    "tokio-stream",
    "openraft",
    "async-nats",
    "fjall",
    "rand",
    "getrandom",
    "uuid",
    "opentelemetry",
    "libc",
];

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    #[serde(deserialize_with = "without_prefix")]
    name: String,
    manifest_path: String,
    dependencies: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    #[serde(deserialize_with = "without_prefix")]
    name: String,
    /// `None` for a normal dependency, otherwise `dev` or `build`.
    kind: Option<String>,
    path: Option<String>,
}

/// Strips `troupe-` from a package name, so that the tables above stay short.
fn without_prefix<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    let name = String::deserialize(deserializer)?;
    Ok(name.strip_prefix("troupe-").unwrap_or(&name).to_owned())
}

impl Dependency {
    fn only_in_tests(&self) -> bool {
        self.kind.as_deref() == Some("dev")
    }
}

fn packages() -> Vec<Package> {
    let output = Command::new(env!("CARGO"))
        .args([
            "metadata",
            "--format-version",
            "1",
            "--no-deps",
            "--offline",
        ])
        .current_dir(root())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice::<Metadata>(&output.stdout)
        .unwrap()
        .packages
}

#[test]
fn dependencies_follow_the_architecture() {
    let packages = packages();
    let edges = BTreeMap::from(EDGES);
    let test_edges = BTreeMap::from(TEST_EDGES);
    let mut found = Vec::new();
    for package in &packages {
        let Some(allowed) = edges.get(package.name.as_str()) else {
            continue; // Crates under `tests` may depend on anything.
        };
        let in_tests = test_edges
            .get(package.name.as_str())
            .copied()
            .unwrap_or_default();
        for dependency in package.dependencies.iter().filter(|d| d.path.is_some()) {
            let name = dependency.name.as_str();
            let own = name == package.name; // A crate may depend on itself to enable features in its tests.
            let test_use = dependency.only_in_tests() && (own || in_tests.contains(&name));
            if !allowed.contains(&name) && !test_use {
                found.push(format!("{} -> {name}", package.name));
            }
        }
    }
    report("dependencies that ARCHITECTURE.md does not allow", &found);
    for (name, _) in EDGES {
        assert!(
            packages.iter().any(|package| package.name == name),
            "no crate `{name}`"
        );
    }
}

#[test]
fn every_other_crate_lies_under_tests() {
    let below = root().join("tests");
    let mut found = Vec::new();
    for package in packages() {
        let known = EDGES.iter().any(|(name, _)| *name == package.name);
        if !known && !std::path::Path::new(&package.manifest_path).starts_with(&below) {
            found.push(package.name);
        }
    }
    report("crates missing from `EDGES`", &found);
}

#[test]
fn pure_crates_use_no_runtime_network_disk_or_randomness() {
    let mut found = Vec::new();
    for package in packages()
        .iter()
        .filter(|package| PURE.iter().any(|(name, _)| *name == package.name))
    {
        for dependency in package.dependencies.iter().filter(|d| !d.only_in_tests()) {
            if IMPURE.contains(&dependency.name.as_str()) {
                found.push(format!("{} -> {}", package.name, dependency.name));
            }
        }
    }
    report("libraries that a deterministic crate must not use", &found);
}

#[test]
fn pure_crates_forbid_unsafe_code_and_carry_the_bans() {
    let mut found = Vec::new();
    let mut bans = Vec::new();
    for (_, directory) in PURE {
        let library = std::fs::read_to_string(root().join(directory).join("src/lib.rs")).unwrap();
        if !library.contains("#![forbid(unsafe_code)]") {
            found.push(format!("{directory}/src/lib.rs"));
        }
        let mut around = std::path::Path::new(directory).ancestors();
        let nearest = around.find(|directory| root().join(directory).join("clippy.toml").exists());
        let bans_of = root().join(nearest.unwrap()).join("clippy.toml");
        bans.push(std::fs::read_to_string(bans_of).unwrap());
    }
    report("pure crates that do not forbid unsafe code", &found);
    assert!(
        bans.windows(2).all(|pair| pair[0] == pair[1]),
        "the `clippy.toml` of pure crates differ"
    );
    assert!(bans[0].contains("\"f64::sin\"") && bans[0].contains("\"std::time::Instant\""));
}

/// Returns the packages that a build compiles, each with its features.
fn resolved_features(selection: &[&str]) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--offline", "--prefix=none", "--format={p} {f}"])
        .args(selection)
        .current_dir(root())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(|line| line.replace(" (*)", "")).collect()
}

#[test]
fn the_tests_reuse_the_build_of_the_binary() {
    let binary = resolved_features(&["--edges=normal,build"]);
    let tests = resolved_features(&["--workspace"]);
    let rebuilt: Vec<String> = binary.difference(&tests).cloned().collect();
    report(
        "packages that tests compile again; enable their features in the workspace's Cargo.toml",
        &rebuilt,
    );
}
