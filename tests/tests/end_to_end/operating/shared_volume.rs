//! Tests how the containers of docker-compose.yml divide their volume, with a process in place of each container.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

const LAUNCHER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/shared-volume-node");

/// Creates and prints its data directory, and runs until its input is closed.
const NODE: &str = "#!/bin/sh\nmkdir -p \"$TROUPE_DATA\"\nbasename \"$TROUPE_DATA\"\nexec cat\n";

struct Container(Child);

impl Container {
    /// Starts a container, which has files of its own from an earlier start with this name.
    fn start(root: &Path, name: &str) -> Container {
        std::fs::create_dir_all(root.join(name)).unwrap();
        let path = format!("{}:{}", root.display(), std::env::var("PATH").unwrap());
        let mut command = Command::new(LAUNCHER);
        command.env("PATH", path).env("TMPDIR", root.join(name));
        command.env("TROUPE_DATA", root.join("volume"));
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        Container(command.stderr(Stdio::null()).spawn().unwrap())
    }

    fn directory(&mut self) -> String {
        let output = BufReader::new(self.0.stdout.take().unwrap());
        output.lines().next().unwrap().unwrap()
    }
}

impl Drop for Container {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

fn directories(containers: &mut [Container]) -> Vec<String> {
    let mut all: Vec<String> = containers.iter_mut().map(Container::directory).collect();
    all.sort();
    all
}

#[test]
fn new_containers_take_over_the_directories_of_removed_ones() {
    let root = tempfile::tempdir().unwrap();
    let (root, volume) = (root.path(), root.path().join("volume"));
    std::fs::create_dir(&volume).unwrap();
    std::fs::write(root.join("troupe"), NODE).unwrap();
    std::fs::set_permissions(root.join("troupe"), PermissionsExt::from_mode(0o755)).unwrap();
    let start = |name| Container::start(root, name);

    let mut first = ["a", "b", "c"].map(start);
    assert_eq!(directories(&mut first), ["node-1", "node-2", "node-3"]);
    let mut added = start("d");
    assert_eq!(added.directory(), "node-4");
    drop((first, added));
    assert_eq!(start("d").directory(), "node-4", "after a restart");

    // The operator has removed a node from the cluster.
    std::fs::remove_dir(volume.join("node-2")).unwrap();
    let mut second = ["e", "f", "g"].map(start);
    assert_eq!(directories(&mut second), ["node-1", "node-3", "node-4"]);
}
