//! [`Body`]: the steps, waits and variable writes of one function, found by running its bytecode on terms.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use super::terms::{Kind, Term, Terms, call_label, hash, is_pure};
use js::bytecode::standard::{Details, Variable};
use js::bytecode::verify::{self, Heights};
use js::bytecode::{Code, Function, Instruction};
use js::data::Data;

/// Maps old names of variables and fields to new ones.
pub(super) type Renames = BTreeMap<String, String>;

#[derive(Clone, Debug, Default)]
pub(super) struct Body {
    /// A hash of the whole function, including the functions within it.
    pub(super) hash: u64,
    pub(super) steps: Vec<Step>,
    /// The writes to slots, by instruction.
    pub(super) writes: BTreeMap<u32, (u16, Rc<Term>)>,
    /// For each function that is an argument, the label of the call.
    pub(super) contexts: BTreeMap<u32, String>,
    /// The instructions that each conditional jump or `try` can skip, with a hash of its condition.
    pub(super) conditions: Vec<(Range<u32>, u64)>,
    pub(super) heights: Vec<Option<Heights>>,
}

/// An operation by which the waits around it are recognised.
#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) at: u32,
    pub(super) kind: StepKind,
    pub(super) term: Rc<Term>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum StepKind {
    Call,
    Assignment,
    /// The creation of a closure.
    Closure(u32),
    /// An `await` or `yield`, with the hashes of the operands that are pending below it.
    Wait(Vec<u64>),
}

/// Returns the variable that has a slot at an instruction.
pub(super) fn variable_at(details: &Details, slot: u16, at: u32) -> Option<&Variable> {
    let mut variables = details.variables.iter();
    variables
        .rfind(|variable| variable.slot == slot && (variable.start..variable.end).contains(&at))
}

/// Returns an entry of `Code::keys`.
pub(super) fn key(code: &Code, index: u32) -> String {
    code.keys
        .get(index as usize)
        .map(ToString::to_string)
        .unwrap_or_default()
}

/// Describes an instruction without indices into the program's tables. Slots and jump targets remain.
pub(super) fn token(code: &Code, instruction: Instruction) -> String {
    resolved_token(code, instruction).unwrap_or_else(|| format!("{instruction:?}"))
}

/// Like `token`, but returns `None` for an instruction that can be compared as it is.
pub(super) fn resolved_token(code: &Code, instruction: Instruction) -> Option<String> {
    use Instruction::*;
    let constant = |at: u32| match code.constants.get(at as usize) {
        Some(Data::Address(address)) => address.to_string(),
        Some(Data::Number(number)) => number.to_string(),
        Some(Data::Text(text)) => format!("\"{text}\""),
        // Its `Debug` form shows whether it has been compiled yet.
        Some(Data::RegExp(expression)) => {
            format!("/{}/{:?}", expression.source(), expression.flags())
        }
        other => format!("{other:?}"),
    };
    let key = |at: u32| key(code, at);
    Some(match instruction {
        Integer(number) => number.to_string(),
        Constant(at) => constant(at),
        StrictEqualConstant(at) => format!("=== {}", constant(at)),
        StrictNotEqualConstant(at) => format!("!== {}", constant(at)),
        Ambient(at) => code
            .ambients
            .get(at as usize)
            .map(ToString::to_string)
            .unwrap_or_default(),
        GetGlobal(name) | Shorthand(name) => key(name),
        GetModule(at) => code.variable_name(at).to_string(),
        SetModule(at) | InitModule(at) => format!("{} =", code.variable_name(at)),
        GetSlotChecked { slot, .. } => format!("checked {slot}"),
        SetSlotChecked { slot, .. } => format!("checked {slot} ="),
        GetCell { slot, .. } => format!("cell {slot}"),
        SetCell { slot, .. } => format!("cell {slot} ="),
        GetCapture { capture, name } => format!("{} {capture}", key(name)),
        SetCapture { capture, name } => format!("{} {capture} =", key(name)),
        Closure(_) => "function".to_owned(),
        GetSlotProperty { slot, key: name } => format!("{slot}.{}", key(name)),
        GetProperty(name) => format!(".{}", key(name)),
        GetMethod(name) => format!("method .{}", key(name)),
        SetProperty(name) => format!(".{} =", key(name)),
        DeleteProperty(name) => format!("delete .{}", key(name)),
        DefineProperty(name) => format!("{}:", key(name)),
        ObjectLiteral(at) => template(code, at).join(": "),
        CallMethod {
            arguments,
            key: name,
        } => format!(".{}({arguments})", key(name)),
        Native(native) => native_name(code, native).to_owned(),
        InstanceOf(name) => format!("instanceof {}", key(name)),
        CallNative { arguments, native } => format!("{}({arguments})", native_name(code, native)),
        _ => return None,
    })
}

/// Returns whether a module variable is this export of `troupe`.
pub(super) fn is_imported(code: &Code, variable: u32, export: &str) -> bool {
    let standard = code.standard.as_deref();
    let declared = standard.and_then(|it| it.variables.get(variable as usize));
    let file = declared.and_then(|it| code.sources.file(it.file as usize));
    let name = code.variable_name(variable).to_string();
    name == export && file.is_some_and(|(source, _)| source.name.starts_with("troupe:api/"))
}

fn native_name(code: &Code, native: u32) -> &str {
    code.natives.get(native as usize).map_or("", String::as_str)
}

fn template(code: &Code, at: u32) -> Vec<String> {
    let keys = code.templates.get(at as usize).into_iter().flatten();
    keys.map(|name| key(code, *name)).collect()
}

impl Body {
    /// Analyses a function. `hash_of` gives the hashes of those within it. `renames` apply to variables and
    /// fields, and `variables` only to the former.
    pub(super) fn of(
        code: &Code,
        index: u32,
        (function, details): (&Function, &Details),
        hash_of: &dyn Fn(u32) -> u64,
        renames: &Renames,
        variables: &Renames,
    ) -> Body {
        let mut reader = Reader {
            code,
            function,
            details,
            hash_of,
            renames,
            variables,
            at: 0,
            stack: Vec::new(),
            temporaries: BTreeMap::new(),
            body: Body::default(),
        };
        let heights = verify::heights(code, index).unwrap_or_default();
        let mut jumps: BTreeMap<u32, Vec<Terms>> = BTreeMap::new();
        let mut falls_through = true;
        for (at, (instruction, height)) in (0..).zip(function.instructions.iter().zip(&heights)) {
            let Some(height) = height else { continue };
            reader.at = at;
            let mut stacks = jumps.remove(&at).unwrap_or_default();
            stacks.extend(falls_through.then(|| std::mem::take(&mut reader.stack)));
            reader.merge(&stacks, height.operands as usize);
            if let Some(target) = instruction.target().filter(|target| *target > at) {
                reader.note_condition(*instruction, target);
                jumps
                    .entry(target)
                    .or_default()
                    .push(reader.stack_at_target(*instruction));
            }
            reader.read(*instruction);
            falls_through = !matches!(
                instruction,
                Instruction::Jump(_) | Instruction::Return | Instruction::Throw
            );
        }
        Body {
            heights,
            ..reader.body
        }
    }

    /// Iterates over the waits.
    pub(super) fn waits(&self) -> impl Iterator<Item = &Step> {
        self.steps
            .iter()
            .filter(|step| matches!(step.kind, StepKind::Wait(_)))
    }

    /// Iterates over the writes to a variable. The first initialises it, unless it is a parameter.
    pub(super) fn writes_to(&self, variable: &Variable) -> impl Iterator<Item = (u32, &Rc<Term>)> {
        let writes = self
            .writes
            .range(variable.start..variable.end.max(variable.start));
        let own = writes.filter(|(_, (slot, _))| *slot == variable.slot);
        own.map(|(at, (_, term))| (*at, term))
    }

    /// Iterates over the targets of assignments, such as `total` or `this.total`.
    pub(super) fn assigned(&self) -> impl Iterator<Item = &str> {
        let steps = self
            .steps
            .iter()
            .filter(|step| step.kind == StepKind::Assignment);
        steps.map(|step| step.term.label.as_str())
    }
}

struct Reader<'a> {
    code: &'a Code,
    function: &'a Function,
    details: &'a Details,
    hash_of: &'a dyn Fn(u32) -> u64,
    renames: &'a Renames,
    variables: &'a Renames,
    at: u32,
    stack: Terms,
    /// The last value written to each slot that has no name.
    temporaries: BTreeMap<u16, Rc<Term>>,
    body: Body,
}

impl Reader<'_> {
    /// Creates a term from a token and its operands.
    fn term(
        &self,
        label: impl Into<String>,
        token: &str,
        parts: &[Rc<Term>],
        kind: Kind,
    ) -> Rc<Term> {
        let start = parts.iter().map(|part| part.start).min().unwrap_or(self.at);
        Term::new(
            label.into(),
            hash(token, parts.iter().map(|part| part.hash)),
            start,
            kind,
        )
    }

    fn leaf(&self, label: &str, kind: Kind) -> Rc<Term> {
        self.term(label, label, &[], kind)
    }

    /// Sets the stack to the one that results if control arrives with any of `stacks`.
    fn merge(&mut self, stacks: &[Terms], height: usize) {
        let merged = (0..height).map(|at| {
            let mut terms: Terms = stacks
                .iter()
                .filter_map(|stack| stack.get(at).cloned())
                .collect();
            terms.dedup_by(|left, right| Rc::ptr_eq(left, right));
            match terms.as_slice() {
                [only] => Rc::clone(only),
                all => self.term(
                    all.last().map_or("…", |last| &last.label),
                    "?",
                    all,
                    Kind::Other,
                ),
            }
        });
        self.stack = merged.collect();
    }

    fn note_condition(&mut self, mut jump: Instruction, target: u32) {
        let tested = match jump {
            Instruction::Jump(_) | Instruction::Suspend { .. } => return,
            Instruction::IterateNext { slot, .. } => self.slot(slot).hash,
            _ => {
                jump.set_target(0);
                hash(
                    &token(self.code, jump),
                    self.stack.last().map(|term| term.hash),
                )
            }
        };
        self.body.conditions.push((self.at..target, tested));
    }

    fn stack_at_target(&self, instruction: Instruction) -> Terms {
        let mut stack = self.stack.clone();
        match instruction {
            Instruction::PushHandler(_) => stack.push(self.leaf("(thrown)", Kind::Thrown)),
            Instruction::Suspend { .. } => {
                let operands = stack.split_off(stack.len().saturating_sub(2));
                let label = operands.first().map_or("", |awaited| &awaited.label);
                stack.push(self.term(format!("(await {label})"), "await", &operands, Kind::Other));
            }
            _ => {}
        }
        stack
    }

    fn name(&self, name: u32) -> String {
        let name = key(self.code, name);
        let renamed = self.renames.get(&name).or(self.variables.get(&name));
        renamed.cloned().unwrap_or(name)
    }

    fn slot(&self, slot: u16) -> Rc<Term> {
        let kind = if slot < self.function.parameters {
            Kind::Parameter(slot)
        } else {
            Kind::Other
        };
        match (
            variable_at(self.details, slot, self.at),
            self.temporaries.get(&slot),
        ) {
            (Some(variable), _) => self.leaf(&self.name(variable.name), kind),
            (None, Some(term)) if matches!(term.kind, Kind::Parameter(_)) => Rc::clone(term),
            (None, Some(term)) => Term::new(term.label.clone(), term.hash, self.at, Kind::Other),
            (None, None) => self.leaf(&format!("(argument {slot})"), kind),
        }
    }

    fn member(&self, holder: &Rc<Term>, name: &str) -> Rc<Term> {
        let renamed = self.renames.get(name).filter(|_| holder.label == "this");
        let name = renamed.map_or(name, String::as_str);
        let kind = Kind::Member(Rc::clone(holder), name.to_owned());
        self.term(
            format!("{}.{name}", holder.label),
            name,
            std::slice::from_ref(holder),
            kind,
        )
    }

    fn element(&self, holder: &Rc<Term>, key: &Rc<Term>) -> Rc<Term> {
        if key.label.starts_with('#') {
            self.member(holder, &key.label)
        } else {
            self.term(
                format!("{}[…]", holder.label),
                "[]",
                &[Rc::clone(holder), Rc::clone(key)],
                Kind::Other,
            )
        }
    }

    fn step(&mut self, kind: StepKind, term: &Rc<Term>) {
        self.body.steps.push(Step {
            at: self.at,
            kind,
            term: Rc::clone(term),
        });
    }

    fn call(&mut self, callee: &Rc<Term>, arguments: &[Rc<Term>]) -> Rc<Term> {
        let parts: Terms = [callee].into_iter().chain(arguments).cloned().collect();
        let kind = Kind::Call(Rc::clone(callee), arguments.to_vec());
        let term = self.term(call_label(callee, arguments), "()", &parts, kind);
        for argument in arguments {
            if let Kind::Function(function) = argument.kind {
                self.body.contexts.insert(function, term.label.clone());
            }
        }
        if !is_pure(callee) {
            self.step(StepKind::Call, &term);
        }
        term
    }

    fn assign(&mut self, target: &Rc<Term>, value: &Rc<Term>) {
        let term = self.term(
            &*target.label,
            "=",
            &[Rc::clone(target), Rc::clone(value)],
            Kind::Other,
        );
        self.step(StepKind::Assignment, &term);
    }

    fn write(&mut self, slot: u16, value: &Rc<Term>) {
        match variable_at(self.details, slot, self.at) {
            None => drop(self.temporaries.insert(slot, Rc::clone(value))),
            Some(variable) => {
                if slot < self.function.parameters || self.body.writes_to(variable).next().is_some()
                {
                    self.assign(&self.slot(slot), value);
                }
            }
        }
        self.body.writes.insert(self.at, (slot, Rc::clone(value)));
    }

    fn read(&mut self, instruction: Instruction) {
        use Instruction::*;
        let (pops, pushes) = verify::effect(self.code, instruction);
        let operands = self
            .stack
            .split_off(self.stack.len().saturating_sub(pops as usize));
        let results = match (instruction, operands.as_slice()) {
            (ClearSlot(_) | MakeCell(_) | ClearCell(_) | RenewCell(_), _) => return,
            (Duplicate | DuplicatePair, _) => [&operands[..], &operands[..]].concat(),
            (Swap, _) => operands.iter().rev().cloned().collect(),
            (RequireObject | ToPropertyKey | JumpIfNullish(_), _) => operands.clone(),
            (GetMethod(name), [holder]) => vec![
                Rc::clone(holder),
                self.member(holder, &key(self.code, name)),
            ],
            (GetElementMethod, [holder, name]) => {
                vec![Rc::clone(holder), self.element(holder, name)]
            }
            (Suspend { .. }, [awaited, _]) => {
                let pending = self.stack.iter().map(|term| term.hash).collect();
                self.step(StepKind::Wait(pending), awaited);
                Vec::new()
            }
            _ => {
                let term = self
                    .store(instruction, &operands)
                    .or_else(|| self.value(instruction, &operands));
                let term = term.unwrap_or_else(|| self.operation(instruction, &operands));
                self.body.hash = hash("", [self.body.hash, term.hash]);
                vec![term; pushes as usize]
            }
        };
        self.stack.extend(results);
    }

    /// Reads an instruction that writes a variable or a property, and returns the written value.
    fn store(&mut self, instruction: Instruction, operands: &[Rc<Term>]) -> Option<Rc<Term>> {
        use Instruction::*;
        let target = match (instruction, operands) {
            (
                SetSlot(slot)
                | TeeSlot(slot)
                | InitCell(slot)
                | SetSlotChecked { slot, .. }
                | SetCell { slot, .. },
                [value],
            ) => {
                self.write(slot, value);
                return Some(Rc::clone(value));
            }
            (IncrementSlot(slot), _) => {
                let value = self.term("…", "Increment", &[self.slot(slot)], Kind::Other);
                self.write(slot, &value);
                return Some(value);
            }
            (SetCapture { name, .. }, _) => self.leaf(&self.name(name), Kind::Other),
            (SetModule(at), _) => self.leaf(&token(self.code, GetModule(at)), Kind::Other),
            (SetProperty(name) | DeleteProperty(name), [holder, ..]) => {
                self.member(holder, &key(self.code, name))
            }
            (SetElement | DeleteElement, [holder, name, ..]) => self.element(holder, name),
            _ => return None,
        };
        let value = operands.last()?;
        self.assign(&target, value);
        Some(self.term("…", "=", &[target, Rc::clone(value)], Kind::Other))
    }

    /// Reads an instruction whose result has a specific [`Kind`].
    fn value(&mut self, instruction: Instruction, operands: &[Rc<Term>]) -> Option<Rc<Term>> {
        use Instruction::*;
        let token = token(self.code, instruction);
        let literal = |data: Data| self.leaf(&token, Kind::Literal(data));
        Some(match (instruction, operands) {
            (Undefined, _) => literal(Data::Undefined),
            (Null, _) => literal(Data::Null),
            (True | False, _) => literal(Data::Boolean(instruction == True)),
            (Integer(number), _) => literal(Data::Number(f64::from(number))),
            (Constant(at), _) => literal(self.code.constants.get(at as usize)?.clone()),
            (Negate, [term]) if let Kind::Literal(Data::Number(number)) = term.kind => self.leaf(
                &format!("-{}", term.label),
                Kind::Literal(Data::Number(-number)),
            ),
            (Ambient(_), _) => self.leaf(&token, Kind::Api),
            (GetModule(at), _) if is_imported(self.code, at, "state") => {
                self.leaf("state", Kind::Api)
            }
            (GetGlobal(_), _) => self.leaf(&token, Kind::Global),
            (GetModule(at), _) => self.leaf(
                self.variables.get(&token).unwrap_or(&token),
                Kind::Module(at),
            ),
            (GetSlot(slot) | GetSlotChecked { slot, .. } | GetCell { slot, .. }, _) => {
                self.slot(slot)
            }
            (GetCapture { name, .. }, _) => self.leaf(&self.name(name), Kind::Other),
            (GetSlotProperty { slot, key: name }, _) => {
                self.member(&self.slot(slot), &key(self.code, name))
            }
            (GetProperty(name), [holder]) => self.member(holder, &key(self.code, name)),
            (GetElement, [holder, name]) => self.element(holder, name),
            (Closure(function), _) => {
                let hash = (self.hash_of)(function);
                let term = Term::new(token, hash, self.at, Kind::Function(function));
                self.step(StepKind::Closure(function), &term);
                term
            }
            (NewArray(_), items) => {
                let labels: Vec<&str> = items.iter().map(|item| item.label.as_str()).collect();
                self.term(
                    format!("[{}]", labels.join(", ")),
                    "[]",
                    items,
                    Kind::Array(items.to_vec()),
                )
            }
            (NewObject, _) => self.leaf("{…}", Kind::Object(Vec::new())),
            (ObjectLiteral(at), values) => {
                let properties = template(self.code, at)
                    .into_iter()
                    .zip(values.iter().cloned());
                self.term("{…}", &token, values, Kind::Object(properties.collect()))
            }
            (Call(_) | CallSpread, [callee, arguments @ ..])
            | (CallWithReceiver(_) | CallWithReceiverSpread, [_, callee, arguments @ ..]) => {
                self.call(callee, arguments)
            }
            (CallMethod { key: name, .. }, [holder, arguments @ ..]) => {
                self.call(&self.member(holder, &key(self.code, name)), arguments)
            }
            (Construct(_) | ConstructSpread, [class, _, arguments @ ..]) => {
                let kind = Kind::New(Rc::clone(class), arguments.to_vec());
                self.term(format!("new {}()", class.label), "new", operands, kind)
            }
            (FinishConstruct, [_, object]) => Rc::clone(object),
            _ => return None,
        })
    }

    fn operation(&self, instruction: Instruction, operands: &[Rc<Term>]) -> Rc<Term> {
        use Instruction::*;
        let first = operands.first().map_or("", |first| first.label.as_str());
        let (label, kind) = match instruction {
            Iterate => (format!("of {first}"), Kind::Cursor),
            IterateKeys => (format!("in {first}"), Kind::Cursor),
            CallNative { native, .. } => match (native_name(self.code, native), operands) {
                // The following `Suspend` finds the awaited term on the stack.
                ("#await", [awaited, _]) => return Rc::clone(awaited),
                ("#yield" | "#yieldResult", _) => ("yield".to_owned(), Kind::Other),
                ("#iterator", _) => (format!("of {first}"), Kind::Cursor),
                ("#asyncIterator", _) => (format!("await of {first}"), Kind::Cursor),
                (name, _) => (format!("{name} {first}"), Kind::Other),
            },
            _ => ("…".to_owned(), Kind::Other),
        };
        // Slots and jump targets change with unrelated edits.
        let mut neutral = match instruction {
            IterateNext { .. } | IterateNextOrUndefined(_) | IterateRest(_) => IterateRest(0),
            other => other,
        };
        neutral.set_target(0);
        self.term(label, &token(self.code, neutral), operands, kind)
    }
}
