//! Compiles the expressions and the members of object literals that only standard programs have.

use oxc_ast::ast::{
    Expression, ObjectExpression, ObjectProperty, ObjectPropertyKind, PropertyKind,
    TaggedTemplateExpression,
};
use oxc_semantic::SymbolId;
use vm::bytecode::Instruction;
use vm::text::Text;

use super::super::Compiler;
use super::super::linking::Template;
use super::super::literals::{source_text, static_key};
use super::FunctionSpec;
use super::modules::META;
use crate::syntax::literal_text;

fn sets_prototype(property: &ObjectProperty<'_>) -> bool {
    let is_plain = !property.computed
        && !property.shorthand
        && !property.method
        && property.kind == PropertyKind::Init;
    is_plain && static_key(&property.key, false).is_some_and(|key| key == *"__proto__")
}

fn properties<'o, 'a>(
    object: &'o ObjectExpression<'a>,
) -> impl Iterator<Item = &'o ObjectProperty<'a>> {
    object
        .properties
        .iter()
        .filter_map(|property| match property {
            ObjectPropertyKind::ObjectProperty(property) => Some(&**property),
            ObjectPropertyKind::SpreadProperty(_) => None,
        })
}

impl<'a> Compiler<'a> {
    /// Compiles an expression that restricted programs reject. Returns false if standard programs do too.
    pub(in super::super) fn standard_expression(&mut self, expression: &Expression<'a>) -> bool {
        match expression {
            Expression::BigIntLiteral(literal) => {
                self.emit_text(literal.value.as_str().into());
                self.operation("#bigint", 1);
            }
            Expression::AwaitExpression(inner) => self.await_expression(inner),
            Expression::YieldExpression(inner) => self.yield_expression(inner),
            Expression::ClassExpression(class) => self.class(class, ""),
            Expression::ThisExpression(_) => self.this(),
            Expression::NewTarget(_) => self.new_target(),
            Expression::TaggedTemplateExpression(tagged) => self.tagged_template(tagged),
            Expression::PrivateInExpression(test) => {
                self.private_name(&test.left);
                self.expression(&test.right);
                self.set_span(test.span);
                self.emit(Instruction::In);
            }
            Expression::ImportMeta(_) if self.is_foreign() => {
                let variable = self.linker.variable(self.file.index, META);
                self.emit(Instruction::GetModule(variable));
            }
            Expression::ImportExpression(import)
                if let Some(file) =
                    literal_text(&import.source).and_then(|name| self.file.imports.get(name)) =>
            {
                self.set_span(import.span);
                self.dynamic_import(*file);
            }
            Expression::ImportExpression(import) if self.is_foreign() => {
                self.expression(&import.source);
                self.set_span(import.span);
                self.operation("#import", 1);
            }
            _ => return false,
        }
        true
    }

    fn tagged_template(&mut self, tagged: &TaggedTemplateExpression<'a>) {
        let has_receiver = self.push_callee(&tagged.tag);
        let parts = tagged.quasi.quasis.iter().map(|quasi| {
            let cooked = quasi
                .value
                .cooked
                .as_ref()
                .map(|cooked| source_text(cooked.as_str(), quasi.lone_surrogates));
            (cooked, Text::from(quasi.value.raw.as_str()))
        });
        // Each site has one array of strings, which is created before any module runs.
        let parts: Vec<_> = parts.collect();
        let number = self
            .linker
            .linking
            .templates
            .iter()
            .filter(|template| template.file == self.file.index)
            .count();
        let variable = self
            .linker
            .variable(self.file.index, &format!("(template {number})"));
        self.linker.linking.templates.push(Template {
            file: self.file.index,
            variable,
            parts,
        });
        self.emit(Instruction::GetModule(variable));
        tagged
            .quasi
            .expressions
            .iter()
            .for_each(|part| self.expression(part));
        let count = tagged
            .quasi
            .expressions
            .len()
            .min(usize::from(u16::MAX - 1)) as u16
            + 1;
        self.set_span(tagged.span);
        self.emit(if has_receiver {
            Instruction::CallWithReceiver(count)
        } else {
            Instruction::Call(count)
        });
    }

    fn uses_super(&self, property: &ObjectProperty<'a>) -> bool {
        matches!(&property.value, Expression::FunctionExpression(function) if self.variables.uses(function.span).home)
    }

    /// Compiles an object literal with accessors, `__proto__`, `super` or computed keys. Returns false for any other.
    pub(in super::super) fn standard_object(&mut self, object: &ObjectExpression<'a>) -> bool {
        let has_home = properties(object).any(|property| self.uses_super(property));
        let is_special = |property: &ObjectProperty<'a>| {
            property.kind != PropertyKind::Init || property.computed || sets_prototype(property)
        };
        if !(self.is_standard() && (has_home || properties(object).any(is_special))) {
            return false;
        }
        self.with_slots(|compiler| {
            compiler.emit(Instruction::NewObject);
            let home = has_home.then(|| {
                compiler.emit(Instruction::Duplicate);
                compiler.pop_hidden("(object)")
            });
            for property in &object.properties {
                match property {
                    ObjectPropertyKind::ObjectProperty(property) => {
                        compiler.standard_property(property, home);
                    }
                    ObjectPropertyKind::SpreadProperty(spread) => {
                        compiler.expression(&spread.argument);
                        compiler.set_span(spread.span);
                        compiler.emit(Instruction::SpreadObject);
                    }
                }
            }
        });
        true
    }

    fn standard_property(&mut self, property: &ObjectProperty<'a>, home: Option<SymbolId>) {
        if sets_prototype(property) {
            self.expression(&property.value);
            return self.operation("#setPrototype", 2);
        }
        let name = self.member_key(&property.key, property.computed);
        let (kind, prefix) = match property.kind {
            PropertyKind::Init => (0, ""),
            PropertyKind::Get => (1, "get "),
            PropertyKind::Set => (2, "set "),
        };
        match (&property.value, name) {
            (Expression::FunctionExpression(function), name) if property.method || kind > 0 => {
                let name = &name
                    .map(|name| format!("{prefix}{name}"))
                    .unwrap_or_default();
                self.function_as(
                    function,
                    &FunctionSpec {
                        name,
                        span: Some(property.span),
                        home,
                        ..FunctionSpec::default()
                    },
                );
                self.emit(Instruction::Integer(kind));
                self.emit(Instruction::True);
                return self.operation("#method", 5);
            }
            (value, Some(name)) => self.named_expression(value, &name),
            (value, None) => self.value_for_computed_key(value),
        }
        self.set_span(property.span);
        self.emit(Instruction::DefineElement);
    }

    /// Emits code that pushes a value above its computed key, and names it after that key if it is anonymous.
    pub(super) fn value_for_computed_key(&mut self, value: &Expression<'a>) {
        if !value.is_anonymous_function_definition() {
            return self.expression(value);
        }
        self.emit(Instruction::Duplicate);
        self.expression(value);
        self.emit(Instruction::Swap);
        self.operation("#name", 2);
    }
}
