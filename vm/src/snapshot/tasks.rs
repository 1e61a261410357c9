//! The part of a snapshot that holds the table and the image of an async or class worker.

use std::sync::Arc;

use super::SnapshotError;
use crate::program::Program;
use crate::protocol::{CallId, Phase};
use crate::tasks::table::{Anchors, Ledger};
use crate::tasks::{Table, Tasks};
use crate::worker::Worker;
use js::data::value::HeapId;
use js::image::Image;
use js::segments::Output;

pub(super) fn write(tasks: &Tasks, program: &Program, out: &mut Output<'_>) {
    match tasks.table.as_deref() {
        Some(table) if out.is_segmented() => {
            out.serialize(&(tasks.root, Some(())));
            super::segmented::write_table(table, out);
        }
        table => out.serialize(&(tasks.root, table)),
    }
    let context = program.code().image_context();
    tasks.image.write(&tasks.base, context, out);
}

pub(super) fn decode(
    bytes: &[u8],
    (ledger, anchors): (Option<Ledger>, Option<Anchors>),
    worker: &Worker,
    program: &Program,
) -> Result<Tasks, SnapshotError> {
    let definition = program.definition(worker.core.definition);
    let definition =
        definition.filter(|definition| definition.is_async() && worker.core.phase != Phase::New);
    let definition = definition.ok_or(SnapshotError::Mismatch(
        "the worker is not a running async function or class",
    ))?;
    let ((mut root, mut table), rest): ((HeapId, Option<Table>), _) =
        postcard::take_from_bytes(bytes)
            .map_err(|error| SnapshotError::Malformed(error.to_string()))?;
    if let Some(ledger) = ledger {
        table.get_or_insert_default().ledger = ledger;
    }
    if let Some((table, anchors)) = table.as_mut().zip(anchors) {
        table.anchors = anchors;
    }
    let base = program.code().shared_base();
    let image = Image::decode(rest, base, program.code().image_context());
    let image = image.map_err(|error| SnapshotError::Malformed(error.to_string()))?;
    let mut roots = table.iter_mut().flat_map(Table::roots).chain([&mut root]);
    if !roots.all(|id| image.node(base, *id).is_some()) {
        return Err(SnapshotError::Mismatch(
            "the table refers to a missing node",
        ));
    }
    drop(roots);
    if !table
        .as_ref()
        .is_none_or(|table| has_known_numbers(table, worker))
    {
        return Err(SnapshotError::Mismatch(
            "the table has an unknown timer or call",
        ));
    }
    Ok(Tasks {
        base: Arc::clone(base),
        kind: definition.task_kind(),
        image,
        root,
        table: table.map(Arc::new),
    })
}

fn has_known_numbers(table: &Table, worker: &Worker) -> bool {
    table
        .timer_numbers()
        .all(|timer| timer < worker.core.timers)
        && table
            .calls
            .iter()
            .all(|call| CallId::sequence(call.number) < worker.core.calls)
}
