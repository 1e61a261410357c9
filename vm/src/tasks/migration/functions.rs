//! Pairs the functions of two programs.
//!
//! A function of a package pairs only if the package is unchanged. Any other is identified by its file, its top-level
//! statement and the functions around it, and among its siblings by its name, its code, or the call that receives it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::bodies::{StepKind, key, resolved_token};
use super::plan::Link;
use super::script::{Script, Unit};
use crate::protocol::migration::{ManualPair, align, is_at};
use crate::tasks::inspect::module_of;
use js::bytecode::standard::FileOrigin;
use js::data::value::HeapId;
use js::source::Lookup;

/// The container of a function.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Parent {
    /// A file, and the variables that a top-level statement declares.
    Statement(String, Vec<String>),
    Function(u32),
}

/// The functions outside packages, by container, in source order.
pub(super) struct Outline(BTreeMap<Parent, Vec<u32>>);

impl Outline {
    pub(super) fn of(unit: Unit<'_>) -> Outline {
        let own = unit
            .functions()
            .skip(1)
            .filter(|(_, (_, details))| details.origin != FileOrigin::Package);
        let mut own: Vec<_> = own
            .map(|(index, (function, _))| (function.span, index))
            .collect();
        own.sort_by_key(|(span, index)| (span.start, Reverse(span.end), Reverse(*index)));
        let (mut open, mut children) = (
            Vec::<(u32, u32)>::new(),
            BTreeMap::<Parent, Vec<u32>>::new(),
        );
        for (span, index) in own {
            while open.pop_if(|(end, _)| *end < span.end).is_some() {}
            let parent = open.last().map(|(_, parent)| Parent::Function(*parent));
            let parent = parent.unwrap_or_else(|| statement_at(unit, span.start));
            children.entry(parent).or_default().push(index);
            // The initialisers of a class span its whole body, but contain only the functions that they create.
            let is_initialiser = unit.function(index).is_some_and(|(function, _)| {
                function.name == *"(fields)" || function.name == *"(static fields)"
            });
            if !is_initialiser {
                open.push((span.end, index));
            }
        }
        Outline(children)
    }

    pub(super) fn children(&self, function: u32) -> &[u32] {
        self.0
            .get(&Parent::Function(function))
            .map_or(&[], Vec::as_slice)
    }
}

fn statement_at(unit: Unit<'_>, offset: u32) -> Parent {
    let around = unit
        .standard
        .statements
        .iter()
        .filter(|statement| (statement.span.start..statement.span.end).contains(&offset));
    let Some(statement) = around.min_by_key(|statement| {
        (
            statement.span.end - statement.span.start,
            statement.declares.is_empty(),
        )
    }) else {
        return Parent::Statement(String::new(), Vec::new());
    };
    let declared = statement
        .declares
        .iter()
        .filter(|_| statement.origin == FileOrigin::Script);
    let names = declared.map(|variable| unit.code.variable_name(*variable).to_string());
    Parent::Statement(unit.file_key(statement.file).to_owned(), names.collect())
}

/// Returns whether two functions have the same instructions, slots and names.
pub(super) fn is_identical((old, from): (Unit<'_>, u32), (new, to): (Unit<'_>, u32)) -> bool {
    let describe = |unit: Unit<'_>, index: u32| {
        let (function, details) = unit.function(index)?;
        let code: Vec<_> = function
            .instructions
            .iter()
            .map(|it| resolved_token(unit.code, *it).ok_or(*it))
            .collect();
        let names = details
            .captures
            .iter()
            .copied()
            .chain(details.variables.iter().map(|variable| variable.name));
        let names: Vec<String> = names.map(|name| key(unit.code, name)).collect();
        Some((
            details.kind,
            function.slots,
            function.captures.len(),
            code,
            names,
        ))
    };
    describe(old, from) == describe(new, to)
}

/// Returns the packages in which a file that both programs have differs.
pub(super) fn changed_packages<'a>(old: Unit<'a>, new: Unit<'a>) -> BTreeSet<&'a str> {
    let digests = |unit: Unit<'a>| {
        let mut files = BTreeMap::<&str, Vec<u64>>::new();
        for statement in unit
            .standard
            .statements
            .iter()
            .filter(|statement| statement.origin == FileOrigin::Package)
        {
            files
                .entry(unit.file_key(statement.file))
                .or_default()
                .push(statement.digest);
        }
        files
    };
    let (old, new) = (digests(old), digests(new));
    let changed = old
        .iter()
        .filter(|(file, digests)| new.get(*file).is_some_and(|other| other != *digests));
    changed.map(|(file, _)| module_of(file)).collect()
}

/// Lists the reachable functions of packages by file, source range and name.
fn package_functions(unit: Unit<'_>) -> BTreeMap<(&str, u32, u32, String), u32> {
    let files: Vec<_> = (0..)
        .map_while(|file| unit.code.sources.file(file))
        .collect();
    let functions = unit.functions().filter(|(_, (function, details))| {
        details.origin == FileOrigin::Package && function.span.end > function.span.start
    });
    let located = functions.filter_map(|(index, (function, _))| {
        let (source, base) = files.get(
            files
                .partition_point(|(_, base)| *base <= function.span.start)
                .checked_sub(1)?,
        )?;
        Some((
            (
                source.name.as_str(),
                function.span.start - base,
                function.span.end - base,
                function.name.to_string(),
            ),
            index,
        ))
    });
    located.collect()
}

/// Returns the new function for each old one that has a counterpart.
pub(super) fn pair(
    scripts: [&Script<'_>; 2],
    outlines: [&Outline; 2],
    links: &[Link],
    manual: &[ManualPair],
) -> BTreeMap<u32, u32> {
    let [old, new] = scripts;
    let mut pairer = Pairer {
        old,
        new,
        pairs: BTreeMap::new(),
        taken: BTreeSet::new(),
        open: Vec::new(),
    };
    if let Some((from, to)) = old.main().zip(new.main()) {
        pairer.add(from, to);
    }
    for pair in manual.iter().filter(|pair| pair.pairs_lines()) {
        if let Some((from, to)) =
            function_at(old.unit, &pair.old).zip(function_at(new.unit, &pair.new))
        {
            pairer.add(from, to);
        }
    }
    for (parent, olds) in outlines[0]
        .0
        .iter()
        .filter(|(parent, _)| matches!(parent, Parent::Statement(..)))
    {
        let news = outlines[1].0.get(parent).map_or(&[][..], Vec::as_slice);
        if !pairer.add_unchanged_runtime(outlines, olds, news) {
            pairer.siblings(olds, news);
        }
    }
    pairer.descend(outlines);
    pairer.add_linked(links);
    pairer.descend(outlines);
    let (changed, news) = (
        changed_packages(old.unit, new.unit),
        package_functions(new.unit),
    );
    for (place, from) in package_functions(old.unit) {
        let to = news
            .get(&place)
            .filter(|_| !changed.contains(module_of(place.0)));
        if let Some(to) = to.filter(|to| is_identical((old.unit, from), (new.unit, **to))) {
            pairer.pairs.insert(from, *to);
        }
    }
    pairer.pairs
}

/// Returns the only function of the script that starts on a line.
fn function_at(unit: Unit<'_>, line: &str) -> Option<u32> {
    let own = unit
        .functions()
        .skip(1)
        .filter(|(_, (_, details))| details.origin == FileOrigin::Script);
    let mut found = own.filter(|(_, (function, _))| is_at(&unit.line(function.span.start), line));
    found
        .next()
        .filter(|_| found.next().is_none())
        .map(|(index, _)| index)
}

/// Returns the text of the file that has some sibling functions, if it belongs to the runtime.
fn runtime_text<'a>(unit: Unit<'a>, siblings: &[u32]) -> Option<&'a str> {
    let (function, _) = unit.function(*siblings.first()?)?;
    let (source, _) = unit.code.sources.file_at(function.span.start)?;
    source.is_runtime().then_some(source.text.as_str())
}

struct Pairer<'a> {
    old: &'a Script<'a>,
    new: &'a Script<'a>,
    pairs: BTreeMap<u32, u32>,
    taken: BTreeSet<u32>,
    /// The pairs whose children have not been paired.
    open: Vec<(u32, u32)>,
}

/// The features by which a function is recognised among its siblings.
struct Features<'a> {
    index: u32,
    name: String,
    /// The call that receives it as an argument.
    context: Option<&'a str>,
    hash: u64,
    /// The labels of its calls.
    calls: BTreeSet<&'a str>,
}

impl<'a> Features<'a> {
    fn of(script: &'a Script<'a>, index: u32) -> Features<'a> {
        let body = script.body(index);
        let calls = body.steps.iter().filter(|step| step.kind == StepKind::Call);
        Features {
            index,
            name: script.function_name(index).unwrap_or_default(),
            context: script.context(index),
            hash: body.hash,
            calls: calls.map(|step| step.term.label.as_str()).collect(),
        }
    }

    /// Returns 0 if `new` cannot be an edit of this function. An undo that calls another service is another undo.
    fn similarity(&self, new: &Features<'_>) -> u32 {
        let common = self.calls.intersection(&new.calls).count() as u32;
        match (
            self.name == new.name && self.context == new.context,
            self.hash == new.hash,
        ) {
            (false, _) => 0,
            (true, true) => 1000,
            (true, false) if common > 0 || self.calls.is_empty() => 1 + common.min(100),
            (true, false) => 0,
        }
    }
}

impl Pairer<'_> {
    fn add(&mut self, from: u32, to: u32) {
        if !self.pairs.contains_key(&from) && self.taken.insert(to) {
            self.pairs.insert(from, to);
            self.open.push((from, to));
        }
    }

    /// Pairs the functions of a file of the runtime by position, which needs no analysis. Returns false, and pairs
    /// none, unless all of them are unchanged.
    fn add_unchanged_runtime(
        &mut self,
        outlines: [&Outline; 2],
        olds: &[u32],
        news: &[u32],
    ) -> bool {
        let old = self.old.unit;
        let new = self.new.unit;
        let text = runtime_text(old, olds);
        if text.is_none() || text != runtime_text(new, news) {
            return false;
        }
        let mut found = Vec::new();
        let mut open = vec![(olds, news)];
        while let Some((olds, news)) = open.pop() {
            if olds.len() != news.len() {
                return false;
            }
            for (&from, &to) in olds.iter().zip(news) {
                if self.pairs.contains_key(&from)
                    || self.taken.contains(&to)
                    || old.function(from).map(|it| &it.0.name)
                        != new.function(to).map(|it| &it.0.name)
                    || !is_identical((old, from), (new, to))
                {
                    return false;
                }
                found.push((from, to));
                open.push((outlines[0].children(from), outlines[1].children(to)));
            }
        }
        self.taken.extend(found.iter().map(|(_, to)| *to));
        self.pairs.extend(found);
        true
    }

    fn descend(&mut self, outlines: [&Outline; 2]) {
        while let Some((from, to)) = self.open.pop() {
            self.siblings(outlines[0].children(from), outlines[1].children(to));
        }
    }

    /// Pairs the remaining functions whose closures in the bases are linked, because they were renamed or moved.
    fn add_linked(&mut self, links: &[Link]) {
        let own = |unit: Unit<'_>, id: HeapId| {
            let function = unit.function_of(id)?;
            (unit.function(function)?.1.origin == FileOrigin::Script).then_some(function)
        };
        for (index, link) in (0..).zip(links) {
            if let Some(from) = own(self.old.unit, HeapId::new(index, true))
                && let Some(to) = link.target().and_then(|id| own(self.new.unit, id))
            {
                self.add(from, to);
            }
        }
    }

    fn siblings(&mut self, olds: &[u32], news: &[u32]) {
        let olds: Vec<_> = olds
            .iter()
            .map(|index| Features::of(self.old, *index))
            .collect();
        let news: Vec<_> = news
            .iter()
            .map(|index| Features::of(self.new, *index))
            .collect();
        self.add_unique(&olds, &news, |function| {
            (!function.name.is_empty()).then(|| function.name.clone())
        });
        self.add_unique(&olds, &news, |function| {
            Some(format!(
                "{} {:?} {}",
                function.name, function.context, function.hash
            ))
        });
        let aligned = align(olds.len(), news.len(), |row, column| {
            let (old, new) = (&olds[row], &news[column]);
            match self.pairs.get(&old.index) {
                Some(to) => 1000 * u32::from(*to == new.index),
                None if self.taken.contains(&new.index) => 0,
                None => old.similarity(new),
            }
        });
        for (old, column) in olds.iter().zip(aligned) {
            if let Some(column) = column {
                self.add(old.index, news[column].index);
            }
        }
    }

    /// Pairs the functions whose key occurs once on each side.
    fn add_unique(
        &mut self,
        olds: &[Features<'_>],
        news: &[Features<'_>],
        key: impl Fn(&Features<'_>) -> Option<String>,
    ) {
        let mut groups = BTreeMap::<String, [Vec<u32>; 2]>::new();
        for (side, functions) in [olds, news].into_iter().enumerate() {
            for function in functions {
                if let Some(key) = key(function) {
                    groups.entry(key).or_default()[side].push(function.index);
                }
            }
        }
        for [olds, news] in groups.values() {
            if let ([from], [to]) = (&olds[..], &news[..]) {
                self.add(*from, *to);
            }
        }
    }
}
