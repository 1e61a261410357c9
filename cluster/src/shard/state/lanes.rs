//! Lanes: one queue of deferred jobs for each name that has a backlog.
//!
//! Jobs leave a lane in the order in which they entered it. They live in the store, so a long backlog costs
//! neither memory nor time at a checkpoint. `turns::fairness` decides which jobs are deferred and which lane runs next.

use transport::Address;

use crate::hash::linked;
use crate::keys::{self, QueryError, decode};
use crate::message::Parcel;
use crate::record::LaneRecord;
use crate::shard::state::queue::Job;
use crate::shard::{Routing, ShardError};

/// The worker or service that a queue of deferred jobs belongs to; `None` for the shard's own housekeeping.
pub(crate) type Lane = Option<Address>;

impl Routing {
    /// Returns the record of a lane. A new lane is last in the round-robin order.
    pub(in crate::shard) fn open_lane(&mut self, lane: &Lane) -> &mut LaneRecord {
        let records = &mut self.records;
        self.lanes.get_or_insert_with(lane, || {
            records.meta.queue_next += 1;
            LaneRecord {
                id: records.meta.queue_next,
                ticket: records.meta.queue_next,
                since_ms: records.now_ms,
                ..LaneRecord::default()
            }
        })
    }

    pub(in crate::shard) fn push_to_lane(&mut self, lane: &Lane, job: &Job) {
        #[cfg(debug_assertions)]
        if self.records.is_mutant(crate::shard::Mutant::DropQueue) {
            return;
        }
        let (bytes, is_worker) = (keys::encode_record(job), !self.is_for_service(job));
        let length = bytes.len() as u64;
        let record = self.open_lane(lane);
        let key = keys::lane_job(record.id, record.next);
        record.next += 1;
        record.bytes += length;
        record.is_worker |= is_worker;
        record.chain = linked(&record.chain, keys::QUEUE, &bytes);
        (record.sender, record.hops) = match job {
            Job::Parcel(Parcel::Message(message)) => (message.from.clone(), message.hops),
            Job::Parcel(Parcel::Spawn(spawn)) => (spawn.watcher.clone(), spawn.hops),
            Job::Parcel(Parcel::Call(call)) => (call.spawn.watcher.clone(), call.spawn.hops),
            _ => (None, 0),
        };
        self.records.store.put_new(&key, bytes);
        let quotas = &mut self.records.quotas;
        if let Some(quota) = lane.as_ref().and_then(|it| quotas.get_mut(it.namespace())) {
            quota.written_bytes += length;
        }
    }

    /// Takes the oldest job. A lane that is empty afterwards is removed.
    pub(in crate::shard) fn pop_from_lane(
        &mut self,
        lane: &Lane,
    ) -> Result<Option<Job>, ShardError> {
        let Some(record) = self.lanes.get_mut(lane) else {
            return Ok(None);
        };
        let mut job = None;
        if record.queued() > 0 {
            let key = keys::lane_job(record.id, record.first);
            let Some(bytes) = self.records.store.get(&key)? else {
                let reason = "a deferred job is missing".to_owned();
                return Err(QueryError::Corrupt { key, reason }.into());
            };
            self.records.store.delete(&key);
            record.first += 1;
            record.bytes -= bytes.len() as u64;
            record.has_long_turns = false;
            job = Some(decode(&key, &bytes)?);
        }
        if record.queued() == 0 {
            self.lanes.remove(lane);
        }
        Ok(job)
    }

    /// Moves a lane to the end of the round-robin order.
    pub(in crate::shard) fn rotate_lane(&mut self, lane: &Lane) {
        if let Some(record) = self.lanes.get_mut(lane) {
            self.records.meta.queue_next += 1;
            record.ticket = self.records.meta.queue_next;
        }
    }

    /// Returns the number of deferred jobs for the worker or service that the address belongs to.
    pub(crate) fn queued_for(&self, address: &Address) -> u64 {
        if self.lanes.is_empty() {
            return 0;
        }
        let record = self.lanes.get(&Some(address.without_key()));
        record.map_or(0, LaneRecord::queued)
    }

    pub(in crate::shard) fn is_for_service(&self, job: &Job) -> bool {
        match job {
            Job::Service(_) | Job::Parcel(Parcel::Permit(_)) => true,
            Job::Parcel(Parcel::Message(message)) => {
                message.to.key().is_none() && self.programs.active(&message.to).is_none()
            }
            _ => false,
        }
    }
}
