//! Runs the stored orders on real nodes, with a bank behind their HTTP clients.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::command::{InstallShared, RemovePrograms};
use cluster::system::ActivateNames;
use cluster::{Command, ProgramId, SystemCommand};
use cluster_raft::ports::http::{HttpClient, HttpError, HttpRequest, HttpResponse};
use futures::future::BoxFuture;
use tests::random::Random;
use transport::{Namespace, ShardId};

use crate::machine::Machine;
use crate::orders::{self, Bank, Operator};
use crate::world::World;
use crate::{SHARDS, checks, program};

/// The mean time between the operator's actions.
const ACT_EVERY_MS: usize = 80;
const RESPONSE_MS: u64 = 150;
const TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) struct Shop {
    random: Random,
    operator: Operator,
    bank: Bank,
    /// A program that nothing uses, which the operator installs and removes.
    unused: (Bytes, ProgramId),
}

fn install(program: Bytes) -> Command {
    Command::InstallShared(InstallShared {
        program,
        version: 1,
    })
}

impl Shop {
    pub(crate) fn new(seed: u64, machines: &mut [Machine]) -> Self {
        let bank = Bank::default();
        for machine in machines {
            machine.http = Arc::new(bank.clone());
        }
        let unused = program::compile("export const Unused = act(() => delay(1));");
        Self {
            random: Random::new(seed.rotate_left(32)),
            operator: Operator::new(SHARDS),
            bank,
            unused: (unused.encode().into(), ProgramId(unused.hash().0)),
        }
    }

    /// Deploys and starts the first orders, before any fault.
    pub(crate) fn open(&self, world: &mut World) {
        let [(first, _), (fix, names)] = orders::programs();
        let installation = vec![install(first.clone()), install(fix.clone())];
        let commands = vec![
            SystemCommand::InstallProgram { program: first },
            SystemCommand::InstallProgram { program: fix },
            SystemCommand::ActivateNames(ActivateNames {
                namespace: Namespace::default(),
                names,
                removed: Vec::new(),
            }),
        ];
        world.propose_until_done(|_| commands.clone());
        // As in a real deploy, every shard has the programs before the first order can call into it.
        let shards = (0..SHARDS).map(ShardId);
        let installations = shards.clone().map(|shard| (shard, installation.clone()));
        let deploys = shards.map(|shard| (shard, orders::deploy(&self.operator, shard, install)));
        for (shard, commands) in installations.chain(deploys) {
            let done = world.run_on(0, move |groups| async move {
                groups.submit(shard, commands, TIMEOUT).await
            });
            assert!(matches!(done, Some(Ok(_))), "cannot deploy: {done:?}");
        }
    }

    /// Runs one millisecond of the phase with faults.
    pub(crate) fn step(&mut self, machines: &[Machine]) {
        if self.random.below(ACT_EVERY_MS) > 0 {
            return;
        }
        let machine = &machines[self.random.below(machines.len())];
        let (Some(groups), Some(incarnation)) = (machine.groups(), &machine.incarnation) else {
            return;
        };
        let (operator, seed) = (self.operator.clone(), self.random.bits());
        let shard = ShardId(self.random.below(SHARDS as usize) as u32);
        let (program, id) = self.unused.clone();
        incarnation.runtime.spawn(async move {
            let commands = match seed % 20 {
                0 => vec![install(program)],
                1 => vec![Command::RemovePrograms(RemovePrograms {
                    programs: vec![id],
                    version: 2,
                })],
                _ => operator.act(seed, shard, &*groups.read(shard, false).await.ok()?),
            };
            commands.first()?;
            groups.submit(shard, commands, TIMEOUT).await.ok()
        });
    }

    /// Lets all orders end, and checks their effects. Returns the number of those that were undone.
    pub(crate) fn close(self, world: &mut World) -> usize {
        for shard in (0..SHARDS).map(ShardId) {
            let has_ended = (0..300).any(|attempt| {
                let (operator, at) = (self.operator.clone(), attempt % world.machines.len());
                let is_done = world.run_on(at, move |groups| async move {
                    let commands = operator.settle(&*groups.read(shard, true).await.ok()?);
                    if commands.is_empty() {
                        return Some(());
                    }
                    groups.submit(shard, commands, TIMEOUT).await.ok().and(None)
                });
                world.wait_ms(100);
                is_done.flatten().is_some()
            });
            assert!(has_ended, "the orders of shard {shard} never ended");
        }
        let read =
            |shard| checks::read_shard(world, shard, |reader, _| orders::shelf_entries(reader));
        let entries = (0..SHARDS).map(ShardId).flat_map(read).collect();
        self.bank.check(entries)
    }
}

impl HttpClient for Bank {
    fn public_url(&self) -> &str {
        "http://127.0.0.1"
    }

    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>> {
        Box::pin(async move {
            let mut headers = request.headers.into_iter();
            let key = headers.find(|(name, _)| name.eq_ignore_ascii_case("idempotency-key"));
            self.perform(key.expect("a POST has a key").1, &request.body);
            // The bank's latency, in virtual time. It lets a fault occur between the effect and its response.
            tokio::time::sleep(Duration::from_millis(RESPONSE_MS)).await;
            Ok(HttpResponse {
                status_text: None,
                follows_write: false,
                status: 200,
                url: request.url,
                headers: Vec::new(),
                body: Bytes::new(),
            })
        })
    }
}
