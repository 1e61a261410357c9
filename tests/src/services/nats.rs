//! A NATS server for one test, which can be stopped and restarted on the same port.

use std::io::Read;
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use serde::Deserialize;
use tempfile::TempDir;

use super::binary::nats_server;
use super::process::Process;
use crate::machines::Host;
use crate::wait::{TIMEOUT, try_until};

/// A `nats-server` process, which is killed on drop.
#[derive(Debug)]
pub struct NatsServer {
    process: Process,
    host: Host,
    port: u16,
    directory: TempDir,
    arguments: Vec<String>,
}

impl NatsServer {
    /// Starts a server on a free loopback port and waits until it accepts clients.
    #[must_use]
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Like [`NatsServer::start`], with extra arguments such as `--auth TOKEN`.
    #[must_use]
    pub fn start_with(arguments: &[&str]) -> Self {
        Self::start_at(Host::default(), arguments)
    }

    /// Like [`NatsServer::start_with`], on the given host.
    #[must_use]
    pub fn start_at(host: Host, arguments: &[&str]) -> Self {
        let arguments: Vec<String> = arguments.iter().map(ToString::to_string).collect();
        let directory = tempfile::tempdir().unwrap();
        let mut process = spawn(&host, &directory, -1, &arguments);
        let port = try_until(TIMEOUT, || reported_port(&directory, &process))
            .unwrap_or_else(|| panic!("nats-server reported no port:\n{}", process.last_output()));
        await_greeting(&mut process, &host, port);
        Self {
            process,
            host,
            port,
            directory,
            arguments,
        }
    }

    /// Returns `nats://HOST:PORT`, which is stable across restarts.
    pub fn url(&self) -> String {
        format!("nats://{}:{}", self.host.address(), self.port)
    }

    /// Returns the port, which is stable across restarts.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the process.
    pub fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// Kills the server, to simulate a crash.
    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// Shuts the server down gracefully. Panics if it does not exit.
    pub fn stop(&mut self) {
        let ended = self.process.terminate(TIMEOUT);
        assert!(
            ended.is_some(),
            "nats-server did not exit:\n{}",
            self.process.last_output()
        );
    }

    /// Kills the server if it is running, starts it on the same port, and waits until it accepts clients.
    pub fn restart(&mut self) {
        self.process.kill();
        let port = i32::from(self.port);
        self.process = spawn(&self.host, &self.directory, port, &self.arguments);
        await_greeting(&mut self.process, &self.host, self.port);
    }

    /// Restarts the server without its JetStream data.
    pub fn restart_empty(&mut self) {
        self.process.kill();
        // The directory exists only if JetStream was used.
        let _ = std::fs::remove_dir_all(self.directory.path().join("jetstream"));
        self.restart();
    }

    /// Suspends the server with its connections open, so that it appears to hang.
    pub fn pause(&mut self) {
        self.process.pause();
    }

    /// Makes the server reload its configuration.
    pub fn reload(&mut self) {
        self.process.signal("HUP");
    }

    /// Resumes the server after [`NatsServer::pause`].
    pub fn resume(&mut self) {
        self.process.resume();
    }
}

/// With port -1 the server picks a port and writes it to a file in `directory`.
fn spawn(host: &Host, directory: &TempDir, port: i32, arguments: &[String]) -> Process {
    let mut command = Command::new(nats_server());
    command.args(["--addr", &host.address().to_string()]);
    command.args(["--port", &port.to_string()]);
    command.arg("--ports_file_dir").arg(directory.path());
    command.arg("--store_dir").arg(directory.path());
    command.args(arguments);
    Process::start(&mut host.command(command), &directory.path().join("log"))
}

#[derive(Deserialize)]
struct PortsFile {
    nats: Vec<String>,
}

fn reported_port(directory: &TempDir, process: &Process) -> Option<u16> {
    let name = format!("nats-server_{}.ports", process.id());
    let bytes = std::fs::read(directory.path().join(name)).ok()?;
    let ports: PortsFile = serde_json::from_slice(&bytes).ok()?;
    ports.nats.first()?.rsplit(':').next()?.parse().ok()
}

fn await_greeting(process: &mut Process, host: &Host, port: u16) {
    let greets = try_until(TIMEOUT, || {
        assert!(
            process.ended().is_none(),
            "nats-server exited:\n{}",
            process.last_output()
        );
        greeting(host, port).filter(|greeting| greeting == b"INFO ")
    });
    assert!(
        greets.is_some(),
        "nats-server does not respond:\n{}",
        process.last_output()
    );
}

/// Returns the first five bytes that the server sends.
fn greeting(host: &Host, port: u16) -> Option<[u8; 5]> {
    let mut stream = TcpStream::connect((host.address(), port)).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(2))).ok()?;
    let mut bytes = [0; 5];
    stream.read_exact(&mut bytes).ok()?;
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::{Host, NatsServer};

    fn greeting(port: u16) -> Option<[u8; 5]> {
        super::greeting(&Host::default(), port)
    }

    #[test]
    fn a_server_comes_back_on_its_port() {
        let mut server = NatsServer::start();
        let url = server.url();
        assert!(greeting(server.port()).is_some());
        server.kill();
        assert_eq!(greeting(server.port()), None);
        server.restart();
        assert!(greeting(server.port()).is_some());
        server.stop();
        assert_eq!(greeting(server.port()), None);
        server.restart();
        assert_eq!(server.url(), url);
        let port = server.port();
        drop(server);
        assert_eq!(greeting(port), None);
    }

    #[test]
    fn servers_get_different_ports() {
        let first = NatsServer::start();
        let second = NatsServer::start();
        assert_ne!(first.url(), second.url());
    }
}
