//! Read-only queries on a shard's state, which can run concurrently with apply.
//!
//! Each read sees only whole committed units, and pages are bounded. For linearizability, the caller must first wait
//! for a read index.

pub mod callers;
pub mod calls;
mod channels;
mod contacts;
mod dead_letters;
mod erasures;
mod history;
mod instance_counts;
mod instances;
mod isolation;
mod kinds;
mod labels;
pub mod listing;
mod mailbox;
mod messages;
mod migration;
mod names;
mod output;
pub mod overview;
mod past_settings;
mod pending_work;
mod programs;
pub(crate) mod receipts;
mod resume;
mod routes;
mod schedules;
mod services;
mod settings;
pub mod signatures;
mod sources;
mod step_times;
pub mod waits;

pub use crate::keys::QueryError;
pub use channels::{ChannelHead, channel, channels, last_cut, received, sent};
pub use contacts::{ContactPage, RecipientPage, contacts, recipients};
pub use dead_letters::{
    LetterCounts, LetterFilter, count_dead_letters, dead_letter, dead_letters, may_repeat,
};
pub use erasures::{erasure_mark, erasures};
pub use history::{HistorySize, history_size};
pub use instance_counts::{backlog, instance_counts, instances_by_status, running_by_program};
pub(crate) use instances::frame_before;
pub use instances::{
    InstanceLinks, InstanceView, frame, has_only_deferred_messages, has_table, history, instance,
    instance_without_snapshot, instances, is_large, links, next_timer,
};
pub use isolation::{Backlog, Usage, UsageCursor, backlogs, quotas, share, stored_bytes, usage};
pub(crate) use isolation::{rows, values};
pub use kinds::kind;
pub(crate) use labels::labels_of_slot;
pub use labels::{Label, labelled, labels};
pub(crate) use listing::index_progress;
pub use mailbox::{QueuedMessage, early_messages, mailbox, mailbox_busy};
pub use messages::{
    WebhookSecret, WebhookSecrets, is_open_request, message, reply, story, webhook_secrets,
};
pub use migration::MigrationCheck;
pub(crate) use migration::{frame_before_moves, last_conversion};
pub(crate) use names::{NameChanges, name_changes};
pub use names::{WorkerContents, worker_contents};
pub use output::{OutputItem, OutputPage, output};
pub use past_settings::{
    deploys, limits_since, served_at, served_before, time_zones, time_zones_since,
};
pub(crate) use pending_work::earliest_timer_ms;
pub use pending_work::{ExpiredPage, PendingWork, expired, pending_work, state_version};
pub use programs::{
    active_program, decoded_program, installed_program, open_states, recent_programs, run,
    scan_program_users, shared_program_version, shown_result,
};
pub use receipts::{has_receipt, request_of_step};
pub use resume::{ResumeFacts, resume_facts};
pub use routes::route;
pub(crate) use schedules::StartedTimes;
pub use schedules::{has_started, schedule_is_paused, scheduled_run};
pub use services::{
    OpenRequest, RequestPage, ServiceBacklog, first_ready_requests, gates, open_requests,
    requests_waiting, service_backlog,
};
pub(crate) use settings::withholds_until_ms;
pub use settings::{is_tracing, limits, semantics};
pub use sources::sources;
pub use step_times::{PointInTime, executed_at, last_step_at};

use crate::limits::PAGE_BYTES_MAX;
use crate::store::{Pair, StateRead, StoreError, successor};

/// Reads up to `rows` pairs of a range, stopping once they reach [`PAGE_BYTES_MAX`]. Starts with small reads, because
/// each value may be large.
pub(crate) fn page(
    reader: &dyn StateRead,
    from: &[u8],
    until: Option<&[u8]>,
    rows: usize,
) -> Result<Vec<Pair>, StoreError> {
    let mut page: Vec<Pair> = Vec::new();
    let (mut bytes, mut count) = (0, 2);
    let mut from = from.to_vec();
    while page.len() < rows && bytes < PAGE_BYTES_MAX {
        let wanted = count.min(rows - page.len());
        let read = reader.scan(&from, until, wanted)?;
        let is_last = read.len() < wanted;
        let read_bytes: usize = read.iter().map(|(_, value)| value.len()).sum();
        // Read as many as would fit at the current average size, but at most twice as many as before.
        let fit = PAGE_BYTES_MAX / (read_bytes / read.len().max(1)).max(1);
        count = (2 * count).min(fit.max(1));
        bytes += read_bytes;
        if let Some((key, _)) = read.last() {
            from = successor(key);
        }
        page.extend(read);
        if is_last {
            break;
        }
    }
    Ok(page)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::store::memory::{FlushMode, MemoryStores};
    use crate::store::{GroupId, StateStore, StoreProvider};

    fn filled(count: u32, bytes: usize) -> Box<dyn StateStore> {
        let mut store = MemoryStores::new(FlushMode::OnDemand)
            .open(GroupId(1))
            .unwrap();
        for number in 0..count {
            store.put(&number.to_be_bytes(), Bytes::from(vec![1; bytes]));
        }
        store.commit(1).unwrap();
        store
    }

    fn pages(store: &dyn StateRead, rows: usize) -> Vec<usize> {
        let (mut from, mut counts) = (Vec::new(), Vec::new());
        loop {
            let page = page(store, &from, None, rows).unwrap();
            let Some((key, _)) = page.last() else {
                return counts;
            };
            from = successor(key);
            counts.push(page.len());
        }
    }

    #[test]
    fn a_page_is_bounded_by_rows_and_bytes_and_the_next_continues() {
        assert_eq!(pages(&*filled(250, 10), 100), [100, 100, 50]);
        let large = pages(&*filled(40, 1 << 20), 100);
        assert_eq!(large.iter().sum::<usize>(), 40);
        let most = PAGE_BYTES_MAX >> 20;
        assert!(large.iter().all(|rows| *rows <= 2 * most), "{large:?}");
        let largest = pages(&*filled(5, 9 << 20), 100);
        assert!(largest.iter().all(|rows| *rows <= 2), "{largest:?}");
    }
}
