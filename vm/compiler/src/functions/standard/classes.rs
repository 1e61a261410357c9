//! Compiles classes.
//!
//! The fields of instances are initialised by one hidden method, and the static fields and blocks by another.

use oxc_ast::ast::{
    Class, ClassElement, MethodDefinition, MethodDefinitionKind, PrivateIdentifier,
    PropertyDefinition, PropertyKey, TSAccessibility,
};
use oxc_semantic::SymbolId;
use oxc_span::{GetSpan, Span};
use vm::bytecode::Instruction;
use vm::bytecode::standard::FunctionKind;

use super::super::Compiler;
use super::super::literals::static_key;
use super::super::unsupported::Construct;
use super::super::uses::Uses;
use super::FunctionSpec;

/// The hidden variables for the instances of a class, or for its static members.
#[derive(Clone, Copy)]
struct Side {
    is_static: bool,
    /// The prototype, or the class itself.
    holder: SymbolId,
    /// The private name that marks the objects that have the private methods.
    brand: Option<SymbolId>,
    /// The result of applying the standard decorators of the class.
    decorations: Option<SymbolId>,
}

/// Returns the methods and accessors that exist at run time.
fn methods<'c, 'a>(class: &'c Class<'a>) -> impl Iterator<Item = &'c MethodDefinition<'a>> {
    class.body.body.iter().filter_map(|element| match element {
        ClassElement::MethodDefinition(method) if method.value.body.is_some() => Some(&**method),
        _ => None,
    })
}

fn is_field(field: &PropertyDefinition<'_>) -> bool {
    !field.declare && !field.r#type.is_abstract()
}

fn has_initialiser(class: &Class<'_>, side: Side) -> bool {
    side.brand.is_some()
        || side.decorations.is_some()
        || class.body.body.iter().any(|element| match element {
            ClassElement::PropertyDefinition(field) => {
                is_field(field) && field.r#static == side.is_static
            }
            ClassElement::StaticBlock(_) => side.is_static,
            _ => false,
        })
}

impl<'a> Compiler<'a> {
    /// Compiles a class, initialises its name, and pushes its constructor.
    pub(in super::super) fn class(&mut self, class: &Class<'a>, name: &str) {
        self.class_depth += 1;
        self.define_class(class, name);
        self.class_depth -= 1;
    }

    fn define_class(&mut self, class: &Class<'a>, name: &str) {
        if !self.is_standard() {
            return self.reject_value(Construct::Standard, class.span);
        }
        let name = class.id.as_ref().map_or(name, |id| id.name.as_str());
        let outer_names = self.private_names.len();
        self.scoped(class.scope_id.get(), |compiler| {
            let decorations = compiler.declare_decorations(class);
            let parent = class.heritage_expression().map(|parent| {
                compiler.expression(parent);
                compiler.pop_temporary()
            });
            compiler.set_span(class.span);
            let sides = [false, true].map(|is_static| Side {
                decorations,
                ..compiler.declare_side(class, is_static)
            });
            compiler.constructor(class, name, sides);
            compiler.emit(Instruction::Duplicate);
            compiler.initialise(Some(sides[1].holder));
            if let Some(parent) = parent {
                compiler.emit(Instruction::GetSlot(parent));
            }
            compiler.operation("#class", 1 + u16::from(parent.is_some()));
            compiler.initialise(Some(sides[0].holder));
            compiler.members(class, sides);
            compiler.finish_class(class, sides[1].holder, decorations);
            if let (outer, Some(_)) = compiler.class_variables(class) {
                compiler.emit(Instruction::Duplicate);
                compiler.initialise(outer);
            }
        });
        self.private_names.truncate(outer_names);
    }

    /// Returns the variable that a class declares, and the constant of that name inside it if that is a separate one.
    fn class_variables(&self, class: &Class<'a>) -> (Option<SymbolId>, Option<SymbolId>) {
        let outer = class.id.as_ref().and_then(|id| id.symbol_id.get());
        let inner = outer.and_then(|outer| self.variables.twins.inner_classes.get(&outer));
        (outer, inner.copied())
    }

    /// Declares the holder, the private names and the brand of one side.
    fn declare_side(&mut self, class: &Class<'a>, is_static: bool) -> Side {
        let own = self.private_names.len();
        for element in class
            .body
            .body
            .iter()
            .filter(|element| element.r#static() == is_static)
        {
            if let Some(PropertyKey::PrivateIdentifier(name)) = element.property_key()
                && !self.private_names[own..]
                    .iter()
                    .any(|(known, _)| known == name.name.as_str())
            {
                let symbol = self.new_private_name(&format!("#{}", name.name));
                self.private_names.push((name.name.to_string(), symbol));
            }
        }
        let is_branded = methods(class)
            .any(|method| method.r#static == is_static && method.key.is_private_identifier());
        let (brand, holder) = if is_static {
            ("#static brand", "(class)")
        } else {
            ("#instance brand", "(prototype)")
        };
        let brand = is_branded.then(|| self.new_private_name(brand));
        Side {
            is_static,
            holder: self.new_hidden(holder, true),
            brand,
            decorations: None,
        }
    }

    fn new_private_name(&mut self, name: &str) -> SymbolId {
        self.emit_text(name.into());
        self.operation("#privateName", 1);
        self.pop_hidden(name)
    }

    /// Emits code that pushes a private name, which works like a computed key.
    pub(in super::super) fn private_name(&mut self, name: &PrivateIdentifier<'a>) {
        if !self.is_standard() {
            return self.reject_value(Construct::Standard, name.span);
        }
        let known = self
            .private_names
            .iter()
            .rfind(|(known, _)| known == name.name.as_str());
        self.read_hidden(known.map(|(_, symbol)| *symbol));
    }

    fn constructor(&mut self, class: &Class<'a>, name: &str, [instance, statics]: [Side; 2]) {
        let is_derived = class.heritage_expression().is_some();
        let spec = FunctionSpec {
            name,
            kind: if is_derived {
                FunctionKind::DerivedClass
            } else {
                FunctionKind::Class
            },
            span: Some(class.span),
            home: Some(instance.holder),
            class: Some(statics.holder),
            has_fields: has_initialiser(class, instance),
            is_private: false,
        };
        if let Some(method) =
            methods(class).find(|method| method.kind == MethodDefinitionKind::Constructor)
        {
            // `declare_parameter_properties` then initialises the fields.
            let has_fields = spec.has_fields && !self.file.classes.assigns_fields;
            return self.function_as(&method.value, &FunctionSpec { has_fields, ..spec });
        }
        self.start_function(&spec, class.span, class.scope_id.get());
        let arguments = is_derived.then(|| self.new_slot());
        self.current().function.has_rest = is_derived;
        self.bind_receiver(&spec, Uses::default());
        if let Some(arguments) = arguments {
            self.begin_super_call();
            self.emit(Instruction::GetSlot(arguments));
            self.emit(Instruction::ConstructSpread);
            self.emit(Instruction::FinishConstruct);
            self.end_super_call();
        } else {
            self.emit(Instruction::Undefined);
        }
        self.emit(Instruction::Return);
        self.end_function();
    }

    fn members(&mut self, class: &Class<'a>, sides: [Side; 2]) {
        let mut computed_keys = Vec::new();
        for element in &class.body.body {
            match element {
                ClassElement::MethodDefinition(method)
                    if method.value.body.is_some()
                        && method.kind != MethodDefinitionKind::Constructor =>
                {
                    self.class_method(method, sides[usize::from(method.r#static)]);
                }
                ClassElement::PropertyDefinition(field) if is_field(field) && field.computed => {
                    self.member_key(&field.key, true);
                    computed_keys.push((field.span.start, self.pop_hidden("(key)")));
                }
                _ => {}
            }
        }
        let [instance, statics] = sides;
        if has_initialiser(class, instance) {
            self.read_hidden(Some(statics.holder));
            self.initialiser(class, instance, &computed_keys);
            self.operation("#setFields", 2);
            self.emit(Instruction::Pop);
        }
        if statics.decorations.is_some() {
            self.apply_decorators(class, statics.holder, "decorate");
            self.write_hidden(statics.decorations);
        }
        if class.id.is_some() {
            let (outer, inner) = self.class_variables(class);
            self.read_class(statics.holder, statics.decorations);
            self.initialise(inner.or(outer));
        }
        if has_initialiser(class, statics) {
            self.read_class(statics.holder, statics.decorations);
            self.initialiser(class, statics, &computed_keys);
            self.emit(Instruction::CallWithReceiver(0));
            self.emit(Instruction::Pop);
        }
    }

    fn class_method(&mut self, method: &MethodDefinition<'a>, side: Side) {
        self.set_span(method.span);
        let is_private_name = method.key.is_private_identifier();
        if !is_private_name {
            self.read_hidden(Some(side.holder));
        }
        let name = self.member_key(&method.key, method.computed);
        let (kind, prefix) = match method.kind {
            MethodDefinitionKind::Get => (1, "get "),
            MethodDefinitionKind::Set => (2, "set "),
            _ => (0, ""),
        };
        let spec = FunctionSpec {
            name: &name
                .map(|name| format!("{prefix}{name}"))
                .unwrap_or_default(),
            span: Some(self.method_source(method)),
            home: Some(side.holder),
            is_private: matches!(
                method.accessibility,
                Some(TSAccessibility::Private | TSAccessibility::Protected)
            ),
            ..FunctionSpec::default()
        };
        self.function_as(&method.value, &spec);
        self.emit(Instruction::Integer(kind));
        if is_private_name {
            self.read_hidden(side.brand);
            self.operation("#privateMethod", 4);
        } else {
            self.emit(Instruction::False);
            self.operation("#method", 5);
        }
        self.emit(Instruction::Pop);
    }

    /// Returns the range of a method's source text, which does not include `static`.
    fn method_source(&self, method: &MethodDefinition<'a>) -> Span {
        let text = self.file.source.slice(method.span.into());
        let Some(mut rest) = text.strip_prefix("static").filter(|_| method.r#static) else {
            return method.span;
        };
        loop {
            rest = rest.trim_start();
            let comment = match rest.get(..2) {
                Some("/*") => rest[2..].split_once("*/"),
                Some("//") => rest.split_once(['\n', '\r']),
                _ => None,
            };
            match comment {
                Some((_, after)) => rest = after,
                None => return Span::new(method.span.end - rest.len() as u32, method.span.end),
            }
        }
    }

    /// Emits code that pushes the key of a member. Returns its name unless it is computed.
    pub(super) fn member_key(&mut self, key: &PropertyKey<'a>, computed: bool) -> Option<String> {
        if let PropertyKey::PrivateIdentifier(name) = key {
            self.private_name(name);
            return Some(format!("#{}", name.name));
        }
        if let Some(text) = static_key(key, computed) {
            self.emit_text(text.clone());
            return Some(text.to_string());
        }
        self.expression(key.as_expression()?);
        self.emit(Instruction::ToPropertyKey);
        None
    }

    /// Compiles the method that initialises the fields of one side, and pushes it.
    fn initialiser(&mut self, class: &Class<'a>, side: Side, computed_keys: &[(u32, SymbolId)]) {
        let name = if side.is_static {
            "(static fields)"
        } else {
            "(fields)"
        };
        let spec = FunctionSpec {
            name,
            home: Some(side.holder),
            ..FunctionSpec::default()
        };
        self.start_function(&spec, class.body.span, class.scope_id.get());
        let only = (!side.is_static).then(|| self.new_slot());
        self.current().function.parameters = u16::from(only.is_some());
        self.bind_receiver(
            &spec,
            Uses {
                this: true,
                ..Uses::default()
            },
        );
        if side.brand.is_some() {
            self.selectable(only, "#instance brand", |compiler| {
                compiler.this();
                compiler.read_hidden(side.brand);
                compiler.emit(Instruction::Undefined);
                compiler.emit(Instruction::DefineElement);
                compiler.emit(Instruction::Pop);
            });
        }
        if side.decorations.is_some() {
            self.selectable(only, "(decorators)", |compiler| {
                compiler.run_method_initialisers(side.decorations, side.is_static);
            });
        }
        if let Some(only) = only.filter(|_| !self.file.classes.assigns_fields) {
            self.define_parameter_properties(class, only);
        }
        for element in &class.body.body {
            match element {
                ClassElement::PropertyDefinition(field)
                    if self.defines_field(field) && field.r#static == side.is_static =>
                {
                    let key = computed_keys
                        .iter()
                        .find(|(start, _)| *start == field.span.start);
                    let name = self.field_name(field);
                    self.selectable(only, &name, |compiler| {
                        compiler.field(field, key.map(|(_, symbol)| *symbol), side.decorations);
                    });
                }
                ClassElement::StaticBlock(block) if side.is_static => {
                    self.scoped(block.scope_id.get(), |compiler| {
                        compiler.statements(&block.body);
                    });
                }
                _ => {}
            }
        }
        self.emit(Instruction::Undefined);
        self.emit(Instruction::Return);
        self.end_function();
    }

    /// Defines the parameter properties before the other fields, as `tsc` does, which decides the order of keys. The
    /// constructor assigns them. They are skipped if the slot `only` names a field.
    fn define_parameter_properties(&mut self, class: &Class<'a>, only: u16) {
        let constructors = methods(class).filter(|it| it.kind == MethodDefinitionKind::Constructor);
        let parameters = constructors.flat_map(|it| &it.value.params.items);
        let properties = parameters.filter(|it| it.has_modifier());
        let names: Vec<_> = properties
            .filter_map(|it| it.pattern.get_identifier_name())
            .collect();
        if names.is_empty() {
            return;
        }
        self.emit(Instruction::GetSlot(only));
        self.emit(Instruction::Undefined);
        self.emit(Instruction::StrictEqual);
        let skip = self.jump(Instruction::JumpIfFalse);
        for name in names {
            self.this();
            self.emit_text(name.as_str().into());
            self.emit(Instruction::Undefined);
            self.emit(Instruction::DefineElement);
            self.emit(Instruction::Pop);
        }
        self.patch_jump(skip);
    }

    /// Compiles the initialiser of a field so that it is skipped if the slot `only` names another field. A migration
    /// uses this to add one field to an existing object.
    fn selectable(&mut self, only: Option<u16>, name: &str, initialise: impl FnOnce(&mut Self)) {
        let Some(only) = only else {
            return initialise(self);
        };
        let key = self.key(name);
        self.current().details.fields.push(key);
        self.emit(Instruction::GetSlot(only));
        let all = self.jump(Instruction::JumpIfNullish);
        self.emit_text(name.into());
        self.emit(Instruction::StrictEqual);
        let skip = self.jump(Instruction::JumpIfFalse);
        self.patch_jump(all);
        initialise(self);
        self.patch_jump(skip);
    }

    fn field_name(&self, field: &PropertyDefinition<'a>) -> String {
        match (&field.key, static_key(&field.key, field.computed)) {
            (PropertyKey::PrivateIdentifier(name), _) => format!("#{}", name.name),
            (_, Some(text)) => text.to_string(),
            (key, None) => format!("[{}]", self.file.source.slice(key.span().into())),
        }
    }

    fn assigns_field(&self, field: &PropertyDefinition<'a>) -> bool {
        self.file.classes.assigns_fields && !field.key.is_private_identifier()
    }

    /// Returns whether a field exists at run time. One that is assigned instead of defined needs a value for that.
    fn defines_field(&self, field: &PropertyDefinition<'a>) -> bool {
        is_field(field)
            && (field.value.is_some()
                || !self.assigns_field(field)
                || self.has_standard_decorators(field))
    }

    fn field(
        &mut self,
        field: &PropertyDefinition<'a>,
        computed_key: Option<SymbolId>,
        decorations: Option<SymbolId>,
    ) {
        self.begin_statement(field.span);
        self.this();
        let name = match computed_key {
            Some(_) => {
                self.read_hidden(computed_key);
                None
            }
            None => self.member_key(&field.key, false),
        };
        self.decorated_value(field, decorations, |compiler| match (&field.value, name) {
            (Some(value), Some(name)) => compiler.named_expression(value, &name),
            (Some(value), None) => compiler.value_for_computed_key(value),
            (None, _) => drop(compiler.emit(Instruction::Undefined)),
        });
        self.set_span(field.span);
        self.emit(if self.assigns_field(field) {
            Instruction::SetElement
        } else {
            Instruction::DefineElement
        });
        self.emit(Instruction::Pop);
    }
}
