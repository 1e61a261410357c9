//! Compares the outcomes of a scene. A deploy may change what workers do, but not in these three ways:
//!
//! - **A lost read.** Code no longer finds a property of an old value, and reads one that the value lacks.
//! - **A new bug.** Only Mixed throws an error of the engine, or shows `NaN` or `undefined` where Old has a value.
//! - **A wrong mixture.** Old and New agree on an output, but Mixed differs.

use std::collections::BTreeSet;

use cluster::ProgramId;
use vm::Data;
use vm::observation::{Kind, Read, Shape};
use vm::worker::Records;

use super::finding::{Finding, Origin};
use super::outcome::{Outcome, Output, Reader};
use super::scenes::{Cue, Scene};
use super::scripts::{Scripts, worker_of};
use super::world::Holder;

type Reads = BTreeSet<(ProgramId, Read)>;

const QUOTE_MAX: usize = 60;

/// A part of an output that differs between Old and Mixed.
struct Difference<'a> {
    key: &'a (String, Output),
    path: &'a str,
    old: &'a Data,
    mixed: Option<&'a Data>,
}

fn is_same(one: Option<&Data>, other: Option<&Data>) -> bool {
    match (one, other) {
        (Some(Data::Number(one)), Some(Data::Number(other))) => one.total_cmp(other).is_eq(),
        _ => one == other,
    }
}

/// Returns whether a value is what JavaScript makes of a missing or mistyped one.
fn is_garbled(value: &Data) -> bool {
    match value {
        Data::Number(number) | Data::Date(number) => number.is_nan(),
        Data::Text(text) => {
            let text = text.to_string_lossy();
            ["undefined", "NaN", "[object Object]"]
                .iter()
                .any(|it| text.contains(it))
        }
        _ => false,
    }
}

fn quote(value: Option<&Data>) -> String {
    let mut text = match value {
        None | Some(Data::Undefined) => "nothing".to_owned(),
        Some(Data::Number(number)) if number.is_nan() => "NaN".to_owned(),
        Some(value) => value.to_json(),
    };
    if text.len() > QUOTE_MAX {
        text.truncate(text.floor_char_boundary(QUOTE_MAX));
        text.push('…');
    }
    text
}

impl std::fmt::Display for Difference<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (instance, output) = self.key;
        write!(
            out,
            "the {output} of {instance} would have {}",
            quote(self.mixed)
        )?;
        if !self.path.is_empty() {
            write!(out, " as `{}`", self.path)?;
        }
        write!(out, " instead of {}", quote(Some(self.old)))
    }
}

fn name_of(kind: Kind) -> &'static str {
    match kind {
        Kind::Nullish => "nothing",
        Kind::Boolean => "a boolean",
        Kind::Number => "a number",
        Kind::Text => "a string",
        Kind::Array => "an array",
        Kind::Object => "an object",
        Kind::Other => "an object of a built-in class",
    }
}

fn is_other_kind(old: Kind, mixed: Kind) -> bool {
    old != mixed && old != Kind::Nullish && mixed != Kind::Nullish
}

pub(super) struct Comparison<'a> {
    scripts: &'a Scripts,
    holders: &'a [Holder],
    scene: &'a Scene,
    old: &'a Outcome,
    mixed: &'a Outcome,
    /// The objects in the scene's message.
    cue: BTreeSet<Shape>,
}

impl<'a> Comparison<'a> {
    pub(super) fn new(
        scripts: &'a Scripts,
        holders: &'a [Holder],
        scene: &'a Scene,
        [old, mixed]: [&'a Outcome; 2],
    ) -> Self {
        let mut records = Records::default();
        if let Cue::Waiting(message) | Cue::Borrowed(message) = &scene.cue {
            records.add_data(message, &BTreeSet::new());
        }
        Comparison {
            scripts,
            holders,
            scene,
            old,
            mixed,
            cue: records.shapes,
        }
    }

    /// Returns the lost reads, or else a new bug.
    pub(super) fn findings(&self) -> Vec<Finding> {
        let readers = self
            .mixed
            .reads
            .iter()
            .filter_map(|(reader, mixed)| Some((reader, self.old.reads.get(reader)?, mixed)));
        // A reader that an invented answer has stopped might have gone on to read the rest.
        let readers = readers.filter(|(reader, ..)| {
            !self
                .mixed
                .bugs
                .get(*reader)
                .is_some_and(|it| it.is_doubtful)
        });
        let lost = readers.filter_map(|(reader, old, mixed)| {
            self.lost_read(reader, old, mixed)
                .or_else(|| self.lost_result(reader, old, mixed))
        });
        let mut findings = Vec::from_iter(lost);
        if findings.is_empty() {
            findings.extend(self.retyped_result());
        }
        for finding in &mut findings {
            let bug = || self.new_bug().map(|it| it.problem);
            finding.effect = self
                .differences()
                .next()
                .map(|it| it.to_string())
                .or_else(bug);
        }
        if findings.is_empty() && !self.has_outdated_arguments() {
            findings.extend(self.new_bug().or_else(|| self.garbled_output()));
        }
        findings
    }

    /// Returns where an object of this shape comes from, if it is from before the deploy.
    fn origin(&self, reader: &Reader, shape: &Shape) -> Option<Origin> {
        let holders = self
            .holders
            .iter()
            .filter(|it| it.records.shapes.contains(shape));
        let names = holders.map(|it| Reader::new(&it.address.to_string(), None).instance);
        let holder = names.max_by_key(|it| *it == reader.instance);
        let is_queued = matches!(self.scene.cue, Cue::Waiting(_)) && self.cue.contains(shape);
        match (holder, self.mixed.sent.get(shape)) {
            (Some(holder), _) if holder == reader.instance => Some(Origin::Stored(holder)),
            (_, Some(sender)) => Some(Origin::Sent(sender.clone())),
            _ if is_queued => Some(Origin::Queued(self.scene.instance.to_string())),
            (holder, None) => holder
                .filter(|it| self.mixed.instances.contains(it))
                .map(Origin::Stored),
        }
    }

    /// Iterates over the reads of properties that only Mixed seeks in vain.
    fn new_misses(&self) -> impl Iterator<Item = (&Reader, &Read)> {
        let old = self
            .old
            .reads
            .values()
            .flatten()
            .filter(|(_, it)| it.found.is_none());
        let old = BTreeSet::from_iter(old.map(|(_, it)| (&it.name, &it.shape)));
        let all = self
            .mixed
            .reads
            .iter()
            .flat_map(|(reader, reads)| reads.iter().map(move |(_, it)| (reader, it)));
        all.filter(move |(_, it)| it.found.is_none() && !old.contains(&(&it.name, &it.shape)))
    }

    /// Returns whether the new code expects other arguments than the borrowed ones, which its clients will send.
    fn has_outdated_arguments(&self) -> bool {
        let mut misses = self.new_misses();
        misses.any(|(reader, it)| {
            self.cue.contains(&it.shape) && self.origin(reader, &it.shape).is_none()
        })
    }

    /// Finds new code that misreads an old value.
    fn lost_read(&self, reader: &Reader, old: &Reads, mixed: &Reads) -> Option<Finding> {
        let (scripts, worker) = (self.scripts, worker_of(&reader.instance));
        let mut misses = mixed
            .iter()
            .filter(|(program, it)| it.found.is_none() && scripts.is_new(*program));
        misses.find_map(|(program, miss)| {
            let (added, origin) = (miss.name.as_deref()?, self.origin(reader, &miss.shape)?);
            let of_object = || old.iter().filter(|(_, it)| it.shape == miss.shape);
            let (before, lost) = of_object().find(|(before, it)| {
                // The code may have added properties to the object before it reads the former one.
                let is_found = |other: &Read| {
                    other.name == it.name
                        && other.found.is_some()
                        && it.shape.iter().all(|key| other.shape.contains(key))
                };
                it.name.as_ref().is_some_and(|name| {
                    it.shape.contains(name)
                        && !mixed.iter().any(|(_, other)| is_found(other))
                        && !scripts.outline(*before).keeps_read(
                            &scripts.outline(*program),
                            it.offset,
                            name,
                        )
                })
            })?;
            // An optional property that was absent before is a successor only if the new code supplies it.
            let was_optional = of_object().any(|(_, it)| it.name == miss.name);
            let is_supplied = || {
                scripts.outline(*program).writes(added) && !scripts.outline(*before).writes(added)
            };
            let is_waived = [worker, worker_of(origin.instance())]
                .iter()
                .any(|it| scripts.accepts_old_values(it));
            let place = scripts.place(*program, miss.offset);
            (!is_waived && (!was_optional || is_supplied())).then(|| {
                Some(Finding::lost_read(
                    worker,
                    &place,
                    [lost.name.as_deref()?, added],
                    &origin,
                ))
            })?
        })
    }

    fn is_waived_for(&self, instance: &str) -> bool {
        let callees = self
            .mixed
            .results
            .keys()
            .filter(|(caller, _)| caller == instance);
        let mut workers = callees
            .map(|(_, callee)| callee.as_str())
            .chain([worker_of(instance)]);
        workers.any(|it| self.scripts.accepts_old_values(it))
    }

    /// Finds old code that misreads a new result.
    fn lost_result(&self, reader: &Reader, old: &Reads, mixed: &Reads) -> Option<Finding> {
        let mut reads = mixed.iter().filter(|(program, it)| {
            !self.scripts.is_new(*program) && !old.contains(&(*program, it.clone()))
        });
        reads.find_map(|(program, read)| {
            let at_place = old
                .iter()
                .filter(|(id, it)| (id, it.offset, &it.name) == (program, read.offset, &read.name));
            let before = Vec::from_iter(at_place.map(|(_, it)| it));
            let was = before.iter().map(|it| it.found).min()??;
            let change = match read.found {
                None => {
                    let added = read
                        .shape
                        .iter()
                        .find(|key| before.iter().all(|it| !it.shape.contains(key)))?;
                    format!("the new code gives it an object with `{added}` instead")
                }
                Some(kind)
                    if before
                        .iter()
                        .all(|it| it.found.is_some_and(|was| is_other_kind(was, kind))) =>
                {
                    self.differences().next()?;
                    format!(
                        "the new code gives it {} instead of {}",
                        name_of(kind),
                        name_of(was)
                    )
                }
                Some(_) => return None,
            };
            let (place, name) = (
                self.scripts.place(*program, read.offset),
                read.name.as_deref().unwrap_or("[…]"),
            );
            (!self.is_waived_for(&reader.instance))
                .then(|| Finding::lost_result(&reader.instance, &place, name, &change))
        })
    }

    /// Finds a whole result that reaches an old run with another type, and has an effect.
    fn retyped_result(&self) -> Option<Finding> {
        self.mixed.results.iter().find_map(|(key, kinds)| {
            let mut pairs = self.old.results.get(key)?.iter().zip(kinds);
            let (old, mixed) = pairs.find(|(old, mixed)| is_other_kind(**old, **mixed))?;
            let (instance, callee) = key;
            let has_effect = self.differences().next().is_some() || self.missing_request().is_some() || self.new_bug().is_some();
            (has_effect && !self.is_waived_for(instance)).then(|| Finding {
                cause: format!("{callee} {}", name_of(*mixed)),
                problem: format!(
                    "{instance} keeps its old code, which expects {} from {callee}, but the new code returns {}",
                    name_of(*old),
                    name_of(*mixed)
                ),
                effect: None,
                remedy: "return the new form from another method, or move the waiting runs with `troupe deploy --migrate`".to_owned(),
            })
        })
    }

    fn new_bug(&self) -> Option<Finding> {
        let is_new = |reader: &Reader| {
            self.old.reads.contains_key(reader) && !self.old.bugs.contains_key(reader)
        };
        let mut bugs = self
            .mixed
            .bugs
            .iter()
            .filter(|(reader, bug)| !bug.is_doubtful && is_new(reader));
        // The error of a called worker also suspends its caller, and has the more telling place.
        let (reader, bug) = bugs
            .clone()
            .find(|(_, bug)| bug.error.code == vm::codes::THROWN.code)
            .or_else(|| bugs.next())?;
        let place = bug
            .error
            .stack
            .first()
            .map(|it| format!(" at {}:{}", it.file, it.line))
            .unwrap_or_default();
        let getter = reader
            .getter
            .as_ref()
            .map(|name| format!("the getter `{name}` of "))
            .unwrap_or_default();
        Some(Finding {
            cause: format!("{place} {}", bug.error.code),
            problem: format!(
                "{getter}{} would throw{place}: {}",
                reader.instance, bug.error.message
            ),
            effect: Some(format!(
                "the deployed release does not throw {}",
                self.situation()
            )),
            remedy: "fix that line, or make it accept the old values too".to_owned(),
        })
    }

    fn situation(&self) -> String {
        let instance = &self.scene.instance;
        match &self.scene.cue {
            Cue::Waiting(message) | Cue::Borrowed(message)
                if let Some((method, _)) = vm::methods::call_in(message) =>
            {
                format!("after a call of `{method}` on {instance}")
            }
            _ => format!("when {instance} continues"),
        }
    }

    /// Iterates over the differences within the outputs that both worlds have, those of requests first.
    fn differences(&self) -> impl Iterator<Item = Difference<'a>> {
        let mixed = &self.mixed.outputs;
        let mut outputs = Vec::from_iter(
            self.old
                .outputs
                .iter()
                .filter_map(|(key, old)| Some((key, old, mixed.get(key)?))),
        );
        outputs.sort_by_key(|((_, output), ..)| output);
        outputs.into_iter().flat_map(|(key, old, mixed)| {
            let parts = old.iter().map(move |(path, old)| Difference {
                key,
                path,
                old,
                mixed: mixed.get(path),
            });
            // Fields may be renamed or converted, so only one that is ruined counts.
            parts.filter(|it| {
                !is_same(Some(it.old), it.mixed)
                    && (it.key.1 != Output::Fields || it.mixed.is_some_and(is_garbled))
            })
        })
    }

    fn garbled_output(&self) -> Option<Finding> {
        let misses = Vec::from_iter(self.new_misses());
        let difference = self.differences().find(|it| {
            let was_value = !it.old.is_nullish() && !is_garbled(it.old);
            let mut own = misses
                .iter()
                .filter(|(reader, _)| reader.instance == it.key.0);
            was_value
                && match it.mixed {
                    // JSON turns NaN into `null`, and leaves out `undefined`. A deploy may also do either on purpose.
                    Some(Data::Null | Data::Undefined) => own.next().is_some(),
                    None => own.any(|(_, miss)| miss.name.as_deref() == it.path.rsplit('.').next()),
                    Some(value) => is_garbled(value),
                }
        })?;
        let reads = self.mixed.reads.values().flatten();
        let miss = reads
            .filter(|(_, read)| misses.iter().any(|(_, it)| *it == read))
            .find_map(|(program, read)| {
                Some(format!(
                    "`{}`, which is read at {}, is missing ",
                    read.name.as_ref()?,
                    self.scripts.place(*program, read.offset)
                ))
            });
        Some(Finding {
            cause: format!("{} {}", worker_of(&difference.key.0), difference.key.1),
            problem: format!(
                "{}{}",
                miss.unwrap_or_else(|| "a value is ruined ".to_owned()),
                self.situation()
            ),
            effect: Some(difference.to_string()),
            remedy: "make the code accept the old values too, for example with a default"
                .to_owned(),
        })
    }

    /// Returns a request that only Old makes, if both have run to their ends.
    fn missing_request(&self) -> Option<&'a (String, Output)> {
        let is_whole = [self.old, self.mixed]
            .iter()
            .all(|it| !it.is_blind && !it.is_cut);
        let mut requests = self
            .old
            .outputs
            .keys()
            .filter(|key| matches!(key.1, Output::Request(..)));
        requests
            .find(|key| !self.mixed.outputs.contains_key(*key))
            .filter(|_| is_whole)
    }

    /// Returns a request that only Mixed makes, if Old has run to its end.
    fn extra_request(&self) -> Option<&'a (String, Output)> {
        let mut requests = self
            .mixed
            .outputs
            .keys()
            .filter(|key| matches!(key.1, Output::Request(..)));
        requests
            .find(|key| !self.old.outputs.contains_key(*key))
            .filter(|_| !self.old.is_blind && !self.old.is_cut)
    }

    fn old_run(&self) -> Option<&'a Holder> {
        let has_run = |it: &&Holder| self.mixed.instances.contains(&it.address.to_string());
        let has_plan = |it: &&Holder| {
            self.scripts
                .change
                .plans
                .contains_key(&(it.address.name().to_owned(), it.program))
        };
        self.holders.iter().filter(has_run).find(has_plan)
    }

    /// Returns whether the scene is worth playing in New.
    pub(super) fn may_be_wrong_mixture(&self) -> bool {
        let differs = self.differences().next().is_some()
            || self.missing_request().or(self.extra_request()).is_some();
        differs && self.old_run().is_some() && !self.has_outdated_arguments()
    }

    pub(super) fn wrong_mixture(&self, new: &Outcome) -> Option<Finding> {
        let agrees = |it: &Difference<'_>| {
            new.outputs
                .get(it.key)
                .is_some_and(|parts| is_same(parts.get(it.path), Some(it.old)))
        };
        let changed = self
            .differences()
            .find(agrees)
            .map(|it| (it.key, it.to_string()));
        let missing = self
            .missing_request()
            .filter(|key| new.outputs.contains_key(*key));
        let missing = missing.map(|key| (key, format!("{} would not send its {}", key.0, key.1)));
        let extra = self
            .extra_request()
            .filter(|key| !new.outputs.contains_key(*key) && !new.is_blind && !new.is_cut);
        let extra = extra.map(|key| (key, format!("{} would send a further {}", key.0, key.1)));
        let ((instance, output), effect) = changed.or(missing).or(extra)?;
        let run = &self.old_run()?.address;
        Some(Finding {
            cause: format!("{} {output}", worker_of(instance)),
            problem: format!("{run} keeps its old code, and goes wrong together with the new code, although each release is right by itself"),
            effect: Some(effect),
            remedy: "keep the meaning of the values that they exchange, or move the waiting runs with `troupe deploy --migrate`".to_owned(),
        })
    }
}
