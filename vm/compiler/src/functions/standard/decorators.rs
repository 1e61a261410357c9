//! Compiles decorators, in their standard form and that of `experimentalDecorators`, to calls of `decorators.ts`.
//!
//! That file describes the arrays in which the decorators are passed.

use oxc_ast::ast::{
    Class, ClassElement, Decorator, FormalParameters, MethodDefinition, MethodDefinitionKind,
    PropertyDefinition, TSLiteral, TSType, TSTypeAnnotation, TSTypeName, TSTypeOperatorOperator,
};
use oxc_semantic::{SymbolFlags, SymbolId};
use oxc_span::GetSpan;
use vm::bytecode::Instruction;

use super::super::Compiler;
use super::super::unsupported::Construct;
use crate::runtime::DECORATORS;

/// The classes of JavaScript that a type can name in metadata.
const GLOBAL_CLASSES: [&str; 12] = [
    "Array",
    "Boolean",
    "Date",
    "Error",
    "Function",
    "Map",
    "Number",
    "Promise",
    "RegExp",
    "Set",
    "String",
    "Uint8Array",
];

fn decorators_of<'c, 'a>(element: &'c ClassElement<'a>) -> &'c [Decorator<'a>] {
    match element {
        ClassElement::MethodDefinition(method) => &method.decorators,
        ClassElement::PropertyDefinition(field) => &field.decorators,
        _ => &[],
    }
}

fn is_decorated(element: &ClassElement<'_>) -> bool {
    !decorators_of(element).is_empty()
        || matches!(element, ClassElement::MethodDefinition(method)
            if method.value.params.items.iter().any(|item| !item.decorators.is_empty()))
}

fn has_decorators(class: &Class<'_>) -> bool {
    !class.decorators.is_empty() || class.body.body.iter().any(is_decorated)
}

fn constructor_of<'c, 'a>(element: &'c ClassElement<'a>) -> Option<&'c MethodDefinition<'a>> {
    let ClassElement::MethodDefinition(method) = element else {
        return None;
    };
    (method.kind == MethodDefinitionKind::Constructor && method.value.body.is_some())
        .then_some(method)
}

/// Returns the built-in class that all values of a type belong to.
fn built_in_class(of: &TSType<'_>) -> Option<&'static str> {
    Some(match of {
        TSType::TSStringKeyword(_) | TSType::TSTemplateLiteralType(_) => "String",
        TSType::TSNumberKeyword(_) => "Number",
        TSType::TSBooleanKeyword(_) | TSType::TSTypePredicate(_) => "Boolean",
        TSType::TSBigIntKeyword(_) => "BigInt",
        TSType::TSSymbolKeyword(_) => "Symbol",
        TSType::TSArrayType(_) | TSType::TSTupleType(_) => "Array",
        TSType::TSFunctionType(_) | TSType::TSConstructorType(_) => "Function",
        TSType::TSParenthesizedType(inner) => built_in_class(&inner.type_annotation)?,
        TSType::TSTypeOperatorType(inner) if inner.operator == TSTypeOperatorOperator::Readonly => {
            "Array"
        }
        TSType::TSLiteralType(literal) => match literal.literal {
            TSLiteral::StringLiteral(_) | TSLiteral::TemplateLiteral(_) => "String",
            TSLiteral::BooleanLiteral(_) => "Boolean",
            TSLiteral::BigIntLiteral(_) => "BigInt",
            _ => "Number",
        },
        TSType::TSUnionType(union) => {
            let mut classes = union.types.iter().map(built_in_class);
            let first = classes.next()??;
            classes.all(|class| class == Some(first)).then_some(first)?
        }
        _ => return None,
    })
}

impl<'a> Compiler<'a> {
    /// Reports unsupported forms. If the class has standard decorators, declares the variable for their result.
    pub(super) fn declare_decorations(&mut self, class: &Class<'a>) -> Option<SymbolId> {
        for element in &class.body.body {
            let is_private = element
                .property_key()
                .is_some_and(|key| key.is_private_identifier());
            match (element, decorators_of(element).first()) {
                (ClassElement::AccessorProperty(field), _) => {
                    self.reject(Construct::Accessor, field.span);
                }
                (_, Some(decorator)) if is_private => {
                    self.reject(Construct::Decorator, decorator.span);
                }
                _ => {}
            }
        }
        let is_standard = has_decorators(class) && !self.file.classes.has_legacy_decorators;
        is_standard.then(|| self.new_hidden("(decorations)", true))
    }

    pub(super) fn has_standard_decorators(&self, field: &PropertyDefinition<'a>) -> bool {
        !field.decorators.is_empty() && !self.file.classes.has_legacy_decorators
    }

    /// Emits code that pushes the class, as its standard decorators have replaced it.
    pub(super) fn read_class(&mut self, holder: SymbolId, decorations: Option<SymbolId>) {
        self.read_hidden(decorations.or(Some(holder)));
        if decorations.is_some() {
            let key = self.key("value");
            self.emit(Instruction::GetProperty(key));
        }
    }

    /// Emits the last steps of a class definition, and pushes the class.
    pub(super) fn finish_class(
        &mut self,
        class: &Class<'a>,
        holder: SymbolId,
        decorations: Option<SymbolId>,
    ) {
        if decorations.is_some() {
            self.read_decorations(decorations, "finish");
            self.emit(Instruction::Call(0));
        } else if has_decorators(class) {
            self.apply_decorators(class, holder, "decorateLegacy");
            if let Some(id) = &class.id {
                self.emit(Instruction::Duplicate);
                self.initialise(id.symbol_id.get());
            }
        } else {
            self.read_hidden(Some(holder));
        }
    }

    fn read_decorations(&mut self, decorations: Option<SymbolId>, name: &str) {
        self.read_hidden(decorations);
        let key = self.key(name);
        self.emit(Instruction::GetProperty(key));
    }

    pub(super) fn run_method_initialisers(
        &mut self,
        decorations: Option<SymbolId>,
        is_static: bool,
    ) {
        self.read_decorations(
            decorations,
            if is_static {
                "startClass"
            } else {
                "startInstance"
            },
        );
        self.this();
        self.emit(Instruction::Call(1));
        self.emit(Instruction::Pop);
    }

    /// Emits the initial value of a field, and passes it through the initialisers that its decorators have returned.
    pub(super) fn decorated_value(
        &mut self,
        field: &PropertyDefinition<'a>,
        decorations: Option<SymbolId>,
        value: impl FnOnce(&mut Self),
    ) {
        if !self.has_standard_decorators(field) {
            return value(self);
        }
        self.read_decorations(decorations, "initialValue");
        self.this();
        self.member_key(&field.key, field.computed);
        self.emit(if field.r#static {
            Instruction::True
        } else {
            Instruction::False
        });
        value(self);
        self.emit(Instruction::Call(4));
    }

    /// Emits a call of a helper with the class, its decorated members and its own decorators.
    pub(super) fn apply_decorators(&mut self, class: &Class<'a>, holder: SymbolId, helper: &str) {
        if !self.read_helper(DECORATORS, helper) {
            return self.reject_value(Construct::Decorator, class.span);
        }
        self.read_hidden(Some(holder));
        let constructor = class.body.body.iter().find_map(constructor_of);
        self.decorator_list(
            &class.decorators,
            constructor.map(|method| &*method.value.params),
        );
        self.emit(Instruction::NewArray(0));
        for element in &class.body.body {
            if is_decorated(element) && constructor_of(element).is_none() {
                self.decorated_member(element);
                self.emit(Instruction::ArrayPush);
            }
        }
        self.set_span(class.span);
        self.emit(Instruction::Call(3));
    }

    fn decorated_member(&mut self, element: &ClassElement<'a>) {
        self.set_span(element.span());
        let kind = match element {
            ClassElement::MethodDefinition(method) => {
                self.member_key(&method.key, method.computed);
                let (parameters, result) =
                    (&*method.value.params, method.value.return_type.as_deref());
                self.decorator_list(&method.decorators, Some(parameters));
                let first = parameters
                    .items
                    .first()
                    .and_then(|item| item.type_annotation.as_deref());
                let (kind, name, annotation) = match method.kind {
                    MethodDefinitionKind::Get => ("getter", "design:type", result),
                    MethodDefinitionKind::Set => ("setter", "design:type", first),
                    _ => ("method", "design:returntype", result),
                };
                self.metadata(name, |compiler| match annotation {
                    None if kind == "method" && method.value.r#async => {
                        compiler.global_class("Promise");
                    }
                    None if kind == "method" => drop(compiler.emit(Instruction::Undefined)),
                    _ => compiler.type_value(annotation),
                });
                if kind == "method" {
                    self.metadata("design:type", |compiler| compiler.global_class("Function"));
                }
                kind
            }
            ClassElement::PropertyDefinition(field) => {
                self.member_key(&field.key, field.computed);
                self.decorator_list(&field.decorators, None);
                self.metadata("design:type", |compiler| {
                    compiler.type_value(field.type_annotation.as_deref());
                });
                "field"
            }
            _ => {
                self.emit(Instruction::Undefined);
                return;
            }
        };
        self.emit_text(kind.into());
        self.emit(if element.r#static() {
            Instruction::True
        } else {
            Instruction::False
        });
        self.emit(Instruction::NewArray(4));
    }

    fn decorator_list(
        &mut self,
        decorators: &[Decorator<'a>],
        parameters: Option<&FormalParameters<'a>>,
    ) {
        self.emit(Instruction::NewArray(0));
        for decorator in decorators {
            self.expression(&decorator.expression);
            self.emit(Instruction::ArrayPush);
        }
        let Some(parameters) = parameters else { return };
        for (at, item) in parameters.items.iter().enumerate() {
            for decorator in &item.decorators {
                self.emit(Instruction::Integer(at as i32));
                self.expression(&decorator.expression);
                self.emit(Instruction::NewArray(2));
                self.emit(Instruction::ArrayPush);
            }
        }
        self.metadata("design:paramtypes", |compiler| {
            for item in &parameters.items {
                compiler.type_value(item.type_annotation.as_deref());
            }
            compiler.emit(Instruction::NewArray(parameters.items.len() as u32));
        });
    }

    /// Appends an item of `emitDecoratorMetadata` to the list on the stack.
    fn metadata(&mut self, name: &str, value: impl FnOnce(&mut Self)) {
        if self.file.classes.emits_metadata && self.file.classes.has_legacy_decorators {
            self.emit_text(name.into());
            value(self);
            self.emit(Instruction::NewArray(2));
            self.emit(Instruction::ArrayPush);
        }
    }

    fn global_class(&mut self, name: &str) {
        let key = self.key(name);
        self.emit(Instruction::GetGlobal(key));
    }

    /// Emits code that pushes the class that stands for a type, or the object of an enum.
    fn type_value(&mut self, annotation: Option<&TSTypeAnnotation<'a>>) {
        let name = match annotation.map(|annotation| &annotation.type_annotation) {
            Some(known) if let Some(name) = built_in_class(known) => name,
            Some(
                TSType::TSVoidKeyword(_)
                | TSType::TSUndefinedKeyword(_)
                | TSType::TSNeverKeyword(_),
            ) => {
                self.emit(Instruction::Undefined);
                return;
            }
            Some(TSType::TSTypeReference(reference))
                if let TSTypeName::IdentifierReference(name) = &reference.type_name =>
            {
                let is_value = |symbol: &SymbolId| {
                    self.bindings.contains_key(symbol)
                        || self
                            .variables
                            .flags(*symbol)
                            .intersects(SymbolFlags::Class | SymbolFlags::RegularEnum)
                };
                match self.symbol_of(name) {
                    Some(symbol) if is_value(&symbol) => {
                        return self.read_symbol(symbol, name.span.start);
                    }
                    None if GLOBAL_CLASSES.contains(&name.name.as_str()) => name.name.as_str(),
                    _ => "Object",
                }
            }
            _ => "Object",
        };
        self.global_class(name);
    }
}
