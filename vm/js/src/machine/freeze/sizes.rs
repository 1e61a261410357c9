//! Names the part of a value that has made it too large.

use crate::codes::ErrorCode;
use crate::data::Data;
use crate::error::Trap;
use crate::limits::Limit;
use crate::machine::Machine;

/// The number of properties and indices up to which a path is shown.
const PATH_STEPS_MAX: usize = 8;
const KEY_UNITS_MAX: usize = 40;

/// Returns the member that has more than half of a value's size, and the step to it.
fn largest_member(value: &Data) -> Option<(String, &Data)> {
    let is_most = |member: &Data| member.shape().byte_count > value.shape().byte_count / 2;
    if let Some(items) = value.as_array() {
        let at = items.iter().position(is_most)?;
        return Some((format!("[{at}]"), &items[at]));
    }
    let Data::Object(object) = value else {
        return None;
    };
    let (key, member) = object.properties().iter().find(|(_, it)| is_most(it))?;
    Some((format!(".{}", key.slice(0, KEY_UNITS_MAX)), member))
}

fn describe(whole: &Data) -> String {
    let (mut path, mut part) = (String::new(), whole);
    for _ in 0..PATH_STEPS_MAX {
        let Some((step, member)) = largest_member(part) else {
            break;
        };
        (path, part) = (path + &step, member);
    }
    let size = match (part.as_text(), part.as_array()) {
        (Some(text), _) => format!("is a string of {} characters", text.len()),
        (_, Some(items)) => format!(
            "has {} items in {} bytes",
            items.len(),
            part.shape().byte_count
        ),
        _ => format!("has {} bytes", part.shape().byte_count),
    };
    // `fetch` is usually called deep inside a library, so the stack does not show what was sent.
    let is_request = ["url", "method"]
        .iter()
        .all(|it| whole.property(it).is_some());
    let owner = if is_request {
        "the HTTP request"
    } else {
        "the value"
    };
    match path.trim_start_matches('.') {
        "" => format!("{owner} {size}"),
        path => format!("`{path}` of {owner} {size}"),
    }
}

impl Machine<'_> {
    /// Creates the trap for a value that exceeds a limit on its size.
    #[cold]
    pub fn too_large(&self, code: ErrorCode, limit: Limit, value: &Data) -> Trap {
        if !self.is_standard() || !self.semantics.names_largest_value() {
            return self.limit_exceeded(code, limit);
        }
        let message = limit.message_for(self.limits, self.semantics);
        Trap::fatal(code, format!("{message}; {}", describe(value)))
    }
}
