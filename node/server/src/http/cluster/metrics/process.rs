//! The size of the data directory's file system, and the standard process metrics, which need Linux's `/proc`.

use std::fmt;
use std::path::Path;

use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use rustix::process::{Resource, getrlimit};

use super::gauge;

/// The unit of CPU times in `/proc`, which is fixed by the kernel's ABI.
const TICKS_PER_SECOND: f64 = 100.0;

pub(super) fn encode(out: &mut DescriptorEncoder<'_>, data: &Path) -> fmt::Result {
    let disk = rustix::fs::statvfs(data).ok();
    let gauges = [
        (
            "troupe_disk_bytes",
            "Size of the data directory's file system",
            disk.as_ref().map(|disk| disk.f_blocks * disk.f_frsize),
        ),
        (
            "troupe_disk_free_bytes",
            "Available space on the data directory's file system",
            disk.as_ref().map(|disk| disk.f_bavail * disk.f_frsize),
        ),
        (
            "process_resident_memory_bytes",
            "Resident memory",
            resident_bytes(),
        ),
        (
            "process_open_fds",
            "Open file descriptors",
            std::fs::read_dir("/proc/self/fd")
                .ok()
                .map(|open| open.count() as u64),
        ),
        (
            "process_max_fds",
            "Limit on open file descriptors",
            getrlimit(Resource::Nofile).current,
        ),
    ];
    for (name, help, value) in gauges {
        value.map_or(Ok(()), |value| gauge(out, name, help, value))?;
    }
    let Some(seconds) = cpu_seconds() else {
        return Ok(());
    };
    let (counter, help) = (ConstCounter::new(seconds), "User and system CPU time");
    counter.encode(out.encode_descriptor(
        "process_cpu_seconds",
        help,
        None,
        counter.metric_type(),
    )?)
}

fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}

fn cpu_seconds() -> Option<f64> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The user and system times are the 12th and 13th fields after the program's name, which may contain spaces.
    let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    let ticks: Option<f64> = times.map(|ticks| ticks.parse::<f64>().ok()).sum();
    Some(ticks? / TICKS_PER_SECOND)
}
