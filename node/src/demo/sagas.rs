//! Runs the sagas of `examples/workflows/booking.ts`, and holds each in the middle of a step or an undo until the crash.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::ensure;
use api::InstanceView;
use serde_json::json;
use transport::{Address, Namespace};

use super::bank::{Bank, Entry, Operation};
use super::cluster::Cluster;
use super::examples::{BANK, SEATS_MAX};
use super::service;
use super::wait::until_ok;

/// All of them wait for the bank at once, and a new service is sent at most 16 requests without a reply.
const BOOKINGS: u64 = 12;
const SEAT_CENTS: u64 = 4_500;

pub(super) struct Booking {
    pub key: String,
    pub seats: u64,
}

impl Booking {
    pub(super) fn is_refused(&self) -> bool {
        self.seats > SEATS_MAX
    }

    fn cents(&self) -> u64 {
        self.seats * SEAT_CENTS
    }

    fn entry(&self, operation: Operation) -> Entry {
        Entry {
            booking: self.key.clone(),
            operation,
            cents: self.cents(),
        }
    }

    /// Returns the entry whose reply is lost. Half of the refused bookings get as far as their refund.
    fn interrupted_entry(&self) -> Entry {
        if self.is_refused() && self.seats.is_multiple_of(2) {
            self.entry(Operation::Refund)
        } else {
            self.entry(Operation::Charge)
        }
    }

    async fn read(&self, cluster: &Cluster) -> anyhow::Result<InstanceView> {
        let key: String = url::form_urlencoded::byte_serialize(self.key.as_bytes()).collect();
        let path = format!("/v1/workers/Booking/instances/{key}");
        cluster.client(0).get(&path).await
    }
}

pub(super) struct Sagas {
    /// The key of the actor that sells the seats.
    pub show: String,
    pub bookings: Vec<Booking>,
    bank: Arc<Mutex<Bank>>,
}

impl Sagas {
    /// Starts the bank and the sagas. Returns when each saga waits for the reply to a request that has been performed.
    pub(super) async fn start(cluster: &Cluster) -> anyhow::Result<Sagas> {
        let sagas = Sagas::plan()?;
        let bank = Arc::clone(&sagas.bank);
        service::serve(cluster, &bank_address()?, move |request| {
            lock(&bank).handle(request)
        })
        .await?;
        let mut client = cluster.client(0);
        for booking in &sagas.bookings {
            let input =
                json!({ "show": sagas.show, "seats": booking.seats, "cents": booking.cents() });
            let start = json!({ "key": booking.key, "input": input });
            let reply = client
                .post("/v1/workers/Booking/instances", Some(&booking.key), &start)
                .await?;
            ensure!(
                reply.status.is_success(),
                "cannot start a booking: {}",
                String::from_utf8_lossy(&reply.body)
            );
        }
        until_ok(async || {
            let waiting = sagas.bank().unanswered();
            ensure!(
                waiting == sagas.bookings.len(),
                "only {waiting} of {BOOKINGS} sagas wait for the bank"
            );
            Ok(())
        })
        .await?;
        Ok(sagas)
    }

    fn plan() -> anyhow::Result<Sagas> {
        // The directory of `--data` can hold the bookings of an earlier demo, which this bank does not know.
        let show = SystemTime::now()
            .duration_since(UNIX_EPOCH)?
            .as_millis()
            .to_string();
        let booking = |number| Booking {
            // Only the part in braces selects the shard, so every demo spreads its sagas alike.
            key: format!("{{{number}}}/{show}"),
            seats: 1 + number % (SEATS_MAX + 2),
        };
        let bookings: Vec<Booking> = (0..BOOKINGS).map(booking).collect();
        let bank = Bank::withholding(bookings.iter().map(Booking::interrupted_entry).collect());
        Ok(Sagas {
            show,
            bookings,
            bank: Arc::new(Mutex::new(bank)),
        })
    }

    pub(super) fn bank(&self) -> MutexGuard<'_, Bank> {
        lock(&self.bank)
    }

    /// Crashes the node that waits for the bank's replies, which also leads some of the sagas. Returns its description.
    pub(super) async fn crash_leader(&self, cluster: &mut Cluster) -> anyhow::Result<String> {
        let leaders = cluster.leaders().await?;
        let gateway = &cluster.any_node()?.components.gateway;
        let leader = &leaders[&gateway.shard_of(&bank_address()?)?.0];
        let mut sagas = 0;
        for booking in &self.bookings {
            let address = gateway.address("default", "Booking", Some(&booking.key))?;
            if leaders[&gateway.shard_of(&address)?.0] == *leader {
                sagas += 1;
            }
        }
        ensure!(sagas > 0, "{leader} leads none of the sagas");
        cluster.crash(leader).await?;
        let unanswered = self.bank().unanswered();
        self.bank().resume_replies();
        Ok(format!(
            "{leader}, the leader of {sagas} sagas and the sender of {unanswered} unanswered requests"
        ))
    }

    /// Waits until no saga is running, and returns their statuses in the order of the bookings.
    pub(super) async fn outcomes(&self, cluster: &Cluster) -> anyhow::Result<Vec<String>> {
        let mut statuses = Vec::new();
        for booking in &self.bookings {
            let status = until_ok(async || {
                let status = booking.read(cluster).await?.status;
                let has_stopped = matches!(status.as_str(), "completed" | "failed" | "suspended");
                ensure!(has_stopped, "Booking/{} is still {status}", booking.key);
                Ok(status)
            });
            statuses.push(status.await?);
        }
        Ok(statuses)
    }

    /// Returns a charge for each booking and a refund for each refused one. It depends only on the inputs.
    pub(super) fn expected_ledger(&self) -> Vec<Entry> {
        let mut entries = Vec::new();
        for booking in &self.bookings {
            entries.push(booking.entry(Operation::Charge));
            if booking.is_refused() {
                entries.push(booking.entry(Operation::Refund));
            }
        }
        entries
    }
}

fn lock(bank: &Mutex<Bank>) -> MutexGuard<'_, Bank> {
    bank.lock().expect("the bank does not panic")
}

fn bank_address() -> anyhow::Result<Address> {
    Ok(Address::bare(Namespace::new("default")?, BANK)?)
}
