//! Customers who start, confirm and cancel their checkouts. They repeat a request until they see its effect.

use cluster::Command;
use cluster::command::{KillRequest, SendRequest, StartRequest};
use cluster::query;
use cluster::record::InstanceStatus;
use cluster::store::StateRead;
use serde_json::json;
use tests::random::Random;
use transport::{Address, ShardId};

use super::provider::Provider;
use crate::orders::{Operator, address, body};

/// How a checkout is meant to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Completes,
    /// The provider refuses the second payment.
    Declined,
    /// The customer never confirms, and the wait times out.
    Expires,
    /// An actor refuses the last step.
    SoldOut,
    /// The customer cancels once the provider has this payment, or at any time.
    Cancelled {
        after: Option<&'static str>,
    },
}

/// More checkouts complete than there are customers, so one customer's keyed step always meets a duplicate.
const FATES: [Fate; 9] = [
    Fate::Completes,
    Fate::Completes,
    Fate::Completes,
    Fate::Declined,
    Fate::Expires,
    Fate::SoldOut,
    Fate::Cancelled { after: None },
    Fate::Cancelled {
        after: Some("deposit"),
    },
    Fate::Cancelled {
        after: Some("balance"),
    },
];
const CUSTOMERS: [&str; 2] = ["ann", "bob"];

#[derive(Clone, Debug)]
pub(super) struct Checkout {
    pub(super) id: usize,
    pub(super) customer: &'static str,
    pub(super) fate: Fate,
    /// The duration of its timers.
    wait_ms: usize,
}

impl Checkout {
    pub(super) fn address(&self) -> Address {
        address(&format!("Checkout/{}", self.id))
    }
}

#[derive(Clone)]
pub(crate) struct Customers {
    pub(crate) provider: Provider,
    pub(super) checkouts: Vec<Checkout>,
    /// Numbers and routes their requests.
    gateway: Operator,
}

impl Customers {
    pub(crate) fn new(seed: u64, shards: u32) -> Self {
        let mut random = Random::new(!seed);
        // The ids decide which checkouts share a shard.
        let ids = random.below(1_000)..;
        let checkouts = FATES.into_iter().zip(ids).map(|(fate, id)| Checkout {
            id,
            customer: CUSTOMERS[random.below(CUSTOMERS.len())],
            fate,
            wait_ms: 1 + random.below(600),
        });
        Self {
            provider: Provider::default(),
            checkouts: checkouts.collect(),
            gateway: Operator::new(shards),
        }
    }

    /// Returns the requests whose effects a shard's state does not show yet. That state may be outdated.
    pub(crate) fn requests(&self, shard: ShardId, reader: &dyn StateRead) -> Vec<Command> {
        self.of_shard(shard)
            .filter_map(|checkout| self.request(checkout, reader))
            .collect()
    }

    /// Returns whether every checkout of a shard has ended or has an error, such as a suspension.
    pub(crate) fn are_done(&self, shard: ShardId, reader: &dyn StateRead) -> bool {
        self.of_shard(shard).all(|checkout| {
            let view = query::instance(reader, &checkout.address()).unwrap();
            view.is_some_and(|view| view.status != InstanceStatus::Running || view.error.is_some())
        })
    }

    fn of_shard(&self, shard: ShardId) -> impl Iterator<Item = &Checkout> {
        let checkouts = self.checkouts.iter();
        checkouts.filter(move |checkout| self.gateway.shard_of(&checkout.address()) == shard)
    }

    fn request(&self, checkout: &Checkout, reader: &dyn StateRead) -> Option<Command> {
        let to = checkout.address();
        let Some(view) = query::instance(reader, &to).unwrap() else {
            return Some(self.start(checkout));
        };
        if view.status != InstanceStatus::Running {
            return None;
        }
        let is_charged = |payment: &str| {
            let payment = format!("{payment} {}", checkout.id);
            self.provider.ledger().charges.contains(&payment)
        };
        match checkout.fate {
            Fate::Completes | Fate::SoldOut if view.emitted == 0 => {
                Some(Command::Send(SendRequest {
                    gateway: self.gateway.header(),
                    to,
                    from: None,
                    body: body(&json!({ "type": "confirm", "args": [] })),
                }))
            }
            Fate::Cancelled { after } if after.is_none_or(is_charged) => {
                Some(Command::Cancel(KillRequest {
                    gateway: self.gateway.header(),
                    target: to,
                }))
            }
            _ => None,
        }
    }

    fn start(&self, checkout: &Checkout) -> Command {
        let input = json!({
            "id": checkout.id,
            "customer": checkout.customer,
            "fate": format!("{:?}", checkout.fate),
            "ms": checkout.wait_ms,
        });
        Command::StartOnce(StartRequest {
            gateway: self.gateway.header(),
            to: checkout.address(),
            config: Some(body(&input)),
            message: None,
        })
    }
}
