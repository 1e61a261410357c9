//! Finds the instances that have received data from an instance, as far as its history records them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use transport::Address;

use super::instances::{history, summary};
use crate::keys::QueryError;
use crate::limits::PAGE_ROWS_MAX;
use crate::record::{Fact, HistoryRecord, RecordedRequest, TurnInput};
use crate::store::StateRead;

/// The instances that one page of history names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContactPage {
    /// The children.
    pub children: BTreeSet<Address>,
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

impl ContactPage {
    fn add(&mut self, owner: &Address, step: HistoryRecord) {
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
