//! Limits the CPU time of a process with a cgroup, of version 1 or 2.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;

/// The period in which the kernel enforces a quota. A process that has spent its quota stalls for the rest of the
/// period, and the kernel's default of 100 ms would come close to the nodes' election timeouts.
const PERIOD_US: u32 = 20_000;
/// The smallest quota, in cores. The kernel accepts no less than 1 ms per period.
pub(super) const CORES_MIN: f64 = 0.05;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Version {
    V1,
    V2,
}

/// A cgroup for one process. It is removed on drop, which succeeds only once that process has exited.
pub(super) struct Cgroup {
    path: PathBuf,
    version: Version,
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir(&self.path) {
            crate::progress::note(&format!("cannot remove {}: {error}", self.path.display()));
        }
    }
}

impl Cgroup {
    /// Creates an empty cgroup without a limit. `number` distinguishes the cgroups of this process.
    pub(super) fn create(number: u32) -> anyhow::Result<Cgroup> {
        let (mounts, own) = (read("/proc/self/mounts")?, read("/proc/self/cgroup")?);
        let (parent, version) = candidates(&mounts, &own)
            .find(|(path, version)| can_limit_children(path, *version))
            .context(
                "CPU quotas require a cgroup with the `cpu` controller, and none was found; with cgroup v2, add \
                 `+cpu` to /sys/fs/cgroup/cgroup.subtree_control",
            )?;
        let path = parent.join(format!("troupe-bench-{}-{number}", std::process::id()));
        std::fs::create_dir(&path).with_context(|| {
            format!(
                "CPU quotas require permission to create cgroups in {}; run as root, and not in a container with \
                 read-only cgroups",
                parent.display()
            )
        })?;
        Ok(Cgroup { path, version })
    }

    /// Moves a process with all its threads into the cgroup, and limits it to `cores`.
    pub(super) fn limit(&self, process: u32, cores: f64) -> anyhow::Result<()> {
        self.write("cgroup.procs", &process.to_string())?;
        self.set_quota(Some((cores * f64::from(PERIOD_US)).round() as u64))
    }

    /// Removes the limit.
    pub(super) fn lift(&self) -> anyhow::Result<()> {
        self.set_quota(None)
    }

    fn set_quota(&self, quota_us: Option<u64>) -> anyhow::Result<()> {
        let or = |unlimited: &str| quota_us.map_or(unlimited.to_owned(), |us| us.to_string());
        match self.version {
            Version::V1 => {
                self.write("cpu.cfs_period_us", &PERIOD_US.to_string())?;
                self.write("cpu.cfs_quota_us", &or("-1"))
            }
            Version::V2 => self.write("cpu.max", &format!("{} {PERIOD_US}", or("max"))),
        }
    }

    /// Returns the total time for which the limit has stalled the cgroup, summed over the cores.
    pub(super) fn throttled(&self) -> anyhow::Result<Duration> {
        let statistics = read(self.path.join("cpu.stat"))?;
        throttled(&statistics).context("cpu.stat has no throttled time")
    }

    fn write(&self, file: &str, value: &str) -> anyhow::Result<()> {
        let path = self.path.join(file);
        std::fs::write(&path, value)
            .with_context(|| format!("cannot write `{value}` to {}", path.display()))
    }
}

fn read(path: impl AsRef<Path>) -> anyhow::Result<String> {
    let path = path.as_ref();
    std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Returns the cgroups of this process and their ancestors, nearest first, so that outer limits continue to apply.
/// `mounts` and `own` are the contents of `/proc/self/mounts` and `/proc/self/cgroup`.
fn candidates<'a>(mounts: &'a str, own: &'a str) -> impl Iterator<Item = (PathBuf, Version)> + 'a {
    let has_cpu = |list: &str| list.split(',').any(|name| name == "cpu");
    let hierarchy = move |line: &'a str| {
        let (root, version) = match line.split(' ').collect::<Vec<_>>()[..] {
            [_, root, "cgroup", options, ..] if has_cpu(options) => (root, Version::V1),
            [_, root, "cgroup2", ..] => (root, Version::V2),
            _ => return None,
        };
        let path = own.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
            let matches = match version {
                Version::V1 => has_cpu(controllers),
                Version::V2 => controllers.is_empty(),
            };
            matches.then_some(path)
        })?;
        let ancestors = Path::new(path.trim_start_matches('/')).ancestors();
        Some(ancestors.map(move |path| (Path::new(root).join(path), version)))
    };
    mounts.lines().filter_map(hierarchy).flatten()
}

fn can_limit_children(cgroup: &Path, version: Version) -> bool {
    match version {
        Version::V1 => cgroup.join("cpu.cfs_quota_us").exists(),
        Version::V2 => read(cgroup.join("cgroup.subtree_control"))
            .is_ok_and(|controllers| controllers.split_whitespace().any(|name| name == "cpu")),
    }
}

fn throttled(statistics: &str) -> Option<Duration> {
    statistics
        .lines()
        .find_map(|line| match line.split_once(' ')? {
            ("throttled_time", ns) => Some(Duration::from_nanos(ns.parse().ok()?)),
            ("throttled_usec", us) => Some(Duration::from_micros(us.parse().ok()?)),
            _ => None,
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_uses_the_hierarchy_of_the_cpu_controller() {
        let mounts =
            "cgroup /c/cpuset cgroup rw,cpuset 0 0\ncgroup /c/cpu cgroup rw,cpu,cpuacct 0 0\n";
        let found: Vec<_> = candidates(mounts, "3:cpuset:/other\n1:cpu,cpuacct:/a\n").collect();
        let expected = ["/c/cpu/a", "/c/cpu"].map(|path| (PathBuf::from(path), Version::V1));
        assert_eq!(found, expected);
    }

    #[test]
    fn version_2_uses_the_nearest_cgroup_that_delegates_the_controller() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        for (path, controllers) in [
            ("", "cpu"),
            ("a", "cpu io"),
            ("a/b", "cpuset"),
            ("a/b/c", ""),
        ] {
            std::fs::create_dir_all(root.join(path)).unwrap();
            std::fs::write(root.join(path).join("cgroup.subtree_control"), controllers).unwrap();
        }
        let mounts = format!("cgroup2 {} cgroup2 rw 0 0\n", root.display());
        let found = candidates(&mounts, "0::/a/b/c\n")
            .find(|(path, version)| can_limit_children(path, *version));
        assert_eq!(found, Some((root.join("a"), Version::V2)));
    }

    #[test]
    fn each_version_has_its_own_files() {
        let directory = tempfile::tempdir().unwrap();
        let file = |name: &str| read(directory.path().join(name)).unwrap();
        let [first, second] = [Version::V1, Version::V2].map(|version| Cgroup {
            path: directory.path().to_owned(),
            version,
        });
        first.limit(7, 0.12).unwrap();
        assert_eq!(
            [file("cgroup.procs"), file("cpu.cfs_quota_us")],
            ["7", "2400"]
        );
        second.limit(7, 0.12).unwrap();
        assert_eq!(file("cpu.max"), "2400 20000");
        second.lift().unwrap();
        assert_eq!(file("cpu.max"), "max 20000");
    }

    #[test]
    fn throttled_time_has_a_unit_for_each_version() {
        let millisecond = Some(Duration::from_millis(1));
        assert_eq!(
            throttled("nr_throttled 5\nthrottled_time 1000000\n"),
            millisecond
        );
        assert_eq!(
            throttled("nr_throttled 5\nthrottled_usec 1000\n"),
            millisecond
        );
        assert_eq!(throttled("usage_usec 5\n"), None);
    }
}
