//! Resolves the names that a file of a standard program does not declare.
//!
//! In a package every such name is a property of the global object. In the script's own files it must be known, so that
//! a typing error is still found before the deployment.

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, IdentifierReference};
use oxc_semantic::{NodeId, Reference};
use oxc_span::GetSpan;
use vm::builtins::NATIVES;
use vm::builtins::standard::REALM;
use vm::bytecode::Instruction;
use vm::bytecode::standard::FileOrigin;
use vm::codes;
use vm::image::{HeapNode, Intrinsic, Key, data_property};
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;

use super::super::Compiler;
use super::super::globals::unsupported_global_hint;
use super::super::names::is_shorthand;
use crate::modules::FileFormat;
use crate::syntax::{literal_argument, literal_text};

fn built_in(name: &str) -> Option<&'static HeapNode> {
    let global = REALM.get(Intrinsic::GlobalObject.id().index() as usize)?;
    let entry = global.properties.get(Key::from(name).slot())?;
    Some(
        entry
            .value
            .as_node()
            .and_then(|id| REALM.get(id.index() as usize))
            .unwrap_or(global),
    )
}

impl<'a> Compiler<'a> {
    /// Emits code that pushes a global. Returns false if the name is to be resolved as in a restricted program.
    pub(in super::super) fn read_standard_global(&mut self, name: &str) -> bool {
        if matches!(name, "undefined" | "NaN" | "Infinity") {
            return false;
        }
        if self.read_special(name) {
            return true;
        }
        let is_global = self.is_foreign() || self.is_global(name) || self.is_optional_global(name);
        if is_global {
            let key = self.key(name);
            self.emit(Instruction::GetGlobal(key));
        }
        is_global
    }

    fn is_global(&self, name: &str) -> bool {
        built_in(name).is_some() || self.linker.linking.globals.contains(name)
    }

    /// Returns whether the file tests for an unknown name, as in `typeof __DEV__ !== "undefined"`. The name is then a
    /// global that may be missing, and neither an address nor a typing error.
    fn is_optional_global(&self, name: &str) -> bool {
        if self.names.is_ambient(name) || NATIVES.find(name).is_some() || is_shorthand(name) {
            return false;
        }
        let (scoping, nodes) = (
            self.variables.semantic.scoping(),
            self.variables.semantic.nodes(),
        );
        let undeclared = scoping.root_unresolved_references().get(name);
        let ambient = (scoping.get_root_binding(name.into()))
            .filter(|symbol| self.variables.flags(*symbol).is_ambient())
            .map(|symbol| scoping.get_resolved_reference_ids(symbol));
        let mut references =
            (undeclared.into_iter().flatten()).chain(ambient.into_iter().flatten());
        references.any(|id| {
            let mut ancestors = nodes.ancestor_kinds(scoping.get_reference(*id).node_id());
            let (Some(AstKind::UnaryExpression(unary)), Some(AstKind::BinaryExpression(test))) =
                (ancestors.next(), ancestors.next())
            else {
                return false;
            };
            let expected = literal_text(&test.right).or_else(|| literal_text(&test.left));
            // An address is an object, so only this comparison can be meant for one.
            let may_be_address = expected == Some("object")
                && name.starts_with(char::is_uppercase)
                && self.is_in_tree_scope();
            unary.operator.is_typeof() && expected.is_some() && !may_be_address
        })
    }

    /// Emits code that pushes a name that is neither declared nor a property of the global object.
    fn read_special(&mut self, name: &str) -> bool {
        let is_common_js = self.file.kind.format == FileFormat::CommonJs;
        match (name, self.file.kind.origin) {
            ("arguments", _) if self.lexical.arguments.is_some() => {
                self.read_hidden(self.lexical.arguments);
            }
            ("module", _) if is_common_js => {
                self.read_hidden(self.common_js.map(|(module, _)| module));
            }
            ("exports", _) if is_common_js => {
                self.read_hidden(self.common_js.map(|(_, exports)| exports));
            }
            ("require", _) if is_common_js => self.read_runtime(name),
            ("native", FileOrigin::Runtime) => self.operation("#natives", 0),
            ("process" | "performance", FileOrigin::Package) => self.read_runtime(name),
            ("process", FileOrigin::Script) => self.read_runtime(name),
            ("self" | "global", FileOrigin::Package) => self.operation("#global", 0),
            ("runtime", FileOrigin::Runtime) => self.operation("#runtime", 0),
            _ => return false,
        }
        true
    }

    /// Emits code that pushes an export of a runtime file. Returns false if the program does not have that file.
    pub(in super::super) fn read_helper(&mut self, path: &str, name: &str) -> bool {
        let Some(file) = self.linker.linking.runtime_files.get(path).copied() else {
            return false;
        };
        let variable = self.linker.variable(file, name);
        self.emit(Instruction::GetModule(variable));
        true
    }

    /// Emits code that pushes the interpreter if this is a direct call of `Function`. An indirect call keeps throwing:
    /// libraries test for it to choose generated code over a fallback, which here is the faster of the two.
    pub(in super::super) fn read_function_constructor(
        &mut self,
        name: &IdentifierReference<'_>,
    ) -> bool {
        if name.name != "Function"
            || self.file.source.is_runtime()
            || (self.linker.linking.without_code_generation).contains(&self.file.index)
        {
            return false;
        }
        let semantic = self.variables.semantic;
        let reference = name
            .reference_id
            .get()
            .map(|id| semantic.scoping().get_reference(id));
        let is_called = match reference.map(|it| semantic.nodes().parent_kind(it.node_id())) {
            Some(AstKind::CallExpression(call)) => call.callee.span() == name.span,
            Some(AstKind::NewExpression(new)) => new.callee.span() == name.span,
            // The constructor is chosen first, and then called through a variable.
            Some(AstKind::AssignmentExpression(write)) => {
                write.left.get_identifier_name().is_some() && write.right.span() == name.span
            }
            Some(AstKind::ConditionalExpression(choice)) => {
                choice.test.span() != name.span && self.is_only_called(choice.node_id.get())
            }
            Some(AstKind::StaticMemberExpression(member)) => {
                matches!(member.property.name.as_str(), "apply" | "call")
            }
            _ => false,
        };
        let symbol = self.symbol_of(name);
        if !is_called
            || !self.read_helper(
                crate::runtime::FUNCTION,
                symbol.map_or("compile", |_| "select"),
            )
        {
            return false;
        }
        if let Some(symbol) = symbol {
            self.read_symbol(symbol, name.span.start);
            self.emit(Instruction::Call(1));
        }
        true
    }

    /// Returns whether a node initialises a variable whose value is only ever called.
    fn is_only_called(&self, node: NodeId) -> bool {
        let (scoping, nodes) = (
            self.variables.semantic.scoping(),
            self.variables.semantic.nodes(),
        );
        let AstKind::VariableDeclarator(declarator) = nodes.parent_kind(node) else {
            return false;
        };
        let symbol = (declarator.id.get_binding_identifier()).and_then(|it| it.symbol_id.get());
        symbol.is_some_and(|symbol| {
            let mut uses = scoping
                .get_resolved_references(symbol)
                .map(Reference::node_id);
            uses.all(|it| {
                nodes
                    .parent_kind(it)
                    .is_callee_with_span(nodes.kind(it).span())
            })
        })
    }

    pub(in super::super) fn read_runtime(&mut self, name: &str) {
        self.operation("#runtime", 0);
        let key = self.key(name);
        self.emit(Instruction::GetProperty(key));
    }

    /// Emits code that pushes the operand of `typeof` if it is a global that may be missing.
    pub(in super::super) fn read_optional_global(&mut self, operand: &Expression<'a>) -> bool {
        let Expression::Identifier(identifier) = operand else {
            return false;
        };
        let name = identifier.name.as_str();
        // In a tree, any other use of `WebAssembly` is an address.
        let may_be_missing = self.is_foreign()
            || unsupported_global_hint(name).is_some()
            || name == "WebAssembly"
            || built_in(name).is_none() && self.is_optional_global(name);
        if !self.is_standard() || !may_be_missing || self.symbol_of(identifier).is_some() {
            return false;
        }
        if !self.read_special(name) {
            self.operation("#global", 0);
            let key = self.key(name);
            self.emit(Instruction::GetProperty(key));
        }
        true
    }

    /// Emits code that pops a value and assigns it to an undeclared name in a package or a CommonJS module.
    pub(in super::super) fn write_global(&mut self, name: &str) {
        match (name, self.common_js) {
            ("module", Some((symbol, _))) | ("exports", Some((_, symbol))) => {
                self.write_hidden(Some(symbol));
            }
            _ => {
                let is_strict = self.is_strict();
                self.emit_text(name.into());
                self.emit(if is_strict {
                    Instruction::False
                } else {
                    Instruction::True
                });
                self.operation("#setGlobal", 3);
                self.emit(Instruction::Pop);
            }
        }
    }

    /// Compiles `require("literal")` in a CommonJS module. Returns false for any other call, and for a module that
    /// was not found, for which the runtime's `require` throws.
    pub(in super::super) fn require(&mut self, call: &CallExpression<'a>) -> bool {
        let file = literal_argument(call)
            .filter(|_| self.common_js.is_some() && self.is_require(&call.callee, true))
            .and_then(|specifier| self.file.imports.get(specifier));
        let Some(&file) = file else {
            return false;
        };
        self.set_span(call.span);
        if self.linker.linking.is_module(file) && self.linker.export(file, "default").is_some() {
            // Code that was converted from ES syntax looks for this mark before it reads the default export.
            let mark = self.key("__esModule");
            self.emit(Instruction::NewObject);
            self.read_namespace(file);
            self.emit(Instruction::SpreadObject);
            self.emit(Instruction::True);
            self.emit(Instruction::DefineProperty(mark));
        } else {
            self.read_required(file, None);
        }
        true
    }

    /// Returns whether an expression is the module's `require`, or a variable that only ever holds it.
    fn is_require(&self, callee: &Expression<'_>, may_be_alias: bool) -> bool {
        let Expression::Identifier(name) = callee else {
            return false;
        };
        let Some(symbol) = self.symbol_of(name) else {
            return name.name == "require";
        };
        let semantic = self.variables.semantic;
        let declaration = semantic.scoping().symbol_declaration(symbol);
        may_be_alias
            && !semantic.scoping().symbol_is_mutated(symbol)
            && matches!(semantic.nodes().kind(declaration), AstKind::VariableDeclarator(it)
                if it.id.is_binding_identifier() && it.init.as_ref().is_some_and(|value| self.is_require(value, false)))
    }

    /// Reports a call such as `Math.flor(…)` in the script's own files.
    pub(in super::super) fn check_built_in_call(&mut self, callee: &Expression<'a>) {
        let Expression::StaticMemberExpression(member) = callee else {
            return;
        };
        let Expression::Identifier(holder) = &member.object else {
            return;
        };
        let is_checked = self.is_standard()
            && !self.is_foreign()
            && holder.name != "globalThis"
            && self.symbol_of(holder).is_none();
        let (Some(node), Some(intrinsic)) = (
            built_in(holder.name.as_str()).filter(|_| is_checked),
            Intrinsic::named(holder.name.as_str()),
        ) else {
            return;
        };
        let name = member.property.name.as_str();
        if data_property(
            |id| REALM.get(id.index() as usize),
            intrinsic.id(),
            &Key::from(name),
        )
        .is_some()
        {
            return;
        }
        // A package or a runtime file that mentions the name may be a polyfill for it.
        let sources = &self.linker.code.sources;
        if sources.iter().any(|source| {
            (source.is_package() || source.name.starts_with("troupe:language/"))
                && crate::runtime::mentions(&source.text, name)
        }) {
            return;
        }
        let known: Vec<String> = node
            .properties
            .iter()
            .filter_map(|entry| Some(entry.key.as_text()?.to_string()))
            .collect();
        let message = format!("`{}.{name}` is not supported", holder.name);
        let mut diagnostic = Diagnostic::error(
            codes::UNSUPPORTED_BUILT_IN,
            Span::from(member.span),
            message,
        );
        diagnostic.hint = closest(name, known.iter().map(String::as_str))
            .map(|guess| format!("did you mean `{}.{guess}`?", holder.name));
        self.report(diagnostic);
    }
}
