//! Finds the instances that have received data from an instance, as far as its history or theirs records it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId};

use super::instances::{history, summary};
use crate::keys::{QueryError, decode, erasures};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::{AddressHash, Fact, HistoryRecord, RecordedRequest, TurnInput};
use crate::store::{StateRead, prefix_end};

/// The instances that one page of history names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContactPage {
    /// The children.
    pub children: BTreeSet<Address>,
    /// The workflows that it has asked to start, each with the id of that request. They are also recipients.
    pub starts: Vec<(Address, MessageId)>,
    /// The cause of the first step, by which the starter of a workflow is known.
    pub first_cause: Option<MessageId>,
    /// The instances that it has called, sent to or answered. They can include children.
    pub recipients: BTreeSet<Address>,
    /// Whether others may be missing, because steps were removed or did not record all their calls.
    pub is_partial: bool,
    /// The step at which the next page starts.
    pub next: Option<u64>,
}

/// Reads the page of an instance's history that starts at the step `from`.
pub fn contacts(
    reader: &dyn StateRead,
    address: &Address,
    from: u64,
) -> Result<ContactPage, QueryError> {
    let Some(record) = summary(reader, address)? else {
        return Ok(ContactPage::default());
    };
    let steps = history(reader, address, from, PAGE_ROWS_MAX)?;
    let next = steps.last().map(|(number, _)| number + 1);
    let mut page = ContactPage {
        is_partial: record.history_first > 1,
        first_cause: steps.first().and_then(|(_, step)| step.stamp.cause),
        next: next.filter(|next| *next <= record.step),
        ..ContactPage::default()
    };
    page.recipients.extend(record.watcher);
    for (_, step) in steps {
        page.add(address, step);
    }
    // An address without a key is that of a service.
    let is_other_instance = |other: &Address| other.key().is_some() && other != address;
    page.recipients.retain(is_other_instance);
    Ok(page)
}

/// Instances whose history has a one-way message, a reply or a subscribed value from given senders.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecipientPage {
    /// The instances, except reactive functions.
    pub recipients: BTreeSet<Address>,
    /// The reactive functions, which every erasure of a sender resets.
    pub functions: BTreeSet<Address>,
    /// The cursor of the next page.
    pub next: Option<Vec<u8>>,
}

/// Reads a page of a shard's recipients of `senders`. The first page has an empty cursor.
pub fn recipients(
    reader: &dyn StateRead,
    senders: &BTreeSet<AddressHash>,
    cursor: &[u8],
) -> Result<RecipientPage, QueryError> {
    let mut page = RecipientPage::default();
    for &sender in senders {
        let prefix = erasures::deliveries_from(sender);
        let until = prefix_end(&prefix);
        if until.as_deref().is_some_and(|until| until <= cursor) {
            continue;
        }
        let mut from = prefix.max(cursor.to_vec());
        while let Some((key, bytes)) = reader.scan(&from, until.as_deref(), 1)?.pop() {
            let slot = erasures::recipient_slot(&key)?;
            match reader.get(&erasures::function(sender, slot))? {
                Some(_) => page.functions.insert(decode(&key, &bytes)?),
                None => page.recipients.insert(decode(&key, &bytes)?),
            };
            from = erasures::delivery(sender, slot + 1, 0);
            if page.recipients.len() + page.functions.len() == PAGE_ROWS_MAX {
                page.next = Some(from);
                return Ok(page);
            }
        }
    }
    Ok(page)
}

impl ContactPage {
    fn add(&mut self, owner: &Address, step: HistoryRecord) {
        // The recipients of an earlier release have not recorded their senders.
        self.is_partial |= !step.details.semantics.end().erases_everywhere();
        match step.input {
            TurnInput::Message {
                from,
                call: Some(_),
                ..
            }
            | TurnInput::Reply { from, .. } => self.recipients.extend(from),
            _ => {}
        }
        for fact in step.details.facts {
            match fact {
                Fact::Call(call) => {
                    let target = Address::parse(owner.namespace().clone(), &call.target).ok();
                    if call.request.method().as_deref() == Some(vm::reserved::START) {
                        self.starts
                            .extend(target.clone().map(|it| (it, call.message)));
                    }
                    match call.request {
                        RecordedRequest::Child(_) => self.children.extend(target),
                        _ => self.recipients.extend(target),
                    }
                }
                Fact::Truncated => self.is_partial = true,
                _ => {}
            }
        }
    }
}
