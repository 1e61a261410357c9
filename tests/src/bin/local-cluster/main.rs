//! Runs nodes, NATS servers and other programs for the tests that are written in Python and TypeScript.
//!
//! Each line of input is a [`Request`] in JSON. Each line of output is the resulting status of that process: its `pid`,
//! its `url`, and `exit`, which is null while it runs and negative after a signal. Clients send other signals
//! themselves. All processes are killed when the input closes or a request fails.

use std::collections::BTreeMap;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use serde::Deserialize;
use serde_json::{Value, json};
use tests::cluster::Node;
use tests::services::{NatsServer, Process};

#[derive(Deserialize)]
struct Request {
    /// Identifies the process, and holds its `log`. A node is named after it, and keeps its `data` there.
    directory: PathBuf,
    action: Action,
    /// The program and its arguments. For a node this precedes `node`; for NATS it has only the arguments.
    #[serde(default)]
    command: Vec<String>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    /// The configuration file of a node.
    #[serde(default)]
    settings: BTreeMap<String, Value>,
}

/// The first three start a process, and replace an earlier one in the same directory. A node keeps its port and data.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Node,
    Nats,
    Program,
    /// Waits until a node without TLS is ready.
    Ready,
    Kill,
    Status,
}

enum Server {
    Node(Node),
    Nats(NatsServer),
    Program(Process),
}

impl Server {
    fn process(&mut self) -> (&mut Process, Option<String>) {
        let url = match self {
            Self::Node(node) => Some(node.url()),
            Self::Nats(nats) => Some(nats.url()),
            Self::Program(_) => None,
        };
        match self {
            Self::Node(node) => (node.process(), url),
            Self::Nats(nats) => (nats.process(), url),
            Self::Program(process) => (process, url),
        }
    }
}

fn main() -> Result<()> {
    let mut servers = BTreeMap::new();
    for line in std::io::stdin().lines() {
        let request: Request = serde_json::from_str(&line?)?;
        let directory = request.directory.clone();
        let mut server = apply(request, servers.remove(&directory))?;
        let (process, url) = server.process();
        let exit = process.ended();
        let exit = exit.and_then(|exit| exit.code().or(exit.signal().map(|signal| -signal)));
        let status = json!({ "pid": process.id(), "url": url, "exit": exit });
        println!("{status}");
        servers.insert(directory, server);
    }
    Ok(())
}

fn apply(request: Request, server: Option<Server>) -> Result<Server> {
    let (directory, log) = (&request.directory, request.directory.join("log"));
    Ok(match (request.action, server) {
        (Action::Node, Some(Server::Node(mut node))) => {
            node.kill();
            start_node(node, request)?
        }
        (Action::Node, _) => start_node(new_node(directory)?, request)?,
        (Action::Nats, earlier) => {
            drop(earlier);
            std::fs::create_dir_all(directory)?;
            let mut arguments = vec!["--log", log.to_str().context("invalid directory")?];
            arguments.extend(request.command.iter().map(String::as_str));
            Server::Nats(NatsServer::start_with(&arguments))
        }
        (Action::Program, earlier) => {
            drop(earlier);
            std::fs::create_dir_all(directory)?;
            let (program, arguments) = request.command.split_first().context("no command")?;
            let mut command = Command::new(program);
            command.args(arguments).envs(&request.env);
            Server::Program(Process::start(command.current_dir(directory), &log))
        }
        (Action::Ready, Some(Server::Node(mut node))) => {
            node.await_ready();
            Server::Node(node)
        }
        (Action::Kill, Some(mut server)) => {
            server.process().0.kill();
            server
        }
        (Action::Status, Some(server)) => server,
        _ => bail!("{} has no such process", directory.display()),
    })
}

fn new_node(directory: &Path) -> Result<Node> {
    let name = directory.file_name().context("invalid directory")?;
    let config = directory.join("troupe.toml").display().to_string();
    let arguments = ["--config".to_owned(), config];
    Ok(Node::new(&name.to_string_lossy(), directory, &arguments))
}

fn start_node(mut node: Node, request: Request) -> Result<Server> {
    // Strings, numbers and lists are written alike in JSON and TOML.
    let line = |(key, value)| format!("{key} = {value}\n");
    let settings: String = request.settings.iter().map(line).collect();
    std::fs::write(request.directory.join("troupe.toml"), settings)?;
    // Drills and benchmarks choose their timeouts in `settings`.
    node.round_trip_ms = None;
    node.program = request.command;
    node.variables = request.env.into_iter().collect();
    node.start();
    Ok(Server::Node(node))
}
