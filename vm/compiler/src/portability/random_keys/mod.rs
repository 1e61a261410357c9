//! Reports an idempotency key that is made from a random value or the time. A run that is restored from a backup would
//! send another.
//!
//! Values are followed forwards from each draw, through the script's own files. Functions and properties are matched by
//! name. The runtime's `operations/drawers.rs` recognises the common forms of the keys that this search loses.

mod flows;

use std::collections::{BTreeMap, BTreeSet};

use oxc_semantic::{NodeId, SymbolId};
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::file::File;
use super::program::Program;

/// The name of a function, and its file if the call shows that.
type Function = (String, Option<usize>);

/// Something that holds a value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Holder {
    /// The call that draws it, by the start and the end of its span.
    Draw(u32, u32),
    Variable(usize, SymbolId),
    Parameter(Function, usize),
    Result(Function),
    /// A property of `this`, with the file and the class.
    Field(usize, Option<NodeId>, String),
    Property(String),
    /// An idempotency key, by the start and the end of its span.
    Key(u32, u32),
}

#[derive(Debug)]
struct Flow {
    to: Holder,
    /// The parameters that the value passes on its way. It arrives only if their functions return it.
    through: Vec<(Function, usize)>,
}

#[derive(Debug, Default)]
pub(super) struct Facts {
    flows: BTreeMap<Holder, Vec<Flow>>,
}

impl Facts {
    pub(super) fn scan(&mut self, file: &File<'_, '_>) {
        for (node, _) in file.kinds() {
            for (from, flow) in flows::at(file, node) {
                self.flows.entry(from).or_default().push(flow);
            }
        }
    }

    pub(super) fn check(&self, program: &Program<'_>) -> Vec<Diagnostic> {
        let draws = self.flows.keys().filter_map(|holder| match holder {
            Holder::Draw(start, end) => Some((holder, Span::new(*start, *end), false)),
            _ => None,
        });
        let mut open: Vec<_> = draws.collect();
        let (mut seen, mut keys) = (BTreeSet::new(), BTreeMap::new());
        while let Some((holder, draw, is_argument)) = open.pop() {
            for Flow { to, through } in self.flows_from(holder) {
                let is_argument = match to {
                    // An argument returns only to the call that has passed it, which `through` covers.
                    Holder::Result(_) if is_argument => continue,
                    Holder::Parameter(..) => true,
                    Holder::Field(..) | Holder::Property(_) => false,
                    _ => is_argument,
                };
                if !through.iter().all(|it| self.is_returned(it)) {
                    continue;
                }
                if let Holder::Key(start, end) = to {
                    keys.insert((*start, *end), draw);
                } else if seen.insert((to, is_argument)) {
                    open.push((to, draw, is_argument));
                }
            }
        }
        keys.into_iter()
            .map(|((start, end), draw)| lint(Span::new(start, end), &program.location(draw)))
            .collect()
    }

    fn flows_from(&self, holder: &Holder) -> &[Flow] {
        self.flows.get(holder).map_or(&[], Vec::as_slice)
    }

    /// Returns whether a function makes its result from a parameter.
    fn is_returned(&self, (function, position): &(Function, usize)) -> bool {
        let parameter = Holder::Parameter(function.clone(), *position);
        let (mut open, mut seen) = (vec![&parameter], BTreeSet::new());
        while let Some(holder) = open.pop() {
            let direct = self.flows_from(holder).iter();
            for flow in direct.filter(|flow| flow.through.is_empty()) {
                match &flow.to {
                    Holder::Result(returner) if returner == function => return true,
                    Holder::Variable(..) if seen.insert(&flow.to) => open.push(&flow.to),
                    _ => {}
                }
            }
        }
        false
    }
}

fn lint(key: Span, draw: &str) -> Diagnostic {
    let message =
        "this idempotency key is random, so a run that is restored from a backup sends another";
    Diagnostic::lint(codes::RANDOM_KEY, key, message)
        .with_note(format!("its value is drawn at {draw}"))
        .with_hint(
            "remove it, because Troupe adds a stable one, or derive it from an id of your own",
        )
}
