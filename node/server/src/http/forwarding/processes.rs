//! Finds the process that holds a socket, through `/proc`.

use std::collections::HashSet;
use std::fs;
use std::os::unix::fs::FileTypeExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};

use super::sockets::Inode;

/// The process that was found last. A client usually opens many connections.
static RECENT: AtomicU32 = AtomicU32::new(0);

pub(super) struct Process {
    pub(super) id: u32,
    /// Empty if the process has ended, or its descriptors are hidden from this user.
    pub(super) sockets: HashSet<Inode>,
    /// The paths of those that it has not inherited as a standard stream.
    paths: Vec<(Inode, PathBuf)>,
}

impl Process {
    fn read(id: u32) -> Process {
        let descriptors = fs::read_dir(format!("/proc/{id}/fd")).into_iter().flatten();
        let socket = |entry: fs::DirEntry| {
            let target = fs::read_link(entry.path()).ok()?;
            let number = target.to_str()?.strip_prefix("socket:[")?;
            Some((number.strip_suffix(']')?.parse().ok()?, entry.path()))
        };
        let mut paths: Vec<(Inode, PathBuf)> = descriptors.flatten().filter_map(socket).collect();
        let sockets = paths.iter().map(|(inode, _)| *inode).collect();
        paths.retain(|(_, path)| !["0", "1", "2"].iter().any(|it| path.ends_with(it)));
        Process { id, sockets, paths }
    }

    /// Returns whether one of the sockets that `is_selected` accepts is a Unix socket.
    pub(super) fn has_unix_socket(&self, is_selected: impl Fn(Inode) -> bool) -> bool {
        self.paths.iter().any(|(inode, path)| {
            let mut protocol = [0; 32];
            is_selected(*inode)
                && rustix::fs::getxattr(path, "system.sockprotoname", &mut protocol[..]).is_ok()
                && protocol.starts_with(b"UNIX")
        })
    }

    /// Returns its parent if that runs the same executable, as does a server that forks for each connection.
    pub(super) fn forked_from(&self) -> Option<Process> {
        let parent = Lineage::of(self.id)?.parent;
        (self.has_executable_of(parent)).then(|| Process::read(parent))
    }

    /// Returns the children of its main thread, except for nodes, which mark the requests of their workers.
    pub(super) fn children(&self) -> Vec<Process> {
        let list = fs::read_to_string(format!("/proc/{0}/task/{0}/children", self.id));
        let list = list.unwrap_or_default();
        let ids = list.split_whitespace().filter_map(|it| it.parse().ok());
        let others = ids.filter(|id| !has_same_executable(*id, std::process::id()));
        others.map(Process::read).collect()
    }

    /// Returns the processes of its group if another process writes its standard input, as in `nc -l 80 | nc localhost 7070`.
    pub(super) fn pipeline(&self) -> Vec<Process> {
        let input = fs::metadata(format!("/proc/{}/fd/0", self.id)).map(|it| it.file_type());
        let is_fed = input.is_ok_and(|it| it.is_fifo() || it.is_socket());
        let Some(group) = Lineage::of(self.id).map(|it| it.group).filter(|_| is_fed) else {
            return Vec::new();
        };
        let members = ids().filter(|id| Lineage::of(*id).is_some_and(|it| it.group == group));
        members.map(Process::read).collect()
    }

    pub(super) fn has_executable_of(&self, other: u32) -> bool {
        has_same_executable(self.id, other)
    }
}

struct Lineage {
    parent: u32,
    group: u32,
}

impl Lineage {
    fn of(id: u32) -> Option<Lineage> {
        let line = fs::read(format!("/proc/{id}/stat")).ok()?;
        let line = String::from_utf8_lossy(&line);
        // They follow the process's name, which can hold any character, and its state.
        let mut fields = line.rsplit_once(')')?.1.split_whitespace().skip(1);
        Some(Lineage {
            parent: fields.next()?.parse().ok()?,
            group: fields.next()?.parse().ok()?,
        })
    }
}

fn ids() -> impl Iterator<Item = u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|it| it.file_name().to_str()?.parse().ok())
}

fn has_same_executable(first: u32, second: u32) -> bool {
    let [first, second] = [first, second].map(|id| fs::read_link(format!("/proc/{id}/exe")).ok());
    first.is_some() && first == second
}

/// Reads each process at most once, and only as many as its searches need.
pub(super) struct Processes {
    read: Vec<Process>,
    /// The next one is last: the recent one, and then the youngest, which is where `curl` is.
    unread: Vec<u32>,
}

impl Processes {
    pub(super) fn list() -> Processes {
        let mut unread: Vec<u32> = ids().collect();
        let (own, recent) = (std::process::id(), RECENT.load(Ordering::Relaxed));
        // The node has the most descriptors.
        unread.sort_unstable_by_key(|id| (*id == recent, *id != own, *id));
        Processes {
            read: Vec::new(),
            unread,
        }
    }

    pub(super) fn holder_of(&mut self, socket: Inode) -> Option<&Process> {
        let known = self.read.iter().position(|it| it.sockets.contains(&socket));
        if let Some(at) = known {
            return self.read.get(at);
        }
        let is_first_search = self.read.is_empty();
        while let Some(id) = self.unread.pop() {
            let process = self.read.push_mut(Process::read(id));
            if process.sockets.contains(&socket) {
                if is_first_search {
                    RECENT.store(id, Ordering::Relaxed);
                }
                return self.read.last();
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn only_a_process_that_reads_a_pipe_has_a_pipeline() {
        for (input, is_fed) in [(Stdio::piped(), true), (Stdio::null(), false)] {
            let mut child = Command::new("sleep")
                .arg("60")
                .stdin(input)
                .spawn()
                .unwrap();
            let pipeline = Process::read(child.id()).pipeline();
            child.kill().unwrap();
            child.wait().unwrap();
            let has_parent = pipeline.iter().any(|it| it.id == std::process::id());
            assert_eq!(has_parent, is_fed);
        }
    }
}
