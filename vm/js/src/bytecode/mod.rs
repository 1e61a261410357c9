//! The bytecode of script functions: stack instructions and their tables.
//!
//! An instruction takes eight bytes. Built-ins are referenced by name, so a stored program does not depend on one
//! binary's numbering.

pub mod fragment;
pub(crate) mod ops;
pub mod prototypes;
pub mod standard;
pub mod verify;

use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};

use crate::data::value::{NativeIndex, Value};
use crate::data::{Data, FunctionIndex, PositionCache, PropertyTable};
use crate::image::{Base, Key};
use crate::source::lines::Lines;
use crate::source::{Sources, Span};
use crate::text::Text;
use ops::Ops;
use prototypes::Methods;
use standard::{Details, Standard};

/// The functions of a program and their tables.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Code {
    /// The source files, for stack traces and diagnostics.
    pub sources: Sources,
    /// All functions. The first is the module's top level.
    pub functions: Vec<Function>,
    /// Constants: numbers, strings and addresses.
    pub constants: Vec<Data>,
    /// Property keys and names.
    pub keys: Vec<Text>,
    /// Names of the built-ins that are called or read, for example `Math.floor`.
    pub natives: Vec<String>,
    /// The script API names that the host resolves, for example `sequence`.
    pub ambients: Vec<Text>,
    /// The property keys of each object literal, as indices into `keys`.
    pub templates: Vec<Vec<u32>>,
    /// The values captured by run-stage functions. The build stage fills this table, and `Capture::Cell` indexes it.
    pub cells: Vec<Data>,
    /// Present if the code uses standard JavaScript. A program encodes it after its other content.
    #[serde(skip)]
    pub standard: Option<Box<Standard>>,
    /// The lookup tables and executable code that `link` derives from the other fields.
    #[serde(skip)]
    pub links: Links,
}

/// A built-in that maps one number to another, such as `Math.floor`.
pub(crate) type NumericFunction = fn(f64) -> f64;

/// The tables of a [`Code`], resolved for this binary.
#[derive(Clone, Debug, Default)]
pub struct Links {
    /// The built-in of each entry of `natives`.
    pub(crate) natives: Vec<NativeIndex>,
    /// The fast implementation of each built-in that maps one number to another.
    pub(crate) numeric: Vec<Option<NumericFunction>>,
    /// For each entry of `templates`, whether its keys are distinct and not array indices.
    pub(crate) plain_templates: Vec<bool>,
    /// For each entry of `keys`, the built-in method of that name in each prototype.
    pub(crate) methods: Vec<Methods>,
    /// The keys with their inline caches.
    pub(crate) names: Vec<(Text, PositionCache)>,
    /// The index of the key `length`.
    pub(crate) length: Option<u32>,
    /// The executable form of each function, built on its first call. Most functions of the runtime and of packages never run.
    pub(crate) ops: Vec<OnceLock<Box<Ops>>>,
    /// Whether the `groups` objects of matches have no prototype.
    pub(crate) has_bare_objects: bool,
    /// Whether a test has disabled the interpreter's shortcuts. Only a debug build reads it.
    pub(crate) has_no_shortcuts: bool,
    /// The receiver of the script's reads and bugs, in the rehearsal of a deploy.
    pub(crate) observer: Option<Arc<crate::observation::Observer>>,
    /// For a standard program, each entry of `keys` as a property key.
    pub(crate) property_keys: Vec<Key>,
    /// For a standard program, the long entries of `keys`.
    pub(crate) interned: crate::image::Names,
    /// For a standard program, the filter of an object with each entry of `templates` as its keys.
    pub(crate) template_filters: Vec<u64>,
    /// For a standard program, the nodes that its instances share.
    pub(crate) base: Option<Arc<Base>>,
    /// The line index for stack traces, built on first use.
    pub(crate) lines: OnceLock<Lines>,
}

/// A compiled function.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Function {
    /// Its name, or empty if it is anonymous.
    pub name: Text,
    /// Its source range.
    pub span: Span,
    /// The number of parameters, excluding a rest parameter.
    pub parameters: u16,
    /// Whether it has a rest parameter, which uses the slot after the others.
    pub has_rest: bool,
    /// The number of parameters before the first with a default value.
    pub length: u16,
    /// The number of local variable slots, including parameters.
    pub slots: u16,
    /// The maximum height of its operand stack.
    pub stack_max: u16,
    /// The source of each captured variable.
    pub captures: Vec<CaptureSource>,
    /// The index and source range of each assignment to a captured variable.
    pub assigned_captures: Vec<(u16, Span)>,
    /// Whether the function's body is just another function (`a => b => …`).
    pub returns_function: bool,
    /// Its code.
    pub instructions: Vec<Instruction>,
    /// Source ranges, each with the first instruction that it applies to, sorted.
    pub spans: Vec<(u32, Span)>,
}

/// The source of a captured variable when a closure is created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CaptureSource {
    /// A local variable of the enclosing function: a shared mutable cell, or a value that no longer changes.
    Slot(u16),
    /// A captured variable of the enclosing function.
    Capture(u16),
}

/// A stack instruction. The stack diagrams in the comments have the top on the right.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Instruction {
    // Constants and the stack.
    /// `→ undefined`
    Undefined,
    /// `→ null`
    Null,
    /// `→ true`
    True,
    /// `→ false`
    False,
    /// `→ number`
    Integer(i32),
    /// `→ constant`
    Constant(u32),
    /// `→ built-in`
    Native(u32),
    /// `→ value` of a script API name, from the host.
    Ambient(u32),
    /// `→ value` of an undeclared identifier that ends in `Handle`, which the host resolves.
    Shorthand(u32),
    /// `a →`
    Pop,
    /// `a → a a`
    Duplicate,
    /// `a b → a b a b`
    DuplicatePair,
    /// `a b → b a`
    Swap,

    // Variables.
    /// `→ value` of a slot that is known to be initialised.
    GetSlot(u16),
    /// `→ value`; throws if the variable is uninitialised.
    GetSlotChecked {
        /// The slot.
        slot: u16,
        /// The variable's name, as an index into `Code::keys`.
        name: u32,
    },
    /// `a →`
    SetSlot(u16),
    /// `a → a`
    TeeSlot(u16),
    /// `a →`; throws if the variable is uninitialised.
    SetSlotChecked {
        /// The slot.
        slot: u16,
        /// The variable's name, as an index into `Code::keys`.
        name: u32,
    },
    /// Marks a slot as uninitialised.
    ClearSlot(u16),
    /// Moves a local variable into a new heap cell, so that closures can share it.
    MakeCell(u16),
    /// Puts a new, uninitialised cell into a slot.
    ClearCell(u16),
    /// Replaces the cell in a slot with a copy, for the next iteration of a loop.
    RenewCell(u16),
    /// `→ value` of the cell in a slot; throws if it is uninitialised.
    GetCell {
        /// The slot.
        slot: u16,
        /// The variable's name, as an index into `Code::keys`.
        name: u32,
    },
    /// `a →` into the cell in a slot; throws if it is uninitialised.
    SetCell {
        /// The slot.
        slot: u16,
        /// The variable's name, as an index into `Code::keys`.
        name: u32,
    },
    /// `a →` into the cell in a slot, initialising it.
    InitCell(u16),
    /// `→ value` of a captured variable.
    GetCapture {
        /// The index of the capture.
        capture: u16,
        /// The variable's name, as an index into `Code::keys`.
        name: u32,
    },
    /// `a →` into a captured variable.
    SetCapture {
        /// The index of the capture.
        capture: u16,
        /// The variable's name, as an index into `Code::keys`.
        name: u32,
    },
    /// `→ closure`
    Closure(u32),
    /// `→ function`: pushes the currently running function.
    Callee,

    // Properties.
    /// `→ value` of a property of an initialised slot.
    GetSlotProperty {
        /// The slot.
        slot: u16,
        /// Name of the property.
        key: u32,
    },
    /// `object → value`
    GetProperty(u32),
    /// `object → object value`, to call it with the object as receiver.
    GetMethod(u32),
    /// `object key → value`
    GetElement,
    /// `object key → object value`
    GetElementMethod,
    /// `object value → value`
    SetProperty(u32),
    /// `object key value → value`
    SetElement,
    /// `object → boolean`
    DeleteProperty(u32),
    /// `object key → boolean`
    DeleteElement,
    /// `key object → boolean`
    In,
    /// `value → boolean`; the operand is the key that names a built-in class.
    InstanceOf(u32),
    /// `→ object`
    NewObject,
    /// `values… → object`, with the keys at this index of `Code::templates`.
    ObjectLiteral(u32),
    /// `object value → object`
    DefineProperty(u32),
    /// `object key value → object`
    DefineElement,
    /// `object source → object`
    SpreadObject,
    /// `source keys… → object` with the properties of the source except those keys.
    ObjectRest(u16),
    /// `object → object`; throws for `undefined` and `null`.
    RequireObject,
    /// `items… → array`
    NewArray(u32),
    /// `array value → array`
    ArrayPush,
    /// `array iterable → array`
    ArraySpread,
    /// `key → key`, converted to a string or number so that it can be used twice.
    ToPropertyKey,

    // Calls.
    /// `function arguments… → result`
    Call(u16),
    /// `receiver arguments… → result`
    CallMethod {
        /// The number of arguments.
        arguments: u16,
        /// Name of the method.
        key: u32,
    },
    /// `receiver function arguments… → result`
    CallWithReceiver(u16),
    /// `arguments… → result`
    CallNative {
        /// The number of arguments.
        arguments: u16,
        /// The index of the built-in.
        native: u32,
    },
    /// `function array → result`
    CallSpread,
    /// `receiver function array → result`
    CallWithReceiverSpread,
    /// Pops a value and returns it to the caller.
    Return,

    // Jumps.
    /// Jumps unconditionally.
    Jump(u32),
    /// `a →`, and jumps if `a` is falsy.
    JumpIfFalse(u32),
    /// `a →`, and jumps if `a` is truthy.
    JumpIfTrue(u32),
    /// Jumps and keeps the top value if it is falsy; otherwise pops it.
    JumpIfFalseKeep(u32),
    /// Jumps and keeps the top value if it is truthy; otherwise pops it.
    JumpIfTrueKeep(u32),
    /// Jumps and keeps the top value unless it is `undefined` or `null`, in which case it is popped.
    JumpIfNotNullishKeep(u32),
    /// Jumps and keeps the top value unless it is `undefined`, in which case it is popped.
    JumpIfDefinedKeep(u32),
    /// Pops the top value and jumps if it is `undefined` or `null`; otherwise keeps it.
    JumpIfNullish(u32),

    // Operators.
    /// `a b → a + b`
    Add,
    /// `a b → a - b`
    Subtract,
    /// `a b → a * b`
    Multiply,
    /// `a b → a / b`
    Divide,
    /// `a b → a % b`
    Remainder,
    /// `a b → a ** b`
    Power,
    /// `a b → a & b`
    BitAnd,
    /// `a b → a | b`
    BitOr,
    /// `a b → a ^ b`
    BitXor,
    /// `a b → a << b`
    ShiftLeft,
    /// `a b → a >> b`
    ShiftRight,
    /// `a b → a >>> b`
    ShiftRightUnsigned,
    /// `a b → a === b`
    StrictEqual,
    /// `a b → a !== b`
    StrictNotEqual,
    /// `a → a === constant`
    StrictEqualConstant(u32),
    /// `a → a !== constant`
    StrictNotEqualConstant(u32),
    /// `a b → a == b`
    Equal,
    /// `a b → a != b`
    NotEqual,
    /// `a b → a < b`
    Less,
    /// `a b → a <= b`
    LessOrEqual,
    /// `a b → a > b`
    Greater,
    /// `a b → a >= b`
    GreaterOrEqual,
    /// `a → -a`
    Negate,
    /// `a → +a`
    ToNumber,
    /// `a → a + 1`
    Increment,
    /// `a → a - 1`
    Decrement,
    /// Adds 1 to an initialised slot.
    IncrementSlot(u16),
    /// `a → a + number`
    AddInteger(i32),
    /// `a → !a`
    Not,
    /// `a → ~a`
    BitNot,
    /// `a → typeof a`
    TypeOf,
    /// `parts… → string`
    Template(u16),

    // Iteration. Iterators live in slots.
    /// `iterable → iterator`
    Iterate,
    /// `object → iterator` over its keys
    IterateKeys,
    /// `→ value`, or jumps if the iterator is exhausted.
    IterateNext {
        /// Slot of the iterator.
        slot: u16,
        /// The target of the jump.
        target: u32,
    },
    /// `→ value`, or `undefined` if the iterator is exhausted.
    IterateNextOrUndefined(u16),
    /// `→ array` of the remaining values.
    IterateRest(u16),

    // Errors.
    /// Pops a value and throws it.
    Throw,
    /// Until `PopHandler`, a throw jumps to the target with the thrown value on the stack.
    PushHandler(u32),
    /// Ends the innermost handler.
    PopHandler,

    // Standard programs only. Their rarer operations are built-ins whose names start with `#`.
    /// `→ this new.target`; the first instruction of a function that uses either.
    Receiver,
    /// `→ value` of a property of the global object; throws if there is none.
    GetGlobal(u32),
    /// `→ value` of a module variable; throws if it is uninitialised.
    GetModule(u32),
    /// `a →` into a module variable; throws if it is uninitialised.
    SetModule(u32),
    /// `a →` into a module variable, initialising it.
    InitModule(u32),
    /// `constructor new.target arguments… → this result`
    Construct(u16),
    /// `constructor new.target array → this result`
    ConstructSpread,
    /// `this result → object`
    FinishConstruct,
    /// `result coroutine → result`; saves the frame in the coroutine. The next instruction returns the result. The frame
    /// resumes at the target, with a value in place of the result.
    Suspend {
        /// The number of slots that are in scope.
        slots: u16,
        /// The instruction at which the frame resumes.
        target: u32,
    },
}

impl Code {
    /// Returns the details of a function of a standard program.
    #[inline]
    pub fn details(&self, index: FunctionIndex) -> Option<&Details> {
        self.standard.as_ref()?.functions.get(index.0 as usize)
    }

    /// Returns the nodes that the instances of a standard program share.
    pub fn base(&self) -> Option<&Base> {
        self.links.base.as_deref()
    }

    /// Returns the source offset of an instruction.
    pub fn offset_of(&self, function: crate::data::FunctionIndex, instruction: u32) -> Option<u32> {
        Some(
            self.functions
                .get(function.0 as usize)?
                .span_of(instruction)
                .start,
        )
    }

    /// Returns the base of a standard program, or an empty one.
    #[inline]
    pub fn shared_base(&self) -> &Arc<Base> {
        static EMPTY: std::sync::LazyLock<Arc<Base>> = std::sync::LazyLock::new(Arc::default);
        self.links.base.as_ref().unwrap_or_else(|| &EMPTY)
    }

    /// Returns the name of a module variable.
    pub fn variable_name(&self, index: u32) -> Text {
        let variable = self
            .standard
            .as_ref()
            .and_then(|standard| standard.variables.get(index as usize));
        variable
            .and_then(|variable| self.keys.get(variable.name as usize))
            .cloned()
            .unwrap_or_default()
    }

    /// Returns whether a call can use the fast path for built-ins that map one number to another.
    pub(crate) fn is_numeric_call(&self, native: u32, arguments: u16) -> bool {
        let known = self.links.numeric.get(native as usize);
        arguments == 1 && matches!(known, Some(Some(_)))
    }

    #[inline(always)]
    pub(crate) fn constant(&self, constant: u32) -> Value<'_> {
        Value::of(&self.constants[constant as usize])
    }

    /// Looks up a key of this code in a table, using its inline cache.
    #[inline(always)]
    pub(crate) fn property<'t, V: Clone>(
        &self,
        table: &'t PropertyTable<V>,
        key: u32,
    ) -> Option<&'t V> {
        let (name, cache) = &self.links.names[key as usize];
        table.get_cached(name, cache)
    }

    /// Returns the executable form of the function at an index, which must come from this code.
    #[inline(always)]
    pub(crate) fn ops(&self, index: u32) -> &Ops {
        self.links.ops[index as usize].get_or_init(|| self.translated(index))
    }

    #[cold]
    fn translated(&self, index: u32) -> Box<Ops> {
        let heights = verify::heights(self, index).expect("linked code is verified");
        let marks = ops::Marks::default();
        Box::new(ops::translate(self, FunctionIndex(index), &heights, marks))
    }

    /// Returns the function at an index, which must come from this code.
    pub fn function(&self, index: FunctionIndex) -> &Function {
        &self.functions[index.0 as usize]
    }
}

impl Instruction {
    /// Returns the module variable that the instruction reads or writes.
    pub fn module_variable(self) -> Option<u32> {
        match self {
            Instruction::GetModule(index)
            | Instruction::SetModule(index)
            | Instruction::InitModule(index) => Some(index),
            _ => None,
        }
    }

    /// Returns the source form of an operator.
    pub(crate) fn symbol(self) -> &'static str {
        match self {
            Instruction::Add => "+",
            Instruction::Subtract | Instruction::Negate => "-",
            Instruction::Multiply => "*",
            Instruction::Divide => "/",
            Instruction::Remainder => "%",
            Instruction::Power => "**",
            Instruction::BitAnd => "&",
            Instruction::BitOr => "|",
            Instruction::BitXor => "^",
            Instruction::ShiftLeft => "<<",
            Instruction::ShiftRight => ">>",
            Instruction::ShiftRightUnsigned => ">>>",
            Instruction::ToNumber => "+",
            Instruction::Increment => "++",
            Instruction::Decrement => "--",
            Instruction::BitNot => "~",
            Instruction::StrictEqual => "===",
            Instruction::StrictNotEqual => "!==",
            Instruction::Equal => "==",
            Instruction::NotEqual => "!=",
            Instruction::Less => "<",
            Instruction::LessOrEqual => "<=",
            Instruction::Greater => ">",
            Instruction::GreaterOrEqual => ">=",
            Instruction::Not => "!",
            Instruction::TypeOf => "typeof",
            Instruction::In => "in",
            Instruction::InstanceOf(_) => "instanceof",
            _ => "an operator",
        }
    }

    /// Returns the instruction's jump target, if any.
    pub fn target(&self) -> Option<u32> {
        match self {
            Instruction::Jump(target)
            | Instruction::JumpIfFalse(target)
            | Instruction::JumpIfTrue(target)
            | Instruction::JumpIfFalseKeep(target)
            | Instruction::JumpIfTrueKeep(target)
            | Instruction::JumpIfNotNullishKeep(target)
            | Instruction::JumpIfDefinedKeep(target)
            | Instruction::JumpIfNullish(target)
            | Instruction::PushHandler(target)
            | Instruction::IterateNext { target, .. }
            | Instruction::Suspend { target, .. } => Some(*target),
            _ => None,
        }
    }

    /// Sets the instruction's jump target. Does nothing if it is not a jump.
    pub fn set_target(&mut self, to: u32) {
        match self {
            Instruction::Jump(target)
            | Instruction::JumpIfFalse(target)
            | Instruction::JumpIfTrue(target)
            | Instruction::JumpIfFalseKeep(target)
            | Instruction::JumpIfTrueKeep(target)
            | Instruction::JumpIfNotNullishKeep(target)
            | Instruction::JumpIfDefinedKeep(target)
            | Instruction::JumpIfNullish(target)
            | Instruction::PushHandler(target)
            | Instruction::IterateNext { target, .. }
            | Instruction::Suspend { target, .. } => *target = to,
            _ => {}
        }
    }
}

impl Function {
    /// Returns the source range of an instruction.
    pub fn span_of(&self, instruction: u32) -> Span {
        let after = self.spans.partition_point(|(from, _)| *from <= instruction);
        after
            .checked_sub(1)
            .map_or(self.span, |at| self.spans[at].1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instructions_take_eight_bytes() {
        assert_eq!(std::mem::size_of::<Instruction>(), 8);
    }
}
