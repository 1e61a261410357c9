//! Builds the indexes of waits and of ordered labels for the instances and early messages that precede semantics version 7.

use transport::Address;

use crate::keys::index::INSTANCES;
use crate::keys::{self, QueryError, decode};
use crate::limits::{PAGE_BYTES_MAX, PAGE_ROWS_MAX};
use crate::message::Message;
use crate::record::{CountProgress, InstanceRecord, InstanceStatus};
use crate::shard::state::queue::Job;
use crate::shard::{ShardError, Workers};
use crate::store::successor;
use crate::{large, query};

/// The maximum number of instances that one job visits.
const INDEXED_PER_JOB: usize = 32;

/// The cost of decoding and indexing a run, as a multiple of the cost of a delivery.
const DELIVERIES_PER_INSTANCE: u64 = 8;

impl Workers {
    /// Enables the index once the semantics version has it.
    pub(crate) fn start_indexing_waits(&mut self) -> Result<(), ShardError> {
        let records = &mut self.routing.records;
        if !records.semantics.indexes_waits() || records.index.waits.progress != CountProgress::None
        {
            return Ok(());
        }
        let first = CountProgress::Before(INSTANCES.0.to_vec());
        records.index.waits.set_progress(&mut *records.store, first);
        let mut from = vec![keys::EARLY];
        loop {
            let page = query::page(
                &*records.store,
                &from,
                Some(&[keys::EARLY + 1]),
                PAGE_ROWS_MAX,
            )?;
            if page.is_empty() {
                break;
            }
            for (key, bytes) in page {
                let (_expires_ms, message): (u64, Message) = decode(&key, &bytes)?;
                records.index.waits.count_early(&message.to, 1);
                from = successor(&key);
            }
        }
        self.index_more_waits()
    }

    /// Indexes the next page of existing instances.
    pub(in crate::shard) fn index_more_waits(&mut self) -> Result<(), ShardError> {
        let CountProgress::Before(from) = self.routing.records.index.waits.progress.clone() else {
            return Ok(());
        };
        // Write cached instances first, so that the scan sees the changes of this entry.
        self.write_instances();
        let page = query::page(
            &*self.routing.records.store,
            &from,
            Some(&INSTANCES.1),
            INDEXED_PER_JOB,
        )?;
        let mut progress = CountProgress::All;
        let mut read_bytes = 0;
        for (key, value) in page {
            let records = &mut self.routing.records;
            let bytes = large::assemble(&*records.store, &key, value)?;
            let record: InstanceRecord = decode(&key, &bytes)?;
            let cost = records
                .limits
                .delivery_instructions
                .saturating_mul(DELIVERIES_PER_INSTANCE);
            records.budget.spend(cost);
            let labels = query::labels_of_slot(&*records.store, record.slot)?;
            for name in labels.labels.keys() {
                records.order_label(&record.address, (&labels, name), true);
            }
            if let Some(error) = labels.error {
                records.set_label_error(&record, Some(&error))?;
            }
            if record.status == InstanceStatus::Running {
                self.index_waits_of(&record.address)?;
            }
            progress = CountProgress::Before(successor(&key));
            read_bytes += bytes.len();
            if read_bytes >= PAGE_BYTES_MAX {
                break;
            }
        }
        if progress != CountProgress::All {
            self.routing.push(Job::IndexWaits);
        }
        let records = &mut self.routing.records;
        records
            .index
            .waits
            .set_progress(&mut *records.store, progress);
        Ok(())
    }

    fn index_waits_of(&mut self, address: &Address) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        match self.routing.load_run(&mut instance) {
            // A damaged run that nobody uses must not stop its shard during an upgrade.
            Ok(()) | Err(ShardError::Query(QueryError::Corrupt { .. })) => {}
            Err(error) => return Err(error),
        }
        let records = &mut self.routing.records;
        let waits = instance.current_waits(records.now_ms);
        instance.set_waits(&mut records.index, &mut *records.store, waits);
        self.cache.put(handle, instance);
        Ok(())
    }
}
