//! The local checks of `troupe doctor`: data directory, disk, clock, file limit, HTTP address and bus.

use std::fs::{File, TryLockError};
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream, ToSocketAddrs};
use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use cluster_raft::ports::disk::{Disk, FileDisk};
use rustix::process::{Resource, getrlimit};
use server::composition::BUS_BYTES_MIN;
use server::config::{Config, EMBEDDED};
use transport_nats::NatsBus;

use super::Check;

/// The number of disk flushes to time; the median is reported.
const FLUSHES: usize = 15;
/// The disk flush time above which the check warns, because every commit waits for a flush.
const FLUSH_SLOW: Duration = Duration::from_millis(10);
/// The number of open files that a node may need for connections, log segments and tables.
const OPEN_FILES: u64 = 4_096;
const BUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The start of 2024. An earlier time means that the clock was never set.
const CLOCK_LEAST_S: u64 = 1_704_067_200;

pub(super) fn all(config: &Config) -> Vec<Check> {
    let mut checks = vec![
        Check::good("version", concat!("troupe ", env!("CARGO_PKG_VERSION"))),
        directory(&config.data),
    ];
    if let Some(there) = existing(&config.data) {
        checks.push(free_space(there, config.disk_reserve_mib));
        checks.push(flush(there));
    }
    checks.extend([clock(), open_files(), address(&config.http), bus(config)]);
    checks
}

/// Returns the data directory or its nearest existing ancestor, which is on the same disk.
fn existing(data: &Path) -> Option<&Path> {
    let mut above = data.ancestors().map(|path| {
        if path.as_os_str().is_empty() {
            Path::new(".")
        } else {
            path
        }
    });
    above.find(|path| path.is_dir())
}

fn directory(data: &Path) -> Check {
    const CHECK: &str = "data folder";
    let shown = data.display();
    if !data.exists() {
        return Check::good(
            CHECK,
            format!("{shown} does not exist yet; the node will create it"),
        );
    }
    let lock = match File::open(data.join("lock")) {
        Ok(lock) => lock,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Check::good(CHECK, format!("{shown} contains no node data yet"));
        }
        Err(error) => {
            let hint = "run this command as the node's user";
            return Check::bad(CHECK, format!("{shown}: {error}"), hint);
        }
    };
    match lock.try_lock() {
        Ok(()) => Check::good(CHECK, format!("{shown} belongs to a stopped node")),
        Err(TryLockError::WouldBlock) => {
            Check::good(CHECK, format!("{shown} is in use by a running node"))
        }
        Err(TryLockError::Error(error)) => Check::bad(
            CHECK,
            format!("{shown} cannot be locked: {error}"),
            "use a local file system; the lock prevents two nodes from sharing a directory",
        ),
    }
}

fn free_space(directory: &Path, reserve_mib: u64) -> Check {
    const CHECK: &str = "free disk";
    let free = FileDisk::open(directory).and_then(|disk| disk.free_bytes());
    let free_mib = match free {
        Ok(bytes) => bytes >> 20,
        Err(error) => {
            return Check::bad(CHECK, error.to_string(), "check that the disk is mounted");
        }
    };
    let found = format!("{free_mib} MiB free, {reserve_mib} MiB reserved");
    let hint = "free up space or move `data` to a larger disk; the node rejects new work below the reserve";
    match free_mib {
        free if free < reserve_mib => Check::bad(CHECK, found, hint),
        free if free < 4 * reserve_mib => Check::doubtful(CHECK, found, hint),
        _ => Check::good(CHECK, found),
    }
}

/// Times commit-sized writes to a temporary file.
fn flush(directory: &Path) -> Check {
    const CHECK: &str = "disk flush";
    let hint = "every commit waits for a flush; use a local disk with a power-safe write cache, not a network \
                file system";
    match median_flush(directory) {
        Ok(median) => {
            let found = format!("{:.2} ms (median of {FLUSHES})", median.as_secs_f64() * 1e3);
            if median > FLUSH_SLOW {
                Check::doubtful(CHECK, found, hint)
            } else {
                Check::good(CHECK, found)
            }
        }
        Err(error) => Check::bad(
            CHECK,
            format!("{} cannot be written: {error}", directory.display()),
            "run this command as the node's user, or choose another directory",
        ),
    }
}

fn median_flush(directory: &Path) -> io::Result<Duration> {
    let path = directory.join(format!(".doctor-{}", std::process::id()));
    let timed = time_flushes(&path);
    let removed = std::fs::remove_file(&path);
    let mut times = timed?;
    removed?;
    times.sort_unstable();
    Ok(times[FLUSHES / 2])
}

fn time_flushes(path: &Path) -> io::Result<Vec<Duration>> {
    let mut file = File::create(path)?;
    file.write_all(&vec![0; FLUSHES << 12])?;
    file.sync_all()?;
    io::Seek::rewind(&mut file)?;
    let mut times = Vec::with_capacity(FLUSHES);
    for number in 0..FLUSHES {
        let started = Instant::now();
        file.write_all(&[number as u8 + 1; 4_096])?;
        file.sync_data()?;
        times.push(started.elapsed());
    }
    Ok(times)
}

fn clock() -> Check {
    const CHECK: &str = "clock";
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let seconds = now.map_or(0, |now| now.as_secs());
    if seconds < CLOCK_LEAST_S {
        Check::bad(
            CHECK,
            format!("{seconds} seconds since 1970"),
            "set the clock and synchronize it with NTP; a node that is off by half a second cannot lead shards",
        )
    } else {
        Check::good(
            CHECK,
            "set; the `clocks` check compares it with other nodes",
        )
    }
}

fn open_files() -> Check {
    const CHECK: &str = "open files";
    // A node raises its soft limit itself.
    match getrlimit(Resource::Nofile).maximum {
        Some(limit) if limit < OPEN_FILES => Check::doubtful(
            CHECK,
            format!("at most {limit}"),
            format!(
                "raise the hard limit with `ulimit -n {OPEN_FILES}`; connections and data files both count towards it"
            ),
        ),
        Some(limit) => Check::good(CHECK, format!("at most {limit}")),
        None => Check::good(CHECK, "unlimited"),
    }
}

fn address(http: &str) -> Check {
    const CHECK: &str = "HTTP address";
    match TcpListener::bind(http) {
        Ok(_) => Check::good(CHECK, format!("{http} is free")),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Check::good(
            CHECK,
            format!("{http} is in use, which is expected if the node is running"),
        ),
        Err(error) => Check::bad(
            CHECK,
            format!("{http}: {error}"),
            "expected a local HOST:PORT, such as 127.0.0.1:7070",
        ),
    }
}

fn bus(config: &Config) -> Check {
    const CHECK: &str = "bus";
    let bus = config.bus.as_str();
    if bus == EMBEDDED {
        return Check::good(CHECK, "embedded (single node)");
    }
    let endpoint = bus.split_once("://").map_or(bus, |(_, endpoint)| endpoint);
    let endpoint = endpoint
        .rsplit_once('@')
        .map_or(endpoint, |(_, endpoint)| endpoint);
    match greeting(endpoint) {
        Ok(info) => match authenticate(config) {
            Ok(()) => check_max_payload(endpoint, &info),
            Err(error) => Check::bad(
                CHECK,
                format!("{endpoint}: {error:#}"),
                "put a key that the server accepts in `bus.key` in the secrets directory; `troupe secrets nats` \
                 prints the server's configuration",
            ),
        },
        Err(error) => Check::bad(
            CHECK,
            format!("{endpoint}: {error}"),
            "start `nats-server` at that address, or pass another with --bus nats://HOST:PORT",
        ),
    }
}

/// Connects to the bus with the node's credentials.
fn authenticate(config: &Config) -> anyhow::Result<()> {
    let options = crate::commands::cluster::node::buses::options(config)?;
    crate::commands::runtime()?.block_on(async {
        let bus = NatsBus::connect(&options).await?;
        Ok(bus.wait_connected(BUS_TIMEOUT).await?)
    })
}

/// Reads the `INFO` line that a NATS server sends first.
fn greeting(endpoint: &str) -> io::Result<serde_json::Value> {
    let mut endpoints = endpoint.to_socket_addrs()?;
    let endpoint = endpoints
        .next()
        .ok_or_else(|| io::Error::other("the host name does not resolve"))?;
    let mut stream = TcpStream::connect_timeout(&endpoint, BUS_TIMEOUT)?;
    stream.set_read_timeout(Some(BUS_TIMEOUT))?;
    let mut bytes = Vec::new();
    let mut buffer = [0; 4_096];
    while !bytes.contains(&b'\n') && bytes.len() < 1 << 16 {
        match stream.read(&mut buffer)? {
            0 => break,
            count => bytes.extend_from_slice(&buffer[..count]),
        }
    }
    let text = String::from_utf8_lossy(&bytes);
    let info = text
        .strip_prefix("INFO ")
        .and_then(|rest| rest.lines().next());
    let info =
        info.ok_or_else(|| io::Error::other("the server at this address is not a NATS server"))?;
    Ok(serde_json::from_str(info)?)
}

fn check_max_payload(endpoint: &str, info: &serde_json::Value) -> Check {
    const CHECK: &str = "bus";
    let version = info["version"].as_str().unwrap_or("of unknown version");
    let limit = info["max_payload"].as_u64().unwrap_or(0);
    let found = format!(
        "NATS {version} at {endpoint}, maximum payload {} KiB",
        limit >> 10
    );
    if limit < BUS_BYTES_MIN as u64 {
        Check::bad(
            CHECK,
            found,
            "set `max_payload: 1MB` in the server's configuration; log entries are not split across messages",
        )
    } else {
        Check::good(CHECK, found)
    }
}

#[cfg(test)]
mod tests {
    use super::super::Verdict;
    use super::*;

    #[test]
    fn a_server_that_takes_small_messages_only_is_bad() {
        let info = |limit: u64| serde_json::json!({ "version": "2.15.1", "max_payload": limit });
        assert_eq!(
            check_max_payload("a:1", &info(1 << 20)).verdict,
            Verdict::Good
        );
        assert_eq!(
            check_max_payload("a:1", &info(65_536)).verdict,
            Verdict::Bad
        );
    }

    #[test]
    fn distinguishes_a_non_nats_server_from_a_closed_port() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = listener.local_addr().unwrap().to_string();
        let answers = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            stream
                .write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n")
                .unwrap();
        });
        let config = Config {
            bus: format!("nats://{endpoint}"),
            ..Config::default()
        };
        let found = bus(&config);
        answers.join().unwrap();
        assert_eq!(found.verdict, Verdict::Bad);
        assert!(found.found.contains("not a NATS server"), "{found:?}");
        let gone = bus(&config);
        assert!(gone.found.contains("refused"), "{gone:?}");
    }

    #[test]
    fn missing_directory_is_measured_at_its_ancestor() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("a/b");
        assert_eq!(existing(&data), Some(directory.path()));
        assert_eq!(flush(directory.path()).what, "disk flush");
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
        let space = free_space(directory.path(), 1 << 40);
        assert_eq!(space.verdict, Verdict::Bad, "{space:?}");
    }
}
