//! Locates the `troupe` binary, runs commands to completion and captures their output.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

use crate::wait::try_until;

/// The environment variable that selects a different binary to test.
const VARIABLE: &str = "TROUPE_TEST_BINARY";
const DEADLINE: Duration = Duration::from_secs(180);

/// Returns `TROUPE_TEST_BINARY` if set, otherwise the path of the `troupe` binary in the same Cargo profile as the
/// running test. Builds that binary if it is missing.
#[must_use]
pub fn troupe_binary() -> PathBuf {
    static FOUND: OnceLock<PathBuf> = OnceLock::new();
    FOUND.get_or_init(find).clone()
}

fn find() -> PathBuf {
    if let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) {
        let path = PathBuf::from(path);
        assert!(
            path.is_file(),
            "{VARIABLE}: {} does not exist",
            path.display()
        );
        return path;
    }
    // A test binary is TARGET/PROFILE/build/PACKAGE/HASH/out/NAME.
    let test = std::env::current_exe().unwrap();
    let profile = test
        .ancestors()
        .find(|directory| directory.join(".cargo-lock").exists())
        .expect("a test binary is below the directory of its profile");
    let binary = profile.join("troupe");
    if !binary.is_file() {
        build(profile);
    }
    assert!(
        binary.is_file(),
        "`cargo build` did not produce {}",
        binary.display()
    );
    binary
}

fn build(profile: &Path) {
    eprintln!("building troupe for the tests");
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command
        .current_dir(repository())
        .args(["build", "--package", "troupe", "--bin", "troupe"]);
    if profile.ends_with("release") {
        command.arg("--release");
    }
    let target = profile
        .parent()
        .expect("a profile is inside the target directory");
    let status = command.arg("--target-dir").arg(target).status().unwrap();
    assert!(status.success(), "cannot build troupe");
}

/// Returns the root of the repository.
#[must_use]
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("this package is inside the repository")
}

/// The result of a finished command.
#[derive(Clone, Debug)]
pub struct CommandOutput {
    /// The exit code, or -1 if a signal killed the process.
    pub code: i32,
    /// The standard output.
    pub stdout: String,
    /// The standard error.
    pub stderr: String,
}

impl CommandOutput {
    /// Asserts the exit code, showing both outputs on failure.
    pub fn expect_code(self, code: i32) -> Self {
        let Self { stdout, stderr, .. } = &self;
        assert_eq!(
            self.code, code,
            "unexpected exit code; standard output:\n{stdout}\nstandard error:\n{stderr}"
        );
        self
    }

    /// Asserts that standard output contains each of these strings.
    pub fn prints(&self, words: &[&str]) {
        for word in words {
            assert!(
                self.stdout.contains(word),
                "no `{word}` in:\n{}",
                self.stdout
            );
        }
    }

    /// Asserts that standard error contains each of `words`.
    pub fn reports(&self, words: &[&str]) {
        for word in words {
            assert!(
                self.stderr.contains(word),
                "no `{word}` in:\n{}",
                self.stderr
            );
        }
    }

    /// Parses standard output as one JSON value. Panics if it is invalid.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| {
            panic!("no JSON on standard output ({error}):\n{}", self.stdout)
        })
    }
}

/// Runs `troupe` with these arguments and waits for it to exit.
pub fn troupe(arguments: &[&str]) -> CommandOutput {
    run(Command::new(troupe_binary()).args(arguments))
}

/// Runs a command without input and waits for it to exit. Panics after three minutes.
pub fn run(command: &mut Command) -> CommandOutput {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| std::fs::File::create(directory.path().join(name)).unwrap();
    let text = |name: &str| {
        let bytes = std::fs::read(directory.path().join(name)).unwrap();
        String::from_utf8_lossy(&bytes).into_owned()
    };
    command.env("NO_COLOR", "1");
    let mut child = command
        .stdin(Stdio::null())
        .stdout(file("stdout"))
        .stderr(file("stderr"))
        .spawn()
        .unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
    let Some(status) = wait_or_kill(&mut child) else {
        panic!(
            "{command:?} ran for more than {DEADLINE:?}:\n{}{}",
            text("stdout"),
            text("stderr")
        );
    };
    CommandOutput {
        code: status.code().unwrap_or(-1),
        stdout: text("stdout"),
        stderr: text("stderr"),
    }
}

fn wait_or_kill(child: &mut Child) -> Option<std::process::ExitStatus> {
    let ended = try_until(DEADLINE, || child.try_wait().unwrap());
    if ended.is_none() {
        child.kill().unwrap();
        child.wait().unwrap();
    }
    ended
}
