//! Runs a shell command in a process group of its own, and copies its output to the log.
//!
//! The group never outlives `troupe dev`, even if that is killed.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, PipeReader, Read};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};
use server::known_secrets::redact;

use crate::output;

/// The time between `SIGTERM` and `SIGKILL`.
const GRACE: Duration = Duration::from_secs(5);
/// The length at which a line is split.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// Kills a group once its input closes, which happens however this process ends.
const GUARD: &str = r#"read -r _; kill -s KILL -- "-$1""#;

pub(super) struct RunningProcess {
    shell: Child,
    guard: Option<Child>,
    /// Ends when the shell and all its descendants have closed their output.
    copier: JoinHandle<()>,
    pub(super) started: Instant,
    terminated: Option<Instant>,
}

impl RunningProcess {
    pub(super) fn start(
        name: &str,
        command: &str,
        directory: &Path,
        variables: &BTreeMap<String, String>,
    ) -> io::Result<RunningProcess> {
        let (reader, writer) = io::pipe()?;
        let name = name.to_owned();
        let mut process = RunningProcess {
            shell: shell(command)
                .current_dir(directory)
                .envs(variables)
                .stdout(writer.try_clone()?)
                .stderr(writer)
                .spawn()?,
            guard: None,
            copier: std::thread::spawn(move || copy(&name, reader)),
            started: Instant::now(),
            terminated: None,
        };
        let group = process.shell.id().to_string();
        process.guard = Some(
            shell(GUARD)
                .args(["sh", &group])
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()?,
        );
        Ok(process)
    }

    /// Begins a graceful shutdown.
    pub(super) fn terminate(&mut self) {
        if self.terminated.is_none() {
            self.terminated = Some(Instant::now());
            self.signal(Signal::TERM);
        }
    }

    /// Returns the status of the shell once the whole group has ended. Kills a group whose grace period is over.
    pub(super) fn poll(&mut self) -> Option<ExitStatus> {
        let is_overdue = self.terminated.is_some_and(|at| at.elapsed() > GRACE);
        if is_overdue {
            self.signal(Signal::KILL);
        }
        let status = self.shell.try_wait().ok()??;
        self.terminate();
        (is_overdue || self.copier.is_finished()).then_some(status)
    }

    fn signal(&self, signal: Signal) {
        // This fails only if the group has ended.
        let _ = kill_process_group(Pid::from_child(&self.shell), signal);
    }
}

impl Drop for RunningProcess {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        for child in self.guard.iter_mut().chain([&mut self.shell]) {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

/// The input stays open, because development servers such as Vite exit at its end.
fn shell(script: &str) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", script])
        .process_group(0)
        .stdin(Stdio::piped());
    shell
}

fn copy(name: &str, pipe: PipeReader) {
    let (mut reader, mut line) = (BufReader::new(pipe), Vec::new());
    while let Ok(1..) = (&mut reader)
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut line)
    {
        log(name, &redact(String::from_utf8_lossy(&line).trim_end()));
        line.clear();
    }
}

/// Prints a line under the name of a process.
pub(super) fn log(name: &str, line: &str) {
    output::line(&format!("[{name}] {line}"));
}
