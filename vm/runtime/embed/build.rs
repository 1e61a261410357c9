//! Bundles the runtime's libraries with npm, in Cargo's output directory, and writes the tables of the runtime's files.
//!
//! `TROUPE_CONSOLE_BUILD=skip` leaves out everything that needs npm. Otherwise a failure stops the build.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

const MODE: &str = "TROUPE_CONSOLE_BUILD";
/// The directories of the runtime's own files, apart from the top one.
const DIRECTORIES: [&str; 8] = [
    "api",
    "crypto",
    "intl",
    "language",
    "node",
    "packages",
    "telemetry",
    "web",
];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-env-changed={MODE}");
    let directory = |name| {
        env::var_os(name)
            .map(PathBuf::from)
            .ok_or_else(|| io::Error::other(format!("{name} is not set")))
    };
    let (runtime, output) = (
        directory("CARGO_MANIFEST_DIR")?.join(".."),
        directory("OUT_DIR")?,
    );
    let mut sources = Vec::new();
    for name in DIRECTORIES {
        println!("cargo::rerun-if-changed={}", runtime.join(name).display());
        list(&runtime.join(name), &mut sources)?;
    }
    let sources = table(&runtime, &sources, "include_str")?;
    fs::write(output.join("sources.rs"), sources)?;

    let (project, mut libraries) = (output.join("libraries"), Vec::new());
    let mode = env::var(MODE).unwrap_or_default();
    if mode != "skip" {
        match bundle(&runtime.join("libraries"), &project) {
            Ok(()) => list(&project.join("dist"), &mut libraries)?,
            Err(error) => {
                let remedy = format!(
                    "Install Node.js 26 or newer with npm, or set {MODE}=skip to build a binary in which programs \
                     cannot use streams, `Intl` or the modules of Node.js."
                );
                for line in
                    format!("cannot build the runtime's libraries: {error}\n{remedy}").lines()
                {
                    println!("cargo::error={line}");
                }
            }
        }
    }
    let libraries = table(&project.join("dist"), &libraries, "include_bytes")?;
    fs::write(output.join("libraries.rs"), libraries)
}

/// Builds a copy of the project, so that the checkout stays unchanged. Repeats only the steps whose inputs have changed.
fn bundle(original: &Path, project: &Path) -> io::Result<()> {
    fs::create_dir_all(project)?;
    // The bundler would treat the copy of a deleted file as an entry point.
    for entry in fs::read_dir(project)? {
        let path = entry?.path();
        if path.extension().is_some_and(|it| it == "js") {
            fs::remove_file(path)?;
        }
    }
    let mut inputs = Vec::new();
    for entry in fs::read_dir(original)? {
        inputs.push(entry?.path());
    }
    inputs.retain(|path| path.is_file());
    inputs.sort();
    let mut contents = Vec::new();
    for input in inputs {
        println!("cargo::rerun-if-changed={}", input.display());
        contents.extend(fs::read(&input)?);
        fs::copy(&input, project.join(input.file_name().unwrap_or_default()))?;
    }
    let lock = fs::read(project.join("package-lock.json"))?;
    let install = "ci --ignore-scripts --prefer-offline --no-audit --no-fund";
    npm(project, install, "node_modules/.installed", &lock)?;
    npm(project, "run build", ".built", &contents)
}

/// Runs npm, unless the file `stamp` shows that it has succeeded with the same `inputs`.
fn npm(project: &Path, arguments: &str, stamp: &str, inputs: &[u8]) -> io::Result<()> {
    if fs::read(project.join(stamp)).is_ok_and(|known| known == inputs) {
        return Ok(());
    }
    let output = Command::new("npm")
        .args(arguments.split(' '))
        .current_dir(project)
        .output();
    let output = output.map_err(|error| io::Error::other(format!("cannot run npm: {error}")))?;
    if output.status.success() {
        return fs::write(project.join(stamp), inputs);
    }
    let log = String::from_utf8_lossy(&output.stderr);
    let log: Vec<&str> = log.lines().take(20).collect();
    let message = format!("`npm {arguments}` failed:\n{}", log.join("\n"));
    Err(io::Error::other(message))
}

fn list(directory: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            list(&path, files)?;
        } else if !path.to_string_lossy().ends_with(".d.ts") {
            files.push(path);
        }
    }
    Ok(())
}

/// Returns a Rust expression with the names and contents of files, sorted by name.
fn table(root: &Path, files: &[PathBuf], include: &str) -> io::Result<String> {
    let mut rows = Vec::new();
    for path in files {
        let name = path.strip_prefix(root).map_err(io::Error::other)?;
        rows.push((name.to_string_lossy(), path));
    }
    rows.sort();
    let rows = rows
        .iter()
        .map(|(name, path)| format!("({name:?}, {include}!({path:?})),\n"));
    Ok(format!("&[{}]", rows.collect::<String>()))
}
