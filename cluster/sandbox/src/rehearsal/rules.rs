//! Compares the outcomes of a scene. A deploy may change what workers do, but not in these ways:
//!
//! - **A lost read.** Code no longer finds a property of an old value, and reads one that the value lacks.
//! - **A new bug.** Only Mixed throws an error of the engine, or shows `NaN` or `undefined`.
//! - [**Orphaned data**](super::orphans), a [**stale cache**](super::caches), or a [**wrong mixture**](super::mixtures).

use std::collections::BTreeSet;

use cluster::ProgramId;
use vm::Data;
use vm::observation::{Kind, Read, Shape};
use vm::worker::Records;

use super::finding::{Finding, Origin};
use super::outcome::{Outcome, Output, Reader, kind_of};
use super::ruins::{is_ruined, quote};
use super::scenes::{Cue, Scene};
use super::scripts::{Scripts, worker_of};
use super::world::Holder;

type Reads = BTreeSet<(ProgramId, Read)>;

/// A part of an output that differs between Old and Mixed.
struct Difference<'a> {
    key: &'a (String, Output),
    path: &'a str,
    old: &'a Data,
    mixed: Option<&'a Data>,
}

pub(super) fn is_same(one: Option<&Data>, other: Option<&Data>) -> bool {
    match (one, other) {
        (Some(Data::Number(one)), Some(Data::Number(other))) => one.total_cmp(other).is_eq(),
        _ => one == other,
    }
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
    pub(super) scripts: &'a Scripts,
    pub(super) holders: &'a [Holder],
    pub(super) scene: &'a Scene,
    pub(super) old: &'a Outcome,
    pub(super) mixed: &'a Outcome,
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
        if let Cue::Waiting(message) | Cue::Borrowed(message) | Cue::Start(message, _) = &scene.cue
        {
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
        // A new run has no old values, and its input may change in any way.
        if matches!(self.scene.cue, Cue::Start(..)) {
            return Vec::new();
        }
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
            let ruin = || self.ruined_output().or_else(|| self.new_ruin());
            findings.extend(self.new_bug().or_else(ruin));
        }
        findings
    }

    /// Returns where an object of this shape comes from, if it is from before the deploy.
    pub(super) fn origin(&self, reader: &Reader, shape: &Shape) -> Option<Origin> {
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

    /// Like `origin`, for the object of a read. A borrowed argument can have the shape of a stored record.
    fn origin_of(&self, reader: &Reader, read: &Read) -> Option<Origin> {
        let is_borrowed = matches!(self.scene.cue, Cue::Borrowed(_));
        if is_borrowed && read.is_input && self.cue.contains(&read.shape) {
            return None;
        }
        self.origin(reader, &read.shape)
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

    /// Returns whether the new code expects other arguments than the borrowed ones, which its clients will send, and lacks
    /// nothing else in an old value.
    pub(super) fn has_outdated_arguments(&self) -> bool {
        let (of_old_values, others): (Vec<_>, Vec<_>) = self
            .new_misses()
            .partition(|(reader, it)| self.origin_of(reader, it).is_some());
        let of_arguments = others.iter().filter(|(_, it)| self.cue.contains(&it.shape));
        let names = BTreeSet::from_iter(of_arguments.map(|(_, it)| &it.name));
        !names.is_empty() && of_old_values.iter().all(|(_, it)| names.contains(&it.name))
    }

    /// Finds new code that misreads an old value.
    fn lost_read(&self, reader: &Reader, old: &Reads, mixed: &Reads) -> Option<Finding> {
        let (scripts, worker) = (self.scripts, worker_of(&reader.instance));
        let mut misses = mixed
            .iter()
            .filter(|(program, it)| it.found.is_none() && scripts.is_new(*program));
        misses.find_map(|(program, miss)| {
            let (added, origin) = (miss.name.as_deref()?, self.origin_of(reader, miss)?);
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
            // An optional property that was absent before is a successor only if the sources show that.
            let was_optional = of_object().any(|(_, it)| it.name == miss.name);
            let is_supplied = || {
                let [old, new] = [*before, *program].map(|it| scripts.outline(it));
                let gone = lost.name.as_deref().unwrap_or_default();
                old.is_successor(&new, added, gone)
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
                    && (it.key.1 != Output::Fields || it.mixed.is_some_and(is_ruined))
            })
        })
    }

    fn ruined_output(&self) -> Option<Finding> {
        let difference = self.differences().find(|it| {
            let was_value = !it.old.is_nullish() && !is_ruined(it.old);
            let misses = self.new_misses();
            let mut own = misses.filter(|(reader, _)| reader.instance == it.key.0);
            was_value
                && match it.mixed {
                    // JSON turns NaN into `null`, and leaves out `undefined`. A deploy may also do either on purpose.
                    Some(Data::Null) => self.mixed.hides_nan.contains(&it.key.0),
                    Some(Data::Undefined) => own.next().is_some(),
                    None => own.any(|(_, miss)| miss.name.as_deref() == it.path.rsplit('.').next()),
                    Some(value) => is_ruined(value),
                }
        })?;
        Some(self.ruin(difference.key, difference.to_string()))
    }

    /// Finds a ruined value for which Old has no counterpart, such as one in a new field.
    fn new_ruin(&self) -> Option<Finding> {
        self.mixed.ruins.iter().find_map(|(key, parts)| {
            let (instance, output) = key;
            // A value that was ruined before can have moved to any other place.
            let earlier = self.old.ruins.iter().filter(|((it, _), _)| it == instance);
            let earlier = BTreeSet::from_iter(earlier.flat_map(|(_, it)| it.values()).map(kind_of));
            let is_new = |value: &Data| match kind_of(value) {
                Kind::Text => earlier.is_empty(),
                kind => !earlier.contains(&kind),
            };
            let (path, value) = parts.iter().find(|(_, value)| is_new(value))?;
            let mut effect = format!(
                "the {output} of {instance} would have {}",
                quote(Some(value))
            );
            if !path.is_empty() {
                effect = format!("{effect} as `{path}`");
            }
            (!self.scripts.accepts_old_values(worker_of(instance))).then(|| self.ruin(key, effect))
        })
    }

    fn ruin(&self, (instance, output): &(String, Output), effect: String) -> Finding {
        let misses = Vec::from_iter(self.new_misses());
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
        Finding {
            cause: format!("{} {output}", worker_of(instance)),
            problem: format!(
                "{}{}",
                miss.unwrap_or_else(|| "a value is ruined ".to_owned()),
                self.situation()
            ),
            effect: Some(effect),
            remedy: "make the code accept the old values too, for example with a default"
                .to_owned(),
        }
    }
}
