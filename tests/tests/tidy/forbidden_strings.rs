//! Rejects host names of package registries (except in lock files), machine-specific paths and conflict markers. The
//! patterns are concatenated from pieces so that this file passes.

use crate::sources::{all, report};

#[test]
fn no_file_names_a_package_registry() {
    let hosts = [
        concat!("index.crates", ".io"),
        concat!("static.crates", ".io"),
        concat!("pypi", ".org"),
        concat!("pythonhosted", ".org"),
        concat!("registry.npm", "js"),
        concat!("proxy.gol", "ang"),
        concat!("sum.gol", "ang"),
        concat!("repo1.ma", "ven"),
        concat!("repo.ma", "ven"),
        concat!("deb.deb", "ian"),
    ];
    const LOCKS: [&str; 3] = ["Cargo.lock", "package-lock.json", "go.sum"];
    let mut found = Vec::new();
    for source in all() {
        if LOCKS.iter().any(|lock| source.path.ends_with(lock)) {
            continue;
        }
        for (number, line) in source.text.lines().enumerate() {
            if hosts.iter().any(|host| line.contains(host)) {
                found.push(format!("{}:{}", source.path, number + 1));
            }
        }
    }
    report("lines that name the host of a package registry", &found);
}

#[test]
fn no_file_has_conflict_markers() {
    let mut found = Vec::new();
    for source in all() {
        for (number, line) in source.text.lines().enumerate() {
            if line.starts_with("<<<<<<< ") || line.starts_with(">>>>>>> ") {
                found.push(format!("{}:{}", source.path, number + 1));
            }
        }
    }
    report("conflict markers", &found);
}

#[test]
fn no_file_names_a_path_of_one_machine() {
    let mut found = Vec::new();
    for source in all() {
        for (number, line) in source.text.lines().enumerate() {
            if names_private_path(line) {
                found.push(format!("{}:{}: {}", source.path, number + 1, line.trim()));
            }
        }
    }
    report("lines with a machine-specific path", &found);
}

/// Returns whether a line has a path in a personal or machine-specific directory, or next to the repository.
fn names_private_path(line: &str) -> bool {
    if line.contains(concat!("../", "shared")) {
        return true;
    }
    ["/work/", "/root/", "/home/", "/farm/", "/Users/"]
        .iter()
        .any(|directory| {
            line.match_indices(directory).any(|(at, _)| {
                let before = line[..at].chars().next_back();
                let after = line[at + directory.len()..].chars().next();
                let begins = before.is_none_or(|c| c != '.' && c != '}' && !c.is_alphanumeric());
                begins && after.is_some_and(|c| c.is_alphanumeric() || c == '.')
            })
        })
}

#[test]
fn private_paths_are_distinguished_from_others() {
    let private = [
        concat!("cd /ro", "ot/x"),
        concat!("/ho", "me/ann"),
        concat!("see ../", "shared/a"),
    ];
    let fine = [
        "src/work/x.rs",
        "a.work/b",
        "https://host.example/work/",
        "/data/log",
        concat!("${DIR}/wo", "rk/x"),
    ];
    assert!(private.iter().all(|line| names_private_path(line)));
    assert!(!fine.iter().any(|line| names_private_path(line)));
}
