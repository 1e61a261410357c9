//! Error objects and their stacks.
//!
//! A stack is stored as text when the error is created, so it stays valid after a migration. It continues through the
//! calls that await the running one, and omits the runtime's own functions.

use super::Machine;
use crate::bytecode::standard::FileOrigin;
use crate::codes;
use crate::data::value::{HeapId, Value};
use crate::data::{Data, ErrorKind, FunctionIndex};
use crate::error::{CallSites, ScriptError, StackFrame, Trap};
use crate::image::layout::{coroutine, promise};
use crate::image::{
    Attributes, Class, Flags, HeapNode, Intrinsic, Key, Slot, counted_view, data_property,
};
use crate::machine::errors::script_stack;
use crate::text::Text;

/// The maximum number of frames in the `stack` of an error.
const FRAMES_MAX: usize = 10;
/// The maximum number of awaiting calls that are examined for a stack.
const AWAITERS_MAX: usize = 32;
const FRAME_PREFIX: &str = "\n    at ";

fn format_frames(frames: &[StackFrame]) -> String {
    let format = |it: &StackFrame| {
        format!(
            "{FRAME_PREFIX}{} ({}:{}:{})",
            it.function, it.file, it.line, it.column
        )
    };
    frames.iter().map(format).collect()
}

const fn prototype_of(kind: ErrorKind) -> Intrinsic {
    match kind {
        ErrorKind::Error => Intrinsic::ErrorPrototype,
        ErrorKind::TypeError => Intrinsic::TypeErrorPrototype,
        ErrorKind::RangeError => Intrinsic::RangeErrorPrototype,
        ErrorKind::SyntaxError => Intrinsic::SyntaxErrorPrototype,
        ErrorKind::ReferenceError => Intrinsic::ReferenceErrorPrototype,
        ErrorKind::EvalError => Intrinsic::EvalErrorPrototype,
        ErrorKind::UriError => Intrinsic::UriErrorPrototype,
    }
}

impl<'p> Machine<'p> {
    /// Creates an error with a stack. It never fails; the next allocation notices an exceeded limit.
    pub fn new_error(&mut self, kind: ErrorKind, message: impl Into<Text>) -> HeapId {
        let prototype = prototype_of(kind);
        let mut node = HeapNode::new(Class::Error, Some(prototype.id()));
        node.properties.insert(
            &"message".into(),
            Slot::Text(message.into()),
            Attributes::METHOD,
        );
        let error = self.heap.nodes.add(node, false);
        self.capture_stack(error);
        error
    }

    /// Returns whether a command tree has an error that a restricted program could have too, and so must convert it in
    /// the same way. An instance of a subclass keeps all its properties.
    pub(in crate::machine) fn is_restricted_error(&self, value: &Value<'p>) -> bool {
        let is_built_in = |id| {
            let mut kinds = ErrorKind::ALL.into_iter();
            kinds.any(|kind| self.node(id).prototype == Some(prototype_of(kind).id()))
        };
        self.state.is_in_tree && self.node_of(value, Class::Error).is_some_and(is_built_in)
    }

    /// Sets the `stack` property of an object that has an ordinary property table to the current stack.
    pub fn capture_stack(&mut self, error: HeapId) {
        self.capture_callers(error, &Value::Undefined);
    }

    /// Like `capture_stack`, but if `function` is running, starts at the caller of its innermost call.
    pub fn capture_callers(&mut self, error: HeapId, function: &Value<'p>) {
        let mut sites = self.call_sites();
        if let Some(closure) = self.node_of(function, Class::Closure)
            && let Some(at) = sites
                .iter()
                .position(|(index, _)| index.0 == self.node(closure).word)
        {
            sites.drain(..=at);
        }
        let result = self
            .state
            .resumed
            .and_then(|id| self.node(id).slot(coroutine::RESULT).as_node());
        sites.extend(
            result
                .into_iter()
                .flat_map(|promise| self.awaiting_sites(promise)),
        );
        self.set_stack(error, &sites);
    }

    /// Flags a new error if the script's own code has called its constructor.
    pub(crate) fn note_author(&mut self, error: HeapId, constructor: &Value<'p>) {
        if !self.semantics.stops_at_requests() {
            return;
        }
        let class = self.function_index(constructor);
        let above = self.running_functions().position(|it| Some(it) == class);
        let author = self.running_functions().nth(above.map_or(0, |at| at + 1));
        let details = author.and_then(|it| self.code.details(it));
        if details.is_some_and(|it| it.origin == FileOrigin::Script) {
            self.node_mut(error).set_flag(Flags::OWN_ERROR, true);
        }
    }

    /// Sets the `stack` property of an error to the calls that await a promise.
    pub fn capture_awaiters(&mut self, error: HeapId, promise: HeapId) {
        self.set_stack(error, &self.awaiting_sites(promise));
    }

    /// Adds the frames of the worker that has thrown an error to its stack. The first frame is the place to fix: that of a
    /// bug, or else the call that was refused.
    pub fn add_remote_frames(&mut self, error: HeapId, frames: &[StackFrame], is_bug: bool) {
        let Some(stack) = self
            .plain_text(error, "stack")
            .filter(|_| !frames.is_empty())
        else {
            return;
        };
        let mut stack = stack.to_string_lossy();
        let separator = format!("{FRAME_PREFIX}a remote call");
        if is_bug {
            let top = stack.find(FRAME_PREFIX).unwrap_or(stack.len());
            stack.insert_str(top, &(format_frames(frames) + &separator));
        } else {
            stack.push_str(&(separator + &format_frames(frames)));
        }
        self.allocated_bytes += stack.len() as u64;
        self.node_mut(error).properties.insert(
            &"stack".into(),
            Slot::from(stack.as_str()),
            Attributes::METHOD,
        );
    }

    /// Returns the position of the first call that awaits a promise, then of the call that awaits that one, and so on.
    pub(crate) fn awaiting_sites(&self, promise: HeapId) -> CallSites {
        let awaiter = |promise: HeapId| {
            let listener = self.node(self.node(promise).slot(promise::LISTENERS).as_node()?);
            (listener.class == Class::AsyncCall).then_some(listener)
        };
        let calls = std::iter::successors(awaiter(promise), |call| {
            awaiter(call.slot(coroutine::RESULT).as_node()?)
        });
        let site = |call: &HeapNode| {
            Some((
                FunctionIndex(self.node(call.slot(coroutine::FUNCTION).as_node()?).word),
                call.word,
            ))
        };
        calls.take(AWAITERS_MAX).filter_map(site).collect()
    }

    /// Returns the source offset of the innermost active or awaiting call in the script's own files.
    pub fn script_offset(&self) -> Option<u32> {
        let offset = |(function, instruction): (FunctionIndex, u32)| {
            let is_own = self.code.details(function)?.origin == FileOrigin::Script;
            is_own.then(|| self.code.offset_of(function, instruction))?
        };
        self.call_sites().into_iter().find_map(offset).or_else(|| {
            let result = self.node(self.state.resumed?).slot(coroutine::RESULT);
            self.awaiting_sites(result.as_node()?)
                .into_iter()
                .find_map(offset)
        })
    }

    /// Returns whether an active or awaiting call outside the runtime is in the body of a loop.
    pub fn is_in_loop(&self) -> bool {
        let result = self.state.resumed;
        let result = result.and_then(|id| self.node(id).slot(coroutine::RESULT).as_node());
        let awaiting = result
            .into_iter()
            .flat_map(|promise| self.awaiting_sites(promise));
        self.call_sites()
            .into_iter()
            .chain(awaiting)
            .any(|(function, site)| {
                let details = self.code.details(function);
                details.is_some_and(|details| details.origin != FileOrigin::Runtime) && {
                    let mut later = self
                        .code
                        .function(function)
                        .instructions
                        .iter()
                        .skip(site as usize);
                    later.any(|instruction| {
                        instruction.target().is_some_and(|target| target <= site)
                    })
                }
            })
    }

    fn set_stack(&mut self, error: HeapId, sites: &CallSites) {
        let is_visible = |function: FunctionIndex| {
            self.code
                .details(function)
                .is_some_and(|details| details.origin != FileOrigin::Runtime)
        };
        let visible = sites
            .iter()
            .filter(|(function, _)| is_visible(*function))
            .take(FRAMES_MAX);
        let mut stack = self.error_summary(error);
        stack.push_str(&format_frames(&script_stack(
            self.code,
            &visible.copied().collect(),
        )));
        self.allocated_bytes += 256 + stack.len() as u64;
        self.meter.add(8 + 4 * sites.len() as u64);
        self.node_mut(error).properties.insert(
            &"stack".into(),
            Slot::from(stack.as_str()),
            Attributes::METHOD,
        );
    }

    /// Returns a string property without running script code.
    pub fn plain_text(&self, object: HeapId, name: &str) -> Option<&Text> {
        data_property(|id| Some(self.node(id)), object, &Key::from(name))?.as_text()
    }

    /// Formats an error as `name: message` without running script code.
    pub(crate) fn error_summary(&self, error: HeapId) -> String {
        let name = self
            .plain_text(error, "name")
            .map_or_else(|| "Error".to_owned(), Text::to_string_lossy);
        match self
            .plain_text(error, "message")
            .filter(|message| !message.is_empty())
        {
            Some(message) => format!("{name}: {message}"),
            None => name,
        }
    }

    /// Gives an error a `code` property, and makes it fail a run under that code.
    pub fn set_error_code(&mut self, error: HeapId, code: &str) {
        let node = self.node_mut(error);
        node.set_slot(0, code);
        node.properties
            .insert(&"code".into(), code.into(), Attributes::ALL);
    }

    /// Remembers where a value without a stack is thrown.
    pub(super) fn note_throw(&mut self, value: &Value<'p>) {
        let is_rethrown = self
            .state
            .rare
            .as_ref()
            .and_then(|rare| rare.thrown.as_ref())
            .is_some_and(|(last, _)| *last == Slot::from(*value));
        if !is_rethrown && self.node_of(value, Class::Error).is_none() {
            self.state.rare().thrown = Some(((*value).into(), self.call_sites()));
        }
    }

    /// Returns the thrown value as an error, if it is one or inherits from `Error.prototype`.
    pub(crate) fn as_error(&self, value: &Value<'p>) -> Option<HeapId> {
        let id = value.as_node()?;
        let mut chain =
            std::iter::successors(Some(id), |id| self.node(*id).prototype).take(AWAITERS_MAX);
        (self.node(id).class == Class::Error
            || chain.any(|id| id == Intrinsic::ErrorPrototype.id()))
        .then_some(id)
    }

    /// Copies a value to data without running script code; see [`view`](crate::image::view). It counts scan steps.
    pub fn view(&self, value: &Value<'p>) -> Data {
        let nodes = |id| Some(self.node(id));
        let (data, steps) = counted_view(&nodes, &Slot::from(*value), self.copy_steps_left());
        self.scan_copy(steps);
        data
    }

    /// Converts an uncaught value to the error with which a turn fails.
    pub fn uncaught(&self, thrown: &Value<'p>) -> ScriptError {
        let error = self.script_error_of(thrown);
        self.observe_uncaught(thrown, &error);
        error
    }

    fn script_error_of(&self, thrown: &Value<'p>) -> ScriptError {
        let value = match self.view(thrown) {
            // Properties such as `status` and `passing` must reach parents and clients, which see only plain values.
            Data::Error(error) if error.properties().len() > 1 => {
                let mut properties = error.properties().clone();
                if !properties.contains(&"name".into()) && error.kind != ErrorKind::Error {
                    properties.insert("name".into(), error.kind.name().into());
                }
                Data::object(properties).ok()
            }
            value => Some(value),
        };
        let Some(error) = self.as_error(thrown) else {
            let last = self
                .state
                .rare
                .as_ref()
                .and_then(|rare| rare.thrown.as_ref());
            let sites = last.filter(|(last, _)| *last == Slot::from(*thrown));
            let stack = sites
                .map(|(_, sites)| script_stack(self.code, sites))
                .unwrap_or_default();
            return ScriptError {
                stack,
                value,
                ..ScriptError::new(
                    codes::THROWN,
                    format!("{} was thrown", self.describe(thrown)),
                )
            };
        };
        let stack = self
            .plain_text(error, "stack")
            .map(Text::to_string_lossy)
            .unwrap_or_default();
        let message = self.plain_text(error, "message").map_or(0, Text::len);
        self.scan_copy(4 * (stack.len() + message));
        let stack = stack
            .split(FRAME_PREFIX)
            .skip(1)
            .filter_map(parse_frame)
            .take(FRAMES_MAX)
            .collect();
        let node = self.node(error);
        let (code, message) = match node
            .slot(0)
            .as_text()
            .filter(|_| node.class == Class::Error)
        {
            Some(code) => (
                code.to_string(),
                self.plain_text(error, "message")
                    .cloned()
                    .unwrap_or_default()
                    .to_string(),
            ),
            None => (codes::THROWN.code.to_owned(), self.error_summary(error)),
        };
        ScriptError {
            code,
            message,
            stack,
            value,
        }
    }

    /// Fails if the script's own code has modified a module object while `protects_modules` was set.
    #[inline]
    pub fn check_modules_unchanged(&mut self) -> Result<(), Trap> {
        let Some(sites) = self
            .state
            .rare
            .as_mut()
            .and_then(|rare| rare.violation.take())
        else {
            return Ok(());
        };
        let message = "a function of a command tree cannot modify a value that was captured at deployment; copy it first, or keep it in state";
        let mut trap = if self.state.is_in_tree {
            self.coded_error(codes::FROZEN, message)
        } else {
            Trap::fatal(codes::FROZEN, message)
        };
        trap.0.call_sites = sites;
        Err(trap)
    }

    #[cold]
    pub(in crate::machine) fn uninitialised(&mut self, name: &dyn std::fmt::Display) -> Trap {
        self.error(
            ErrorKind::ReferenceError,
            format!("cannot access '{name}' before initialization"),
        )
    }
}

/// Parses `function (file:line:column)`.
fn parse_frame(text: &str) -> Option<StackFrame> {
    let (function, location) = text.strip_suffix(')')?.split_once(" (")?;
    let mut parts = location.rsplitn(3, ':');
    let (column, line) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    Some(StackFrame {
        function: function.to_owned(),
        file: parts.next()?.to_owned(),
        line,
        column,
    })
}
