//! Node settings. Flags override `TROUPE_…` variables, which override the TOML file.
//!
//! Turn limits (such as sends per turn) affect script results, so each shard commits them to its log before use.

mod normalize;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use cluster_raft::group::timing::{ROUND_TRIP_MS, ROUND_TRIP_MS_MAX};
use serde::{Deserialize, Serialize};
use transport_direct::{DirectOptions, TlsFiles};

use crate::access::AllowList;
use crate::object_storage::{Policy, Recipients};
use crate::secrets;
use crate::telemetry::{ConsoleLogs, LogFormat, SpanSelection};
pub use cluster_raft::types::TurnQuarantine;
pub use normalize::expand_home;

/// The highest allowed value of `message_kib_max`. Shards reject larger messages.
pub const MESSAGE_KIB_MAX: u64 = 8 << 10;

/// The value of `bus` for a single node without NATS.
pub const EMBEDDED: &str = "embedded";

/// The settings of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// The cluster's name: 1 to 64 letters, digits, `-` and `_`. Nodes with the same name on the same bus form a cluster.
    pub cluster: String,
    /// The node's display name. Default: the host name.
    pub name: String,
    /// The node's failure domain, such as an availability zone: up to 64 letters, digits, `-`, `_` and `.`. The
    /// replicas of each shard are spread over zones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Whether the node takes the place of a silent member with the same name, which is then removed.
    pub replace_member: bool,
    /// Whether a new semantics version stays inactive until `troupe cluster finalize`, so that the cluster can return
    /// to the previous release.
    // It is printed only if it is set, because the previous release rejects a file that has it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub hold_upgrade: bool,
    /// `nats://HOST:PORT` or `tls://HOST:PORT`, optionally with credentials; separate several servers with commas.
    /// `embedded` runs a single node without NATS.
    pub bus: String,
    /// The listen address for direct connections between nodes. If unset, all traffic uses the bus.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direct: Option<String>,
    /// The address that other nodes connect to. Default: `direct`, or `name` if `direct` is a wildcard address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direct_advertise: Option<String>,
    /// This node's certificate for direct connections, in PEM. It requires `direct_key` and `direct_authority`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direct_certificate: Option<PathBuf>,
    /// The private key of `direct_certificate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direct_key: Option<PathBuf>,
    /// The CA that signed the certificates of all nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub direct_authority: Option<PathBuf>,
    /// The data directory.
    pub data: PathBuf,
    /// The listen address of the HTTP API.
    pub http: String,
    /// The allowed `Host` names, in addition to IP addresses and private names. If empty, a node on a non-loopback
    /// address accepts any.
    pub http_hosts: Vec<String>,
    /// The URL at which external servers reach the cluster, such as `https://troupe.example.com`. Default: derived from
    /// `http`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub public_url: Option<String>,
    /// The secrets directory, which contains `access.toml`. If unset, the node is unsecured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secrets: Option<PathBuf>,
    /// Whether an unsecured node may listen on a non-loopback address, and gives full access to the clients of a proxy.
    pub open: bool,
    /// Whether a node without a certificate may accept tokens from other machines, because the network or a proxy encrypts.
    pub plain_http: bool,
    /// The number of nodes that a new cluster waits for before it forms: 1, 3 or 5. More can join later.
    pub expect: u32,
    /// The number of shards in a new cluster, from 1 to 4,096. It cannot be changed later.
    pub shards: u32,
    /// The number of raft groups that a new cluster divides its shards into. Groups can split later, but not merge.
    /// Default: 1, or 4 if `expect` is 5.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<u32>,
    /// How long the cluster must have had more nodes before its groups split, such as `10m`. `never` turns off all
    /// automatic splits.
    pub split_after: String,
    /// The maximum round-trip time between two nodes, from 40 to 300 ms. It determines the election timeouts. Nodes
    /// may use different values.
    pub round_trip_ms: u64,
    /// The OTLP endpoint for traces, such as `http://HOST:4317`, `https://HOST:4318` or `HOST`, which uses TLS. If unset,
    /// traces are not exported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub otlp: Option<String>,
    /// Which spans are exported: `program`, `runtime` or `both`. Default: `program`, or `runtime` in a cluster that was
    /// created before semantics version 6.
    pub spans: Option<SpanSelection>,
    /// The URL of a trace in the trace viewer, with `{trace}` in place of the trace id. The console links to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trace_url: Option<String>,
    /// The mode of the test clock, which only `troupe dev` can have. It is not a setting.
    #[serde(skip)]
    pub test_clock: Option<cluster_raft::clock::test_clock::TestClockMode>,
    /// Whether requests wait until they are released, which `troupe dev` does after its first deploy. It is not a setting.
    #[serde(skip)]
    pub holds_requests: bool,
    /// Whether the node serves the web console at `/console`.
    pub console: bool,
    /// The destination of scheduled backups, as `s3://BUCKET/PREFIX`. If unset, none are taken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_to: Option<String>,
    /// When to take backups: an interval such as `1h`, or a cron expression.
    pub backup_schedule: String,
    /// The number of scheduled backups to retain.
    pub backup_keep: u32,
    /// One in this many scheduled backups is a full one, and the others are incremental.
    pub backup_full_every: u32,
    /// The age public keys for which backups are encrypted, or `none`. A bucket needs one of the two for its first backup.
    pub backup_recipients: Vec<String>,
    /// The format of the node's log: `text` or `json`.
    pub log_format: LogFormat,
    /// Where the console output of workers is sent besides their history: `none`, `log`, `otlp` or `both`.
    pub console_logs: ConsoleLogs,
    /// The size of the state store's block cache, in MiB.
    pub store_cache_mib: u64,
    /// The memory for large bodies and decoded instances, in MiB. Other instances are loaded from disk on demand.
    pub worker_memory_mib: u64,
    /// The limit on history stored on the node, in MiB. Above it, the oldest steps are pruned before their `retention`
    /// period ends. 0 disables the limit.
    pub history_mib: u64,
    /// The hosts that workers may send HTTP requests to: `api.example.com`, `api.example.com:8443`, `*.example.com`, or
    /// `*` for all. Default: none.
    pub http_allow: Vec<String>,
    /// The number of a shard's long `fetch` requests, such as calls to a model, that may be open to one host; at
    /// most 4,096. Each needs a file descriptor.
    pub http_requests_per_host: u32,
    /// The largest `budget` that a deployed worker may have.
    pub budget_max: u32,
    /// The free disk space below which new work is rejected, in MiB.
    pub disk_reserve_mib: u64,
    /// The size of unflushed state changes above which clients get status 429, in MiB.
    pub unflushed_mib: u64,
    /// The maximum size of a client message, in KiB; at most 8 MiB.
    pub message_kib_max: u64,
    /// The maximum number of in-flight client requests.
    pub requests_max: u32,
    /// The maximum number of queued client requests. Further ones get status 429.
    pub requests_waiting_max: u32,
    /// The total bandwidth for sending snapshots, in MiB per second.
    pub snapshot_mib_per_second: u64,
    /// How long a stopping node waits for the HTTP requests and service calls of workers, in seconds.
    pub shutdown_grace_seconds: u32,
    /// After a longer downtime, a node takes its clock for wrong, and starts only if another node is running. In days.
    pub downtime_max_days: u32,
    /// Overrides of the limits on one turn (the processing of one input), such as `turn_sends = 20000`. Each shard
    /// adopts the limits of its leader, so use the same values on all nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limits: Option<BTreeMap<String, u64>>,
    /// Whether to recover the system group from this node at startup. Cannot be set in a file.
    #[serde(skip)]
    pub recover_system: bool,
    /// The turns to omit, because they stall their groups. Cannot be set in a file.
    #[serde(skip)]
    pub quarantine: Vec<TurnQuarantine>,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            cluster: "troupe".to_owned(),
            name: host_name(),
            zone: None,
            replace_member: false,
            hold_upgrade: false,
            bus: EMBEDDED.to_owned(),
            direct: None,
            direct_advertise: None,
            direct_certificate: None,
            direct_key: None,
            direct_authority: None,
            data: PathBuf::from("troupe-data"),
            http: "127.0.0.1:7070".to_owned(),
            http_hosts: Vec::new(),
            public_url: None,
            secrets: None,
            open: false,
            plain_http: false,
            expect: 1,
            shards: 16,
            groups: None,
            split_after: "10m".to_owned(),
            round_trip_ms: ROUND_TRIP_MS,
            otlp: None,
            spans: None,
            trace_url: None,
            test_clock: None,
            holds_requests: false,
            console: true,
            backup_to: None,
            backup_schedule: "1h".to_owned(),
            backup_keep: 24,
            backup_full_every: 1,
            backup_recipients: Vec::new(),
            log_format: LogFormat::Text,
            console_logs: ConsoleLogs::None,
            store_cache_mib: 8,
            worker_memory_mib: 256,
            history_mib: 8192,
            http_allow: Vec::new(),
            http_requests_per_host: 512,
            budget_max: 100,
            disk_reserve_mib: 256,
            unflushed_mib: 64,
            message_kib_max: MESSAGE_KIB_MAX,
            requests_max: 4_096,
            requests_waiting_max: 16_384,
            snapshot_mib_per_second: 64,
            shutdown_grace_seconds: 30,
            downtime_max_days: cluster_raft::limits::DOWNTIME_MAX_DAYS,
            limits: None,
            recover_system: false,
            quarantine: Vec::new(),
        }
    }
}

impl Config {
    /// Reads settings from a TOML file without validating their values.
    ///
    /// # Errors
    /// If the file cannot be read or contains an unknown setting.
    pub fn read(path: &Path) -> anyhow::Result<Config> {
        let cannot = || format!("cannot read settings from `{}`", path.display());
        let bytes = std::fs::read(expand_home(path)?).with_context(cannot)?;
        let text = vm::data::decode_text(&bytes).with_context(cannot)?;
        toml::from_str(&text).with_context(|| format!("in `{}`", path.display()))
    }

    /// Validates the settings.
    ///
    /// # Errors
    /// If a value is invalid. The error names the setting and the allowed values.
    pub fn check(&self) -> anyhow::Result<()> {
        let (name, bus, expect, shards) = (&self.cluster, &self.bus, self.expect, self.shards);
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
        if name.is_empty() || name.len() > 64 || !name.bytes().all(plain) {
            bail!("cluster = `{name}`: expected 1 to 64 characters from A-Z a-z 0-9 - _");
        }
        if bus != EMBEDDED && !bus.starts_with("nats://") && !bus.starts_with("tls://") {
            let bus = transport_nats::redact_urls(bus);
            bail!("bus = `{bus}`: expected nats://HOST:PORT, tls://HOST:PORT or embedded");
        }
        if let Some(url) = &self.public_url
            && !(url.starts_with("http://") || url.starts_with("https://"))
        {
            bail!(
                "public_url = `{url}`: the scheme is missing; expected a URL such as https://troupe.example.com"
            );
        }
        if bus == EMBEDDED && expect > 1 {
            bail!(
                "expect = {expect} asks for several nodes, but the embedded bus supports only one node; pass --bus nats://…"
            );
        }
        if !matches!(expect, 1 | 3 | 5) {
            bail!("expect = {expect}: a cluster starts with 1, 3 or 5 nodes; more can join later");
        }
        if !(1..=4096).contains(&shards) {
            bail!("shards = {shards}: expected 1 to 4096");
        }
        let counts = [
            ("unflushed_mib", self.unflushed_mib),
            ("requests_max", u64::from(self.requests_max)),
            ("snapshot_mib_per_second", self.snapshot_mib_per_second),
        ];
        if let Some((name, _)) = counts.into_iter().find(|(_, value)| *value == 0) {
            bail!("{name} = 0: expected at least 1");
        }
        self.turn_limits()?;
        let round_trip_ms = self.round_trip_ms;
        if !(ROUND_TRIP_MS..=ROUND_TRIP_MS_MAX).contains(&round_trip_ms) {
            bail!(
                "round_trip_ms = {round_trip_ms}: expected {ROUND_TRIP_MS} to {ROUND_TRIP_MS_MAX}; nodes that are \
                 further apart cannot form a cluster"
            );
        }
        let largest = self.message_kib_max;
        if !(1..=MESSAGE_KIB_MAX).contains(&largest) {
            bail!(
                "message_kib_max = {largest}: expected 1 to {MESSAGE_KIB_MAX}; messages are limited to 8 MiB \
                 regardless of the bus's maximum payload"
            );
        }
        AllowList::new(&self.http_allow).context("http_allow")?;
        let per_host_max = cluster::limits::LONG_REQUESTS_PER_HOST_MAX;
        anyhow::ensure!(
            (1..=per_host_max).contains(&self.http_requests_per_host.into()),
            "`http_requests_per_host` must be between 1 and {per_host_max}"
        );
        self.check_trace_url()?;
        self.check_zone()?;
        self.check_groups()?;
        self.backup_policy()?;
        self.check_direct()
    }

    fn check_groups(&self) -> anyhow::Result<()> {
        let shards = self.shards;
        if let Some(groups) = self.groups.filter(|groups| !(1..=shards).contains(groups)) {
            bail!("groups = {groups}: expected 1 to {shards}, the number of shards");
        }
        self.split_after_ms().map(drop)
    }

    /// Returns `split_after` in milliseconds, or `None` if automatic splits are off.
    ///
    /// # Errors
    /// If it is neither a duration nor `never`.
    pub fn split_after_ms(&self) -> anyhow::Result<Option<u64>> {
        match self.split_after.trim() {
            "never" => Ok(None),
            text => vm::duration_ms(text).map(Some).with_context(|| {
                format!("split_after = `{text}`: expected a duration such as 10m, or never")
            }),
        }
    }

    fn check_zone(&self) -> anyhow::Result<()> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        match &self.zone {
            Some(zone) if zone.len() > 64 || !zone.bytes().all(plain) => {
                bail!("zone = `{zone}`: expected up to 64 characters from A-Z a-z 0-9 - _ .")
            }
            _ => Ok(()),
        }
    }

    /// Returns the policy for scheduled backups, if `backup_to` is set.
    ///
    /// # Errors
    /// If a backup setting is invalid.
    pub fn backup_policy(&self) -> anyhow::Result<Option<Policy>> {
        let Some(to) = &self.backup_to else {
            return Ok(None);
        };
        if self.backup_keep == 0 {
            bail!("backup_keep = 0: expected at least 1");
        }
        if self.backup_full_every == 0 {
            bail!("backup_full_every = 0: expected at least 1");
        }
        Ok(Some(Policy {
            full_every: self.backup_full_every as usize,
            directory: self.data.clone(),
            to: to.parse().context("backup_to")?,
            schedule: self.backup_schedule.parse().context("backup_schedule")?,
            keep: self.backup_keep as usize,
            recipients: Recipients::parse(&self.backup_recipients).context("backup_recipients")?,
        }))
    }

    /// Validates `trace_url`.
    ///
    /// # Errors
    /// If it is not an HTTP URL with the placeholder for the trace id.
    pub fn check_trace_url(&self) -> anyhow::Result<()> {
        if let Some(url) = &self.trace_url
            && !(url.contains("{trace}")
                && (url.starts_with("http://") || url.starts_with("https://")))
        {
            bail!(
                "trace_url = `{url}`: expected an HTTP URL that contains {{trace}}, such as http://localhost:16686/trace/{{trace}}"
            );
        }
        Ok(())
    }

    /// Returns the configured turn limits, if any.
    ///
    /// # Errors
    /// If a limit is unknown or out of range.
    pub fn turn_limits(&self) -> anyhow::Result<Option<vm::Limits>> {
        let Some(limits) = &self.limits else {
            return Ok(None);
        };
        let named = limits.iter().map(|(name, value)| (name.as_str(), *value));
        Ok(Some(vm::Limits::with(named).context("limits")?))
    }

    fn check_direct(&self) -> anyhow::Result<()> {
        let files = [
            &self.direct_certificate,
            &self.direct_key,
            &self.direct_authority,
        ];
        let given = files.iter().filter(|file| file.is_some()).count();
        let Some(direct) = &self.direct else {
            if given > 0 || self.direct_advertise.is_some() {
                bail!("the direct_… settings require `direct`; pass --direct HOST:PORT");
            }
            return Ok(());
        };
        if self.bus == EMBEDDED {
            bail!(
                "direct = `{direct}`: the embedded bus supports only one node; pass --bus nats://…"
            );
        }
        if !matches!(given, 0 | 3) {
            bail!("set all or none of direct_certificate, direct_key and direct_authority");
        }
        Ok(())
    }

    /// Returns the options for direct connections, if they are enabled.
    #[must_use]
    pub fn direct_options(&self) -> Option<DirectOptions> {
        let files = (
            &self.direct_certificate,
            &self.direct_key,
            &self.direct_authority,
        );
        let listen = self.direct.clone()?;
        // A wildcard address cannot be advertised, so use the node's name.
        let everywhere = listen.starts_with("0.0.0.0:") || listen.starts_with("[::]:");
        let name = everywhere.then(|| self.name.clone());
        Some(DirectOptions {
            listen,
            advertise: self.direct_advertise.clone().or(name),
            tls: match files {
                (Some(certificate), Some(key), Some(authority)) => Some(TlsFiles {
                    certificate: certificate.clone(),
                    key: key.clone(),
                    authority: authority.clone(),
                }),
                _ => self.secrets.as_deref().and_then(secrets::certificates),
            },
        })
    }
}

fn host_name() -> String {
    Some(
        rustix::system::uname()
            .nodename()
            .to_string_lossy()
            .into_owned(),
    )
    .filter(|name| !name.is_empty())
    .unwrap_or_else(|| "node".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_limit_equals_that_of_shards() {
        let of_shards = cluster::limits::ShardLimits::default().turn.message_bytes;
        assert_eq!(MESSAGE_KIB_MAX << 10, of_shards);
        assert_eq!(Config::default().message_kib_max, MESSAGE_KIB_MAX);
    }

    #[test]
    fn invalid_values_are_rejected() {
        let refused = |change: fn(&mut Config)| {
            let mut config = Config::default();
            change(&mut config);
            config.check().is_err()
        };
        assert!(refused(|config| config.cluster = "a b".to_owned()));
        assert!(refused(|config| config.expect = 3));
        assert!(refused(|config| config.shards = 0));
        assert!(refused(|config| config.groups = Some(0)));
        assert!(refused(|config| config.groups = Some(17)));
        assert!(!refused(|config| config.groups = Some(16)));
        assert!(refused(|config| config.split_after = "soon".to_owned()));
        assert!(!refused(|config| config.split_after = "never".to_owned()));
        assert!(refused(|config| config.round_trip_ms = 39));
        assert!(refused(|config| config.round_trip_ms = 301));
        assert!(refused(|config| config.requests_max = 0));
        assert!(refused(|config| config.message_kib_max = 0));
        assert!(refused(|config| config.message_kib_max = 8_193));
        assert!(refused(|config| config.unflushed_mib = 0));
        assert!(refused(
            |config| config.direct = Some("127.0.0.1:0".to_owned())
        ));
        assert!(refused(|config| {
            config.bus = "nats://a:4222".to_owned();
            config.direct = Some("127.0.0.1:0".to_owned());
            config.direct_key = Some(PathBuf::from("key.pem"));
        }));
        assert!(refused(
            |config| config.http_allow = vec!["http://a".to_owned()]
        ));
        assert!(refused(|config| config.bus = "127.0.0.1:4222".to_owned()));
    }
}
