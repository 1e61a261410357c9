//! A child process whose output goes to a file. It is killed on drop, so it cannot outlive its test.

use std::fs::File;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::time::Duration;

use crate::wait::try_until;

/// A running or exited process.
#[derive(Debug)]
pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts `command` without input, appending both outputs to `log`. Panics on failure.
    pub fn start(command: &mut Command, log: &Path) -> Self {
        let output = File::options().create(true).append(true).open(log).unwrap();
        let child = command
            .stdin(Stdio::null())
            .stdout(output.try_clone().unwrap())
            .stderr(output)
            .spawn()
            .unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
        Self {
            child,
            log: log.to_path_buf(),
        }
    }

    /// Returns the process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the exit status, or `None` while the process runs.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    /// Sends `SIGKILL` and waits for the exit.
    pub fn kill(&mut self) {
        let _ = self.child.kill(); // It may have exited already.
        self.child.wait().unwrap();
    }

    /// Sends `SIGTERM` and waits. Returns `None` if the process is still running after `timeout`.
    pub fn terminate(&mut self, timeout: Duration) -> Option<ExitStatus> {
        self.signal("TERM");
        try_until(timeout, || self.ended())
    }

    /// Suspends the process with `SIGSTOP`. Its connections stay open.
    pub fn pause(&mut self) {
        self.signal("STOP");
    }

    /// Resumes the process after [`Process::pause`].
    pub fn resume(&mut self) {
        self.signal("CONT");
    }

    /// Returns the last lines of the output, for failure messages.
    pub fn last_output(&self) -> String {
        let bytes = std::fs::read(&self.log).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(20)..].join("\n")
    }

    /// Sends the signal with this name, such as `TERM`, unless the process has ended.
    pub fn signal(&mut self, name: &str) {
        if self.ended().is_some() {
            return; // The pid may have been reused.
        }
        let script = format!("kill -s {name} {}", self.id());
        let status = Command::new("sh").args(["-c", &script]).status().unwrap();
        assert!(status.success(), "`{script}` failed");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Reserves a free loopback port until this process exits.
///
/// The port is below the ephemeral range, so no client takes it while its server is down. Other tests skip it, because
/// this process binds the UDP port with the same number.
pub fn free_port() -> u16 {
    const PORTS: std::ops::Range<u16> = 10_000..32_000;
    static RESERVED: Mutex<Vec<UdpSocket>> = Mutex::new(Vec::new());
    // Processes start at different ports, so that a port is not reused while clients of its last server remain.
    let offset = std::process::id() as usize * 16 % PORTS.len();
    let mut candidates = PORTS.cycle().skip(offset).take(PORTS.len());
    let reserve = |port| {
        let reservation = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).ok()?;
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok()?;
        RESERVED.lock().unwrap().push(reservation);
        Some(port)
    };
    candidates.find_map(reserve).expect("a port is free")
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Duration;

    use super::Process;
    use crate::wait::{TIMEOUT, until};

    fn shell(script: &str, directory: &std::path::Path) -> Process {
        Process::start(
            Command::new("sh").args(["-c", script]),
            &directory.join("log"),
        )
    }

    #[test]
    fn output_and_exit_status_are_captured() {
        let directory = tempfile::tempdir().unwrap();
        let mut process = shell("echo first; echo second >&2; exit 3", directory.path());
        let status = until("the end", TIMEOUT, || process.ended());
        assert_eq!(status.code(), Some(3));
        assert_eq!(process.last_output(), "first\nsecond");
    }

    #[test]
    fn a_process_can_be_terminated_and_killed() {
        let directory = tempfile::tempdir().unwrap();
        let gentle = "trap 'exit 7' TERM; echo up; while :; do sleep 0.01; done";
        let mut process = shell(gentle, directory.path());
        until("the trap", TIMEOUT, || {
            process.last_output().contains("up").then_some(())
        });
        process.pause();
        assert_eq!(process.terminate(Duration::from_millis(50)), None);
        process.resume();
        let status = process.terminate(TIMEOUT).unwrap();
        assert_eq!(status.code(), Some(7));

        let mut process = shell("exec sleep 1000", directory.path());
        assert!(process.ended().is_none());
        process.kill();
        assert!(process.ended().is_some());
    }
}
