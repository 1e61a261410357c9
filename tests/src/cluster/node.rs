//! One `troupe node` process. Its data directory, port and log file persist across restarts.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use super::command::troupe_binary;
use super::http::HttpClient;
use crate::machines::Host;
use crate::services::{Process, free_port};
use crate::wait::{TIMEOUT, try_until};

const POLL_DEADLINE: Duration = Duration::from_secs(2);
/// The error that a node logs if another process has taken its port.
const PORT_TAKEN: &str = "Address already in use";
/// The largest `round_trip_ms`. With it, a leader keeps its leadership through four seconds without CPU time.
const TOLERANT_ROUND_TRIP_MS: u64 = 300;

/// A node, running or not.
#[derive(Debug)]
pub struct Node {
    /// The node's name, such as `node-1`.
    pub name: String,
    /// Environment variables for the next start.
    pub variables: Vec<(String, String)>,
    /// The binary for the next start, after any wrapper such as `valgrind`. If empty, the binary under test.
    pub program: Vec<String>,
    /// The `round_trip_ms` for the next start, initially the largest. With `None`, the node's own settings decide.
    pub round_trip_ms: Option<u64>,
    arguments: Vec<String>,
    directory: PathBuf,
    host: Host,
    port: u16,
    process: Option<Process>,
}

impl Node {
    /// Creates a node with extra arguments, whose data and log are in `directory`. Does not start it.
    #[must_use]
    pub fn new(name: &str, directory: &Path, arguments: &[String]) -> Self {
        Self::on(Host::default(), name, directory, arguments)
    }

    /// Like [`Node::new`], on the given host.
    #[must_use]
    pub fn on(host: Host, name: &str, directory: &Path, arguments: &[String]) -> Self {
        std::fs::create_dir_all(directory).unwrap();
        Self {
            name: name.to_owned(),
            variables: Vec::new(),
            program: Vec::new(),
            round_trip_ms: Some(TOLERANT_ROUND_TRIP_MS),
            arguments: arguments.to_vec(),
            directory: directory.to_path_buf(),
            host,
            port: free_port(),
            process: None,
        }
    }

    /// Starts the process without waiting until it is ready.
    pub fn start(&mut self) {
        self.start_with(&[]);
    }

    /// Like [`Node::start`], with extra arguments for this start only.
    pub fn start_with(&mut self, arguments: &[&str]) {
        assert!(self.process.is_none(), "{} is already running", self.name);
        let program = self.program.first();
        let mut command = Command::new(program.map_or_else(troupe_binary, PathBuf::from));
        command.args(self.program.iter().skip(1));
        command.arg("node").args(&self.arguments).args(arguments);
        command.arg("--data").arg(self.data());
        command.args([
            "--name",
            &self.name,
            "--http",
            &format!("{}:{}", self.host.address(), self.port),
        ]);
        if let Some(round_trip_ms) = self.round_trip_ms {
            command.args(["--round-trip-ms", &round_trip_ms.to_string()]);
        }
        command.env("NO_COLOR", "1").envs(self.variables.clone());
        if !self.host.address().is_loopback() {
            command.arg("--open");
        }
        let mut command = self.host.command(command);
        self.process = Some(Process::start(&mut command, &self.directory.join("log")));
    }

    /// Waits until `/readyz` returns 200. Panics with the log if the node exits or takes too long.
    pub fn await_ready(&mut self) {
        let client = HttpClient::with_deadline(&self.url(), POLL_DEADLINE);
        let ready = try_until(TIMEOUT, || {
            self.restart_if_port_was_taken();
            if let Some(status) = self.process.as_mut().and_then(Process::ended) {
                panic!("{} exited ({status}):\n{}", self.name, self.last_output());
            }
            client
                .try_get("/readyz")
                .ok()
                .filter(|response| response.status == 200)
        });
        assert!(
            ready.is_some(),
            "{} is not ready:\n{}",
            self.name,
            self.last_output()
        );
    }

    /// Retries the start if the port was in use. A program that ignores the reservation may briefly take it.
    fn restart_if_port_was_taken(&mut self) {
        let ended = self
            .process
            .as_mut()
            .is_some_and(|process| process.ended().is_some());
        let last = self.last_output();
        if ended
            && last
                .lines()
                .next_back()
                .is_some_and(|line| line.contains(PORT_TAKEN))
        {
            self.process = None;
            self.start();
        }
    }

    /// Kills the process with `SIGKILL`.
    pub fn kill(&mut self) {
        self.process.take().expect("the node runs").kill();
    }

    /// Deletes the data directory, to simulate a lost disk. The node must be stopped.
    pub fn lose_data(&self) {
        assert!(self.process.is_none(), "{} is still running", self.name);
        std::fs::remove_dir_all(self.data()).unwrap();
    }

    /// Starts the node again and waits until it is ready.
    pub fn restart(&mut self) {
        self.start();
        self.await_ready();
    }

    /// Sends `SIGTERM` and waits for the exit. Panics with the log on timeout.
    pub fn stop(&mut self) -> ExitStatus {
        let mut process = self.process.take().expect("the node runs");
        let ended = process.terminate(TIMEOUT);
        ended.unwrap_or_else(|| {
            panic!(
                "{} did not exit after SIGTERM:\n{}",
                self.name,
                self.last_output()
            )
        })
    }

    /// Waits until the process exits on its own. Panics on timeout.
    pub fn await_exit(&mut self) -> ExitStatus {
        let mut process = self.process.take().expect("the node runs");
        let ended = try_until(TIMEOUT, || process.ended());
        ended.unwrap_or_else(|| panic!("{} did not exit:\n{}", self.name, self.last_output()))
    }

    /// Returns the resident memory of the process, in bytes.
    #[must_use]
    pub fn resident_bytes(&self) -> u64 {
        let id = self.process.as_ref().expect("the node runs").id();
        let status = std::fs::read_to_string(format!("/proc/{id}/status")).unwrap();
        let line = status.lines().find(|line| line.starts_with("VmRSS:"));
        let kibibytes = line.and_then(|line| line.split_whitespace().nth(1));
        kibibytes.unwrap().parse::<u64>().unwrap() << 10
    }

    /// Suspends the process with `SIGSTOP`. Its connections stay open.
    pub fn pause(&mut self) {
        self.process.as_mut().expect("the node runs").pause();
    }

    /// Resumes the process after [`Node::pause`].
    pub fn resume(&mut self) {
        self.process.as_mut().expect("the node runs").resume();
    }

    /// Returns the process. Panics if the node is not started.
    pub fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("the node runs")
    }

    /// Returns whether the test has started the process and not stopped it.
    #[must_use]
    pub fn is_started(&self) -> bool {
        self.process.is_some()
    }

    /// Returns `http://HOST:PORT`.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}:{}", self.host.address(), self.port)
    }

    /// Returns an HTTP client of this node.
    #[must_use]
    pub fn http(&self) -> HttpClient {
        HttpClient::new(&self.url())
    }

    /// Returns the data directory.
    #[must_use]
    pub fn data(&self) -> PathBuf {
        self.directory.join("data")
    }

    /// Returns the whole log, across restarts.
    #[must_use]
    pub fn output(&self) -> String {
        let bytes = std::fs::read(self.directory.join("log")).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Returns the last lines of the log.
    #[must_use]
    pub fn last_output(&self) -> String {
        let text = self.output();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(25)..].join("\n")
    }
}
