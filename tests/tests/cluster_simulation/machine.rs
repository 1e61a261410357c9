//! A simulated machine whose disks and stores survive a crash. From each start to the next crash (an incarnation), it
//! runs a node's real Raft groups on a single-threaded runtime whose clock advances only in `step`.
//!
//! No task survives a crash, and all time and randomness come from the simulation.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use cluster::store::KeyPrefix;
use cluster::store::memory::{FlushMode, MemoryStores};
use cluster_raft::backup::{NewCluster, RestorePorts, restore};
use cluster_raft::membership::discovery::Discovery;
use cluster_raft::ports::bus_permissions::AllowAll;
use cluster_raft::ports::disk::{Disk, Fill, MemoryDisk};
use cluster_raft::ports::http::{HttpClient, NoHttp};
use cluster_raft::ports::{Clock, Entropy};
use cluster_raft::types::{NodeInfo, group_of};
use cluster_raft::{Config, Groups, Ports};
use tests::random::Random;
use tokio::runtime::{Builder, Runtime};
use transport::span::NoSpans;
use transport::{ClusterName, ShardId};

use crate::apply::{ApplyTasks, Stalled};
use crate::bug::Bug;
use crate::bus;
use crate::checkouts::programs::SharingEngine;
use crate::disk::{CrashTrigger, DiskBug, SimulatedDisk};
use crate::heirs::NewStores;
use crate::network::{self, Network};
use crate::shape::Shape;
use crate::stores::{SplitCrashes, StoreBug, TracedStores};
use crate::trace::Trace;
use crate::value_files::ValueFiles;
use crate::votes::Votes;
use crate::writers::Writers;
use crate::{NODES, SHARDS};

/// The state of a machine that survives crashes.
pub(crate) struct Machine {
    pub(crate) number: usize,
    pub(crate) incarnation: Option<Incarnation>,
    /// The number of times that the machine has been started.
    pub(crate) incarnations: u64,
    pub(crate) stores: MemoryStores,
    pub(crate) value_files: ValueFiles,
    /// How far the machine's wall clock is ahead of simulated time.
    pub(crate) ahead_ms: Arc<AtomicU64>,
    /// A large error of the wall clock, in addition.
    pub(crate) step_ms: Arc<AtomicI64>,
    flush_ms: Arc<AtomicU64>,
    pub(crate) http: Arc<dyn HttpClient>,
    pub(crate) writers: Writers,
    pub(crate) new_stores: NewStores,
    pub(crate) votes: Votes,
    /// Whether the machine may crash while a store splits.
    pub(crate) crashes_in_splits: Arc<AtomicBool>,
    stalled: Stalled,
    pub(crate) has_lost_files: bool,
    identity: MemoryDisk,
    log: MemoryDisk,
    spool: MemoryDisk,
    payloads: MemoryDisk,
    random: Random,
    discovery: Discovery,
    shape: Shape,
    network: Network,
    trace: Trace,
}

/// A snapshot of a machine's volume.
pub(crate) struct DiskCopy {
    identity: MemoryDisk,
    log: MemoryDisk,
    payloads: MemoryDisk,
    stores: MemoryStores,
}

fn copy_of(disk: &MemoryDisk) -> MemoryDisk {
    let copy = MemoryDisk::default();
    for name in disk.list().unwrap() {
        let original = disk.open(&name).unwrap();
        let length = original.length_bytes().unwrap();
        let mut bytes = vec![0; length as usize];
        original.read_at(0, &mut bytes).unwrap();
        let file = copy.create(&name, length, Fill::Reserve).unwrap();
        file.write_at(0, &bytes).unwrap();
        file.sync_data().unwrap();
    }
    copy.sync_directory().unwrap();
    copy
}

/// A machine from one start to the next crash.
pub(crate) struct Incarnation {
    pub(crate) name: network::Incarnation,
    pub(crate) crash_trigger: Arc<CrashTrigger>,
    /// Longest wait before a batch of the log is written, in milliseconds.
    pub(crate) slow_ms: Arc<AtomicU64>,
    /// The end of the current pause.
    pub(crate) paused_until_ms: Option<u64>,
    pub(crate) next_sequence: u64,
    started: Arc<OnceLock<Result<Arc<Groups>, String>>>,
    pub(crate) runtime: Runtime,
}

impl Machine {
    pub(crate) fn new(
        number: usize,
        mut random: Random,
        shape: Shape,
        network: Network,
        trace: Trace,
    ) -> Self {
        Self {
            number,
            incarnation: None,
            incarnations: 0,
            stores: MemoryStores::new(FlushMode::OnDemand),
            value_files: ValueFiles::new(trace.clone(), shape.bug == Bug::HiddenValueLoss),
            ahead_ms: Arc::new(AtomicU64::new(random.below(200) as u64)),
            step_ms: Arc::default(),
            flush_ms: Arc::default(),
            http: Arc::new(NoHttp),
            writers: Writers::default(),
            new_stores: NewStores::default(),
            votes: Votes::default(),
            crashes_in_splits: Arc::default(),
            stalled: Stalled::default(),
            has_lost_files: false,
            identity: MemoryDisk::default(),
            log: MemoryDisk::default(),
            spool: MemoryDisk::default(),
            payloads: MemoryDisk::default(),
            random,
            discovery: Discovery::Expect(NODES),
            shape,
            network,
            trace,
        }
    }

    /// Starts the node from the contents of its disks.
    pub(crate) fn start(&mut self) {
        assert!(self.incarnation.is_none(), "the machine is already running");
        self.incarnations += 1;
        let name = network::Incarnation {
            machine: self.number,
            count: self.incarnations,
        };
        self.trace
            .record(format_args!("start {} {}", name.machine, name.count));
        self.network.begin(name);
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .unwrap();
        let crash_trigger = CrashTrigger::new();
        let slow_ms = Arc::new(AtomicU64::new(1));
        let ports = self.ports(name, &crash_trigger, &slow_ms);
        let started = Arc::new(OnceLock::new());
        let slot = Arc::clone(&started);
        let config = self.config();
        runtime.spawn(async move {
            let groups = Groups::start(config, ports).await;
            let groups = groups.map(Arc::new).map_err(|error| error.to_string());
            assert!(
                slot.set(groups).is_ok(),
                "a node starts once per incarnation"
            );
        });
        self.incarnation = Some(Incarnation {
            name,
            crash_trigger,
            slow_ms,
            paused_until_ms: None,
            next_sequence: 0,
            started,
            runtime,
        });
    }

    fn clock(&self) -> Arc<SimulatedClock> {
        Arc::new(SimulatedClock {
            trace: self.trace.clone(),
            ahead_ms: Arc::clone(&self.ahead_ms),
            step_ms: Arc::clone(&self.step_ms),
        })
    }

    pub(crate) fn set_clock_step_ms(&self, step_ms: i64) {
        self.trace
            .record(format_args!("step {} {step_ms}", self.number));
        self.step_ms.store(step_ms, Ordering::Relaxed);
    }

    /// Makes each flush of the log take this long, also after a restart.
    pub(crate) fn set_flush_ms(&self, flush_ms: u64) {
        self.trace
            .record(format_args!("flushes {} {flush_ms}", self.number));
        self.flush_ms.store(flush_ms, Ordering::Relaxed);
    }

    fn config(&self) -> Config {
        let mut config = config(self.number, self.discovery);
        self.shape.apply(self.number, &mut config);
        config
    }

    fn ports(
        &mut self,
        name: network::Incarnation,
        crash_trigger: &Arc<CrashTrigger>,
        slow_ms: &Arc<AtomicU64>,
    ) -> Ports {
        let disk = |inner: &MemoryDisk, description: &str| SimulatedDisk {
            inner: inner.clone(),
            label: format!("{} {description}", name.machine),
            crash_trigger: Arc::clone(crash_trigger),
            disk_bug: DiskBug::None,
            votes: None,
            trace: self.trace.clone(),
        };
        let clock = self.clock();
        let mut seed = || Random::new(self.random.bits());
        Ports {
            buses: bus::buses(&self.network, name),
            clock,
            entropy: Arc::new(SimulatedEntropy(Mutex::new(seed()))),
            identity_disk: Arc::new(disk(&self.identity, "identity")),
            log_disk: Arc::new(SimulatedDisk {
                disk_bug: self.shape.bug.disk_bug(),
                votes: Some(self.votes.clone()),
                ..disk(&self.log, "log")
            }),
            spool_disk: Arc::new(disk(&self.spool, "spool")),
            payload_disk: Arc::new(disk(&self.payloads, "payloads")),
            cipher: Default::default(),
            stores: Arc::new(TracedStores {
                inner: self.stores.clone(),
                files: self.value_files.clone(),
                machine: name.machine,
                trace: self.trace.clone(),
                writers: self.writers.clone(),
                new_stores: self.new_stores.clone(),
                crashes: Arc::new(SplitCrashes {
                    enabled: Arc::clone(&self.crashes_in_splits),
                    random: Mutex::new(seed()),
                    trigger: Arc::clone(crash_trigger),
                }),
            }),
            engine: Arc::new(SharingEngine),
            apply: ApplyTasks::new(
                seed(),
                Arc::clone(slow_ms),
                Arc::clone(&self.flush_ms),
                Arc::clone(&self.stalled),
            ),
            http: Arc::clone(&self.http),
            bus_permissions: Arc::new(AllowAll),
            spans: Arc::new(NoSpans),
        }
    }

    /// Restores a backup onto a machine that has never started. The log writer is a real thread during the restore, so
    /// the resulting trace is not deterministic.
    pub(crate) fn restore(&mut self, file: &[u8]) {
        assert_eq!(
            self.incarnations, 0,
            "only a fresh machine can be restored onto"
        );
        self.discovery = Discovery::Alone;
        let new = NewCluster {
            name: None,
            groups: Some(self.shape.groups),
            is_paused: false,
            erasures: Vec::new(),
            info: NodeInfo::default(),
            log_limits: self.config().log_limits,
        };
        let clock = self.clock();
        let ports = RestorePorts {
            identity_disk: Arc::new(self.identity.clone()),
            log_disk: Arc::new(self.log.clone()),
            cipher: Default::default(),
            stores: Arc::new(self.stores.clone()),
            engine: Arc::new(SharingEngine),
            entropy: Arc::new(SimulatedEntropy(Mutex::new(Random::new(
                self.random.bits(),
            )))),
            clock,
        };
        let runtime = Builder::new_current_thread().build().unwrap();
        let restored = runtime.block_on(restore(file, new, ports, |_| {}));
        restored.expect("a complete backup can be restored");
    }

    /// Crashes the machine. The seed decides which unflushed data is lost.
    pub(crate) fn crash(&mut self) {
        let Some(incarnation) = self.incarnation.take() else {
            return;
        };
        let name = incarnation.name;
        self.trace
            .record(format_args!("crash {} {}", name.machine, name.count));
        // Disconnect first, so that no destructor can still write or send.
        self.network.end(name);
        self.identity = self.identity.crash(self.random.bits());
        self.log = self.log.crash(self.random.bits());
        self.spool = self.spool.crash(self.random.bits());
        self.payloads = self.payloads.crash(self.random.bits());
        match self.shape.bug.store_bug() {
            StoreBug::None => self.stores.crash(self.random.bits()),
            StoreBug::Disorder => self.stores.crash_out_of_order(self.random.bits()),
            StoreBug::ShardsApart => {
                let last = KeyPrefix::of(ShardId(SHARDS - 1));
                self.stores.crash_partly(&last.key(&[]));
            }
        }
        incarnation.end();
    }

    /// Crashes the machine, which then restarts without the files of its store.
    pub(crate) fn lose_store(&mut self) {
        self.crash();
        self.stores = MemoryStores::new(FlushMode::OnDemand);
        self.value_files.clear();
        self.has_lost_files = true;
    }

    /// Crashes the machine, which then restarts without a value file, or without its end. Returns the number of lost values.
    pub(crate) fn damage_value_file(&mut self, random: &mut Random) -> usize {
        self.crash();
        self.has_lost_files = true;
        self.value_files.damage_one(&self.stores, random)
    }

    /// Crashes the machine, which then restarts without the payloads that its log refers to.
    pub(crate) fn lose_payloads(&mut self) {
        self.crash();
        self.payloads = MemoryDisk::default();
        self.has_lost_files = true;
    }

    /// Takes a snapshot of the running machine's volume.
    pub(crate) fn copy(&self) -> DiskCopy {
        DiskCopy {
            identity: copy_of(&self.identity),
            log: copy_of(&self.log),
            payloads: copy_of(&self.payloads),
            stores: self.stores.durable_copy(),
        }
    }

    /// Crashes the machine, which then restarts from a snapshot of its volume.
    pub(crate) fn return_to(&mut self, copy: DiskCopy) {
        self.crash();
        self.trace.record(format_args!("restore {}", self.number));
        (self.identity, self.log) = (copy.identity, copy.log);
        (self.payloads, self.stores) = (copy.payloads, copy.stores);
        self.value_files.clear();
        self.votes = Votes::default();
        self.has_lost_files = true;
    }

    /// Whether a replica on this machine needed repair although it has lost no flushed data, which is a bug.
    pub(crate) fn was_repaired(&self) -> bool {
        let files = self.identity.list().unwrap();
        !self.has_lost_files && files.iter().any(|name| name == "repairs")
    }

    /// Returns the node's Raft groups, or `None` if the node is down or still starting.
    pub(crate) fn groups(&self) -> Option<Arc<Groups>> {
        let incarnation = self.incarnation.as_ref()?;
        match incarnation.started.get()? {
            Ok(groups) => Some(Arc::clone(groups)),
            Err(_) if incarnation.crash_trigger.is_doomed() => None,
            Err(error) => panic!("machine {} does not start: {error}", self.number),
        }
    }

    pub(crate) fn is_ready(&self) -> bool {
        let (Some(groups), Some(incarnation)) = (self.groups(), &self.incarnation) else {
            return false;
        };
        // Outside its runtime, the node would judge its last contacts by the real clock, and so depend on the load.
        let _entered = incarnation.runtime.enter();
        groups.is_ready()
    }

    pub(crate) fn leads_shard(&self) -> bool {
        let leads = |groups: Arc<Groups>| (0..SHARDS).any(|shard| groups.leads(ShardId(shard)));
        self.groups().is_some_and(leads)
    }

    /// Whether the machine is awake and leads `shard`, and a quorum has recently responded to it.
    pub(crate) fn leads_with_quorum(&self, shard: ShardId) -> bool {
        let (Some(groups), Some(incarnation)) = (self.groups(), &self.incarnation) else {
            return false;
        };
        // The machine's clock is available only inside its runtime.
        let _entered = incarnation.runtime.enter();
        self.is_awake() && groups.leader_of(shard) == Some(groups.local())
    }

    pub(crate) fn leads_system(&self) -> bool {
        self.groups().is_some_and(|groups| groups.leads_system())
    }

    /// Whether the machine is running and not paused.
    pub(crate) fn is_awake(&self) -> bool {
        let incarnation = self.incarnation.as_ref();
        incarnation.is_some_and(|incarnation| incarnation.paused_until_ms.is_none())
    }

    /// Advances the machine by one millisecond.
    pub(crate) fn step(&mut self, now_ms: u64) {
        let Some(incarnation) = &mut self.incarnation else {
            return;
        };
        if let Some(until_ms) = incarnation.paused_until_ms {
            if now_ms < until_ms {
                return;
            }
            incarnation.paused_until_ms = None;
            self.trace.record(format_args!("resume {}", self.number));
        }
        self.network.deliver(self.number);
        incarnation.pass(Duration::from_millis(1));
    }

    /// Holds up the apply thread of the group that starts at `first`, or lets it continue.
    pub(crate) fn stall(&self, first: Option<ShardId>) {
        let number = self.number;
        self.trace.record(format_args!("stall {number} {first:?}"));
        *self.stalled.lock().unwrap() = first.map(|first| group_of(first).0);
    }

    /// Suspends the machine. Its clock keeps running.
    pub(crate) fn pause(&mut self, now_ms: u64, for_ms: u64) {
        let Some(incarnation) = &mut self.incarnation else {
            return;
        };
        self.trace
            .record(format_args!("pause {} {for_ms}", self.number));
        incarnation.paused_until_ms = Some(now_ms + for_ms);
        // On resumption, all timers that expired meanwhile fire at once.
        let time = Duration::from_millis(for_ms);
        incarnation
            .runtime
            .block_on(async { tokio::time::advance(time).await });
    }
}

impl Incarnation {
    fn pass(&self, time: Duration) {
        // The timer must be created inside the runtime to use its clock.
        self.runtime
            .block_on(async { tokio::time::sleep(time).await });
    }

    fn end(self) {
        let Self {
            runtime, started, ..
        } = self;
        let entered = runtime.enter();
        drop(started);
        drop(entered);
        drop(runtime);
    }
}

/// Returns settings with short intervals and small files, so that rare events happen often.
fn config(number: usize, discovery: Discovery) -> Config {
    let info = NodeInfo {
        name: format!("node-{number}"),
        http: String::new(),
    };
    let name = ClusterName::new("simulated").unwrap();
    let mut config = Config::new(name, info, discovery);
    config.validate_state = true;
    config.founding.shard_count = SHARDS;
    config.log_limits.segment_bytes = 64 << 10;
    config.log_limits.write_bytes_max = 16 << 10;
    config.log_limits.free_bytes_reserve = 1 << 20;
    config.log_limits.segments_pinned_max = 4;
    // Small, so that a replica receives the log in many appends.
    config.log_limits.read_bytes_max = 1 << 10;
    config.driver_limits.checkpoint_ms = 1_000;
    // Low enough that programs and some message batches are stored outside the Raft log, while most commands are not.
    config.proposer_limits.payload_bytes_min = 600;
    config.payload_limits.grace_ms = 4_000;
    config.payload_limits.collect_interval_ms = 500;
    config
}

struct SimulatedClock {
    trace: Trace,
    ahead_ms: Arc<AtomicU64>,
    step_ms: Arc<AtomicI64>,
}

impl Clock for SimulatedClock {
    fn unix_nanos(&self) -> u64 {
        let ms = self.trace.unix_ms() + self.ahead_ms.load(Ordering::Relaxed);
        ms.saturating_add_signed(self.step_ms.load(Ordering::Relaxed)) * 1_000_000
    }

    fn monotonic_nanos(&self) -> u64 {
        self.trace.now_ms() * 1_000_000
    }
}

struct SimulatedEntropy(Mutex<Random>);

impl Entropy for SimulatedEntropy {
    fn fill(&self, bytes: &mut [u8]) {
        let mut random = self.0.lock().unwrap();
        for chunk in bytes.chunks_mut(8) {
            let bits = random.bits().to_le_bytes();
            chunk.copy_from_slice(&bits[..chunk.len()]);
        }
    }
}
