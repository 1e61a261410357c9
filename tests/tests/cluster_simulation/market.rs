//! Runs the checkouts on real nodes. They pay with `fetch`, through an unreliable proxy.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_raft::Groups;
use cluster_raft::ports::http::{HttpClient, HttpError, HttpRequest, HttpResponse};
use futures::future::BoxFuture;
use serde_json::json;
use tests::random::Random;
use transport::ShardId;

use crate::checkouts::{self, Counts, Customers, Provider, ShardReport, Totals};
use crate::machine::Machine;
use crate::world::World;
use crate::{SHARDS, checks};

/// The client of the provider, which completes the script of the checkouts.
pub(crate) const CLIENT: &str = r#"
async function request(message) {
  const response = await fetch("http://provider/", { method: "POST", body: JSON.stringify(message) });
  if (!response.ok) throw new Error(`status ${response.status}`);
  return response.json();
}
"#;

/// The mean time after which the customers of some shard act.
const ACT_EVERY_MS: usize = 60;
/// The numbers of charges before the faults, which seeds take in turn. Without any, few sagas reach an undo in time.
const HEAD_STARTS: [usize; 4] = [11, 8, 13, 0];
const HEAD_START_MS_MAX: u64 = 60_000;
const RESPONSE_MS_MAX: usize = 200;
const TIMEOUT: Duration = Duration::from_secs(3);
/// How often the customers of a shard return after the faults, and the pause between their visits.
const VISITS_MAX: usize = 600;
const VISIT_EVERY_MS: u64 = 100;

#[derive(Clone)]
pub(crate) struct Market {
    random: Random,
    customers: Customers,
    head_start: usize,
    before_faults: Totals,
}

impl Market {
    pub(crate) fn new(seed: u64, machines: &mut [Machine]) -> Self {
        let mut random = Random::new(seed.rotate_left(32));
        let customers = Customers::new(seed, SHARDS);
        for machine in machines {
            machine.http = Arc::new(Proxy {
                provider: customers.provider.clone(),
                random: Mutex::new(Random::new(random.bits())),
            });
        }
        Self {
            random,
            customers,
            head_start: HEAD_STARTS[seed as usize % HEAD_STARTS.len()],
            before_faults: Totals::default(),
        }
    }

    /// Runs the checkouts up to the point at which the faults begin.
    pub(crate) fn open(&mut self, world: &mut World) {
        for _ in 0..HEAD_START_MS_MAX {
            self.before_faults = self.customers.provider.totals();
            if self.before_faults.charges >= self.head_start {
                return;
            }
            self.step(&world.machines);
            world.wait_ms(1);
        }
        panic!("the checkouts make no progress without faults");
    }

    pub(crate) fn note_end_of_faults(&self) {
        self.customers
            .provider
            .note_end_of_faults(self.before_faults);
    }

    /// Runs one millisecond, in which the customers of a shard may act on the state of a random replica.
    pub(crate) fn step(&mut self, machines: &[Machine]) {
        if self.random.below(ACT_EVERY_MS) > 0 {
            return;
        }
        let machine = &machines[self.random.below(machines.len())];
        let (Some(groups), Some(incarnation)) = (machine.groups(), &machine.incarnation) else {
            return;
        };
        let shard = ShardId(self.random.below(SHARDS as usize) as u32);
        incarnation
            .runtime
            .spawn(visit(self.customers.clone(), groups, shard));
    }

    /// Lets all checkouts end.
    pub(crate) fn close(&self, world: &mut World) {
        for shard in (0..SHARDS).map(ShardId) {
            let have_ended = (0..VISITS_MAX).any(|attempt| {
                world.wait_ms(VISIT_EVERY_MS);
                let at = attempt % world.machines.len();
                let are_done =
                    world.run_on(at, |groups| visit(self.customers.clone(), groups, shard));
                are_done == Some(true)
            });
            assert!(have_ended, "the checkouts of shard {shard} never ended");
        }
    }

    pub(crate) fn check(&self, world: &mut World) -> Counts {
        let read = |shard| checks::read_shard(world, shard, |reader, _| ShardReport::read(reader));
        let shards: Vec<ShardReport> = (0..SHARDS).map(ShardId).map(read).collect();
        checkouts::check(&self.customers, &shards)
    }
}

/// Sends the requests of a shard's customers. Returns whether they are known to be done.
async fn visit(customers: Customers, groups: Arc<Groups>, shard: ShardId) -> bool {
    let commands = match groups.read(shard, false).await {
        Ok(reader) if customers.are_done(shard, &*reader) => return true,
        Ok(reader) => customers.requests(shard, &*reader),
        Err(_) => return false,
    };
    if !commands.is_empty() {
        // A later visit repeats a request that has failed.
        let _ = groups.submit(shard, commands, TIMEOUT).await;
    }
    false
}

#[derive(Clone, Copy)]
enum Fault {
    /// These two keep the request from the provider.
    Unreachable,
    Unavailable,
    /// These two lose the provider's answer.
    Reset,
    GatewayTimeout,
}

/// Fails one request in three.
struct Proxy {
    provider: Provider,
    random: Mutex<Random>,
}

impl Proxy {
    fn below(&self, end: usize) -> usize {
        self.random.lock().unwrap().below(end)
    }

    fn fault(&self) -> Option<Fault> {
        let faults = [
            Fault::Unreachable,
            Fault::Unavailable,
            Fault::Reset,
            Fault::GatewayTimeout,
        ];
        faults.get(self.below(3 * faults.len())).copied()
    }

    fn forward(&self, request: &HttpRequest) -> Option<serde_json::Value> {
        let mut headers = request.headers.iter();
        let key = headers.find(|(name, _)| name.eq_ignore_ascii_case("idempotency-key"));
        let (_, key) = key.expect("a POST has a key");
        self.provider
            .perform(key.clone(), serde_json::from_slice(&request.body).unwrap())
    }
}

impl HttpClient for Proxy {
    fn public_url(&self) -> &str {
        "http://127.0.0.1"
    }

    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>> {
        Box::pin(async move {
            let fault = self.fault();
            let answer = match fault {
                Some(Fault::Unreachable | Fault::Unavailable) => None,
                _ => self.forward(&request),
            };
            // This virtual time lets a crash or a cancellation occur between the effect and its response.
            tokio::time::sleep(Duration::from_millis(self.below(RESPONSE_MS_MAX) as u64)).await;
            let (status, body) = match (fault, answer) {
                (Some(Fault::Unreachable), _) => {
                    return Err(HttpError::Unreachable("no route".to_owned()));
                }
                (Some(Fault::Reset), _) => return Err(HttpError::Connection("reset".to_owned())),
                (Some(Fault::Unavailable), _) => (503, json!({})),
                (Some(Fault::GatewayTimeout), _) => (504, json!({})),
                (None, None) => (402, json!({ "error": "declined" })),
                (None, Some(answer)) => (200, answer),
            };
            Ok(HttpResponse {
                status_text: None,
                follows_write: false,
                status,
                url: request.url,
                headers: Vec::new(),
                body: body.to_string().into(),
            })
        })
    }
}
