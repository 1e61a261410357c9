//! Compiles variable declarations, reads and writes, and resolves undeclared identifiers.
//!
//! An undeclared identifier must be a script API name, a global, a worker address, or a name such as `orderHandle`,
//! which is shorthand for the most recently received message.

use oxc_ast::ast::IdentifierReference;
use oxc_semantic::{ScopeId, SymbolFlags, SymbolId};
use vm::bytecode::{CaptureSource, Instruction};
use vm::codes;
use vm::data::Data;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;

use super::exports::Binding;
use super::unsupported::Construct;
use super::{Compiler, TreeScope};
use crate::syntax::TREE_NAMES;

/// The location of a variable relative to the function being compiled.
#[derive(Clone, Copy, Debug)]
enum Location {
    Slot(u16),
    Cell(u16),
    Capture(u16),
}

/// Returns whether an undeclared name stands for the most recently received message.
pub(super) fn is_shorthand(name: &str) -> bool {
    name.len() > "Handle".len() && name.ends_with("Handle")
}

impl<'a> Compiler<'a> {
    pub(super) fn symbol_of(&self, identifier: &IdentifierReference<'_>) -> Option<SymbolId> {
        let reference = identifier.reference_id.get()?;
        let scoping = self.variables.semantic.scoping();
        let symbol = scoping.get_reference(reference).symbol_id();
        // `declare const X: …` only gives a type to a name defined elsewhere.
        symbol.filter(|symbol| !self.variables.flags(*symbol).contains(SymbolFlags::Ambient))
    }

    /// Emits code that pushes the value of an identifier.
    pub(super) fn read(&mut self, identifier: &IdentifierReference<'_>) {
        self.set_span(identifier.span);
        match self.symbol_of(identifier) {
            _ if self.read_member(identifier) || self.read_function_constructor(identifier) => {}
            Some(symbol) => self.read_symbol(symbol, identifier.span.start),
            None => self.read_free(identifier.name.as_str(), identifier.span.into()),
        }
    }

    pub(super) fn read_symbol(&mut self, symbol: SymbolId, offset: u32) {
        if let Some(ambient) = self.imports.get(&symbol).cloned() {
            return self
                .read_imported_api(&ambient, Span::new(offset, offset + ambient.len() as u32));
        }
        let namespace = self
            .namespaces
            .get(&symbol)
            .filter(|_| self.is_standard())
            .map(|file| Binding::Namespace(*file));
        if let Some(binding) = self.bindings.get(&symbol).cloned().or(namespace) {
            return self.read_binding(&binding, "", Span::default());
        }
        if self.namespaces.contains_key(&symbol) && !self.open[0].slots.contains_key(&symbol) {
            // Reads of `ns.name` are resolved earlier, so this is an assignment to a member.
            return self.reject_value(Construct::Standard, oxc_span::Span::empty(offset));
        }
        let name = self.key(self.variables.name(symbol));
        let checked = self.variables.needs_check(symbol, offset);
        let instruction = match self.locate(symbol, offset) {
            Some(Location::Slot(slot)) if checked => Instruction::GetSlotChecked { slot, name },
            Some(Location::Slot(slot)) => Instruction::GetSlot(slot),
            Some(Location::Cell(slot)) => Instruction::GetCell { slot, name },
            Some(Location::Capture(capture)) => Instruction::GetCapture { capture, name },
            None => Instruction::Undefined,
        };
        self.emit(instruction);
        self.read_linked_argument(symbol);
    }

    /// Emits code that pushes a variable that is known to be initialised, or `undefined` if there is none.
    pub(super) fn read_hidden(&mut self, symbol: Option<SymbolId>) {
        let name = self.key(
            &symbol
                .map(|symbol| self.symbol_name(symbol))
                .unwrap_or_default(),
        );
        let instruction = match symbol.and_then(|symbol| self.locate(symbol, 0)) {
            Some(Location::Slot(slot)) => Instruction::GetSlot(slot),
            Some(Location::Cell(slot)) => Instruction::GetCell { slot, name },
            Some(Location::Capture(capture)) => Instruction::GetCapture { capture, name },
            None => Instruction::Undefined,
        };
        self.emit(instruction);
    }

    /// Emits code that pops a value into a hidden variable that closures share.
    pub(super) fn write_hidden(&mut self, symbol: Option<SymbolId>) {
        let name = self.key(
            &symbol
                .map(|symbol| self.symbol_name(symbol))
                .unwrap_or_default(),
        );
        let instruction = match symbol.and_then(|symbol| self.locate(symbol, 0)) {
            Some(Location::Slot(slot) | Location::Cell(slot)) => {
                Instruction::SetCell { slot, name }
            }
            Some(Location::Capture(capture)) => Instruction::SetCapture { capture, name },
            None => Instruction::Pop,
        };
        self.emit(instruction);
    }

    /// Emits code that pushes a top-level variable of another file, given its slot in the module body.
    pub(super) fn read_root_slot(&mut self, slot: u16, cell: bool, name: &str, span: Span) {
        // The variable has no symbol in this file, so make up a symbol id that cannot collide with a real one.
        let known = self.variables.semantic.scoping().symbols_len();
        let symbol = SymbolId::from_usize(known + usize::from(slot));
        if let Some(root) = self.open.first_mut() {
            root.slots.insert(symbol, (slot, cell));
        }
        let name = self.key(name);
        let instruction = match self.locate(symbol, span.start) {
            Some(Location::Slot(slot)) => Instruction::GetSlot(slot),
            Some(Location::Cell(slot)) => Instruction::GetCell { slot, name },
            Some(Location::Capture(capture)) => Instruction::GetCapture { capture, name },
            None => Instruction::Undefined,
        };
        self.emit(instruction);
    }

    /// Emits code that pops a value and assigns it to an identifier.
    pub(super) fn write(&mut self, identifier: &IdentifierReference<'_>) {
        if let Some(namespace) = self.variables.members.holder_of(identifier) {
            return self.write_member(namespace, &identifier.name);
        }
        let span: Span = identifier.span.into();
        let Some(symbol) = self.symbol_of(identifier) else {
            let name = identifier.name.as_str();
            if self.is_foreign() || self.common_js.is_some() {
                return self.write_global(name);
            }
            let message = format!("cannot assign to undeclared variable `{name}`");
            let diagnostic = Diagnostic::error(codes::UNKNOWN_NAME, span, message);
            self.report(diagnostic.with_hint(format!("declare it with `let {name}`")));
            return;
        };
        let flags = self.variables.flags(symbol);
        let fixed = SymbolFlags::ConstVariable | SymbolFlags::Import | SymbolFlags::Enum;
        let is_own_name = self.variables.is_own_name(symbol);
        if is_own_name && !self.is_strict() {
            self.emit(Instruction::Pop);
            return;
        }
        if flags.intersects(fixed)
            || is_own_name
            || self.variables.is_inside_own_class(symbol, span.start)
        {
            return self.reject_assignment(symbol, span);
        }
        if let Some(Binding::Variable(variable)) = self.bindings.get(&symbol) {
            self.emit(Instruction::SetModule(*variable));
            return;
        }
        self.write_linked_argument(symbol);
        let name = self.key(identifier.name.as_str());
        let checked = self.variables.needs_check(symbol, span.start);
        let instruction = match self.locate(symbol, span.start) {
            Some(Location::Slot(slot)) if checked => Instruction::SetSlotChecked { slot, name },
            Some(Location::Slot(slot)) => Instruction::SetSlot(slot),
            Some(Location::Cell(slot)) => Instruction::SetCell { slot, name },
            Some(Location::Capture(capture)) => {
                self.note_assigned(symbol, span);
                Instruction::SetCapture { capture, name }
            }
            None => Instruction::Pop,
        };
        self.emit(instruction);
    }

    /// Returns whether the current function is in strict mode. Only CommonJS files have others.
    pub(super) fn is_strict(&mut self) -> bool {
        let scoping = self.variables.semantic.scoping();
        scoping.scope_flags(self.current().scope).is_strict_mode()
    }

    /// Reports an assignment to a constant. In a package, it throws when it runs.
    fn reject_assignment(&mut self, symbol: SymbolId, span: Span) {
        let flags = self.variables.flags(symbol);
        if self.is_foreign() {
            self.emit(Instruction::Pop);
            self.read_symbol(symbol, span.start);
            self.emit(Instruction::Pop);
            self.emit_failure(vm::data::ErrorKind::TypeError, "assignment to a constant");
            self.emit(Instruction::Pop);
            return;
        }

        let name = self.variables.name(symbol).to_owned();
        let declared = self.variables.semantic.scoping().symbol_span(symbol);
        let diagnostic = Diagnostic::error(
            codes::CONSTANT_ASSIGNED,
            span,
            format!("cannot assign to constant `{name}`"),
        );
        let diagnostic = diagnostic
            .with_label("assigned here")
            .with_related(declared.into(), "declared here");
        let hint = if flags.contains(SymbolFlags::Import) {
            "imports are read-only; export a function that makes the change, and call it here"
                .to_owned()
        } else {
            format!("declare it with `let {name}`")
        };
        self.report(diagnostic.with_hint(hint));
    }

    /// Records the assignment in every function that captures the variable.
    fn note_assigned(&mut self, symbol: SymbolId, span: Span) {
        for open in &mut self.open {
            if let Some(capture) = open.captured.get(&symbol) {
                open.function.assigned_captures.push((*capture, span));
            }
        }
    }

    fn locate(&mut self, symbol: SymbolId, offset: u32) -> Option<Location> {
        let innermost = self.open.len() - 1;
        let owner = (0..=innermost)
            .rev()
            .find(|at| self.open[*at].slots.contains_key(&symbol));
        let Some(owner) = owner else {
            let name = self.symbol_name(symbol);
            let span = Span::new(offset, offset + name.len() as u32);
            let message = format!("`{name}` is a type, not a value");
            self.report(Diagnostic::error(codes::UNKNOWN_NAME, span, message));
            return None;
        };
        let (slot, is_cell) = self.open[owner].slots[&symbol];
        if owner == innermost {
            return Some(if is_cell {
                Location::Cell(slot)
            } else {
                Location::Slot(slot)
            });
        }
        let mut source = CaptureSource::Slot(slot);
        let name = self
            .is_standard()
            .then(|| self.key(&self.symbol_name(symbol)));
        for open in self.open.iter_mut().take(innermost + 1).skip(owner + 1) {
            let captures = &mut open.function.captures;
            let capture = *open.captured.entry(symbol).or_insert_with(|| {
                captures.push(source);
                open.details.captures.extend(name);
                captures.len() as u16 - 1
            });
            source = CaptureSource::Capture(capture);
        }
        match source {
            CaptureSource::Capture(capture) => Some(Location::Capture(capture)),
            CaptureSource::Slot(slot) => Some(Location::Slot(slot)),
        }
    }

    /// Allocates slots for a scope's variables and marks the uninitialized ones.
    pub(super) fn enter_scope(&mut self, scope: Option<ScopeId>) {
        let Some(scope) = scope else { return };
        let variables = self.variables;
        let mut symbols: Vec<SymbolId> = variables
            .semantic
            .scoping()
            .get_bindings(scope)
            .values()
            .copied()
            .collect();
        symbols.sort_unstable();
        for symbol in symbols {
            let flags = variables.flags(symbol);
            if !variables.has_storage(symbol) || self.current().slots.contains_key(&symbol) {
                continue;
            }
            let used_slots = self.current().function.slots;
            let slot = self.new_slot();
            let storage = variables.storage(symbol);
            self.declare(symbol, slot, storage.cell);
            // A `var` starts out as `undefined`, which only a slot that the function has not used yet holds.
            if flags == SymbolFlags::FunctionScopedVariable && slot < used_slots {
                self.emit(Instruction::Undefined);
                self.emit(Instruction::SetSlot(slot));
            }
            // A suspended call must not keep the value that an earlier scope has left in the slot.
            let is_resumable = self.current().coroutine.is_some();
            let is_function = flags.contains(SymbolFlags::Function);
            match (storage.cell, storage.hoisted) {
                (true, true) if !is_function => {
                    self.emit(Instruction::MakeCell(slot));
                }
                (true, _) => {
                    self.emit(Instruction::ClearCell(slot));
                }
                (false, false) if storage.marked || is_resumable => {
                    self.emit(Instruction::ClearSlot(slot));
                }
                _ => {}
            }
        }
    }

    /// Emits code that pops a value and initializes a declared variable with it.
    pub(super) fn initialise(&mut self, symbol: Option<SymbolId>) {
        let variables = self.variables;
        if let Some((symbol, namespace)) =
            symbol.and_then(|symbol| Some((symbol, variables.members.holder_of_variable(symbol)?)))
        {
            return self.write_member(namespace, variables.name(symbol));
        }
        if let Some(Binding::Variable(variable)) =
            symbol.and_then(|symbol| self.bindings.get(&symbol))
        {
            self.emit(Instruction::InitModule(*variable));
            return;
        }
        if let Some(symbol) = symbol {
            self.write_linked_argument(symbol);
        }
        let slot = symbol.and_then(|symbol| self.current().slots.get(&symbol).copied());
        let Some((slot, cell)) = slot else {
            self.emit(Instruction::Pop);
            return;
        };
        self.emit(if cell {
            Instruction::InitCell(slot)
        } else {
            Instruction::SetSlot(slot)
        });
    }

    pub(super) fn is_in_tree_scope(&self) -> bool {
        match self.file.tree_scope {
            TreeScope::Nowhere => false,
            TreeScope::OutsideAsyncCode => {
                self.class_depth == 0 && !self.open.iter().any(|it| it.details.kind.is_async())
            }
            TreeScope::Everywhere => true,
        }
    }

    /// Emits code that pushes the value of an identifier that the script does not declare.
    pub(super) fn read_free(&mut self, name: &str, span: Span) {
        let is_tree_code = self.is_in_tree_scope();
        if self.names.is_ambient(name) && is_tree_code && !self.is_foreign() {
            self.read_imported_api(name, span);
        } else if self.imports_api()
            && TREE_NAMES.contains(&name)
            && is_tree_code
            && !self.is_foreign()
        {
            let binding = self.imported("troupe", name, span);
            self.read_binding(&binding, name, span);
        } else if (self.is_standard() && self.read_standard_global(name))
            || self.read_global(name, span)
        {
            // `read_global` has emitted the read or reported an error.
        } else if !is_tree_code {
            self.unknown_name(name, span);
            self.emit(Instruction::Undefined);
        } else if name.starts_with(|first: char| first.is_uppercase()) {
            if !self
                .linker
                .names_used
                .iter()
                .any(|(known, _)| known == name)
            {
                self.linker.names_used.push((name.to_owned(), span));
            }
            let address = self.constant(Data::address(name));
            self.emit(Instruction::Constant(address));
        } else if is_shorthand(name) {
            let key = self.key(name);
            self.emit(Instruction::Shorthand(key));
        } else {
            self.unknown_name(name, span);
            self.emit(Instruction::Undefined);
        }
    }

    /// Emits code that pushes a name of the script API, or `undefined` for an invalid import.
    pub(super) fn read_imported_api(&mut self, name: &str, span: Span) {
        if !self.names.is_ambient(name) {
            return self.read_free(name, span);
        }
        let ambient = self.ambient(name);
        self.emit(Instruction::Ambient(ambient));
    }

    fn unknown_name(&mut self, name: &str, span: Span) {
        let mut diagnostic = Diagnostic::error(
            codes::UNKNOWN_NAME,
            span,
            format!("`{name}` is not defined"),
        );
        let hint = if self.is_in_tree_scope() {
            self.names.hint(name).or_else(|| self.import_hint(name))
        } else {
            self.import_hint(name)
        };
        let hint = hint.or_else(|| {
            if name.starts_with("__") && name.ends_with("__") {
                return Some(format!(
                    "to read an optional global, write `globalThis.{name}`"
                ));
            }
            if crate::modules::is_supported_built_in(name) {
                return Some(format!("import it: `import {name} from \"node:{name}\"`"));
            }
            let scoping = self.variables.semantic.scoping();
            let known = scoping
                .symbol_names()
                .chain(self.names.all().iter().copied());
            closest(name, known.chain(super::globals::NAMES.iter().copied()))
                .map(|guess| format!("did you mean `{guess}`?"))
        });
        let may_be_service = name.starts_with(char::is_uppercase);
        let as_service = || format!("import it, or write `service(\"{name}\")` for a service");
        if let Some(hint) = hint.or_else(|| may_be_service.then(as_service)) {
            diagnostic = diagnostic.with_hint(hint);
        }
        self.report(diagnostic);
    }
}
