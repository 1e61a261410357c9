//! Reports random values that are drawn at deploy time and kept, so that all runs share them.
//!
//! Whether a value is kept is measured: if a package has drawn one, the modules are evaluated again with other values,
//! and the results are compared. A value that is discarded, or that no worker can reach, changes nothing. One that
//! changes the name of a property or symbol is a private key, which need not differ between runs.
//!
//! The time, which is 0 at deploy time, is checked in the same way if the script has asked a package for it.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use vm::codes;
use vm::image::Class;
use vm::machine::Machine;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Lookup, Source, Span};
use vm::text::Text;

use super::Built;
use crate::functions::Module;
use crate::modules::Package;
use crate::portability::Program;

/// The number of evaluations that single out one call. Further calls are reported without that proof.
const TRIALS_MAX: usize = 8;
/// The time of a trial. It differs from 0 in every field of a date.
const VARIED_TIME_MS: f64 = 1_781_700_896_789.0;

/// A place that draws random values or reads the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Draw {
    /// The innermost call in the script's own files.
    caller: Option<Span>,
    /// The innermost call in a package.
    call: Option<Span>,
    is_time: bool,
}

impl Draw {
    fn of(machine: &Machine<'_>, is_time: bool) -> Draw {
        let frames = machine.call_sites();
        let innermost = |is_wanted: fn(&Source) -> bool| {
            let mut spans = frames
                .iter()
                .map(|(function, at)| machine.code.function(*function).span_of(*at));
            spans.find(|span| {
                machine
                    .code
                    .sources
                    .file_at(span.start)
                    .is_some_and(|(it, _)| is_wanted(it))
            })
        };
        Draw {
            caller: innermost(Source::is_own),
            call: innermost(Source::is_package),
            is_time,
        }
    }

    /// Returns the script's call, unless the package is merely being loaded.
    fn own_call(&self, program: &Program<'_>) -> Option<Span> {
        self.caller.filter(|span| !program.is_import(*span))
    }
}

/// The source of random values during one evaluation.
#[derive(Default)]
pub(super) struct Randomness {
    /// Whether this is a trial. Otherwise the VM supplies its fixed sequence.
    pub(super) is_trial: bool,
    pub(super) is_requested: Cell<bool>,
    /// The place that gets other values than in the first trial.
    varied: Option<Draw>,
    counts: RefCell<BTreeMap<Draw, u64>>,
}

impl Randomness {
    /// Returns whether this evaluation has used a value that [`check`] may report.
    pub(super) fn needs_check(&self, program: &Program<'_>) -> bool {
        let is_own = |draw: &Draw| draw.own_call(program).is_some();
        self.is_requested.get() || self.counts.borrow().keys().any(is_own)
    }

    pub(super) fn time_ms(&self, machine: &Machine<'_>) -> f64 {
        let draw = Draw::of(machine, true);
        self.counts.borrow_mut().entry(draw).or_default();
        if self.varied == Some(draw) {
            VARIED_TIME_MS
        } else {
            0.0
        }
    }

    /// Returns bits that depend only on the place, so that varying one place leaves the others as they are.
    pub(super) fn bits(&self, machine: &Machine<'_>) -> u64 {
        let draw = Draw::of(machine, false);
        let mut counts = self.counts.borrow_mut();
        let count = counts.entry(draw).or_default();
        *count += 1;
        let start = |span: Option<Span>| span.map_or(0, |span| u64::from(span.start));
        let bits = [start(draw.caller), start(draw.call), *count]
            .into_iter()
            .fold(0, |bits: u64, part| {
                let mixed = (bits ^ part)
                    .wrapping_add(1)
                    .wrapping_mul(0x9e37_79b9_7f4a_7c15);
                (mixed ^ (mixed >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15)
            });
        // Flipping the highest bit changes even a coin toss.
        if self.varied == Some(draw) {
            bits ^ 0xaaaa_aaaa_aaaa_aaaa
        } else {
            bits
        }
    }
}

/// What workers can see of an evaluation.
#[derive(PartialEq)]
struct Outcome {
    base: Vec<u8>,
    /// The command trees, whose constants are not in the base.
    workers: Vec<u8>,
    keys: BTreeSet<Text>,
}

impl Outcome {
    fn of(built: &Built, module: &Module) -> Option<Outcome> {
        let base = &built.deployed.as_ref()?.base;
        let keys = base.nodes.iter().flat_map(|node| {
            let description = node.slots.get(0).filter(|_| node.class == Class::Symbol);
            node.properties
                .iter()
                .map(|entry| &entry.key)
                .chain(description)
        });
        Some(Outcome {
            base: base.encode(module.code.image_context()),
            workers: format!("{:?}", built.workers).into_bytes(),
            keys: keys.filter_map(|key| key.as_text().cloned()).collect(),
        })
    }
}

/// Returns the lints. `evaluate` repeats the evaluation that gave `built`.
pub(super) fn check(
    module: &Module,
    program: &Program<'_>,
    built: &Built,
    evaluate: impl Fn(&Randomness) -> Option<Built>,
) -> Option<Vec<Diagnostic>> {
    let trial = |varied: Option<Draw>| {
        let randomness = Randomness {
            is_trial: true,
            varied,
            ..Randomness::default()
        };
        let outcome = Outcome::of(&evaluate(&randomness)?, module)?;
        Some((outcome, randomness.counts.take()))
    };
    let (actual, (first, draws)) = (Outcome::of(built, module)?, trial(None)?);
    let (mut lints, mut trials) = (Vec::<Diagnostic>::new(), 0);
    let random_draws = draws.keys().filter(|draw| !draw.is_time).count();
    for draw in draws.keys() {
        let call = draw
            .call
            .filter(|call| !module.facts.private_names.includes(*call));
        let Some(lint) = call.and_then(|call| lint(program, call, draw)) else {
            continue;
        };
        if lints
            .iter()
            .any(|known| (known.span, &known.message) == (lint.span, &lint.message))
        {
            continue;
        }
        let differs = |other: &Outcome| *other != first && other.keys == first.keys;
        // Equal results of `actual` and `first` prove nothing: a draw with few possible results repeats by chance.
        let is_kept = if !draw.is_time && random_draws == 1 && actual != first {
            differs(&actual)
        } else if trials < TRIALS_MAX {
            trials += 1;
            trial(Some(*draw)).is_some_and(|(varied, _)| differs(&varied))
        } else {
            draw.is_time || actual != first
        };
        lints.extend(is_kept.then_some(lint));
    }
    Some(lints)
}

fn lint(program: &Program<'_>, call: Span, draw: &Draw) -> Option<Diagnostic> {
    let sources = &program.graph.sources;
    let name = &sources.file_at(call.start)?.0.name;
    let package = Package::of(name)?;
    if draw.is_time {
        let message = format!(
            "this call reads the time in `{package}` at deploy time, and gets 1 January 1970"
        );
        let lint = Diagnostic::lint(codes::DEPLOY_TIME_CLOCK, draw.own_call(program)?, message);
        let lint =
            lint.with_hint("make the call inside a worker, or in a function that the worker calls");
        return Some(lint.with_note(format!("{} reads it", program.location(call))));
    }
    let (span, message, hint) = match draw.own_call(program) {
        Some(caller) => (
            caller,
            format!(
                "this call draws a random value in `{package}` at deploy time, so all runs share it"
            ),
            "make the call inside a worker",
        ),
        None => (
            program.origin(sources.iter().position(|source| source.name == *name)?)?,
            format!(
                "the package `{package}` draws a random value while it loads, so all runs share it"
            ),
            "its ids and sequences can repeat in every run; seed it inside the worker, or use `crypto.randomUUID()` \
             or `Math.random()` there",
        ),
    };
    let lint = Diagnostic::lint(codes::SHARED_RANDOM_VALUE, span, message).with_hint(hint);
    Some(lint.with_note(format!("{} draws it", program.location(call))))
}
