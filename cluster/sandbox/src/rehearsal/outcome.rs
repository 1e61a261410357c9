//! The outcome of a scene in one world.

use std::collections::{BTreeMap, BTreeSet};

use cluster::ProgramId;
use cluster::shard::GENERATED_KEY_PREFIX;
use vm::observation::{Kind, Lookup, Read, Shape};
use vm::{Data, ScriptError};

/// The number of a value's parts that are compared.
const PARTS_MAX: usize = 256;

/// The turns of an instance, or one of its getters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Reader {
    /// `NAME/KEY`. A generated key is cut off, because it can differ between the worlds.
    pub(super) instance: String,
    pub(super) getter: Option<String>,
}

impl Reader {
    pub(super) fn new(instance: &str, getter: Option<&str>) -> Reader {
        let instance = match instance.split_once('/') {
            Some((worker, key)) if key.starts_with(GENERATED_KEY_PREFIX) => {
                format!("{worker}/{GENERATED_KEY_PREFIX}…")
            }
            _ => instance.to_owned(),
        };
        Reader {
            instance,
            getter: getter.map(str::to_owned),
        }
    }
}

/// Something that an instance shows to the outside.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Output {
    /// A request to a destination, after so many others.
    Request(String, usize),
    Getter(String),
    Fields,
    /// The result of a method or a run.
    Result,
}

impl std::fmt::Display for Output {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Output::Request(destination, _) => write!(out, "request `{destination}`"),
            Output::Getter(name) => write!(out, "getter `{name}`"),
            Output::Fields => out.write_str("state"),
            Output::Result => out.write_str("result"),
        }
    }
}

/// The numbers, strings and other scalars of a value, by their paths.
pub(super) type Parts = BTreeMap<String, Data>;

/// Returns whether a key can follow a dot in JavaScript.
pub(super) fn is_name(key: &str) -> bool {
    key.starts_with(|it: char| !it.is_ascii_digit())
        && (key.chars()).all(|it| it.is_ascii_alphanumeric() || "_$#".contains(it))
}

/// Returns the path of a property. A finding can reach the log of a CI job, so a key that is data appears only as a hash.
pub(super) fn path_to(path: &str, key: &str) -> String {
    if !is_name(key) {
        format!(
            "{path}[key {}]",
            &blake3::hash(key.as_bytes()).to_hex()[..6]
        )
    } else if path.is_empty() {
        key.to_owned()
    } else {
        format!("{path}.{key}")
    }
}

pub(super) fn parts_of(value: &Data) -> Parts {
    fn add(parts: &mut Parts, path: &str, value: &Data) {
        match value {
            _ if parts.len() >= PARTS_MAX => {}
            Data::Array(array) => {
                for (at, item) in array.items().iter().enumerate().take(PARTS_MAX) {
                    add(parts, &format!("{path}[{at}]"), item);
                }
            }
            Data::Object(object) => {
                for (name, item) in object.properties().iter().take(PARTS_MAX) {
                    add(parts, &path_to(path, &name.to_string_lossy()), item);
                }
            }
            // A path appears in findings, so it has the position of an entry instead of its key.
            Data::Map(map) => {
                for (at, (_, item)) in map.entries().iter().enumerate().take(PARTS_MAX) {
                    add(parts, &format!("{path}[{at}]"), item);
                }
            }
            Data::Set(_) | Data::Error(_) => {}
            scalar => drop(parts.insert(path.to_owned(), scalar.clone())),
        }
    }
    let mut parts = Parts::new();
    add(&mut parts, "", value);
    parts
}

pub(super) fn kind_of(value: &Data) -> Kind {
    match value.to_plain_without_loss() {
        Data::Undefined | Data::Null => Kind::Nullish,
        Data::Boolean(_) => Kind::Boolean,
        Data::Number(_) => Kind::Number,
        Data::Text(_) => Kind::Text,
        Data::Array(_) => Kind::Array,
        Data::Object(_) => Kind::Object,
        _ => Kind::Other,
    }
}

pub(super) struct Bug {
    pub(super) error: ScriptError,
    /// Whether an invented answer may have caused it.
    pub(super) is_doubtful: bool,
}

#[derive(Default)]
pub(super) struct Outcome {
    /// The instances that have had a turn.
    pub(super) instances: BTreeSet<String>,
    pub(super) reads: BTreeMap<Reader, BTreeSet<(ProgramId, Read)>>,
    pub(super) lookups: BTreeMap<Reader, BTreeSet<(ProgramId, Lookup)>>,
    /// The start of each function that has run.
    pub(super) functions: BTreeSet<(ProgramId, u32)>,
    /// The first bug of each reader.
    pub(super) bugs: BTreeMap<Reader, Bug>,
    /// The outputs of each instance, up to the first use of an invented answer.
    pub(super) outputs: BTreeMap<(String, Output), Parts>,
    /// The results of the methods and of the run of each instance, in order.
    pub(super) replies: BTreeMap<String, Vec<Parts>>,
    /// The ruined parts of the outputs, and of the headers of requests.
    pub(super) ruins: BTreeMap<(String, Output), Parts>,
    /// The instances in which `JSON.stringify` has turned `NaN` into `null`.
    pub(super) hides_nan: BTreeSet<String>,
    /// The types of the results that runs on older code have received from each worker.
    pub(super) results: BTreeMap<(String, String), Vec<Kind>>,
    /// The objects that runs on older code have sent, each with a sender.
    pub(super) sent: BTreeMap<Shape, String>,
    /// The top-level variables of each instance that differ from their initial values at the end.
    pub(super) variables: BTreeMap<String, Vec<String>>,
    /// Whether a script has read from an invented answer. What follows would not really happen.
    pub(super) is_blind: bool,
    /// Whether an instance has used up its turns.
    pub(super) is_cut: bool,
}

/// The position of a scalar in an outcome.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub(super) instance: &'a String,
    pub(super) output: &'a Output,
    /// The number of earlier results, if the output is one.
    number: usize,
    pub(super) path: &'a String,
}

impl Outcome {
    /// Returns whether the scene has run to its end on recorded answers.
    pub(super) fn is_whole(&self) -> bool {
        !self.is_blind && !self.is_cut
    }

    /// Returns the places of all outputs, and then of all results.
    pub(super) fn places(&self) -> Vec<Place<'_>> {
        let outputs = self.outputs.iter();
        let outputs = outputs.map(|((instance, output), parts)| (instance, output, 0, parts));
        let results = self.replies.iter().flat_map(|(instance, replies)| {
            let numbered = replies.iter().enumerate();
            numbered.map(move |(number, parts)| (instance, &Output::Result, number, parts))
        });
        let mut places = Vec::new();
        for (instance, output, number, parts) in outputs.chain(results) {
            places.extend(parts.keys().map(|path| Place {
                instance,
                output,
                number,
                path,
            }));
        }
        places
    }

    fn parts_at(&self, place: Place<'_>) -> Option<&Parts> {
        match place.output {
            Output::Result => self.replies.get(place.instance)?.get(place.number),
            output => self.outputs.get(&(place.instance.clone(), output.clone())),
        }
    }

    pub(super) fn part_at(&self, place: Place<'_>) -> Option<&Data> {
        self.parts_at(place)?.get(place.path)
    }

    /// Returns whether the outcome shows what is at a place, or that nothing is.
    pub(super) fn covers(&self, place: Place<'_>) -> bool {
        self.parts_at(place)
            .is_some_and(|parts| parts.contains_key(place.path) || parts.len() < PARTS_MAX)
    }

    /// Returns the paths within the outermost collection in which a place lies.
    pub(super) fn collection_of(&self, place: Place<'_>) -> Vec<&String> {
        let Some(end) = place.path.find('[') else {
            return Vec::new();
        };
        let paths = self.parts_at(place).into_iter().flat_map(Parts::keys);
        Vec::from_iter(paths.filter(|it| it.starts_with(&place.path[..=end])))
    }

    /// Returns whether the output of a place has the top-level property in which the place lies.
    pub(super) fn has_property_of(&self, place: Place<'_>) -> bool {
        let property = |path: &'_ str| path.split(['.', '[']).next().map(str::to_owned);
        let mut paths = self.parts_at(place).into_iter().flat_map(Parts::keys);
        paths.any(|path| property(path) == property(place.path))
    }
}
