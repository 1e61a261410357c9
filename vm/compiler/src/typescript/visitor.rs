//! Erases TypeScript syntax from statements, functions and expressions.

use oxc_ast::ast::*;
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::Semantic;
use oxc_span::{GetSpan, Span};
use oxc_syntax::scope::ScopeFlags;
use vm::source::diagnostic::Diagnostic;

use super::edits::Edits;
use super::eraser::Eraser;
use super::{classes, enums, modules};
use crate::syntax::namespaces::{Members, is_instantiated};

/// Returns the text of a module with its types erased.
pub(super) fn without_types(
    text: &str,
    program: &Program<'_>,
    semantic: &Semantic<'_>,
) -> Result<String, Vec<Diagnostic>> {
    let mut eraser = Eraser {
        text,
        scoping: semantic.scoping(),
        members: Members::of(semantic),
        edits: Edits::default(),
        errors: Vec::new(),
    };
    eraser.visit_program(program);
    if eraser.errors.is_empty() {
        Ok(eraser.edits.apply(text))
    } else {
        Err(eraser.errors)
    }
}

impl Eraser<'_> {
    /// Erases a declaration if it has no run-time effect, and returns whether it did.
    pub(super) fn is_type(&mut self, declaration: &Declaration<'_>, whole: Span) -> bool {
        let is_type = match declaration {
            Declaration::TSTypeAliasDeclaration(_)
            | Declaration::TSInterfaceDeclaration(_)
            | Declaration::TSExternalModuleDeclaration(_)
            | Declaration::TSGlobalDeclaration(_) => true,
            Declaration::VariableDeclaration(variables) => variables.declare,
            Declaration::FunctionDeclaration(function) => {
                function.declare || function.body.is_none()
            }
            Declaration::ClassDeclaration(class) => class.declare,
            Declaration::TSEnumDeclaration(node) => node.declare,
            Declaration::TSNamespaceDeclaration(node) => node.declare || !is_instantiated(node),
            Declaration::TSImportEqualsDeclaration(node) if node.module_reference.is_external() => {
                let hint = "use `import … from`";
                self.reject(node.span, "`import … = require(…)`", hint);
                true
            }
            Declaration::TSImportEqualsDeclaration(node) => {
                let is_exported = whole != node.span;
                node.import_kind.is_type()
                    || !is_exported && !modules::is_value(self.scoping, &node.id)
            }
        };
        if is_type {
            self.edits.blank_statement(whole);
        }
        is_type
    }
}

impl<'a> Visit<'a> for Eraser<'_> {
    fn visit_statement(&mut self, statement: &Statement<'a>) {
        if let Some(declaration) = statement.as_declaration()
            && self.is_type(declaration, statement.span())
        {
            return;
        }
        match statement {
            Statement::ExportDeclaration(export)
                if self.is_type(&export.declaration, export.span) => {}
            Statement::ExportDeclaration(export)
                if let Declaration::TSNamespaceDeclaration(node) = &export.declaration
                    && self.is_merged(&node.id) =>
            {
                self.edits.blank(export.span.start, node.span.start);
                self.namespace(node);
            }
            Statement::ExportDefaultDeclaration(export)
                if modules::is_default_type(&export.declaration) =>
            {
                self.edits.blank_statement(export.span);
            }
            Statement::ImportDeclaration(import) => modules::import(self, import),
            Statement::ExportNamedDeclaration(export) => {
                let kind = export.export_kind;
                modules::export_list(self, export.span, kind, &export.specifiers, None);
            }
            Statement::ExportFromDeclaration(export) => {
                let (kind, from) = (export.export_kind, Some(&export.source));
                modules::export_list(self, export.span, kind, &export.specifiers, from);
            }
            Statement::ExportAllDeclaration(export) if export.export_kind.is_type() => {
                self.edits.blank_statement(export.span);
            }
            Statement::TSExportAssignment(export) => {
                self.reject(export.span, "`export =`", "use `export default`");
            }
            Statement::TSNamespaceExportDeclaration(export) => {
                self.edits.blank_statement(export.span);
            }
            _ => walk::walk_statement(self, statement),
        }
    }

    fn visit_ts_namespace_declaration(&mut self, node: &TSNamespaceDeclaration<'a>) {
        self.namespace(node);
    }

    fn visit_ts_import_equals_declaration(&mut self, node: &TSImportEqualsDeclaration<'a>) {
        self.alias(node);
        walk::walk_ts_import_equals_declaration(self, node);
    }

    fn visit_identifier_reference(&mut self, name: &IdentifierReference<'a>) {
        if let Some(member) = self.merged_member(name) {
            self.edits.replace(name.span.start, name.span.end, member);
        }
    }

    fn visit_object_property(&mut self, property: &ObjectProperty<'a>) {
        match &property.value {
            Expression::Identifier(name)
                if let Some(member) = self.merged_member(name).filter(|_| property.shorthand) =>
            {
                let text = format!("{}: {member}", name.name);
                self.edits.replace(name.span.start, name.span.end, text);
            }
            _ => walk::walk_object_property(self, property),
        }
    }

    fn visit_ts_enum_declaration(&mut self, node: &TSEnumDeclaration<'a>) {
        let text = enums::as_object(self.text, node);
        self.edits.replace(node.span.start, node.span.end, text);
    }

    fn visit_variable_declarator(&mut self, declarator: &VariableDeclarator<'a>) {
        if declarator.definite {
            self.blank_mark('!', declarator.id.span().end, declarator.span.end);
        }
        walk::walk_variable_declarator(self, declarator);
    }

    fn visit_ts_type_annotation(&mut self, annotation: &TSTypeAnnotation<'a>) {
        self.edits.blank(annotation.span.start, annotation.span.end);
    }

    fn visit_ts_type_parameter_declaration(&mut self, node: &TSTypeParameterDeclaration<'a>) {
        self.edits.blank(node.span.start, node.span.end);
    }

    fn visit_ts_type_parameter_instantiation(&mut self, node: &TSTypeParameterInstantiation<'a>) {
        self.edits.blank(node.span.start, node.span.end);
    }

    fn visit_ts_as_expression(&mut self, node: &TSAsExpression<'a>) {
        self.visit_expression(&node.expression);
        self.blank_suffix(node.expression.span().end, node.span.end);
    }

    fn visit_ts_satisfies_expression(&mut self, node: &TSSatisfiesExpression<'a>) {
        self.visit_expression(&node.expression);
        self.blank_suffix(node.expression.span().end, node.span.end);
    }

    fn visit_ts_non_null_expression(&mut self, node: &TSNonNullExpression<'a>) {
        self.visit_expression(&node.expression);
        self.blank_suffix(node.expression.span().end, node.span.end);
    }

    fn visit_ts_type_assertion(&mut self, node: &TSTypeAssertion<'a>) {
        self.edits
            .blank(node.span.start, node.expression.span().start);
        self.visit_expression(&node.expression);
    }

    fn visit_function(&mut self, function: &Function<'a>, flags: ScopeFlags) {
        if let Some(this) = &function.this_param {
            let first = function.params.items.first();
            let next = first.map(|first| first.span.start);
            let next = next.or(function.params.rest.as_ref().map(|rest| rest.span.start));
            let end = next.unwrap_or(this.span.end);
            self.edits.blank(this.span.start, end);
        }
        walk::walk_function(self, function, flags);
    }

    fn visit_ts_this_parameter(&mut self, _: &TSThisParameter<'a>) {}

    fn visit_arrow_function_expression(&mut self, arrow: &ArrowFunctionExpression<'a>) {
        if let Some(node) = &arrow.return_type {
            let Span { start, end, .. } = node.span;
            let lines = self.text[start as usize..end as usize]
                .matches('\n')
                .count();
            // JavaScript forbids a line break before `=>`, so move the line breaks of the erased type behind the arrow.
            if let (1.., Some(at)) = (lines, self.find("=>", end, arrow.body.span().start)) {
                let breaks = "\n".repeat(lines);
                self.edits.replace(start, at + 2, format!(" =>{breaks}"));
            }
        }
        walk::walk_arrow_function_expression(self, arrow);
    }

    fn visit_formal_parameter(&mut self, parameter: &FormalParameter<'a>) {
        let pattern = parameter.pattern.span();
        if parameter.accessibility.is_some() || parameter.readonly || parameter.r#override {
            classes::blank_modifiers(self, parameter.span.start, pattern.start);
        }
        if parameter.optional {
            self.blank_mark('?', pattern.end, parameter.span.end);
        }
        walk::walk_formal_parameter(self, parameter);
    }

    fn visit_class(&mut self, class: &Class<'a>) {
        classes::heading(self, class);
        walk::walk_class(self, class);
    }

    fn visit_ts_class_implements(&mut self, _: &TSClassImplements<'a>) {}

    fn visit_class_element(&mut self, element: &ClassElement<'a>) {
        if classes::element(self, element) {
            walk::walk_class_element(self, element);
        }
    }
}
