//! Measures resource usage: CPU time and written bytes from `/proc`, and flushes from the nodes' metrics.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;

use super::report::OperationCosts;
use super::servers::Servers;

/// The unit of CPU times in `/proc` (`USER_HZ`), on all supported architectures.
const TICK: Duration = Duration::from_millis(10);

/// A snapshot of cumulative resource usage.
#[derive(Clone, Copy, Debug)]
pub(super) struct UsageSnapshot {
    at: Instant,
    node_cpu: Duration,
    load_cpu: Duration,
    machine_cpu: Duration,
    written_bytes: u64,
    flushes: u64,
}

/// The resource usage of a period.
#[derive(Clone, Copy, Debug)]
pub(super) struct Usage {
    /// The length of the period.
    pub took: Duration,
    /// CPU time of the nodes and of NATS.
    pub node_cpu: Duration,
    /// CPU time of this process.
    pub load_cpu: Duration,
    /// CPU time of all processes.
    pub machine_cpu: Duration,
    /// Bytes that the nodes wrote to disk.
    pub written_bytes: u64,
    /// The number of times that the nodes flushed their logs to disk.
    pub flushes: u64,
}

impl UsageSnapshot {
    /// Takes a snapshot. Fails if a node is unreachable.
    pub(super) async fn now(servers: &Servers) -> anyhow::Result<UsageSnapshot> {
        let flushes = servers.metric("troupe_log_flushes_total").await?;
        let (mut node_cpu, mut written_bytes) = (Duration::ZERO, 0);
        for process in servers.processes() {
            node_cpu += cpu(&process.to_string())?;
            written_bytes += written(process)?;
        }
        Ok(UsageSnapshot {
            at: Instant::now(),
            node_cpu,
            load_cpu: cpu("self")?,
            machine_cpu: machine_cpu()?,
            written_bytes,
            flushes: flushes.iter().sum(),
        })
    }

    /// Returns the usage since this snapshot.
    pub(super) async fn spent(self, servers: &Servers) -> anyhow::Result<Usage> {
        let now = UsageSnapshot::now(servers).await?;
        Ok(Usage {
            took: now.at - self.at,
            node_cpu: now.node_cpu.saturating_sub(self.node_cpu),
            load_cpu: now.load_cpu.saturating_sub(self.load_cpu),
            machine_cpu: now.machine_cpu.saturating_sub(self.machine_cpu),
            written_bytes: now.written_bytes.saturating_sub(self.written_bytes),
            flushes: now.flushes.saturating_sub(self.flushes),
        })
    }
}

impl Usage {
    /// Divides the usage by `count` operations.
    pub(super) fn per_operation(&self, count: f64) -> OperationCosts {
        OperationCosts {
            node_cpu_us: self.node_cpu.as_secs_f64() * 1e6 / count,
            load_cpu_us: self.load_cpu.as_secs_f64() * 1e6 / count,
            flushes: self.flushes as f64 / count,
            written_bytes: self.written_bytes as f64 / count,
        }
    }

    /// Returns the average number of cores used by processes other than the nodes and the load generator.
    pub(super) fn other_cores(&self) -> f64 {
        let other = self
            .machine_cpu
            .saturating_sub(self.node_cpu)
            .saturating_sub(self.load_cpu);
        other.as_secs_f64() / self.took.as_secs_f64()
    }
}

/// Returns the user and system time of a process.
pub(super) fn cpu(process: &str) -> anyhow::Result<Duration> {
    let path = format!("/proc/{process}/stat");
    let text = std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    // The second field is the program name in parentheses, which may contain spaces.
    let (_, fields) = text
        .rsplit_once(')')
        .context("a stat line has a name in brackets")?;
    let fields: Vec<&str> = fields.split_whitespace().collect();
    let ticks = |index: usize| {
        fields
            .get(index)
            .and_then(|field| field.parse::<u32>().ok())
    };
    let (user, system) = ticks(11)
        .zip(ticks(12))
        .context("a stat line has two CPU times")?;
    Ok(TICK * (user + system))
}

/// Returns the busy time of all cores.
fn machine_cpu() -> anyhow::Result<Duration> {
    let text = std::fs::read_to_string("/proc/stat").context("cannot read /proc/stat")?;
    let line = text.lines().next().unwrap_or("");
    Ok(TICK * busy_ticks(line).context("/proc/stat begins with CPU times")?)
}

/// Sums the ticks of a line `cpu user nice system idle iowait irq softirq steal …`, except idle and iowait.
fn busy_ticks(line: &str) -> Option<u32> {
    let ticks: Vec<u64> = line
        .split_whitespace()
        .skip(1)
        .map(str::parse)
        .collect::<Result<_, _>>()
        .ok()?;
    let busy = ticks.get(..8)?.iter().sum::<u64>() - ticks[3] - ticks[4];
    u32::try_from(busy).ok()
}

/// Returns the bytes that a process has written to disk.
fn written(process: u32) -> anyhow::Result<u64> {
    let path = format!("/proc/{process}/io");
    let text = std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix("write_bytes: "));
    Ok(line.context("write_bytes is there")?.trim().parse()?)
}

pub(super) fn resident_bytes(process: u32) -> anyhow::Result<u64> {
    let path = format!("/proc/{process}/status");
    let text = std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))
        .context("VmRSS is there")?;
    let kib: u64 = line.trim().trim_end_matches(" kB").trim().parse()?;
    Ok(kib * 1024)
}

/// Returns the disk space that a directory's files occupy.
pub(super) fn stored_bytes(directory: &Path) -> anyhow::Result<u64> {
    let mut sum = 0;
    for entry in std::fs::read_dir(directory)
        .with_context(|| format!("cannot read `{}`", directory.display()))?
    {
        let Ok(entry) = entry.and_then(|entry| Ok((entry.path(), entry.metadata()?))) else {
            // Nodes delete files concurrently.
            continue;
        };
        sum += if entry.1.is_dir() {
            stored_bytes(&entry.0).unwrap_or(0)
        } else {
            entry.1.blocks() * 512
        };
    }
    Ok(sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_is_busy_when_it_is_neither_idle_nor_waiting() {
        let line = "cpu  100 20 30 5000 700 1 2 3 0 0";
        assert_eq!(busy_ticks(line), Some(100 + 20 + 30 + 1 + 2 + 3));
        assert_eq!(busy_ticks("cpu 1 2"), None);
    }

    #[test]
    fn this_process_has_costs() {
        assert!(resident_bytes(std::process::id()).unwrap() > 100_000);
        written(std::process::id()).unwrap();
        assert!(machine_cpu().unwrap() >= cpu("self").unwrap());
    }

    #[test]
    fn directory_size_is_the_sum_of_its_files() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("inner")).unwrap();
        std::fs::write(directory.path().join("inner/file"), vec![1; 100_000]).unwrap();
        let file = std::fs::File::open(directory.path().join("inner/file")).unwrap();
        file.sync_all().unwrap();
        let bytes = stored_bytes(directory.path()).unwrap();
        assert!((100_000..200_000).contains(&bytes), "{bytes}");
        assert!(stored_bytes(&directory.path().join("missing")).is_err());
    }

    #[test]
    fn costs_are_divided_by_operations() {
        let spent = Usage {
            took: Duration::from_secs(2),
            node_cpu: Duration::from_secs(1),
            load_cpu: Duration::from_millis(500),
            machine_cpu: Duration::from_millis(2500),
            written_bytes: 8_000,
            flushes: 250,
        };
        let each = spent.per_operation(1_000.0);
        assert_eq!(each.node_cpu_us, 1_000.0);
        assert_eq!(each.load_cpu_us, 500.0);
        assert_eq!((each.flushes, each.written_bytes), (0.25, 8.0));
        assert_eq!(spent.other_cores(), 0.5);
    }
}
