//! A virtual network of Linux network namespaces, for partition tests and benchmarks.
//!
//! Each simulated machine is a namespace attached to one bridge. Traffic between two machines can be dropped silently,
//! in one or both directions, while the calling process can still reach all machines. Dropping a [`Network`] removes
//! its namespaces. Namespaces left behind by a killed process are removed when the next network is created.
#![cfg_attr(test, allow(clippy::unwrap_used))]

use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

/// The prefix of link and namespace names. It is followed by the process id, network number and machine number.
const PREFIX: &str = "tn";
/// A MAC address that no machine has. To cut a link, the peer's IP address is mapped to it, so that packets are lost.
const UNUSED_MAC: &str = "02:00:00:00:00:01";
/// The number of /24 subnets in the benchmarking block 198.18.0.0/15 (RFC 2544).
const SUBNETS: u32 = 512;

/// The number of networks that this process has created.
static CREATED: AtomicU32 = AtomicU32::new(0);

/// An error in creating or changing a network.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The `ip` command is not installed.
    #[error("network namespaces require Linux and the `ip` command (iproute2)")]
    Missing,
    /// The `ip` command failed.
    #[error("`ip {command}` failed (it requires root on Linux): {detail}")]
    Failed {
        /// The arguments of the command.
        command: String,
        /// The command's error output or exit status.
        detail: String,
    },
    /// Every subnet is in use.
    #[error("all subnets of 198.18.0.0/15 are in use on this machine")]
    NoSubnet,
}

/// A set of simulated machines on one bridge.
#[derive(Debug)]
pub struct Network {
    name: String,
    subnet: [u8; 3],
    machines: u8,
}

impl Network {
    /// Creates a network of machines numbered from 0.
    ///
    /// # Errors
    /// Fails without Linux, root privileges or the `ip` command.
    pub fn new(machines: u8) -> Result<Network, Error> {
        sweep();
        let number = CREATED.fetch_add(1, Ordering::Relaxed);
        let name = format!("{PREFIX}{}x{number}", std::process::id());
        let network = Network {
            subnet: free_subnet(number)?,
            name,
            machines,
        };
        network.make()?;
        Ok(network)
    }

    fn make(&self) -> Result<(), Error> {
        let host = &self.name;
        // The bridge has its own namespace, so that the host's packet filter does not apply to it.
        let switch = self.switch();
        ip(&format!("netns add {switch}"))?;
        ip(&format!("-n {switch} link add bridge type bridge"))?;
        ip(&format!("-n {switch} link set bridge up"))?;
        ip(&format!(
            "link add {host} type veth peer name host netns {switch}"
        ))?;
        ip(&format!("addr add {}/24 dev {host}", self.host()))?;
        ip(&format!("link set {host} up"))?;
        ip(&format!("-n {switch} link set host master bridge up"))?;
        for machine in 0..self.machines {
            let (namespace, address) = (self.namespace(machine), self.address(machine));
            ip(&format!("netns add {namespace}"))?;
            ip(&format!(
                "-n {switch} link add {namespace} type veth peer name eth0 netns {namespace}"
            ))?;
            ip(&format!(
                "-n {switch} link set {namespace} master bridge up"
            ))?;
            ip(&format!("-n {namespace} addr add {address}/24 dev eth0"))?;
            ip(&format!("-n {namespace} link set lo up"))?;
            ip(&format!("-n {namespace} link set eth0 up"))?;
        }
        Ok(())
    }

    /// Returns the address of the calling process on the bridge.
    #[must_use]
    pub fn host(&self) -> Ipv4Addr {
        self.at(1)
    }

    /// Returns the address of a machine.
    #[must_use]
    pub fn address(&self, machine: u8) -> Ipv4Addr {
        self.at(machine + 2)
    }

    fn at(&self, last: u8) -> Ipv4Addr {
        let [a, b, c] = self.subnet;
        Ipv4Addr::new(a, b, c, last)
    }

    /// Wraps a command to run on a machine. The spawned process is the program itself, so signals reach it directly.
    #[must_use]
    pub fn inside(&self, machine: u8, command: &Command) -> Command {
        let mut inside = Command::new("ip");
        inside
            .args(["netns", "exec", &self.namespace(machine)])
            .arg(command.get_program())
            .args(command.get_args());
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => inside.env(name, value),
                None => inside.env_remove(name),
            };
        }
        inside
    }

    /// Starts dropping packets from `from` to `to`.
    pub fn cut(&self, from: u8, to: u8) -> Result<(), Error> {
        let (namespace, address) = (self.namespace(from), self.address(to));
        ip(&format!(
            "-n {namespace} neigh replace {address} lladdr {UNUSED_MAC} nud permanent dev eth0"
        ))
    }

    /// Stops dropping packets from `from` to `to`.
    ///
    /// # Errors
    /// Fails if `ip` fails or the link was not cut.
    pub fn heal(&self, from: u8, to: u8) -> Result<(), Error> {
        let (namespace, address) = (self.namespace(from), self.address(to));
        ip(&format!("-n {namespace} neigh del {address} dev eth0"))
    }

    fn namespace(&self, machine: u8) -> String {
        format!("{}n{machine}", self.name)
    }

    fn switch(&self) -> String {
        format!("{}s", self.name)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // Errors are ignored, because creation may have failed partway.
        let _ = ip(&format!("link del {}", self.name));
        for namespace in (0..self.machines).map(|machine| self.namespace(machine)) {
            let _ = ip(&format!("netns del {namespace}"));
        }
        let _ = ip(&format!("netns del {}", self.switch()));
    }
}

/// Finds a subnet to which the host has no route.
fn free_subnet(number: u32) -> Result<[u8; 3], Error> {
    let routes = output("-4 route show")?;
    let first = std::process::id().wrapping_add(number);
    let subnets = (0..SUBNETS).map(|add| first.wrapping_add(add) % SUBNETS);
    let subnets = subnets.map(|one| [198, 18 + (one / 256) as u8, (one % 256) as u8]);
    let is_free = |[a, b, c]: &[u8; 3]| !routes.contains(&format!("{a}.{b}.{c}.0/24 "));
    subnets.into_iter().find(is_free).ok_or(Error::NoSubnet)
}

/// Returns whether a namespace belongs to a process that no longer exists.
fn is_orphaned(name: &str) -> bool {
    let rest = name.strip_prefix(PREFIX);
    let process = rest.and_then(|rest| rest.split_once('x'));
    process.is_some_and(|(process, _)| {
        process.parse::<u32>().is_ok() && !Path::new("/proc").join(process).exists()
    })
}

/// Removes the namespaces that killed processes left behind, which also removes the network links in them.
fn sweep() {
    let namespaces = output("netns list").unwrap_or_default();
    let names = namespaces
        .lines()
        .filter_map(|line| line.split_whitespace().next());
    for name in names.filter(|name| is_orphaned(name)) {
        let _ = ip(&format!("netns del {name}"));
    }
}

fn ip(arguments: &str) -> Result<(), Error> {
    output(arguments).map(drop)
}

fn output(arguments: &str) -> Result<String, Error> {
    let ran = Command::new("ip")
        .args(arguments.split_whitespace())
        .stdin(Stdio::null())
        .output();
    let failed = |detail: String| Error::Failed {
        command: arguments.to_owned(),
        detail,
    };
    let output = ran.map_err(|error| match error.kind() {
        ErrorKind::NotFound => Error::Missing,
        _ => failed(error.to_string()),
    })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let detail = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(failed(if detail.is_empty() {
        output.status.to_string()
    } else {
        detail
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_orphaned_namespaces() {
        assert!(is_orphaned("tn4294967295x0n1"));
        assert!(!is_orphaned(&format!("tn{}x0n1", std::process::id())));
        assert!(!is_orphaned("tnt") && !is_orphaned("docker0") && !is_orphaned("tnx3"));
    }

    #[test]
    fn a_command_runs_in_a_machine_with_its_arguments_and_environment() {
        let network = Network {
            name: "tn7x0".to_owned(),
            subnet: [198, 18, 3],
            machines: 0,
        };
        let mut command = Command::new("prog");
        command.args(["one", "two words"]).env("A", "b");
        let inside = network.inside(2, &command);
        let arguments: Vec<_> = inside.get_args().collect();
        assert_eq!(
            arguments,
            ["netns", "exec", "tn7x0n2", "prog", "one", "two words"]
        );
        assert_eq!(inside.get_envs().count(), 1);
        assert_eq!(network.host().to_string(), "198.18.3.1");
        assert_eq!(network.address(2).to_string(), "198.18.3.4");
    }

    #[test]
    fn error_includes_the_failed_command() {
        let error = output("link show nothing-of-this-name").unwrap_err();
        let detail = error.to_string();
        assert!(detail.contains("nothing-of-this-name"), "{detail}");
    }
}
