//! Reports a state that is near its size limit, or beyond it.
//!
//! Only a collection tells the size. One is due at 70% of the limit, and it warns from 65% on, so that an instance just below the
//! warning does not collect its heap in every turn.

use crate::protocol::{Note, TurnContext};
use crate::tasks::Table;
use crate::tasks::turn::Setting;
use js::data::value::HeapId;
use js::error::ScriptError;
use js::image::Image;
use js::limits::Limit;

const MEASURED_PERCENT: u64 = 70;
const WARNED_PERCENT: u64 = 65;

fn percent(setting: &Setting<'_>, bytes: u64) -> u64 {
    bytes.saturating_mul(100) / setting.context.limits.state_bytes.max(1)
}

/// Returns whether an image may have come near the limit since its last collection.
#[inline]
pub(in crate::tasks::turn) fn is_measurement_due(setting: &Setting<'_>, image: &Image) -> bool {
    image.stored_bytes() > setting.context.limits.state_bytes / 2
        && percent(setting, image.stored_bytes()) >= MEASURED_PERCENT
        && percent(setting, image.collected_bytes()) < WARNED_PERCENT
        && setting.context.semantics.announces_limits()
}

/// Returns the note for an image that has just been collected, if it is near the limit or was before.
pub(in crate::tasks::turn) fn size_note(setting: &Setting<'_>, image: &Image) -> Option<Note> {
    let before = setting.tasks.map_or(0, |it| it.image.collected_bytes());
    let [before, now] = [before, image.stored_bytes()].map(|bytes| percent(setting, bytes));
    let advice = if setting.definition.task_kind().has_lasting_fields() {
        "keep large collections in a `table()` instead of a `Map` or an array"
    } else {
        "keep large collections in an actor with a `table()`"
    };
    let limit = setting.context.limits.state_bytes.div_ceil(1 << 20);
    let warning = (now >= WARNED_PERCENT)
        .then(|| format!("the state has {now}% of its limit of {limit} MiB; {advice}"));
    let is_news = before.max(now) >= WARNED_PERCENT && setting.context.semantics.announces_limits();
    is_news.then_some(Note::NearLimit(warning))
}

#[cold]
pub(in crate::tasks::turn) fn too_large(
    setting: &Setting<'_>,
    image: &Image,
    root: HeapId,
    table: &mut Table,
) -> ScriptError {
    let TurnContext {
        limits, semantics, ..
    } = *setting.context;
    let mut error = ScriptError::limit(Limit::StateBytes, limits, semantics);
    if semantics.names_largest_value() {
        let heap = (setting.program, image);
        let instance = setting.class.map(|_| root);
        let roots: Vec<HeapId> = table
            .roots()
            .into_iter()
            .map(|id| *id)
            .chain([root])
            .collect();
        if let Some(largest) =
            crate::tasks::largest::describe(heap, instance, &table.suspended, roots.into_iter())
        {
            error.message = format!("{}; {largest}", error.message);
        }
    }
    if semantics.divides_all_turns() && table.continuation().is_some() {
        error.message.push_str(
            "; a long turn was storing its variables to continue in another, which a larger `budget` avoids",
        );
    }
    error
}
