//! Manages the benchmark's child processes, the nodes and NATS. They are killed on drop.

use std::net::{IpAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, ensure};
use namespaces::Network;

/// A child that is killed when it is dropped.
pub(super) struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Process {
    pub(super) fn start(command: &mut Command) -> std::io::Result<Process> {
        Ok(Process(command.stdin(Stdio::null()).spawn()?))
    }

    pub(super) fn id(&self) -> u32 {
        self.0.id()
    }

    /// Sends `SIGKILL` and waits for the process to exit.
    pub(super) fn kill(&mut self) -> anyhow::Result<()> {
        self.0.kill().context("cannot kill a node")?;
        self.0.wait()?;
        Ok(())
    }

    /// Returns the exit status, if the process has exited.
    pub(super) fn ended(&mut self) -> anyhow::Result<Option<String>> {
        Ok(self.0.try_wait()?.map(|status| status.to_string()))
    }

    /// Sends a signal, such as `libc::SIGSTOP`.
    pub(super) fn signal(&self, signal: libc::c_int) -> anyhow::Result<()> {
        let process = i32::try_from(self.0.id())?;
        // SAFETY: `kill` takes two integers; the process is our child and was not waited for.
        let sent = unsafe { libc::kill(process, signal) };
        ensure!(
            sent == 0,
            "cannot signal a node: {}",
            std::io::Error::last_os_error()
        );
        Ok(())
    }

    pub(super) fn wait(&mut self) -> anyhow::Result<()> {
        self.0.wait()?;
        Ok(())
    }
}

/// A NATS server that can be killed and restarted on the same address.
pub(super) struct Nats {
    pub url: String,
    command: Command,
    process: Process,
}

impl Nats {
    /// Starts a server on a free port of `address`, inside a network namespace if one is given.
    pub(super) fn start(
        binary: Option<&Path>,
        address: IpAddr,
        network: Option<(&Network, u8)>,
    ) -> anyhow::Result<Nats> {
        let binary = binary.map_or_else(|| Path::new("nats-server").to_owned(), Path::to_owned);
        let port = free_port()?;
        let mut command = Command::new(&binary);
        command.args(["-a", &address.to_string(), "-p", &port.to_string()]);
        let mut command = match network {
            Some((network, machine)) => network.inside(machine, &command),
            None => command,
        };
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let process = Process::start(&mut command).with_context(|| {
            format!(
                "cannot start `{}`; several nodes require a NATS server, so pass its path with --nats, or use \
                 --nodes 1",
                binary.display()
            )
        })?;
        Ok(Nats {
            url: format!("nats://{address}:{port}"),
            command,
            process,
        })
    }

    pub(super) fn id(&self) -> u32 {
        self.process.id()
    }

    pub(super) fn kill(&mut self) -> anyhow::Result<()> {
        self.process.kill()
    }

    /// Restarts the server on the same address.
    pub(super) fn restart(&mut self) -> anyhow::Result<()> {
        self.process =
            Process::start(&mut self.command).context("cannot restart the NATS server")?;
        Ok(())
    }
}

pub(super) fn free_port() -> anyhow::Result<u16> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?.port())
}
