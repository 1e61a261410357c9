//! Builds the web console with npm, in Cargo's output directory, and writes the table of its files.
//!
//! `TROUPE_CONSOLE_BUILD=skip` leaves the console out. Otherwise a failure stops the build.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

const MODE: &str = "TROUPE_CONSOLE_BUILD";
/// The inputs of the build, relative to the repository. A file that is generated among them would rebuild the binary.
const INPUTS: [&str; 7] = [
    "node/console/package.json",
    "node/console/package-lock.json",
    "node/console/index.html",
    "node/console/tsconfig.json",
    "node/console/vite.config.ts",
    "node/console/src",
    "docs/errors",
];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-env-changed={MODE}");
    let directory = |name| {
        env::var_os(name)
            .map(PathBuf::from)
            .ok_or_else(|| io::Error::other(format!("{name} is not set")))
    };
    let (repository, output) = (
        directory("CARGO_MANIFEST_DIR")?.join("../../.."),
        directory("OUT_DIR")?,
    );
    let mut table = String::new();
    match env::var(MODE).unwrap_or_default().as_str() {
        "skip" => {}
        "" | "require" => match build(&repository, &output) {
            Ok(built) => list(&built, &built, &mut table)?,
            Err(error) => {
                let remedy = format!(
                    "Install Node.js 26 or newer with npm, or set {MODE}=skip to build without the console."
                );
                for line in format!("cannot build the web console: {error}\n{remedy}").lines() {
                    println!("cargo::error={line}");
                }
            }
        },
        other => println!("cargo::error={MODE}={other}: expected `require` or `skip`"),
    }
    fs::write(output.join("files.rs"), format!("&[{table}]"))
}

/// Builds a copy of the sources, so that the checkout stays unchanged. Returns the directory of the result.
fn build(repository: &Path, output: &Path) -> io::Result<PathBuf> {
    for input in INPUTS {
        println!(
            "cargo::rerun-if-changed={}",
            repository.join(input).display()
        );
    }
    for input in INPUTS {
        copy(&repository.join(input), &output.join(input))?;
    }
    let project = output.join("node/console");
    let (lock, installed) = (
        fs::read(project.join("package-lock.json"))?,
        project.join("node_modules/.installed"),
    );
    if fs::read(&installed).ok().as_ref() != Some(&lock) {
        npm(
            &project,
            &[
                "ci",
                "--omit=dev",
                "--ignore-scripts",
                "--prefer-offline",
                "--no-audit",
                "--no-fund",
            ],
        )?;
        fs::write(installed, lock)?;
    }
    npm(&project, &["run", "build"])?;
    Ok(project.join("dist"))
}

fn npm(project: &Path, arguments: &[&str]) -> io::Result<()> {
    let output = Command::new("npm")
        .args(arguments)
        .current_dir(project)
        .output();
    let output = output.map_err(|error| io::Error::other(format!("cannot run npm: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let log = String::from_utf8_lossy(&output.stderr);
    let log: Vec<&str> = log.lines().take(20).collect();
    Err(io::Error::other(format!(
        "`npm {}` failed:\n{}",
        arguments.join(" "),
        log.join("\n")
    )))
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        fs::create_dir_all(to.parent().unwrap_or(to))?;
        return fs::copy(from, to).map(drop);
    }
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        copy(&from.join(&name), &to.join(&name))?;
    }
    Ok(())
}

/// Appends an entry for each compressed file below `directory` to the table.
fn list(root: &Path, directory: &Path, table: &mut String) -> io::Result<()> {
    let mut paths = fs::read_dir(directory)?
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<PathBuf>>>()?;
    paths.sort();
    for path in paths {
        let relative = path
            .strip_prefix(root)
            .map_err(io::Error::other)?
            .to_string_lossy();
        if path.is_dir() {
            list(root, &path, table)?;
        } else if let Some(name) = relative.strip_suffix(".gz") {
            writeln!(table, "({name:?}, include_bytes!({path:?})),").map_err(io::Error::other)?;
        }
    }
    Ok(())
}
