//! Records that the script has changed data which a running try may have read. `runtime/api/retries/overtaking.ts` has the record.

use super::records::Try;
use crate::tasks::turn::tries::{property, set};
use js::data::value::HeapId;
use js::image::{Intrinsic, Slot};
use js::machine::Machine;

const LATEST: &str = "latest";
const WRITER: &str = "writer";
const WRITTEN: &str = "written";
const WRITTEN_BY_OTHERS: &str = "writtenByOthers";

fn record(machine: &Machine<'_>) -> Option<HeapId> {
    property(machine, Intrinsic::Runtime.id(), "marks")?.as_node()
}

/// Returns the mark of the youngest try, while any step is running.
pub(super) fn latest_mark(machine: &Machine<'_>) -> Option<HeapId> {
    property(machine, record(machine)?, LATEST)?.as_node()
}

/// Notes a write by the script in `writer`, or outside all tries.
pub(super) fn note_write(machine: &mut Machine<'_>, writer: Option<Try>) {
    let Some((record, latest)) = record(machine).zip(latest_mark(machine)) else {
        return;
    };
    let writer = writer.and_then(|it| it.node(machine, "mark"));
    let read = |name| property(machine, record, name).and_then(Slot::as_node);
    let (earlier_writer, written) = (read(WRITER), read(WRITTEN));
    let slot = |mark: Option<HeapId>| mark.map_or(Slot::Undefined, Slot::Node);
    if earlier_writer != writer {
        set(machine, record, WRITTEN_BY_OTHERS, slot(written));
        set(machine, record, WRITER, slot(writer));
    }
    if written != Some(latest) {
        set(machine, record, WRITTEN, Slot::Node(latest));
    }
}
