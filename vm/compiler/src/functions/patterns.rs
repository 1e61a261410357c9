//! Compiles destructuring in declarations, parameters and assignments.
//!
//! Follows ECMAScript: defaults apply only to `undefined` and are evaluated lazily, an object rest element excludes the
//! preceding keys, and the object of a member target is evaluated before the value is read.

use oxc_ast::ast::{
    ArrayAssignmentTarget, ArrayPattern, AssignmentTarget, AssignmentTargetMaybeDefault,
    AssignmentTargetProperty, BindingPattern, Expression, ObjectAssignmentTarget, ObjectPattern,
    PropertyKey,
};
use oxc_span::GetSpan;
use vm::bytecode::Instruction;

use super::Compiler;
use super::literals::Key;
use super::unsupported::Construct;

impl<'a> Compiler<'a> {
    /// Emits code that pops a value and destructures it into the variables that `pattern` declares.
    pub(super) fn bind(&mut self, pattern: &BindingPattern<'a>) {
        match pattern {
            BindingPattern::BindingIdentifier(identifier) => {
                self.initialise(identifier.symbol_id.get());
            }
            BindingPattern::AssignmentPattern(assignment) => {
                let name = assignment.left.get_identifier_name();
                self.default_value(
                    &assignment.right,
                    name.as_ref().map_or("", |name| name.as_str()),
                );
                self.bind(&assignment.left);
            }
            BindingPattern::ObjectPattern(object) => {
                self.with_slots(|compiler| compiler.bind_object(object));
            }
            BindingPattern::ArrayPattern(array) => {
                self.with_slots(|compiler| compiler.bind_array(array));
            }
        }
    }

    /// Emits code that replaces the value on top of the stack with `default` if the value is `undefined`.
    pub(super) fn default_value(&mut self, default: &Expression<'a>, name: &str) {
        let is_defined = self.jump(Instruction::JumpIfDefinedKeep);
        self.named_expression(default, name);
        self.patch_jump(is_defined);
    }

    fn bind_object(&mut self, object: &ObjectPattern<'a>) {
        self.set_span(object.span);
        self.emit(Instruction::RequireObject);
        let source = self.new_slot();
        self.emit(Instruction::SetSlot(source));
        let mut excluded = ExcludedKeys::new(object.rest.is_some());
        for property in &object.properties {
            let key = self.pattern_key(&property.key, property.computed, &mut excluded);
            self.take_property(key, source, property.key.span());
            self.bind(&property.value);
        }
        if let Some(rest) = &object.rest {
            self.set_span(rest.span);
            self.rest_of_object(source, &excluded);
            self.bind(&rest.argument);
        }
    }

    /// Evaluates the key of a destructured property.
    fn pattern_key(
        &mut self,
        key: &PropertyKey<'a>,
        computed: bool,
        excluded: &mut ExcludedKeys,
    ) -> PatternKey {
        let key = match self.property_key(key, computed) {
            Key::Plain(plain) => PatternKey::Plain(plain),
            Key::Computed(expression) => {
                self.expression(expression);
                self.set_span(key.span());
                self.emit(Instruction::ToPropertyKey);
                let slot = self.new_slot();
                self.emit(Instruction::SetSlot(slot));
                PatternKey::Slot(slot)
            }
        };
        excluded.add(&key);
        key
    }

    /// Emits code that pushes a property of the object being destructured, which is in slot `source`.
    fn take_property(&mut self, key: PatternKey, source: u16, span: oxc_span::Span) {
        match key {
            PatternKey::Plain(plain) => {
                let constant = self.key_of(plain);
                self.set_span(span);
                self.emit(Instruction::GetSlot(source));
                self.emit(Instruction::GetProperty(constant));
            }
            PatternKey::Slot(slot) => {
                self.set_span(span);
                self.emit(Instruction::GetSlot(source));
                self.emit(Instruction::GetSlot(slot));
                self.emit(Instruction::GetElement);
            }
        }
    }

    /// Emits code that pushes the object for `...rest`: the properties of `source` that are not in `excluded`.
    fn rest_of_object(&mut self, source: u16, excluded: &ExcludedKeys) {
        self.emit(Instruction::GetSlot(source));
        for key in &excluded.keys {
            match key {
                PatternKey::Plain(text) => self.emit_text(text.clone()),
                PatternKey::Slot(slot) => {
                    self.emit(Instruction::GetSlot(*slot));
                }
            }
        }
        self.emit(Instruction::ObjectRest(excluded.keys.len() as u16));
    }

    fn bind_array(&mut self, array: &ArrayPattern<'a>) {
        let iterator = self.start_iteration(array.span);
        let guard = self.guard_iterator();
        for element in &array.elements {
            self.set_span(array.span);
            self.emit(Instruction::IterateNextOrUndefined(iterator));
            match element {
                Some(element) => self.bind(element),
                None => {
                    self.emit(Instruction::Pop);
                }
            }
        }
        if let Some(rest) = &array.rest {
            self.set_span(rest.span);
            self.emit(Instruction::IterateRest(iterator));
            self.bind(&rest.argument);
        }
        self.release_iterator(guard, iterator, false);
    }

    /// Emits code that pops an iterable and stores its iterator in a new slot. Returns that slot.
    pub(super) fn start_iteration(&mut self, span: oxc_span::Span) -> u16 {
        self.set_span(span);
        self.emit(Instruction::Iterate);
        let iterator = self.new_slot();
        self.emit(Instruction::SetSlot(iterator));
        iterator
    }

    /// Emits code that pops a value and assigns it to `target`.
    pub(super) fn assign_target(&mut self, target: &AssignmentTarget<'a>) {
        self.with_slots(|compiler| {
            let member = compiler.member_of(target);
            compiler.put(target, member);
        });
    }

    /// If the assignment target is `object.name` or `object[key]`, evaluates the object and key into slots.
    fn member_of<'e>(&mut self, target: &'e AssignmentTarget<'a>) -> Option<Member<'e, 'a>> {
        if let Some(simple) = target
            .as_simple_assignment_target()
            .filter(|simple| self.needs_reference(simple))
        {
            return Some(Member::Reference(self.reference(simple)));
        }
        let (object, key) = match target {
            AssignmentTarget::StaticMemberExpression(member) => (&member.object, None),
            AssignmentTarget::ComputedMemberExpression(member) => {
                (&member.object, Some(&member.expression))
            }
            _ => return None,
        };
        let mut kept = |expression: &Expression<'a>| {
            self.expression(expression);
            let slot = self.new_slot();
            self.emit(Instruction::SetSlot(slot));
            slot
        };
        Some(Member::Slots {
            object: kept(object),
            key: key.map(kept),
        })
    }

    /// Emits code that pops a value and assigns it to `target`. `member` is the result of `member_of` for that target.
    fn put(&mut self, target: &AssignmentTarget<'a>, member: Option<Member<'_, 'a>>) {
        match (target, member) {
            (AssignmentTarget::AssignmentTargetIdentifier(identifier), _) => self.write(identifier),
            (_, Some(Member::Reference(reference))) => {
                self.store(&reference);
                self.emit(Instruction::Pop);
            }
            (
                AssignmentTarget::StaticMemberExpression(target),
                Some(Member::Slots { object, .. }),
            ) => {
                self.emit(Instruction::GetSlot(object));
                self.emit(Instruction::Swap);
                let key = self.key(&target.property.name);
                self.set_span(target.span);
                self.emit(Instruction::SetProperty(key));
                self.emit(Instruction::Pop);
            }
            (
                _,
                Some(Member::Slots {
                    object,
                    key: Some(key),
                }),
            ) => {
                let value = self.new_slot();
                self.emit(Instruction::SetSlot(value));
                self.emit(Instruction::GetSlot(object));
                self.emit(Instruction::GetSlot(key));
                self.emit(Instruction::GetSlot(value));
                self.set_span(target.span());
                self.emit(Instruction::SetElement);
                self.emit(Instruction::Pop);
            }
            (AssignmentTarget::ArrayAssignmentTarget(array), _) => {
                self.with_slots(|compiler| compiler.assign_array(array));
            }
            (AssignmentTarget::ObjectAssignmentTarget(object), _) => {
                self.with_slots(|compiler| compiler.assign_object(object));
            }
            (other, _) => {
                self.reject(Construct::Standard, other.span());
                self.emit(Instruction::Pop);
            }
        }
    }

    fn assign_array(&mut self, array: &ArrayAssignmentTarget<'a>) {
        let iterator = self.start_iteration(array.span);
        let guard = self.guard_iterator();
        let next = |compiler: &mut Self| {
            compiler.set_span(array.span);
            compiler.emit(Instruction::IterateNextOrUndefined(iterator));
        };
        for element in &array.elements {
            match element {
                Some(element) => self.assign_part(element, next),
                None => {
                    next(self);
                    self.emit(Instruction::Pop);
                }
            }
        }
        if let Some(rest) = &array.rest {
            let member = self.member_of(&rest.target);
            self.set_span(rest.span);
            self.emit(Instruction::IterateRest(iterator));
            self.put(&rest.target, member);
        }
        self.release_iterator(guard, iterator, false);
    }

    fn assign_object(&mut self, object: &ObjectAssignmentTarget<'a>) {
        self.set_span(object.span);
        self.emit(Instruction::RequireObject);
        let source = self.new_slot();
        self.emit(Instruction::SetSlot(source));
        let mut excluded = ExcludedKeys::new(object.rest.is_some());
        for property in &object.properties {
            match property {
                AssignmentTargetProperty::AssignmentTargetPropertyIdentifier(property) => {
                    let name = property.binding.name.as_str();
                    let key = PatternKey::Plain(name.into());
                    excluded.add(&key);
                    self.take_property(key, source, property.span);
                    if let Some(default) = &property.init {
                        self.default_value(default, name);
                    }
                    self.write(&property.binding);
                }
                AssignmentTargetProperty::AssignmentTargetPropertyProperty(property) => {
                    let key = self.pattern_key(&property.name, property.computed, &mut excluded);
                    let span = property.name.span();
                    self.assign_part(&property.binding, |compiler| {
                        compiler.take_property(key, source, span);
                    });
                }
            }
        }
        if let Some(rest) = &object.rest {
            let member = self.member_of(&rest.target);
            self.set_span(rest.span);
            self.rest_of_object(source, &excluded);
            self.put(&rest.target, member);
        }
    }

    /// Assigns one element of a pattern: evaluates the target, then the value, then the default.
    fn assign_part(
        &mut self,
        part: &AssignmentTargetMaybeDefault<'a>,
        take: impl FnOnce(&mut Self),
    ) {
        let (target, default) = match part {
            AssignmentTargetMaybeDefault::AssignmentTargetWithDefault(part) => {
                (&part.binding, Some(&part.init))
            }
            other => (other.to_assignment_target(), None),
        };
        let member = self.member_of(target);
        take(self);
        if let Some(default) = default {
            let name = match target {
                AssignmentTarget::AssignmentTargetIdentifier(identifier) => {
                    identifier.name.as_str()
                }
                _ => "",
            };
            self.default_value(default, name);
        }
        self.put(target, member);
    }
}

/// The slots that hold `object` and `key` for an assignment to `object.name` or `object[key]`.
enum Member<'e, 'a> {
    Slots { object: u16, key: Option<u16> },
    Reference(super::standard::Reference<'e, 'a>),
}

/// Keys that a rest element must exclude.
struct ExcludedKeys {
    has_rest: bool,
    keys: Vec<PatternKey>,
}

#[derive(Clone)]
enum PatternKey {
    Plain(vm::text::Text),
    Slot(u16),
}

impl ExcludedKeys {
    fn new(has_rest: bool) -> ExcludedKeys {
        ExcludedKeys {
            has_rest,
            keys: Vec::new(),
        }
    }

    fn add(&mut self, key: &PatternKey) {
        if self.has_rest {
            self.keys.push(key.clone());
        }
    }
}
