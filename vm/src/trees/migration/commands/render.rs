//! Renders the operands of commands in a canonical form that can be compared across programs.

mod captures;
mod nodes;

use std::cell::RefCell;
use std::fmt::Write;

use crate::commands::instruction::{BlockKind, Handle, Operand, OperandIndex};
use crate::program::{Program, WorkerDefinition};
use captures::{Outer, outer_variables};
use js::data::{Capture, Data, FunctionData};
use js::source::Span;
use nodes::NodeCache;

/// The depth to which captured functions are followed. A function may capture itself.
const CAPTURE_DEPTH_MAX: usize = 4;

#[derive(Clone, Copy)]
pub(super) struct Renderer<'a> {
    pub(super) program: &'a Program,
    pub(super) worker: &'a WorkerDefinition,
    pub(super) cache: &'a RefCell<NodeCache>,
}

impl Renderer<'_> {
    /// Renders an operand of the instruction at `at`.
    pub(super) fn operand(self, at: u32, operand: OperandIndex) -> String {
        let part = |part: &OperandIndex| self.operand(at, *part);
        let parts = |parts: &[OperandIndex]| parts.iter().map(part).collect::<Vec<_>>().join(", ");
        let Some(operand) = self.worker.code.operands.get(operand.0 as usize) else {
            return String::new();
        };
        match operand {
            Operand::Value(value) => self.value(value),
            Operand::Myself => "self".to_owned(),
            Operand::Outbox => "outbox".to_owned(),
            Operand::Limiter => "gate".to_owned(),
            Operand::Config => "config".to_owned(),
            Operand::Child(handle) | Operand::Handle(handle) => self.handle(at, *handle),
            Operand::Sender(handle) => format!("sender of {}", self.handle(at, *handle)),
            Operand::Keyed { name, key } => format!("{name}/{}", part(key)),
            Operand::Read { source, selector } => {
                format!("{} of {}", self.value(selector), part(source))
            }
            Operand::Compute { sources, combiner } => {
                format!("{} of {}", self.value(combiner), parts(sources))
            }
            Operand::Array(items) => format!("[{}]", parts(items)),
            Operand::Object(properties) => {
                let properties = properties.iter();
                let properties = properties.map(|(key, value)| format!("{key}: {}", part(value)));
                format!("{{{}}}", properties.collect::<Vec<_>>().join(", "))
            }
            Operand::Duration(time) => format!("time {}", part(time)),
            Operand::Step { message, key } => format!("{} as {}", part(message), part(key)),
            Operand::Named { message, .. } => part(message),
        }
    }

    /// Renders some fields of an object literal. Returns `None` if the operand is anything else.
    pub(super) fn fields(self, at: u32, operand: OperandIndex, names: &[&str]) -> Option<String> {
        let operand = self.worker.code.operands.get(operand.0 as usize)?;
        let fields = names.iter().map(|name| match operand {
            Operand::Value(value @ Data::Object(_)) => {
                Some(value.property(name).map(|field| self.value(field)))
            }
            Operand::Object(fields) => {
                let field = fields.iter().find(|(key, _)| *key == **name);
                Some(field.map(|(_, field)| self.operand(at, *field)))
            }
            _ => None,
        });
        fields
            .collect::<Option<Vec<_>>>()
            .map(|fields| format!("{fields:?}"))
    }

    /// Renders a handle without its index: as its kind and how many blocks of that kind lie between use and definition.
    fn handle(self, at: u32, handle: Handle) -> String {
        let Some(owner) = self.worker.block_of(handle) else {
            return String::new();
        };
        let blocks = &self.worker.code.blocks;
        let kind = |kind: &BlockKind| match kind {
            BlockKind::State { name, .. } => name.clone().unwrap_or_else(|| "state".to_owned()),
            BlockKind::Message { .. } => "message".to_owned(),
            BlockKind::Child { .. } => "child".to_owned(),
            BlockKind::Each { .. } | BlockKind::Item { .. } => "item".to_owned(),
            BlockKind::Failure { .. } => "failure".to_owned(),
            _ => "other".to_owned(),
        };
        let wanted = blocks.get(owner.0 as usize).map(|block| kind(&block.kind));
        let around = self.worker.code.blocks_around(&self.worker.layout, at);
        let inner = around.iter().rev().take_while(|block| **block != owner);
        let between = inner.filter(|block| {
            let block = blocks.get(block.0 as usize);
            block.map(|block| kind(&block.kind)) == wanted
        });
        let between = between.count();
        format!("{}-{between}", wanted.unwrap_or_default())
    }

    /// Returns the script's name for a state handle: the parameter of the function that follows the initialiser.
    pub(super) fn handle_name(self, initial: OperandIndex) -> Option<String> {
        let operand = self.worker.code.operands.get(initial.0 as usize)?;
        let Operand::Value(Data::Function(function)) = operand else {
            return None;
        };
        let functions = &self.program.code().functions;
        let end = functions.get(function.function.0 as usize)?.span.end;
        let (source, base) = js::source::Lookup::file_at(self.program.sources(), end)?;
        let following = source.text.get((end - base) as usize..)?.trim_start();
        let following = following.strip_prefix(',')?.trim_start();
        let following = following
            .strip_prefix('(')
            .unwrap_or(following)
            .trim_start();
        let is_name = |c: char| c.is_alphanumeric() || c == '_' || c == '$';
        let name: String = following.chars().take_while(|c| is_name(*c)).collect();
        let rest = following.get(name.len()..)?.trim_start();
        let is_parameter = rest.starts_with("=>") || rest.starts_with(')') || rest.starts_with(':');
        (!name.is_empty() && is_parameter).then_some(name)
    }

    fn value(self, value: &Data) -> String {
        let mut text = String::new();
        self.write(value, 0, &mut text);
        text
    }

    fn write(self, value: &Data, depth: usize, text: &mut String) {
        match value {
            Data::Function(function) => self.write_function(function, depth, text),
            Data::Address(address) => text.push_str(&address.to_string()),
            // JSON cannot represent functions, so values that contain them are rendered piece by piece.
            Data::Array(items) if value.shape().has_function => {
                for item in items.items() {
                    self.write(item, depth, text);
                    text.push(',');
                }
            }
            Data::Object(object) if value.shape().has_function => {
                // Writing to a `String` cannot fail.
                for (key, part) in object.properties().iter() {
                    let _ = write!(text, "{key}:");
                    self.write(part, depth, text);
                    text.push(',');
                }
            }
            _ => text.push_str(&value.to_json()),
        }
    }

    fn write_function(self, function: &FunctionData, depth: usize, text: &mut String) {
        let code = self.program.code();
        if let (Some(base), [Capture::Cell(root)]) = (code.base(), &function.captures[..]) {
            let root = base.roots.get(*root as usize);
            return root.map_or((), |root| self.write_slot(root, depth, text));
        }
        let Some(definition) = code.functions.get(function.function.0 as usize) else {
            return;
        };
        text.push_str(&minified(self.program, definition.span));
        if depth == CAPTURE_DEPTH_MAX {
            return;
        }
        for outer in outer_variables(code, function.function.0) {
            let Outer::Capture(at) = outer else { continue };
            let value = match function.captures.get(usize::from(at)) {
                Some(Capture::Value(value)) => Some(value),
                Some(Capture::Cell(cell)) => code.cells.get(*cell as usize),
                None => None,
            };
            text.push('|');
            if let Some(value) = value {
                self.write(value, depth + 1, text);
            }
        }
        text.push('|');
    }
}

/// Returns source text without comments and without insignificant whitespace.
fn minified(program: &Program, span: Span) -> String {
    let mut text = program.sources().slice(span).chars().peekable();
    let mut minified = String::new();
    while let Some(next) = text.next() {
        match next {
            '/' if text.peek() == Some(&'/') => while text.next_if(|c| *c != '\n').is_some() {},
            '/' if text.peek() == Some(&'*') => {
                let mut last = ' ';
                for inner in text.by_ref() {
                    if last == '*' && inner == '/' {
                        break;
                    }
                    last = inner;
                }
            }
            '"' | '\'' | '`' => {
                minified.push(next);
                while let Some(inner) = text.next() {
                    minified.push(inner);
                    if inner == '\\' {
                        minified.extend(text.next());
                    } else if inner == next {
                        break;
                    }
                }
            }
            blank if blank.is_whitespace() => {
                // Keep adjacent words separate.
                let apart = |c: Option<&char>| c.is_some_and(|c| c.is_alphanumeric() || *c == '_');
                let last = minified.chars().next_back();
                if apart(last.as_ref()) && apart(text.peek()) {
                    minified.push(' ');
                }
            }
            other => minified.push(other),
        }
    }
    minified
}
