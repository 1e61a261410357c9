//! Summarizes the differences between two states.

use api::JsonText;
use serde_json::Value;

use crate::output;

/// The maximum number of changes to list. Further changes are only counted.
const PARTS: usize = 4;
/// The maximum length of a value, in characters.
const SHOWN: usize = 40;

/// Lists the properties that differ between `before` and `after`, in the order of `after`.
pub(in crate::commands) fn between(
    before: Option<&[JsonText]>,
    after: Option<&[JsonText]>,
) -> String {
    let Some(after) = after else {
        return "unknown".to_owned();
    };
    let parse = |state: &JsonText| state.read::<Value>().unwrap_or_default();
    let Some(before) = before else {
        let all = after.iter().map(|state| shown(Some(&parse(state))));
        return all.collect::<Vec<_>>().join(" ");
    };
    let mut parts = Vec::new();
    for at in 0..after.len().max(before.len()) {
        let (old, new) = (before.get(at).map(parse), after.get(at).map(parse));
        let name = match at {
            0 => String::new(),
            at => format!("[{at}]"),
        };
        compare(&name, old.as_ref(), new.as_ref(), &mut parts);
    }
    let more = parts.len().saturating_sub(PARTS);
    parts.truncate(PARTS);
    if more > 0 {
        parts.push(format!("and {more} more"));
    }
    parts.join(", ")
}

fn compare(name: &str, old: Option<&Value>, new: Option<&Value>, parts: &mut Vec<String>) {
    if old == new {
        return;
    }
    match (old, new) {
        (Some(Value::Object(old)), Some(Value::Object(new))) => {
            let removed = old.keys().filter(|key| !new.contains_key(*key));
            for key in new.keys().chain(removed) {
                let name = match name {
                    "" => key.clone(),
                    name => format!("{name}.{key}"),
                };
                compare(&name, old.get(key), new.get(key), parts);
            }
        }
        (Some(Value::Array(old)), Some(Value::Array(new))) => {
            for at in 0..old.len().max(new.len()) {
                compare(&format!("{name}[{at}]"), old.get(at), new.get(at), parts);
            }
        }
        _ => {
            let change = format!("{} → {}", shown(old), shown(new));
            parts.push(match name {
                "" => change,
                name => format!("{name} {change}"),
            });
        }
    }
}

fn shown(value: Option<&Value>) -> String {
    match value {
        Some(value) => output::shortened(&value.to_string(), SHOWN),
        None => "nothing".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changed(before: &[&str], after: &[&str]) -> String {
        let texts = |all: &[&str]| -> Vec<JsonText> {
            all.iter()
                .map(|text| JsonText::parse(text).unwrap())
                .collect()
        };
        between(Some(&texts(before)), Some(&texts(after)))
    }

    #[test]
    fn only_parts_that_differ_are_named() {
        let before = [r#"{"balance":80,"owner":{"name":"ann"},"seen":[1]}"#];
        let after = [r#"{"balance":-20,"owner":{"name":"ann"},"seen":[1,2]}"#];
        assert_eq!(
            changed(&before, &after),
            "balance 80 → -20, seen[1] nothing → 2"
        );
        assert_eq!(changed(&["1"], &["1"]), "");
        assert_eq!(
            changed(&["1"], &["2", "\"inner\""]),
            "1 → 2, [1] nothing → \"inner\""
        );
        assert_eq!(
            changed(&["[0,0,0,0,0,0]"], &["[1,1,1,1,1,1]"]),
            "[0] 0 → 1, [1] 0 → 1, [2] 0 → 1, [3] 0 → 1, and 2 more"
        );
    }
}
