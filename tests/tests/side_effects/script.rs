//! Generated scripts: the tree of commands, its JavaScript, and the location of each step.

mod functions;

use std::collections::BTreeMap;
use std::fmt::Write;

/// Identifies a command of a generated script across all versions of that script.
pub(crate) type Id = u32;

/// How a script is written.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Form {
    Tree,
    /// Stored async functions that register each undo after its step has succeeded.
    UndoAfter,
    /// Stored async functions that register each undo before its step.
    UndoFirst,
}

/// The code through which an async worker makes a call.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Route {
    Direct,
    /// A hand-written retry loop.
    Loop,
    /// A hand-written retry loop whose timeout is a `Promise.race`.
    RaceLoop,
    /// A handler of a class worker, which makes the call in a retry loop. Only for steps outside sagas and attempts.
    Class,
}

/// A request to the service `Bank`.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    pub id: Id,
    /// The options of the `call`, or `None` if the step is a `send`.
    pub call: Option<&'static str>,
    /// Extra request fields, which edits may change without making it a different step.
    pub fields: Vec<(&'static str, &'static str)>,
    /// Whether the step gets a compensating request when it is inside a saga.
    pub has_undo: bool,
    pub route: Route,
}

/// A command that contains others.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Block {
    Retry,
    Catch,
    Saga,
    /// A loop with this many items and this concurrency.
    Each(usize, usize),
    Race,
    Parallel,
    /// One branch of a `race` or `parallel`.
    Branch,
    /// A child whose result is awaited, with the options of the `spawn`.
    Child(&'static str),
}

#[derive(Clone, Debug)]
pub(crate) enum Node {
    Step(Step),
    Wait(Id, &'static str),
    Delay(u32),
    Fail,
    Block(Id, Block, Vec<Node>),
}

/// The definition of the generated worker `Root`.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    pub body: Vec<Node>,
    pub options: &'static str,
    pub form: Form,
}

/// The position of a command in one version of the script.
#[derive(Clone, Debug)]
pub(crate) struct Location {
    pub line: usize,
    /// The blocks that enclose the command, outermost first.
    pub blocks: Vec<(Id, Block)>,
    /// Whether the command belongs to the worker `Root` rather than to a child worker.
    pub is_in_root: bool,
    pub has_undo: bool,
    /// Whether a `waitFor` precedes the command in a retried block. Each retry then counts as a new step with a new
    /// key.
    pub follows_retried_wait: bool,
}

/// One version of a generated script: its JavaScript source and the positions of its commands.
#[derive(Clone, Debug, Default)]
pub(crate) struct Text {
    pub source: String,
    pub steps: BTreeMap<Id, Location>,
    pub children: BTreeMap<Id, Location>,
    /// The first and last line of each saga.
    pub sagas: BTreeMap<Id, (usize, usize)>,
    pub waits: Vec<Id>,
}

impl Step {
    fn field_text(&self) -> String {
        let fields = self.fields.iter();
        fields
            .map(|(name, value)| format!(", {name}: {value}"))
            .collect()
    }
}

impl Location {
    pub(crate) fn sagas(&self) -> impl DoubleEndedIterator<Item = Id> {
        let sagas = self.blocks.iter().filter(|(_, kind)| *kind == Block::Saga);
        sagas.map(|(id, _)| *id)
    }

    /// Returns the number of loops around `block`, which must be one of the enclosing blocks.
    pub(crate) fn loops_around(&self, block: Id) -> usize {
        let outer = self.blocks.iter().take_while(|(id, _)| *id != block);
        outer
            .filter(|(_, kind)| matches!(kind, Block::Each(..)))
            .count()
    }
}

impl Script {
    pub(crate) fn text(&self) -> Text {
        if self.form != Form::Tree {
            return self.async_text();
        }
        let mut printer = Printer::default();
        printer.line("export const Root = act((self, { outbox, complete, fail }) => sequence([");
        printer.nodes(&self.body);
        printer.line(&format!(
            "complete(\"done\")]), {{ key: m => m.key, reuse: \"reject\"{} }});",
            self.options
        ));
        printer.is_in_child = true;
        while let Some((id, body)) = printer.children.pop() {
            printer.line(&format!(
                "const Child{id} = act((self, {{ outbox, fail }}) => sequence(["
            ));
            printer.nodes(&body);
            printer.line("]));");
        }
        printer.text
    }
}

fn has_wait(nodes: &[Node]) -> bool {
    nodes.iter().any(|node| match node {
        Node::Block(_, _, body) => has_wait(body),
        other => matches!(other, Node::Wait(..)),
    })
}

#[derive(Default)]
struct Printer {
    text: Text,
    lines: usize,
    blocks: Vec<(Id, Block)>,
    children: Vec<(Id, Vec<Node>)>,
    is_in_child: bool,
    follows_retried_wait: bool,
}

impl Printer {
    fn line(&mut self, line: &str) {
        let indent = 2 * self.blocks.len();
        writeln!(self.text.source, "{:indent$}{line}", "").unwrap();
        self.lines += 1;
    }

    fn is_inside(&self, block: Block) -> bool {
        self.blocks.iter().any(|(_, kind)| *kind == block)
    }

    fn location(&self, has_undo: bool) -> Location {
        Location {
            line: self.lines + 1,
            blocks: self.blocks.clone(),
            is_in_root: !self.is_in_child,
            has_undo,
            follows_retried_wait: self.follows_retried_wait,
        }
    }

    fn items(&self) -> String {
        let loops = self
            .blocks
            .iter()
            .filter(|(_, kind)| matches!(kind, Block::Each(..)));
        let items: Vec<String> = loops.map(|(id, _)| format!("item{id}")).collect();
        format!("items: [{}]", items.join(", "))
    }

    fn nodes(&mut self, nodes: &[Node]) {
        for node in nodes {
            match node {
                Node::Step(step) => self.step(step),
                Node::Wait(id, options) => {
                    self.follows_retried_wait |= self.is_inside(Block::Retry);
                    self.text.waits.push(*id);
                    self.line(&format!("waitFor(m => m === \"w{id}\", {{ {options} }}),"));
                }
                Node::Delay(ms) => self.line(&format!("delay({ms}),")),
                Node::Fail => self.line("fail(\"no\"),"),
                Node::Block(id, kind, body) => self.block(*id, *kind, body),
            }
        }
    }

    fn step(&mut self, step: &Step) {
        let has_undo = step.has_undo && self.is_inside(Block::Saga);
        self.text.steps.insert(step.id, self.location(has_undo));
        let (id, items, fields) = (step.id, self.items(), step.field_text());
        let command = |request: String| match step.call {
            Some(options) => format!("call(Bank, {request}, {{ {options} }})"),
            None => format!("send(Bank, {request})"),
        };
        let action = command(format!("{{ step: \"s{id}\", {items}{fields} }}"));
        let undo = command(format!("{{ undo: \"u{id}\", {items} }}"));
        self.line(&if has_undo {
            format!("compensate({action}, {undo}),")
        } else {
            format!("{action},")
        });
    }

    fn block(&mut self, id: Id, kind: Block, body: &[Node]) {
        let (open, close) = match kind {
            Block::Child(options) => {
                self.text.children.insert(id, self.location(false));
                self.children.push((id, body.to_vec()));
                return self.line(&format!(
                    "spawn(Child{id}, null, {{ result: noop(), {options} }}),"
                ));
            }
            Block::Retry => (
                "attempt(sequence([".to_owned(),
                "]), { retry: { attempts: 3, backoff: 300, unless: () => false } }),".to_owned(),
            ),
            Block::Catch => (
                "attempt(sequence([".to_owned(),
                "]), { otherwise: noop() }),".to_owned(),
            ),
            Block::Saga => (
                "saga(sequence([".to_owned(),
                format!(
                    "send(outbox, {{ committed: \"c{id}\", {} }})])),",
                    self.items()
                ),
            ),
            Block::Each(count, at_once) => (
                format!(
                    "forEach({:?}, item{id} => sequence([",
                    Vec::from_iter(0..count)
                ),
                match at_once {
                    1 => "])),".to_owned(),
                    _ => format!("]), {{ concurrency: {at_once} }}),"),
                },
            ),
            Block::Race => ("race([".to_owned(), "]),".to_owned()),
            Block::Parallel => ("parallel([".to_owned(), "]),".to_owned()),
            Block::Branch => ("sequence([".to_owned(), "]),".to_owned()),
        };
        // From the second iteration on, even the first command of a loop body runs after the body's `waitFor`.
        self.follows_retried_wait |=
            matches!(kind, Block::Each(..)) && self.is_inside(Block::Retry) && has_wait(body);
        self.line(&open);
        let first = self.lines;
        self.blocks.push((id, kind));
        self.nodes(body);
        self.blocks.pop();
        self.line(&close);
        self.follows_retried_wait &= self.is_inside(Block::Retry);
        if kind == Block::Saga {
            self.text.sagas.insert(id, (first, self.lines));
        }
    }
}
