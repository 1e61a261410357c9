//! Describes the benchmark machine: its cores, its kernel, and its disk flush time, which limits commit latency.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::Context;
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

/// The number of disk flushes to time.
const FLUSHES: u64 = 200;
/// The number of bytes written before each flush.
const BLOCK: usize = 4096;

/// The machine and build on which results were measured.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Machine {
    /// The version of `troupe`.
    pub version: String,
    /// Whether the binary was built with optimisations.
    pub optimised: bool,
    /// The binary that the nodes ran, if it was not the one that `version` and `optimised` describe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_binary: Option<PathBuf>,
    /// The number of cores.
    pub cores: usize,
    /// The kernel version.
    pub kernel: String,
    /// The median flush time (4 KiB overwrite, `fdatasync`).
    pub flush_ms: f64,
    /// The 99th percentile of the flush time.
    pub flush_p99_ms: f64,
}

impl Machine {
    /// Inspects this machine and times flushes in `data`, or in the temporary directory.
    pub(super) fn inspect(data: Option<&Path>) -> anyhow::Result<Machine> {
        let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        let flushes_us = flushes_us(data.unwrap_or(&std::env::temp_dir()))?;
        let ms = |quantile| flushes_us.value_at_quantile(quantile) as f64 / 1000.0;
        Ok(Machine {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            optimised: !cfg!(debug_assertions),
            node_binary: None,
            cores: std::thread::available_parallelism().map_or(1, Into::into),
            kernel: format!("Linux {}", kernel.trim()),
            flush_ms: ms(0.5),
            flush_p99_ms: ms(0.99),
        })
    }

    pub(super) fn line(&self) -> String {
        let build = if self.optimised {
            ""
        } else {
            " built without optimisations"
        };
        let nodes = self.node_binary.as_ref();
        let nodes = nodes.map_or_else(String::new, |path| {
            format!(", nodes from {}", path.display())
        });
        format!(
            "troupe {}{build}{nodes}; {} cores, {}; flush p50 {:.2} ms, p99 {:.2} ms",
            self.version, self.cores, self.kernel, self.flush_ms, self.flush_p99_ms
        )
    }
}

/// Times flushes of single blocks in a preallocated file.
fn flushes_us(directory: &Path) -> anyhow::Result<Histogram<u64>> {
    let directory = tempfile::tempdir_in(directory)
        .with_context(|| format!("cannot write to `{}`", directory.display()))?;
    let file = OpenOptions::new()
        .create_new(true)
        .write(true)
        .open(directory.path().join("flushes"))?;
    let block = vec![1; BLOCK];
    for number in 0..FLUSHES {
        file.write_all_at(&block, number * BLOCK as u64)?;
    }
    file.sync_all()?;
    let mut took_us = Histogram::new(3)?;
    for number in 0..FLUSHES {
        let start = Instant::now();
        file.write_all_at(&block, number * BLOCK as u64)?;
        file.sync_data()?;
        took_us.record(u64::try_from(start.elapsed().as_micros())?)?;
    }
    Ok(took_us)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inspects_this_machine() {
        let machine = Machine::inspect(None).unwrap();
        assert!(machine.cores > 0 && machine.flush_p99_ms >= machine.flush_ms);
        assert!(machine.line().contains(&format!("{} cores", machine.cores)));
    }
}
