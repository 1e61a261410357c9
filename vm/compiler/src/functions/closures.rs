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

use super::unsupported::Construct;
use super::{Compiler, OpenFunction};

impl<'a> Compiler<'a> {
    pub(super) fn arrow(&mut self, arrow: &ArrowFunctionExpression<'a>, name: &str) {
        if arrow.r#async {
            return self.reject_value(Construct::Async, arrow.span);
        }
        self.start_function(name, arrow.span, arrow.scope_id.get());
        self.parameters(&arrow.params, None);
        match &arrow.body {
            ArrowFunctionBody::FunctionBody(body) => self.function_body(body, arrow.scope_id.get()),
            other => {
                if let Some(expression) = other.as_expression() {
                    self.enter_scope(arrow.scope_id.get());
                    self.current().function.returns_function = is_function_literal(expression);
                    self.expression(expression);
                    self.emit(Instruction::Return);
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
        if function.r#async {
            return self.reject_value(Construct::Async, function.span);
        }
        if function.generator {
            return self.reject_value(Construct::Generator, function.span);
        }
        if let Some(this) = &function.this_param {
            self.reject(Construct::This, this.span);
        }
        let Some(body) = &function.body else {
            self.emit(Instruction::Undefined);
            return;
        };
        self.start_function(name, function.span, function.scope_id.get());
        self.parameters(&function.params, Some(function));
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
            self.current().slots.insert(symbol, (slot, cell));
            self.emit(Instruction::Callee);
            self.emit(if cell {
                Instruction::InitCell(slot)
            } else {
                Instruction::SetSlot(slot)
            });
        }
    }

    fn start_function(&mut self, name: &str, span: oxc_span::Span, scope: Option<ScopeId>) {
        let scope = scope.unwrap_or_else(|| self.variables.semantic.scoping().root_scope_id());
        let function = bytecode::Function {
            name: Text::from(name),
            span: span.into(),
            ..bytecode::Function::default()
        };
        self.open.push(OpenFunction::new(function, scope));
    }

    /// Binds the parameters. `own` is the function itself, if default values may refer to it by name.
    fn parameters(&mut self, parameters: &FormalParameters<'a>, own: Option<&Function<'a>>) {
        let count = parameters.items.len();
        let slots: Vec<u16> = parameters.items.iter().map(|_| self.new_slot()).collect();
        let rest_slot = parameters.rest.as_ref().map(|_| self.new_slot());
        let simple = parameters
            .items
            .iter()
            .take_while(|item| item.initializer.is_none())
            .count();
        let function = &mut self.current().function;
        function.parameters = count.min(usize::from(u16::MAX)) as u16;
        function.length = simple.min(usize::from(u16::MAX)) as u16;
        function.has_rest = rest_slot.is_some();
        // Plain parameters use their argument's slot.
        for (item, slot) in parameters.items.iter().zip(&slots) {
            self.claim_slot(&item.pattern, *slot);
        }
        if let (Some(rest), Some(slot)) = (&parameters.rest, rest_slot) {
            self.claim_slot(&rest.rest.argument, slot);
        }
        if let Some(function) = own {
            self.bind_own_name(function);
        }
        // Allocate slots for destructured variables before any default is evaluated.
        let scope = self.current().scope;
        self.enter_parameter_scope(scope, parameters);
        for (item, slot) in parameters.items.iter().zip(&slots) {
            item.decorators
                .iter()
                .for_each(|decorator| self.reject(Construct::Decorator, decorator.span));
            self.parameter(&item.pattern, item.initializer.as_deref(), *slot);
        }
        if let (Some(rest), Some(slot)) = (&parameters.rest, rest_slot) {
            self.parameter(&rest.rest.argument, None, slot);
        }
    }

    fn claim_slot(&mut self, pattern: &BindingPattern<'a>, slot: u16) {
        if let BindingPattern::BindingIdentifier(identifier) = pattern
            && let Some(symbol) = identifier.symbol_id.get()
        {
            let cell = self.variables.storage(symbol).cell;
            self.current().slots.insert(symbol, (slot, cell));
        }
    }

    fn enter_parameter_scope(&mut self, scope: ScopeId, parameters: &FormalParameters<'a>) {
        let is_plain =
            |pattern: &BindingPattern<'a>| matches!(pattern, BindingPattern::BindingIdentifier(_));
        let all_plain = parameters.items.iter().all(|item| is_plain(&item.pattern));
        let rest_plain = parameters
            .rest
            .as_ref()
            .is_none_or(|rest| is_plain(&rest.rest.argument));
        if !(all_plain && rest_plain) {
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
        let own = match pattern {
            BindingPattern::BindingIdentifier(identifier) => identifier.symbol_id.get(),
            _ => None,
        };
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

    /// Creates separate variables if the body redeclares the function's name, or a parameter captured by a default. A
    /// redeclared parameter starts with the argument's value and then changes independently.
    fn split_parameters(&mut self, body: &FunctionBody<'a>) {
        let variables = self.variables;
        let slots = self.current().slots.iter();
        let shared: Vec<(SymbolId, u16)> = slots
            .filter(|(symbol, _)| variables.is_split_by(**symbol, body.span))
            .map(|(symbol, (slot, _))| (*symbol, *slot))
            .collect();
        for (symbol, parameter) in shared {
            let name = self.key(variables.name(symbol));
            let own = self.new_slot();
            self.emit(if variables.is_own_name(symbol) {
                Instruction::Undefined
            } else {
                Instruction::GetCell {
                    slot: parameter,
                    name,
                }
            });
            self.emit(Instruction::MakeCell(own));
            self.emit(Instruction::InitCell(own));
            self.current().slots.insert(symbol, (own, true));
        }
    }

    fn function_body(&mut self, body: &FunctionBody<'a>, scope: Option<ScopeId>) {
        self.enter_scope(scope);
        self.split_parameters(body);
        if let [oxc_ast::ast::Statement::ReturnStatement(only)] = body.statements.as_slice() {
            self.current().function.returns_function =
                only.argument.as_ref().is_some_and(is_function_literal);
        }
        self.statements(&body.statements);
        self.emit(Instruction::Undefined);
        self.emit(Instruction::Return);
    }

    /// Finishes the innermost function and emits its closure in the enclosing function.
    fn end_function(&mut self) {
        let Some(open) = self.open.pop() else { return };
        if self.linker.code.functions.len() >= self.limits.functions as usize {
            let message = BuildLimit::Functions.message(self.limits);
            self.report(Diagnostic::error(
                codes::LIMIT_PROGRAM,
                open.function.span,
                message,
            ));
        } else {
            self.linker.code.functions.push(open.function);
        }
        let index = self.linker.code.functions.len() as u32 - 1;
        self.emit(Instruction::Closure(index));
    }
}

fn is_function_literal(expression: &Expression<'_>) -> bool {
    expression.is_function()
}
