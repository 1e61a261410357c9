//! Compiles `break`, `continue` and `return`, including exits through `try` and `finally` blocks.
//!
//! A jump never leaves operands on the stack, because iterators and other temporaries live in slots. A `finally` block
//! runs exactly once on every path.

use vm::bytecode::Instruction;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::Compiler;

/// An enclosing construct that a jump can target or must exit.
#[derive(Debug)]
pub(super) enum Context {
    /// A loop: the target of `break` and `continue`.
    Loop {
        labels: Vec<String>,
        breaks: Vec<usize>,
        continues: Vec<usize>,
    },
    /// A `switch`: the target of `break`.
    Switch {
        labels: Vec<String>,
        breaks: Vec<usize>,
    },
    /// Any other labelled statement: the target of `break label`.
    Labelled {
        labels: Vec<String>,
        breaks: Vec<usize>,
    },
    /// A `try` block with `catch`. Exiting it pops its handler.
    Handler,
    /// The `try` and `catch` blocks before a `finally`. Exiting them runs the `finally` block.
    Finally(Finally),
    /// The iterator of a `for…of` loop in a standard program. Exiting the loop closes it.
    Iterator { cursor: u16, is_async: bool },
}

/// The state of a `try … finally`.
#[derive(Debug)]
pub(super) struct Finally {
    /// The slot that records why `finally` runs: 0 for normal completion, 1 for a throw, or 2 + an index into `exits`.
    pub(super) kind: u16,
    /// Slot of the thrown or returned value.
    pub(super) value: u16,
    pub(super) exits: Vec<Exit>,
    /// The jump instructions that must be pointed at the `finally` block once its position is known.
    pub(super) jumps: Vec<usize>,
}

/// The destination of a jump.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Exit {
    /// Out of the loop, switch or label; `None` is the innermost loop or switch.
    Break(Option<String>),
    /// To the next iteration of the loop; `None` is the innermost.
    Continue(Option<String>),
    /// Out of the function, with the value on the stack.
    Return,
}

impl Context {
    fn is_target_of(&self, exit: &Exit) -> bool {
        let has = |labels: &[String], wanted: &str| labels.iter().any(|label| label == wanted);
        match (self, exit) {
            (Context::Loop { .. }, Exit::Break(None) | Exit::Continue(None)) => true,
            (Context::Switch { .. }, Exit::Break(None)) => true,
            (
                Context::Loop { labels, .. },
                Exit::Break(Some(label)) | Exit::Continue(Some(label)),
            ) => has(labels, label),
            (
                Context::Switch { labels, .. } | Context::Labelled { labels, .. },
                Exit::Break(Some(label)),
            ) => has(labels, label),
            _ => false,
        }
    }
}

impl Compiler<'_> {
    /// Emits a jump out of the enclosing constructs. For `Return`, the value is on the stack.
    pub(super) fn exit(&mut self, exit: &Exit, span: Span) {
        let mut at = self.current().contexts.len();
        while at > 0 {
            at -= 1;
            if self.current().contexts[at].is_target_of(exit) {
                let jump = self.jump(Instruction::Jump);
                match (&mut self.current().contexts[at], exit) {
                    (Context::Loop { continues, .. }, Exit::Continue(_)) => continues.push(jump),
                    (
                        Context::Loop { breaks, .. }
                        | Context::Switch { breaks, .. }
                        | Context::Labelled { breaks, .. },
                        _,
                    ) => breaks.push(jump),
                    _ => {}
                }
                return;
            }
            let through = match &mut self.current().contexts[at] {
                Context::Handler => None,
                &mut Context::Iterator { cursor, is_async } => {
                    self.emit(Instruction::PopHandler);
                    self.close_iterator(cursor, is_async);
                    continue;
                }
                Context::Finally(finally) => {
                    let known = finally.exits.iter().position(|known| known == exit);
                    let index = known.unwrap_or_else(|| {
                        finally.exits.push(exit.clone());
                        finally.exits.len() - 1
                    });
                    Some((finally.kind, finally.value, index as i32 + 2))
                }
                _ => continue,
            };
            if let Some((kind, value, number)) = through {
                if *exit == Exit::Return {
                    self.emit(Instruction::SetSlot(value));
                }
                self.emit(Instruction::PopHandler);
                self.emit(Instruction::Integer(number));
                self.emit(Instruction::SetSlot(kind));
                let jump = self.jump(Instruction::Jump);
                if let Context::Finally(finally) = &mut self.current().contexts[at] {
                    finally.jumps.push(jump);
                }
                return;
            }
            self.emit(Instruction::PopHandler);
        }
        if *exit == Exit::Return {
            self.emit_return();
        } else {
            self.report(Diagnostic::error(
                codes::BAD_JUMP,
                span,
                "no enclosing loop or label to jump to",
            ));
        }
    }

    /// Pops the innermost context and returns its pending `break` and `continue` jumps.
    pub(super) fn close_context(&mut self) -> (Vec<usize>, Vec<usize>) {
        match self.current().contexts.pop() {
            Some(Context::Loop {
                breaks, continues, ..
            }) => (breaks, continues),
            Some(Context::Switch { breaks, .. } | Context::Labelled { breaks, .. }) => {
                (breaks, Vec::new())
            }
            _ => (Vec::new(), Vec::new()),
        }
    }

    /// Points the innermost loop's `continue` jumps at the next instruction.
    pub(super) fn patch_continues(&mut self) {
        let continues = match self.current().contexts.last_mut() {
            Some(Context::Loop { continues, .. }) => std::mem::take(continues),
            _ => Vec::new(),
        };
        self.patch_jumps(&continues);
    }
}
