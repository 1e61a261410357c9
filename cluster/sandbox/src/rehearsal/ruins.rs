//! Finds the values that JavaScript makes of missing or mistyped ones, and quotes values without revealing them.

use vm::Data;

use super::outcome::{Parts, path_to};

const TRACES: [&str; 3] = ["undefined", "NaN", "[object Object]"];
/// The number of ruined parts that are kept of one value.
const RUINS_MAX: usize = 8;
/// A finding can reach the log of a CI job, so it shows only the start of a longer string.
const WHOLE_CHARACTERS_MAX: usize = 8;
const SHOWN_CHARACTERS: usize = 4;

fn trace_in(text: &str) -> Option<&'static str> {
    TRACES.into_iter().find(|it| text.contains(it))
}

pub(super) fn is_ruined(value: &Data) -> bool {
    match value {
        Data::Number(number) | Data::Date(number) => number.is_nan(),
        Data::Text(text) => trace_in(&text.to_string_lossy()).is_some(),
        _ => false,
    }
}

/// Returns the ruined parts of a value of any size. With `hides_nan`, a `null` is taken for the JSON of `NaN`.
pub(super) fn ruins_of(value: &Data, hides_nan: bool) -> Parts {
    let mut ruins = Parts::new();
    let mut open = vec![(String::new(), value)];
    while let Some((path, value)) = open.pop().filter(|_| ruins.len() < RUINS_MAX) {
        let item = |it| (format!("{path}[…]"), it);
        match value {
            Data::Array(array) => open.extend(array.items().iter().map(item)),
            Data::Set(set) => open.extend(set.values().iter().map(item)),
            Data::Map(map) => {
                let parts = map.entries().iter().flat_map(|(key, value)| [key, value]);
                open.extend(parts.map(item));
            }
            Data::Object(object) => {
                let properties = object.properties().iter();
                open.extend(
                    properties.map(|(name, it)| (path_to(&path, &name.to_string_lossy()), it)),
                );
            }
            Data::Null if hides_nan => _ = ruins.insert(path, Data::Number(f64::NAN)),
            _ if is_ruined(value) => _ = ruins.insert(path, value.clone()),
            _ => {}
        }
    }
    ruins
}

pub(super) fn quote(value: Option<&Data>) -> String {
    match value {
        None | Some(Data::Undefined) => "nothing".to_owned(),
        Some(Data::Number(number)) if number.is_nan() => "NaN".to_owned(),
        Some(Data::Text(text)) => {
            let text = text.to_string_lossy();
            if let Some(trace) = trace_in(&text) {
                format!("a string with \"{trace}\"")
            } else if text.chars().count() <= WHOLE_CHARACTERS_MAX {
                format!("{text:?}")
            } else {
                let start = text.chars().take(SHOWN_CHARACTERS).chain(['…']);
                format!("{:?}", String::from_iter(start))
            }
        }
        Some(value @ (Data::Null | Data::Boolean(_) | Data::Number(_) | Data::Date(_))) => {
            value.to_json()
        }
        Some(_) => "another value".to_owned(),
    }
}
