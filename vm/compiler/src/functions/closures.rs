//! Compiles arrow functions, function expressions, declarations, methods and their parameters.
//!
//! Parameters occupy the first slots. Captures are collected while inner functions are compiled.

use oxc_ast::ast::{
    ArrowFunctionBody, ArrowFunctionExpression, BindingPattern, Expression, FormalParameters,
    Function, FunctionBody,
};
use oxc_semantic::{ScopeId, SymbolFlags, SymbolId};
use vm::bytecode::{self, Instruction};
use vm::codes;
use vm::limits::BuildLimit;
use vm::source::diagnostic::Diagnostic;
use vm::text::Text;

use super::standard::FunctionSpec;
use super::unsupported::Construct;
use super::uses::ArgumentsUse;
use super::{Compiler, OpenFunction};
use vm::bytecode::standard::{Details, FunctionKind};

impl<'a> Compiler<'a> {
    pub(super) fn arrow(&mut self, arrow: &ArrowFunctionExpression<'a>, name: &str) {
        if arrow.r#async && !self.is_standard() {
            return self.reject_value(Construct::Standard, arrow.span);
        }
        let kind = if arrow.r#async {
            FunctionKind::Async
        } else {
            FunctionKind::Method
        };
        self.start_function(
            &FunctionSpec {
                name,
                kind,
                ..FunctionSpec::default()
            },
            arrow.span,
            arrow.scope_id.get(),
        );
        self.parameters(&arrow.params, None);
        match &arrow.body {
            ArrowFunctionBody::FunctionBody(body) => self.function_body(body, arrow.scope_id.get()),
            other => {
                if let Some(expression) = other.as_expression() {
                    self.enter_scope(arrow.scope_id.get());
                    self.current().function.returns_function = is_function_literal(expression);
                    if self.is_standard() {
                        self.begin_statement(oxc_span::GetSpan::span(expression));
                    }
                    self.expression(expression);
                    self.emit_return();
                }
            }
        }
        self.end_function();
    }

    pub(super) fn function_expression(&mut self, function: &Function<'a>, name: &str) {
        let own_name = function.id.as_ref().map_or(name, |id| id.name.as_str());
        self.function(function, own_name);
    }

    /// Compiles a function and emits code that pushes its closure.
    pub(super) fn function(&mut self, function: &Function<'a>, name: &str) {
        self.function_as(
            function,
            &FunctionSpec {
                name,
                kind: FunctionKind::Plain,
                ..FunctionSpec::default()
            },
        );
    }

    /// Like `function`, for a method or a constructor.
    pub(super) fn function_as(&mut self, function: &Function<'a>, spec: &FunctionSpec<'_>) {
        let kind = match (function.r#async, function.generator) {
            (true, true) => FunctionKind::AsyncGenerator,
            (true, false) => FunctionKind::Async,
            (false, true) => FunctionKind::Generator,
            (false, false) => spec.kind,
        };
        if !self.is_standard() && (kind != spec.kind || function.this_param.is_some()) {
            return self.reject_value(Construct::Standard, function.span);
        }
        let Some(body) = &function.body else {
            self.emit(Instruction::Undefined);
            return;
        };
        let spec = FunctionSpec { kind, ..*spec };
        self.start_function(&spec, function.span, function.scope_id.get());
        self.parameters(&function.params, Some((function, &spec)));
        self.function_body(body, function.scope_id.get());
        self.end_function();
    }

    /// Binds the name of a function expression inside that function.
    fn bind_own_name(&mut self, function: &Function<'a>) {
        let symbol = function.id.as_ref().and_then(|id| id.symbol_id.get());
        let Some(symbol) = symbol else { return };
        let is_own = self
            .variables
            .flags(symbol)
            .contains(SymbolFlags::FunctionExpression);
        if is_own && !self.current().slots.contains_key(&symbol) {
            let slot = self.new_slot();
            let cell = self.variables.storage(symbol).cell;
            self.declare(symbol, slot, cell);
            self.emit(Instruction::Callee);
            self.emit(if cell {
                Instruction::InitCell(slot)
            } else {
                Instruction::SetSlot(slot)
            });
        }
    }

    pub(super) fn start_function(
        &mut self,
        spec: &FunctionSpec<'_>,
        span: oxc_span::Span,
        scope: Option<ScopeId>,
    ) {
        let scope = scope.unwrap_or_else(|| self.variables.semantic.scoping().root_scope_id());
        let function = bytecode::Function {
            name: Text::from(spec.name),
            span: spec.span.unwrap_or(span).into(),
            ..bytecode::Function::default()
        };
        let details = Details {
            kind: spec.kind,
            origin: self.file.kind.origin,
            is_private: spec.is_private,
            ..Details::default()
        };
        self.open.push(OpenFunction {
            details,
            outer: self.lexical.clone(),
            ..OpenFunction::new(function, scope)
        });
    }

    /// Binds the parameters. `own` is the function itself, if default values may refer to it by name.
    fn parameters(
        &mut self,
        parameters: &FormalParameters<'a>,
        own: Option<(&Function<'a>, &FunctionSpec<'_>)>,
    ) {
        let uses = own
            .filter(|_| self.is_standard())
            .map(|(function, _)| self.variables.uses(function.span));
        let all = uses
            .is_some_and(|uses| uses.arguments != ArgumentsUse::None)
            .then(|| self.new_slot());
        let count = parameters.items.len();
        let slots: Vec<u16> = parameters.items.iter().map(|_| self.new_slot()).collect();
        let rest_slot = parameters.rest.as_ref().map(|_| self.new_slot());
        let simple = parameters
            .items
            .iter()
            .take_while(|item| item.initializer.is_none())
            .count();
        let function = &mut self.current().function;
        function.parameters = if all.is_some() {
            0
        } else {
            count.min(usize::from(u16::MAX)) as u16
        };
        function.length = simple.min(usize::from(u16::MAX)) as u16;
        function.has_rest = rest_slot.or(all).is_some();
        // Plain parameters use their argument's slot.
        for (item, slot) in parameters.items.iter().zip(&slots) {
            self.claim_slot(&item.pattern, *slot);
        }
        if let (Some(rest), Some(slot)) = (&parameters.rest, rest_slot) {
            self.claim_slot(&rest.rest.argument, slot);
        }
        if let (Some((_, spec)), Some(uses)) = (own, uses) {
            self.bind_receiver(spec, uses);
        }
        if let Some(all) = all {
            self.unpack_arguments(all, &slots, rest_slot);
        }
        if let Some((function, _)) = own {
            self.bind_own_name(function);
        }
        // An error in a default value rejects the promise of an async function, but a generator throws it at once.
        let kind = self.current().details.kind;
        if kind == FunctionKind::Async {
            self.begin_coroutine();
        }
        self.enter_parameter_scope(parameters);
        for (item, slot) in parameters.items.iter().zip(&slots) {
            if let Some(decorator) = item.decorators.first()
                && !self.file.classes.has_legacy_decorators
            {
                self.reject(Construct::ParameterDecorator, decorator.span);
            }
            self.parameter(&item.pattern, item.initializer.as_deref(), *slot);
        }
        if let (Some(rest), Some(slot)) = (&parameters.rest, rest_slot) {
            self.parameter(&rest.rest.argument, None, slot);
        }
        self.link_arguments(parameters, uses.unwrap_or_default().arguments);
        if kind.is_generator() {
            self.begin_coroutine();
        } else if kind.is_class() {
            self.declare_parameter_properties(parameters);
        }
    }

    /// Returns the variable of a parameter that can use its argument's slot. One that a default may read too early cannot,
    /// because it must be uninitialised until then.
    fn plain_parameter(&self, pattern: &BindingPattern<'a>) -> Option<SymbolId> {
        let BindingPattern::BindingIdentifier(identifier) = pattern else {
            return None;
        };
        let symbol = identifier.symbol_id.get();
        symbol.filter(|symbol| self.variables.storage(*symbol).hoisted)
    }

    fn claim_slot(&mut self, pattern: &BindingPattern<'a>, slot: u16) {
        if let Some(symbol) = self.plain_parameter(pattern) {
            let cell = self.variables.storage(symbol).cell;
            self.declare(symbol, slot, cell);
        }
    }

    /// Allocates the slots of the parameters that are not plain, before any default is evaluated.
    fn enter_parameter_scope(&mut self, parameters: &FormalParameters<'a>) {
        let rest = parameters.rest.iter().map(|rest| &rest.rest.argument);
        let mut patterns = parameters
            .items
            .iter()
            .map(|item| &item.pattern)
            .chain(rest);
        if patterns.any(|pattern| self.plain_parameter(pattern).is_none()) {
            let scope = self.current().scope;
            self.enter_scope(Some(scope));
        }
    }

    /// Binds one parameter: applies its default, destructures it, and moves it to a shared cell if closures need one.
    fn parameter(
        &mut self,
        pattern: &BindingPattern<'a>,
        default: Option<&Expression<'a>>,
        slot: u16,
    ) {
        let name = pattern.get_identifier_name();
        let own = self.plain_parameter(pattern);
        let cell = own
            .and_then(|symbol| self.current().slots.get(&symbol).copied())
            .is_some_and(|(_, cell)| cell);
        if let Some(default) = default {
            self.emit(Instruction::GetSlot(slot));
            self.default_value(default, name.as_ref().map_or("", |name| name.as_str()));
            self.emit(Instruction::SetSlot(slot));
        }
        if cell {
            self.emit(Instruction::MakeCell(slot));
        }
        if own.is_none() {
            self.emit(Instruction::GetSlot(slot));
            self.bind(pattern);
        }
    }

    /// Creates a separate variable if the body redeclares a parameter that a default captures. It starts with the
    /// argument's value and then changes independently.
    fn split_parameters(&mut self, body: &FunctionBody<'a>) {
        let variables = self.variables;
        let declared = variables.semantic.scoping().symbols_len();
        let slots = self
            .current()
            .slots
            .iter()
            .filter(|(symbol, _)| symbol.index() < declared);
        let shared: Vec<(SymbolId, u16)> = slots
            .filter(|(symbol, _)| variables.is_split_by(**symbol, body.span))
            .map(|(symbol, (slot, _))| (*symbol, *slot))
            .collect();
        for (symbol, parameter) in shared {
            let name = self.key(variables.name(symbol));
            let own = self.new_slot();
            self.emit(Instruction::GetCell {
                slot: parameter,
                name,
            });
            self.emit(Instruction::MakeCell(own));
            self.emit(Instruction::InitCell(own));
            self.declare(symbol, own, true);
        }
    }

    fn function_body(&mut self, body: &FunctionBody<'a>, scope: Option<ScopeId>) {
        self.enter_scope(scope);
        self.split_parameters(body);
        if let [oxc_ast::ast::Statement::ReturnStatement(only)] = body.statements.as_slice() {
            self.current().function.returns_function =
                only.argument.as_ref().is_some_and(is_function_literal);
        }
        self.find_last_catch(&body.statements);
        self.statements(&body.statements);
        self.emit(Instruction::Undefined);
        self.emit_return();
    }

    /// Finishes the innermost function and emits its closure in the enclosing function.
    pub(super) fn end_function(&mut self) {
        self.end_coroutine();
        let Some(open) = self.open.pop() else { return };
        self.lexical = open.outer;
        if self.linker.code.functions.len() >= self.limits.functions as usize {
            let message = BuildLimit::Functions.message(self.limits);
            self.report(Diagnostic::error(
                codes::LIMIT_PROGRAM,
                open.function.span,
                message,
            ));
        } else {
            self.linker.code.functions.push(open.function);
            if let Some(standard) = &mut self.linker.code.standard {
                standard.functions.push(open.details);
            }
        }
        let index = self.linker.code.functions.len() as u32 - 1;
        self.emit(Instruction::Closure(index));
    }
}

fn is_function_literal(expression: &Expression<'_>) -> bool {
    expression.is_function()
}
