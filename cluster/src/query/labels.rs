//! Finds instances by label, for `list --where`. Only instances with the first label are scanned.

use transport::{Address, Namespace};

use super::instances::{InstanceView, record, view};
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::LabelsRecord;
use crate::store::{StateRead, prefix_end, successor};

/// A label's name and value.
pub type Label = (String, String);

/// Instances, and the cursor for the next page.
type Page = (Vec<InstanceView>, Option<Address>);

/// Returns the instances of a namespace or name that have all these labels, in key order, after `after`. Scans at most
/// `limit` instances.
pub fn labelled(
    reader: &dyn StateRead,
    wanted: &[Label],
    (namespace, name): (&Namespace, Option<&Address>),
    after: Option<&Address>,
    limit: usize,
) -> Result<Page, QueryError> {
    let Some((first, others)) = wanted.split_first() else {
        return Ok((Vec::new(), None));
    };
    let first = (&first.0, &first.1);
    let prefix = match name {
        Some(name) => keys::labelled(first, &name.without_key()),
        None => keys::labelled_in(first, namespace),
    };
    let from = match after {
        Some(after) => successor(&keys::labelled(first, after)),
        None => prefix.clone(),
    };
    let until = prefix_end(&prefix);
    let limit = limit.min(PAGE_ROWS_MAX);
    let page = reader.scan(&from, until.as_deref(), limit)?;
    let (mut found, mut last) = (Vec::with_capacity(page.len()), None);
    for (key, bytes) in &page {
        let address: Address = decode(key, bytes)?;
        let mut has_others = true;
        for (name, value) in others {
            let index_key = keys::labelled((name, value), &address);
            has_others = has_others && reader.get(&index_key)?.is_some();
        }
        if has_others {
            found.extend(record(reader, &address)?.map(view));
        }
        last = Some(address);
    }
    Ok((found, last.filter(|_| page.len() == limit)))
}

/// Returns the labels of an instance, or the error that prevented computing them.
pub fn labels(reader: &dyn StateRead, address: &Address) -> Result<LabelsRecord, QueryError> {
    let Some(instance) = record(reader, address)? else {
        return Ok(LabelsRecord::default());
    };
    labels_of_slot(reader, instance.slot)
}

pub(crate) fn labels_of_slot(
    reader: &dyn StateRead,
    slot: u64,
) -> Result<LabelsRecord, QueryError> {
    let key = keys::labels(slot);
    let bytes = reader.get(&key)?;
    bytes.map_or_else(
        || Ok(LabelsRecord::default()),
        |bytes| keys::decode_labels(&key, &bytes),
    )
}
