//! Pairs the top-level variables of two programs, even if they have another file or another name.
//!
//! A stored object takes the methods of its class's counterpart, so resemblance is not enough for a rename: the
//! definition must be the same, and the new name must stand where the old one stood.

use std::collections::{BTreeMap, BTreeSet};

use super::unique_pairs;
use super::words::words;
use crate::tasks::migration::bodies::{Renames, key};
use crate::tasks::migration::script::Script;
use js::bytecode::standard::{FileOrigin, Statement};
use js::source::Source;

/// The number of preceding words by which the use of a name is recognised.
const CONTEXT_WORDS: usize = 3;

/// A variable of the script's own files.
struct Declared<'a> {
    name: String,
    file: &'a Source,
    position: u32,
    statement: &'a Statement,
}

struct Side<'a> {
    script: &'a Script<'a>,
    declared: BTreeMap<u32, Declared<'a>>,
    /// The words of each statement of the script's own files.
    words: Vec<Vec<&'a str>>,
    unpaired: BTreeSet<u32>,
}

/// The definition and the uses of a variable, without the names that only one program has.
struct Profile {
    variable: u32,
    /// The statement, or for a class its head and its constructor.
    definition: String,
    methods: BTreeSet<String>,
    uses: BTreeSet<String>,
}

impl Profile {
    fn matches(&self, other: &Profile) -> bool {
        self.definition == other.definition
            && (self.methods.is_subset(&other.methods) || other.methods.is_subset(&self.methods))
            && !self.uses.is_disjoint(&other.uses)
    }
}

fn masked(words: &[&str], names: &BTreeSet<&str>) -> String {
    let words = words
        .iter()
        .map(|word| if names.contains(*word) { "…" } else { *word });
    words.collect::<Vec<_>>().join(" ")
}

impl<'a> Side<'a> {
    fn new(script: &'a Script<'a>) -> Side<'a> {
        let unit = script.unit;
        let mut side = Side {
            script,
            declared: BTreeMap::new(),
            words: vec![Vec::new(); unit.standard.statements.len()],
            unpaired: (0..unit.standard.variables.len() as u32).collect(),
        };
        for (position, statement) in (0_u32..).zip(&unit.standard.statements) {
            let file = unit.code.sources.file(statement.file as usize);
            let Some((file, _)) = file.filter(|_| statement.origin == FileOrigin::Script) else {
                continue;
            };
            side.words[position as usize] = words(unit.code.sources.slice(statement.span));
            for variable in &statement.declares {
                let name = unit.code.variable_name(*variable).to_string();
                side.declared.insert(
                    *variable,
                    Declared {
                        name,
                        file,
                        position,
                        statement,
                    },
                );
            }
        }
        side
    }

    fn words_of(&self, declared: &Declared<'_>) -> &[&'a str] {
        &self.words[declared.position as usize]
    }

    fn names(&self) -> BTreeSet<&str> {
        self.declared.values().map(|it| it.name.as_str()).collect()
    }

    /// Returns `Item` for the variable of `const Line = Item`.
    fn alias_target(&self, variable: u32) -> Option<u32> {
        let declared = self.declared.get(&variable)?;
        match (self.words_of(declared), &declared.statement.uses[..]) {
            (["const", _, "=", _], [target]) => Some(*target),
            _ => None,
        }
    }

    fn profile(&self, variable: u32, names: &BTreeSet<&str>, by_members: bool) -> Option<Profile> {
        let unit = self.script.unit;
        let declared = self.declared.get(&variable)?;
        let own = self.words_of(declared);
        let named_at = own.iter().position(|word| *word == declared.name)?;
        let mut profile = Profile {
            variable,
            definition: format!("{named_at} {}", masked(own, names)),
            methods: BTreeSet::new(),
            uses: BTreeSet::new(),
        };
        for (statement, text) in unit.standard.statements.iter().zip(&self.words) {
            if statement != declared.statement && statement.uses.contains(&variable) {
                let uses = text
                    .windows(CONTEXT_WORDS + 1)
                    .filter(|it| it[CONTEXT_WORDS] == declared.name);
                profile
                    .uses
                    .extend(uses.map(|context| masked(context, names)));
            }
        }
        if by_members {
            let class = unit.function_of(unit.module_value(variable)?.as_node()?)?;
            unit.function(class)
                .filter(|(_, details)| details.kind.is_class())?;
            let head = masked(own.split(|word| *word == "{").next()?, names);
            profile.definition = format!("{head} {}", self.script.body(class).hash);
            for (index, (function, _)) in unit.functions() {
                // The names of the initialisers, which span the whole class, are in parentheses.
                if index != class
                    && self.script.is_within(index, class)
                    && !function.name.to_string().starts_with('(')
                {
                    let text = masked(&words(unit.code.sources.slice(function.span)), names);
                    profile.methods.insert(format!("{} {text}", function.name));
                }
            }
        }
        (!by_members || !profile.methods.is_empty()).then_some(profile)
    }
}

/// The top-level variables of two programs, with their pairs.
pub(in crate::tasks::migration) struct Declarations<'a> {
    sides: [Side<'a>; 2],
    pairs: BTreeMap<u32, u32>,
}

impl<'a> Declarations<'a> {
    pub(in crate::tasks::migration) fn pair(
        old: &'a Script<'a>,
        new: &'a Script<'a>,
    ) -> Declarations<'a> {
        let mut all = Declarations {
            sides: [Side::new(old), Side::new(new)],
            pairs: BTreeMap::new(),
        };
        all.pair_namesakes(|side, variable| Some(side.declared.get(&variable)?.file.name.clone()));
        all.pair_namesakes(|side, variable| {
            let unit = side.script.unit;
            Some(
                unit.file_key(unit.standard.variables.get(variable as usize)?.file)
                    .to_owned(),
            )
        });
        all.pair_namesakes(|side, variable| {
            Some(side.words_of(side.declared.get(&variable)?).join(" "))
        });
        all.pair_namesakes(|side, variable| {
            Some(side.declared.get(&variable)?.file.stem().to_owned())
        });
        // A name that the compiler has made up, such as `default`, identifies nothing outside its file.
        all.pair_namesakes(|side, variable| {
            let declared = side.declared.get(&variable)?;
            let is_written = side
                .words_of(declared)
                .iter()
                .any(|word| *word == declared.name);
            (is_written && declared.name != "default").then(String::new)
        });
        all.follow_aliases();
        for by_members in [false, true] {
            for (from, to) in all.renamed(by_members) {
                all.add(from, to);
            }
        }
        // With another version, the source has decided what becomes of the stored objects.
        let version = |script: &Script<'_>| script.worker.class().map(|class| class.version);
        if version(old) == version(new) {
            for (from, to) in all.pairs.clone() {
                if all.successor(from, to).is_some() {
                    all.pairs.remove(&from);
                }
            }
        }
        all
    }

    /// Returns a new class that has taken both a method and a use from a class whose name remains. Stored objects
    /// could belong to either.
    fn successor(&self, from: u32, to: u32) -> Option<u32> {
        let [old, new] = &self.sides;
        let (was, is) = self.declarations_of(from)?;
        if new.unpaired.is_empty() || was.name != is.name || old.words_of(was) == new.words_of(is) {
            return None;
        }
        let mut names = &old.names() ^ &new.names();
        names.insert(was.name.as_str());
        let before = old.profile(from, &names, true)?;
        let (methods, uses) = match new.profile(to, &names, true) {
            Some(after) => (&before.methods - &after.methods, &before.uses - &after.uses),
            None => (before.methods, before.uses),
        };
        new.unpaired.iter().copied().find(|other| {
            new.profile(*other, &names, true)
                .is_some_and(|it| !it.methods.is_disjoint(&methods) && !it.uses.is_disjoint(&uses))
        })
    }

    fn add(&mut self, from: u32, to: u32) {
        self.sides[0].unpaired.remove(&from);
        self.sides[1].unpaired.remove(&to);
        self.pairs.insert(from, to);
    }

    /// Pairs the remaining variables that agree in their name and in a feature.
    fn pair_namesakes(&mut self, feature: impl Fn(&Side<'a>, u32) -> Option<String>) {
        let keyed = self.sides.each_ref().map(|side| {
            let keyed = side.unpaired.iter().filter_map(|&variable| {
                let name = side.script.unit.code.variable_name(variable).to_string();
                Some(((name, feature(side, variable)?), variable))
            });
            keyed.collect::<Vec<_>>()
        });
        for (from, to) in unique_pairs(keyed) {
            self.add(from, to);
        }
    }

    /// `const Line = Item` declares a rename. The base lacks `Line` if nothing uses it, so `Item` takes its place.
    fn follow_aliases(&mut self) {
        for (from, to) in self.pairs.clone() {
            let [old, new] = &self.sides;
            match (old.alias_target(from), new.alias_target(to)) {
                (None, Some(target)) if new.unpaired.contains(&target) => self.add(from, target),
                (Some(target), None) if old.unpaired.contains(&target) => {
                    self.pairs.remove(&from);
                    self.add(target, to);
                }
                _ => {}
            }
        }
    }

    /// Returns the remaining variables that match only each other. With `by_members`, a class may have further members.
    fn renamed(&self, by_members: bool) -> Vec<(u32, u32)> {
        let names = &self.sides[0].names() ^ &self.sides[1].names();
        let [olds, news] = self.sides.each_ref().map(|side| {
            let profiles = side
                .unpaired
                .iter()
                .filter_map(|variable| side.profile(*variable, &names, by_members));
            profiles.collect::<Vec<_>>()
        });
        let only_match = |profile: &Profile, others: &[Profile]| {
            let first = others.iter().position(|other| profile.matches(other));
            first.filter(|_| first == others.iter().rposition(|other| profile.matches(other)))
        };
        let pairs = olds.iter().filter_map(|old| {
            let new = &news[only_match(old, &news)?];
            only_match(new, &olds).map(|_| (old.variable, new.variable))
        });
        pairs.collect()
    }

    /// Returns the new variable for an old one.
    pub(in crate::tasks::migration) fn variable(&self, old: u32) -> Option<u32> {
        self.pairs.get(&old).copied()
    }

    fn declarations_of(&self, old: u32) -> Option<(&Declared<'a>, &Declared<'a>)> {
        let before = self.sides[0].declared.get(&old)?;
        Some((before, self.sides[1].declared.get(self.pairs.get(&old)?)?))
    }

    /// Returns the positions of the old and new statements that declare a pair, and whether they differ only in the
    /// names and files of variables.
    pub(in crate::tasks::migration) fn statements(&self) -> BTreeMap<u32, (u32, bool)> {
        let pairs = self
            .pairs
            .keys()
            .filter_map(|old| self.declarations_of(*old));
        let pairs = pairs.map(|(before, after)| {
            (
                before.position,
                (after.position, self.is_equivalent(before, after)),
            )
        });
        pairs.collect()
    }

    fn is_equivalent(&self, before: &Declared<'a>, after: &Declared<'a>) -> bool {
        let Statement { uses, declares, .. } = before.statement;
        let is_renamed = |old: &str, new: &str| {
            let mut pairs = uses
                .iter()
                .chain(declares)
                .filter_map(|it| self.declarations_of(*it));
            pairs.any(|(from, to)| from.name == old && to.name == new)
        };
        let is_still_used = |old: &u32| {
            self.variable(*old)
                .is_some_and(|new| after.statement.uses.contains(&new))
        };
        let olds = self.sides[0].words_of(before);
        let news = self.sides[1].words_of(after);
        !olds.is_empty()
            && olds.len() == news.len()
            && olds
                .iter()
                .zip(news)
                .all(|(old, new)| old == new || is_renamed(old, new))
            && uses.iter().all(is_still_used)
    }

    /// Returns the new names of variables, except if the old name also means something else.
    pub(in crate::tasks::migration) fn renames(&self) -> Renames {
        let remaining = self.sides[1].names();
        let pairs = self
            .pairs
            .keys()
            .filter_map(|old| self.declarations_of(*old));
        let mut renames: Renames = pairs
            .filter(|(before, _)| !remaining.contains(before.name.as_str()))
            .map(|(before, after)| (before.name.clone(), after.name.clone()))
            .collect();
        let unit = self.sides[0].script.unit;
        for (_, (_, details)) in unit.functions().skip(1) {
            if details.origin == FileOrigin::Script {
                for variable in &details.variables {
                    renames.remove(&key(unit.code, variable.name));
                }
            }
        }
        renames
    }
}
