//! Plays a scenario of accepted work on real nodes. Faults accompany its commands, and end before each check.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::store::StateRead;
use cluster::{Command, Outcome, query};
use cluster_raft::ports::http::{HttpClient, HttpError, HttpRequest, HttpResponse};
use futures::future::BoxFuture;
use transport::ShardId;
use vm::semantics::LATEST;

use crate::accepted_work::client::play;
use crate::accepted_work::scenario::CATALOG;
use crate::accepted_work::{self, Acknowledged, Cluster, Observation, Receiver};
use crate::machine::Machine;
use crate::trace::Trace;
use crate::world::World;
use crate::{SHARDS, checks, market, program};

const TIMEOUT: Duration = Duration::from_secs(1);
const DEPLOY_TIMEOUT: Duration = Duration::from_secs(20);
const RESPONSE_TIME: Duration = Duration::from_millis(60);
/// How long faults last. They could otherwise keep a command from ever being committed.
const FAULTY_MS: u64 = 700;
/// A shard is idle if its next timer is further away.
const HORIZON_MS: u64 = 5_000;
const POLL_EVERY_MS: u64 = 50;
const POLLS_MAX: usize = 1_000;

/// Plays the scenario of a seed, and returns its summary.
pub(crate) fn run(seed: u64) -> String {
    let scenario = CATALOG.of_seed(seed);
    let retries = scenario.retries(seed);
    let compiled = accepted_work::program::compile(market::CLIENT, retries, LATEST);
    let receiver = Receiver::new(seed);
    let mut nodes = Nodes::start(seed, &receiver);
    nodes.deploy(&compiled);
    let report = play(scenario, seed, &mut nodes, &compiled, &receiver);
    let title = format!("seed {seed}, {}, {retries:?}", scenario.name);
    assert!(
        report.violations.is_empty(),
        "{title}: {:?}\n{}",
        report.violations,
        report.log.join("\n")
    );
    format!(
        "{title}: {:?} in {} ms",
        report.fates,
        nodes.world.trace.now_ms()
    )
}

struct Nodes {
    world: World,
    /// The end of the faults, if there has been a command since the last check.
    faulty_until_ms: Option<u64>,
}

impl Nodes {
    fn start(seed: u64, receiver: &Receiver) -> Self {
        let mut world = World::without_workload(seed);
        for machine in &mut world.machines {
            machine.http = Arc::new(Server {
                receiver: receiver.clone(),
                trace: world.trace.clone(),
            });
            machine.start();
        }
        let mut nodes = Self {
            world,
            faulty_until_ms: None,
        };
        nodes.await_machines();
        nodes
    }

    fn await_machines(&mut self) {
        self.world.until("the cluster is ready", |world| {
            world.machines.iter().all(Machine::is_ready)
        });
    }

    fn deploy(&mut self, compiled: &vm::Program) {
        self.world
            .propose_until_done(|_| program::deploy_to_system(compiled));
        let commands = accepted_work::program::deploy(compiled, LATEST);
        for shard in (0..SHARDS).map(ShardId) {
            let commands = commands.clone();
            let done = self.world.run_on(0, move |groups| async move {
                groups.submit(shard, commands, DEPLOY_TIMEOUT).await
            });
            assert!(matches!(done, Some(Ok(_))), "cannot deploy: {done:?}");
        }
    }

    fn is_idle(&mut self) -> bool {
        let horizon_ms = self.now_ms() + HORIZON_MS;
        (0..SHARDS).map(ShardId).all(|shard| {
            checks::read_shard(&mut self.world, shard, move |reader, _| {
                is_idle(reader, horizon_ms)
            })
        })
    }
}

fn is_idle(reader: &dyn StateRead, horizon_ms: u64) -> bool {
    let work = query::pending_work(reader).unwrap();
    let channels = query::channels(reader).unwrap();
    !work.has_jobs
        && work.requested.is_empty()
        && work.next_timer_ms.is_none_or(|due_ms| due_ms > horizon_ms)
        && channels.iter().all(|head| head.acked + 1 == head.next)
}

impl Cluster for Nodes {
    fn shard_count(&self) -> u32 {
        SHARDS
    }

    fn now_ms(&self) -> u64 {
        self.world.trace.unix_ms()
    }

    fn submit(&mut self, shard: ShardId, command: &Command) -> Outcome {
        if self.faulty_until_ms.is_none() {
            self.faulty_until_ms = Some(self.world.inject_faults_for(FAULTY_MS));
        }
        for _ in 0..POLLS_MAX {
            let at = self.world.random.below(self.world.machines.len());
            let commands = vec![command.clone()];
            let result = self.world.run_on(at, move |groups| async move {
                groups.submit(shard, commands, TIMEOUT).await
            });
            if let Some(Ok(mut outcomes)) = result {
                return outcomes.remove(0);
            }
            self.run_for(POLL_EVERY_MS);
        }
        panic!("shard {shard} accepts no command");
    }

    fn run_for(&mut self, duration_ms: u64) {
        self.world.wait_ms(duration_ms);
    }

    fn settle(&mut self) {
        let healed_ms = self.faulty_until_ms.take().unwrap_or_default();
        // A suspended leader could send a request after the operator has found that it was not performed.
        self.world.until("the faults have ended", |world| {
            world.trace.now_ms() > healed_ms && world.machines.iter().all(Machine::is_awake)
        });
        // The shards are read in turn, so one pass can miss work that moves between them.
        let mut was_idle = false;
        for _ in 0..POLLS_MAX {
            let is_idle = self.is_idle();
            if was_idle && is_idle {
                return;
            }
            was_idle = is_idle;
            self.run_for(POLL_EVERY_MS);
        }
        panic!("the cluster never became idle");
    }

    fn skip(&mut self, duration_ms: u64) {
        for machine in &mut self.world.machines {
            machine.crash();
        }
        self.world.trace.skip(duration_ms);
        self.await_machines();
    }

    fn observe(&mut self, shard: ShardId, works: &[Acknowledged]) -> Observation {
        let works = works.to_vec();
        checks::read_shard(&mut self.world, shard, move |reader, _| {
            Observation::read(reader, shard, &works)
        })
    }
}

struct Server {
    receiver: Receiver,
    trace: Trace,
}

impl HttpClient for Server {
    fn public_url(&self) -> &str {
        "http://127.0.0.1"
    }

    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>> {
        Box::pin(async move {
            let mut headers = request.headers.into_iter();
            let key = headers.find(|(name, _)| name.eq_ignore_ascii_case("idempotency-key"));
            let (_, key) = key.unwrap_or_default();
            let body = serde_json::from_slice(&request.body).unwrap();
            let status = self.receiver.handle(key, body, self.trace.unix_ms());
            tokio::time::sleep(RESPONSE_TIME).await;
            Ok(HttpResponse {
                status_text: None,
                follows_write: false,
                status,
                url: request.url,
                headers: Vec::new(),
                body: Bytes::from_static(b"{}"),
            })
        })
    }
}
