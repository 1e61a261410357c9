//! The prologues of functions, and `this`, `new.target`, `arguments` and `super(…)`.

use oxc_ast::ast::{CallExpression, FormalParameters};
use oxc_semantic::SymbolId;
use oxc_span::Span;
use vm::bytecode::Instruction;
use vm::bytecode::standard::FunctionKind;
use vm::data::ErrorKind;

use super::super::Compiler;
use super::super::uses::Uses;

/// The facts about a function that its syntax node does not have.
#[derive(Clone, Copy, Default)]
pub(in super::super) struct FunctionSpec<'n> {
    pub(in super::super) name: &'n str,
    /// The kind, unless the function is async or a generator.
    pub(in super::super) kind: FunctionKind,
    /// The source range of the whole method or class.
    pub(in super::super) span: Option<Span>,
    /// The variable that holds the object whose prototype `super.name` reads.
    pub(in super::super) home: Option<SymbolId>,
    /// For a constructor, the variable that holds its class.
    pub(in super::super) class: Option<SymbolId>,
    /// For a constructor, whether instances have fields or private methods.
    pub(in super::super) has_fields: bool,
    pub(in super::super) is_private: bool,
}

/// The hidden variables of the innermost function that is not an arrow function.
#[derive(Clone, Default)]
pub(in super::super) struct Lexical {
    pub(super) this: Option<SymbolId>,
    new_target: Option<SymbolId>,
    pub(super) arguments: Option<SymbolId>,
    pub(super) home: Option<SymbolId>,
    /// In the constructor of a derived class, that class.
    derived_class: Option<SymbolId>,
    /// The parameters that TypeScript assigns to properties of the new object.
    parameter_properties: Vec<SymbolId>,
}

impl<'a> Compiler<'a> {
    /// Binds `this` and `new.target` for a function that is not an arrow function.
    pub(in super::super) fn bind_receiver(&mut self, spec: &FunctionSpec<'_>, uses: Uses) {
        self.lexical = Lexical {
            home: spec.home,
            ..Lexical::default()
        };
        if !(uses.this || uses.new_target || spec.kind.is_class()) {
            return;
        }
        let is_derived = spec.kind == FunctionKind::DerivedClass;
        self.emit(Instruction::Receiver);
        if spec.kind.is_class() {
            self.operation("#requireNew", 1);
        }
        if uses.new_target || is_derived {
            self.lexical.new_target = Some(self.pop_hidden("new.target"));
        } else {
            self.emit(Instruction::Pop);
        }
        if !self.is_strict() {
            let is_given = self.jump(Instruction::JumpIfNotNullishKeep);
            self.operation("#global", 0);
            self.patch_jump(is_given);
        }
        if spec.has_fields && !is_derived {
            self.emit(Instruction::Callee);
            self.operation("#initialise", 2);
        }
        let this = self.new_hidden("this", is_derived);
        self.initialise(Some(this));
        self.lexical.this = Some(this);
        self.lexical.derived_class = spec.class.filter(|_| is_derived);
    }

    /// Fills the parameters of a function that receives all arguments as one array, and creates `arguments`.
    pub(in super::super) fn unpack_arguments(
        &mut self,
        all: u16,
        parameters: &[u16],
        rest: Option<u16>,
    ) {
        for (index, slot) in (0..).zip(parameters) {
            self.emit(Instruction::GetSlot(all));
            self.emit(Instruction::Integer(index));
            self.emit(Instruction::GetElement);
            self.emit(Instruction::SetSlot(*slot));
        }
        if let Some(rest) = rest {
            self.emit(Instruction::GetSlot(all));
            self.emit(Instruction::Integer(parameters.len() as i32));
            self.operation("#rest", 2);
            self.emit(Instruction::SetSlot(rest));
        }
        self.emit(Instruction::GetSlot(all));
        self.operation("#arguments", 1);
        self.lexical.arguments = Some(self.pop_hidden("arguments"));
    }

    /// Records a constructor's parameter properties, and assigns them unless it must call `super(…)` first.
    pub(in super::super) fn declare_parameter_properties(
        &mut self,
        parameters: &FormalParameters<'a>,
    ) {
        let properties = parameters.items.iter().filter(|item| item.has_modifier());
        let symbols =
            properties.filter_map(|item| item.pattern.get_binding_identifier()?.symbol_id.get());
        self.lexical.parameter_properties = symbols.collect();
        if self.lexical.derived_class.is_none() {
            self.assign_parameter_properties();
            if self.file.classes.assigns_fields {
                self.this();
                self.emit(Instruction::Callee);
                self.operation("#initialise", 2);
                self.emit(Instruction::Pop);
            }
        }
    }

    fn assign_parameter_properties(&mut self) {
        for symbol in self.lexical.parameter_properties.clone() {
            let key = self.key(&self.symbol_name(symbol));
            self.this();
            self.read_hidden(Some(symbol));
            self.emit(Instruction::SetProperty(key));
            self.emit(Instruction::Pop);
        }
    }

    /// Compiles a method of an object literal that does not use `super`.
    pub(in super::super) fn object_method(
        &mut self,
        method: &oxc_ast::ast::Function<'a>,
        name: &str,
        span: Span,
    ) {
        let spec = FunctionSpec {
            name,
            span: Some(span),
            ..FunctionSpec::default()
        };
        self.function_as(method, &spec);
    }

    pub(in super::super) fn this(&mut self) {
        self.read_hidden(self.lexical.this);
        if self.lexical.derived_class.is_some() {
            let is_bound = self.jump(Instruction::JumpIfDefinedKeep);
            self.emit_failure(
                ErrorKind::ReferenceError,
                "a derived class must call `super(…)` before it uses `this` or returns",
            );
            self.patch_jump(is_bound);
        }
    }

    pub(in super::super) fn new_target(&mut self) {
        self.read_hidden(self.lexical.new_target);
    }

    /// Emits code that pushes the parent class and `new.target`.
    pub(super) fn begin_super_call(&mut self) {
        self.read_hidden(self.lexical.derived_class);
        self.operation("#parent", 1);
        self.new_target();
    }

    pub(in super::super) fn super_call(&mut self, call: &CallExpression<'a>) {
        self.begin_super_call();
        self.construct(&call.arguments, call.span);
        self.end_super_call();
    }

    /// Binds the new object on the stack to `this`, and initialises its fields.
    pub(super) fn end_super_call(&mut self) {
        self.read_hidden(self.lexical.this);
        let is_first = self.jump(Instruction::JumpIfFalse);
        self.emit_failure(ErrorKind::ReferenceError, "`super(…)` was called twice");
        self.emit(Instruction::Pop);
        self.patch_jump(is_first);
        self.emit(Instruction::Duplicate);
        self.write_hidden(self.lexical.this);
        // Fields that are assigned instead of defined can read the parameter properties.
        let has_properties_first = self.file.classes.assigns_fields;
        if has_properties_first {
            self.assign_parameter_properties();
        }
        self.read_hidden(self.lexical.derived_class);
        self.operation("#initialise", 2);
        if !has_properties_first {
            self.assign_parameter_properties();
        }
    }

    /// Returns the value on the stack from the current function, after all its `finally` blocks have run.
    pub(in super::super) fn emit_return(&mut self) {
        if let Some(coroutine) = self.current().coroutine {
            self.emit(Instruction::GetSlot(coroutine));
            self.operation("#return", 2);
        } else if self.current().details.kind == FunctionKind::DerivedClass {
            let has_result = self.jump(Instruction::JumpIfDefinedKeep);
            self.this();
            self.patch_jump(has_result);
        }
        self.emit(Instruction::Return);
    }
}
