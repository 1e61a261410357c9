//! Compiles calls, method calls, optional calls and `new` on built-ins.
//!
//! A direct call to a built-in is one instruction. In a standard program, built-ins are ordinary properties.

use oxc_ast::ast::{Argument, CallExpression, Expression, NewExpression, StaticMemberExpression};
use oxc_span::{GetSpan, Span};
use vm::builtins;
use vm::bytecode::Instruction;
use vm::codes;
use vm::duration_ms;
use vm::source::diagnostic::Diagnostic;

use super::Compiler;
use super::literals::is_side_effect_free;
use super::members::{ChainExits, is_value_global};
use super::unsupported::Construct;

/// Maximum number of arguments in a call. All of them are on the stack at once.
const ARGUMENTS_MAX: usize = 10_000;

/// How the called function is represented on the stack, below the arguments.
#[derive(Clone, Copy)]
enum Callee {
    Function,
    ReceiverAndFunction,
    /// Only the receiver is on the stack. The number identifies the method's name.
    Method(u32),
    /// Nothing is on the stack. The number is the index of a built-in function.
    Native(u32),
    /// A constructor and `new.target` are on the stack.
    Constructor,
}

impl<'a> Compiler<'a> {
    pub(super) fn call(&mut self, call: &CallExpression<'a>) {
        self.call_link(call, &mut ChainExits::default());
    }

    pub(super) fn call_link(&mut self, call: &CallExpression<'a>, skips: &mut ChainExits) {
        if self.is_standard() && call.callee.is_super() {
            return self.super_call(call);
        }
        if self.require(call) {
            return;
        }
        self.check_built_in_call(&call.callee);
        let may_read_late =
            !call.optional && call.arguments.iter().all(is_side_effect_free_argument);
        let callee = self.callee(&call.callee, may_read_late, skips);
        if call.optional {
            self.set_span(call.callee.span());
            match callee {
                Callee::ReceiverAndFunction => self.skip_with_receiver(skips),
                // `?.()` needs no check here, because a built-in is never `undefined`.
                Callee::Native(_) => {}
                _ => {
                    let skip = self.jump(Instruction::JumpIfNullish);
                    skips.0.push(skip);
                }
            }
        }
        if let Some(period_ms) = self.period_of_clock(call) {
            self.emit_number(period_ms as f64);
            self.set_span(call.span);
            self.emit(Instruction::Call(1));
            return;
        }
        self.arguments(&call.arguments, callee, call.span);
    }

    /// Returns the period of `clock("1m")` or `clock(CONSTANT)` in milliseconds. Duration strings are not accepted at
    /// run time, so they are converted here.
    fn period_of_clock(&self, call: &CallExpression<'a>) -> Option<u64> {
        let is_clock = match &call.callee {
            Expression::Identifier(name) => {
                name.name.as_str() == "clock"
                    && !self.is_foreign()
                    && self.symbol_of(name).is_none()
            }
            _ => false,
        };
        match call.arguments.as_slice() {
            _ if !is_clock => None,
            [Argument::StringLiteral(text)] => duration_ms(text.value.as_str()),
            [Argument::Identifier(name)] => {
                let symbol = self.symbol_of(name)?;
                duration_ms(self.variables.constant_text(symbol)?)
            }
            _ => None,
        }
    }

    /// Emits the check for `object.method?.()`: if the method is nullish, skips the rest of the optional chain.
    fn skip_with_receiver(&mut self, skips: &mut ChainExits) {
        let proceed = self.jump(Instruction::JumpIfNotNullishKeep);
        self.emit(Instruction::Pop);
        let skip = self.jump(Instruction::Jump);
        skips.0.push(skip);
        self.patch_jump(proceed);
    }

    /// Emits code that pushes a function, after its receiver if it has one. Returns whether it has.
    pub(super) fn push_callee(&mut self, callee: &Expression<'a>) -> bool {
        matches!(
            self.callee(callee, false, &mut ChainExits::default()),
            Callee::ReceiverAndFunction
        )
    }

    /// Compiles the callee of a call. With `may_read_late`, a method may be read after the arguments.
    fn callee(
        &mut self,
        mut callee: &Expression<'a>,
        may_read_late: bool,
        skips: &mut ChainExits,
    ) -> Callee {
        if self.is_standard() {
            callee = callee.get_inner_expression();
        }
        while let Expression::TSNonNullExpression(inner) = callee {
            callee = &inner.expression;
        }
        if let Some(global) = self
            .global_of(callee)
            .filter(|name| !matches!(*name, "undefined" | "NaN" | "Infinity"))
        {
            let (global, span) = (global.to_owned(), callee.span());
            return self.native_callee(&global, span);
        }
        match callee {
            _ if self.super_member(callee) => {
                self.this();
                self.emit(Instruction::Swap);
                Callee::ReceiverAndFunction
            }
            Expression::ChainExpression(chain)
                if self.is_standard()
                    && let Some(member) = chain.expression.as_member_expression() =>
            {
                self.chain_callee(member);
                Callee::ReceiverAndFunction
            }
            Expression::PrivateFieldExpression(member) => {
                self.object_link(&member.object, member.optional, skips);
                self.private_name(&member.field);
                self.set_span(member.span);
                self.emit(Instruction::GetElementMethod);
                Callee::ReceiverAndFunction
            }
            Expression::StaticMemberExpression(member) => {
                self.method_callee(member, may_read_late, skips)
            }
            Expression::ComputedMemberExpression(member) => {
                self.object_link(&member.object, member.optional, skips);
                self.expression(&member.expression);
                self.set_span(member.span);
                self.emit(Instruction::GetElementMethod);
                Callee::ReceiverAndFunction
            }
            other => {
                self.link(other, skips);
                Callee::Function
            }
        }
    }

    fn method_callee(
        &mut self,
        member: &StaticMemberExpression<'a>,
        may_read_late: bool,
        skips: &mut ChainExits,
    ) -> Callee {
        let name = member.property.name.as_str();
        if let Some(global) = self
            .global_of(&member.object)
            .filter(|_| !is_value_global(&member.object))
        {
            let name = format!("{global}.{name}");
            return self.native_callee(&name, member.span);
        }
        if let Some(file) = self
            .namespace_of(&member.object)
            .filter(|file| self.linker.linking.is_module(*file) || name == "default")
        {
            self.namespace_member(file, name, member.span.into());
            return Callee::Function;
        }
        self.object_link(&member.object, member.optional, skips);
        let key = self.key(name);
        // JavaScript reads the method first. Reading it later is safe only if no argument has side effects.
        if !may_read_late {
            self.set_span(member.span);
            self.emit(Instruction::GetMethod(key));
            return Callee::ReceiverAndFunction;
        }
        Callee::Method(key)
    }

    fn native_callee(&mut self, name: &str, span: Span) -> Callee {
        if let Some(number) = builtins::NATIVES.constant(name) {
            self.emit_number(number);
            return Callee::Function;
        }
        match self.built_in(name, span.into()) {
            Some(native) => Callee::Native(native),
            None => {
                self.emit(Instruction::Undefined);
                Callee::Function
            }
        }
    }

    /// Compiles the arguments and the call, which replaces the callee on the stack with the result.
    fn arguments(&mut self, arguments: &[Argument<'a>], callee: Callee, span: Span) {
        if arguments.iter().any(Argument::is_spread) {
            return self.spread_arguments(arguments, callee, span);
        }
        if arguments.len() > ARGUMENTS_MAX {
            self.report(Diagnostic::error(
                codes::LIMIT_PROGRAM,
                span.into(),
                "the call has too many arguments",
            ));
            return;
        }
        let count = arguments.len() as u16;
        for argument in arguments {
            if let Some(expression) = argument.as_expression() {
                self.expression(expression);
            }
        }
        self.set_span(span);
        self.emit(match callee {
            Callee::Function => Instruction::Call(count),
            Callee::Constructor => Instruction::Construct(count),
            Callee::ReceiverAndFunction => Instruction::CallWithReceiver(count),
            Callee::Method(key) => Instruction::CallMethod {
                arguments: count,
                key,
            },
            Callee::Native(native) => Instruction::CallNative {
                arguments: count,
                native,
            },
        });
    }

    fn spread_arguments(&mut self, arguments: &[Argument<'a>], callee: Callee, span: Span) {
        self.set_span(span);
        let has_receiver = match callee {
            Callee::Function | Callee::Constructor => false,
            Callee::ReceiverAndFunction => true,
            Callee::Method(key) => {
                self.emit(Instruction::GetMethod(key));
                true
            }
            Callee::Native(native) => {
                self.emit(Instruction::Native(native));
                false
            }
        };
        self.emit(Instruction::NewArray(0));
        for argument in arguments {
            match argument {
                Argument::SpreadElement(spread) => {
                    self.expression(&spread.argument);
                    self.set_span(spread.span);
                    self.emit(Instruction::ArraySpread);
                }
                other => {
                    if let Some(expression) = other.as_expression() {
                        self.expression(expression);
                    }
                    self.emit(Instruction::ArrayPush);
                }
            }
        }
        self.set_span(span);
        self.emit(if matches!(callee, Callee::Constructor) {
            Instruction::ConstructSpread
        } else if has_receiver {
            Instruction::CallWithReceiverSpread
        } else {
            Instruction::CallSpread
        });
    }

    /// Compiles the arguments of `new`, whose constructor and `new.target` are on the stack, and pushes the object.
    pub(super) fn construct(&mut self, arguments: &[Argument<'a>], span: Span) {
        self.arguments(arguments, Callee::Constructor, span);
        self.emit(Instruction::FinishConstruct);
    }

    pub(super) fn new_expression(&mut self, new: &NewExpression<'a>) {
        if self.is_standard() {
            self.expression(&new.callee);
            self.emit(Instruction::Duplicate);
            return self.construct(&new.arguments, new.span);
        }
        let Some(global) = self.global_of(&new.callee) else {
            return self.reject_value(Construct::Standard, new.span);
        };
        let name = format!("new {global}");
        match self.built_in(&name, new.span.into()) {
            Some(native) => self.arguments(&new.arguments, Callee::Native(native), new.span),
            None => {
                self.emit(Instruction::Undefined);
            }
        }
    }
}

fn is_side_effect_free_argument(argument: &Argument<'_>) -> bool {
    argument.as_expression().is_some_and(is_side_effect_free)
}
