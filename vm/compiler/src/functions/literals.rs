//! Compiles string, template, regular expression, array and object literals.
//!
//! Lone surrogates in the source are preserved. An object literal with static keys is built by one instruction.

use oxc_ast::ast::{
    ArrayExpression, ArrayExpressionElement, Expression, ObjectExpression, ObjectProperty,
    ObjectPropertyKind, PropertyKey, PropertyKind, RegExpLiteral, StringLiteral, TemplateLiteral,
};
use oxc_span::GetSpan;
use vm::bytecode::Instruction;
use vm::codes;
use vm::data::Data;
use vm::regex::Flags;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::Text;

use super::Compiler;
use super::unsupported::Construct;

/// A key of an object literal or pattern.
pub(super) enum Key<'e, 'a> {
    /// Known at compile time.
    Plain(Text),
    /// Computed at run time.
    Computed(&'e oxc_ast::ast::Expression<'a>),
}

/// Maximum number of a literal's elements on the stack at once.
const STACK_BATCH: u16 = 1000;

impl<'a> Compiler<'a> {
    pub(super) fn string(&mut self, literal: &StringLiteral<'a>) {
        self.emit_text(source_text(literal.value.as_str(), literal.lone_surrogates));
    }

    pub(super) fn template(&mut self, template: &TemplateLiteral<'a>) {
        let texts = template.quasis.iter().map(|quasi| {
            let cooked = quasi
                .value
                .cooked
                .as_ref()
                .map_or("", |cooked| cooked.as_str());
            source_text(cooked, quasi.lone_surrogates)
        });
        let texts: Vec<Text> = texts.collect();
        if template.expressions.is_empty() {
            return self.emit_text(texts.into_iter().next().unwrap_or_default());
        }
        let last_with_side_effects = template
            .expressions
            .iter()
            .rposition(|part| !is_side_effect_free(part));
        let mut parts = 0;
        for (at, text) in texts.into_iter().enumerate() {
            if !text.is_empty() {
                self.emit_text(text);
                parts += 1;
            }
            if let Some(expression) = template.expressions.get(at) {
                self.expression(expression);
                parts += 1;
                // Convert this part to a string now if a later part has side effects, which could change the result.
                if last_with_side_effects.is_some_and(|last| at < last) {
                    self.set_span(template.span);
                    self.emit(Instruction::Template(1));
                }
                if parts == STACK_BATCH {
                    self.set_span(template.span);
                    self.emit(Instruction::Template(parts));
                    parts = 1;
                }
            }
        }
        self.set_span(template.span);
        self.emit(Instruction::Template(parts));
    }

    /// Validates the pattern and emits code that creates a new `RegExp` on each evaluation.
    pub(super) fn regular_expression(&mut self, literal: &RegExpLiteral<'a>) {
        let pattern = Text::from(literal.regex.pattern.text.as_str());
        // The parser has already rejected unknown and conflicting flags.
        let flags = Flags::parse(&literal.regex.flags.to_inline_string()).unwrap_or_default();
        let data = Data::regular_expression(pattern, flags);
        if let Data::RegExp(expression) = &data
            && let Some(error) = expression.error()
        {
            let inside = literal.span.start + 1;
            let (first, end) = error.range;
            let text = &self.file.source.text;
            let span = Span::of_characters(text, inside + first, inside + end);
            let message = format!("invalid regular expression: {error}");
            let diagnostic = Diagnostic::error(codes::SYNTAX, span, message);
            self.report(match &error.hint {
                Some(hint) => diagnostic.with_hint(hint),
                None => diagnostic,
            });
        }
        let constant = self.constant(data);
        self.emit(Instruction::Constant(constant));
        self.set_span(literal.span);
        let native = self.native(if self.is_standard() {
            "#regexp"
        } else {
            "new RegExp"
        });
        self.emit(Instruction::CallNative {
            arguments: 1,
            native,
        });
    }

    pub(super) fn array(&mut self, array: &ArrayExpression<'a>) {
        let has_spread = array.elements.iter().any(ArrayExpressionElement::is_spread);
        let batch_size = if has_spread {
            0
        } else {
            array.elements.len().min(usize::from(STACK_BATCH))
        };
        let (first, others) = array.elements.split_at(batch_size);
        first.iter().for_each(|element| self.element(element));
        self.set_span(array.span);
        self.emit(Instruction::NewArray(batch_size as u32));
        for element in others {
            if let ArrayExpressionElement::SpreadElement(spread) = element {
                self.expression(&spread.argument);
                self.set_span(spread.span);
                self.emit(Instruction::ArraySpread);
            } else {
                self.element(element);
                self.emit(Instruction::ArrayPush);
            }
        }
    }

    fn element(&mut self, element: &ArrayExpressionElement<'a>) {
        match element.as_expression() {
            Some(expression) => self.expression(expression),
            None if self.is_standard() => self.operation("#hole", 0),
            None => {
                self.emit(Instruction::Undefined);
            }
        }
    }

    pub(super) fn object(&mut self, object: &ObjectExpression<'a>) {
        if self.standard_object(object) {
            return;
        }
        let plain: Option<Vec<Text>> = object.properties.iter().map(plain_key).collect();
        // An object can be built by a single instruction only if its keys are distinct and number at most 1,000.
        let is_template = |keys: &Vec<Text>| {
            let mut sorted = keys.clone();
            sorted.sort();
            sorted.windows(2).all(|pair| pair[0] != pair[1]) && keys.len() <= 1000
        };
        if let Some(keys) = plain.filter(is_template) {
            for (property, key) in object.properties.iter().zip(&keys) {
                if let ObjectPropertyKind::ObjectProperty(property) = property {
                    self.property_value(property, &key.to_string_lossy());
                }
            }
            let keys: Vec<u32> = keys.into_iter().map(|key| self.key_of(key)).collect();
            self.set_span(object.span);
            if keys.is_empty() {
                self.emit(Instruction::NewObject);
                return;
            }
            self.linker.code.templates.push(keys);
            let template = self.linker.code.templates.len() as u32 - 1;
            self.emit(Instruction::ObjectLiteral(template));
            // A caller can send an equal object, so the runtime must be able to recognize this one.
            if self.is_standard() && self.file.source.is_own() && names_secret(object) {
                self.operation("#native.markSecret", 1);
            }
            return;
        }
        self.emit(Instruction::NewObject);
        for property in &object.properties {
            match property {
                ObjectPropertyKind::SpreadProperty(spread) => {
                    self.expression(&spread.argument);
                    self.set_span(spread.span);
                    self.emit(Instruction::SpreadObject);
                }
                ObjectPropertyKind::ObjectProperty(property) => self.define_property(property),
            }
        }
    }

    fn define_property(&mut self, property: &ObjectProperty<'a>) {
        match self.property_key(&property.key, property.computed) {
            Key::Plain(key) => {
                self.property_value(property, &key.to_string_lossy());
                let key = self.key_of(key);
                self.set_span(property.span);
                self.emit(Instruction::DefineProperty(key));
            }
            Key::Computed(expression) => {
                self.expression(expression);
                self.emit(Instruction::ToPropertyKey);
                self.property_value(property, "");
                self.set_span(property.span);
                self.emit(Instruction::DefineElement);
            }
        }
    }

    fn property_value(&mut self, property: &ObjectProperty<'a>, name: &str) {
        if property.kind != PropertyKind::Init {
            return self.reject_value(Construct::Standard, property.span);
        }
        if name == "__proto__" && !property.shorthand && !property.method && !property.computed {
            return self.reject_value(Construct::Standard, property.key.span());
        }
        match &property.value {
            Expression::FunctionExpression(method) if property.method && self.is_standard() => {
                self.object_method(method, name, property.span);
            }
            value => self.named_expression(value, name),
        }
    }

    /// Returns the key of a property. Rejects private names.
    pub(super) fn property_key<'e>(
        &mut self,
        key: &'e PropertyKey<'a>,
        computed: bool,
    ) -> Key<'e, 'a> {
        if let Some(plain) = static_key(key, computed) {
            return Key::Plain(plain);
        }
        match key.as_expression() {
            Some(expression) => Key::Computed(expression),
            None => {
                self.reject(Construct::Standard, key.span());
                Key::Plain(Text::empty())
            }
        }
    }
}

/// Returns whether a literal has the form `{ secret, prefix? }`.
fn names_secret(object: &ObjectExpression<'_>) -> bool {
    let keys = object.properties.iter().filter_map(plain_key);
    let mut others = keys.filter(|key| *key != *"prefix");
    others.next().is_some_and(|key| key == *"secret") && others.next().is_none()
}

fn plain_key(property: &ObjectPropertyKind<'_>) -> Option<Text> {
    match property {
        ObjectPropertyKind::ObjectProperty(property) => {
            static_key(&property.key, property.computed)
        }
        ObjectPropertyKind::SpreadProperty(_) => None,
    }
}

/// Returns the key if it is known at compile time.
pub(super) fn static_key(key: &PropertyKey<'_>, computed: bool) -> Option<Text> {
    match key {
        PropertyKey::StaticIdentifier(name) if !computed => Some(Text::from(name.name.as_str())),
        PropertyKey::StringLiteral(literal) => {
            Some(source_text(literal.value.as_str(), literal.lone_surrogates))
        }
        PropertyKey::NumericLiteral(literal) => {
            Some(vm::text::number::number_to_text(literal.value))
        }
        _ => None,
    }
}

/// Decodes a string from the parser. If `lone_surrogates` is set, the parser has encoded each lone surrogate as U+FFFD
/// followed by four hex digits, and U+FFFD itself as U+FFFD followed by `fffd`.
pub(super) fn source_text(found: &str, lone_surrogates: bool) -> Text {
    if !lone_surrogates {
        return Text::from(found);
    }
    let mut units: Vec<u16> = Vec::with_capacity(found.len());
    let mut rest = found;
    while let Some(at) = rest.find('\u{fffd}') {
        units.extend(rest[..at].encode_utf16());
        rest = &rest[at + '\u{fffd}'.len_utf8()..];
        match rest
            .get(..4)
            .and_then(|digits| u16::from_str_radix(digits, 16).ok())
        {
            Some(unit) => {
                units.push(unit);
                rest = &rest[4..];
            }
            None => units.push(0xfffd),
        }
    }
    units.extend(rest.encode_utf16());
    Text::from_units(&units)
}

/// Returns whether evaluating an expression can neither throw nor have side effects.
pub(super) fn is_side_effect_free(expression: &Expression<'_>) -> bool {
    match expression {
        Expression::BooleanLiteral(_)
        | Expression::NullLiteral(_)
        | Expression::NumericLiteral(_)
        | Expression::StringLiteral(_)
        | Expression::Identifier(_)
        | Expression::ArrowFunctionExpression(_)
        | Expression::FunctionExpression(_) => true,
        Expression::TemplateLiteral(template) => template.expressions.is_empty(),
        _ => false,
    }
}
