//! Lists the properties and strings that each function of a program's own files uses.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use oxc_ast::AstKind;
use oxc_ast::ast::{AssignmentOperator, Expression};
use oxc_semantic::NodeId;
use oxc_span::{GetSpan, Span};
use vm::Program;

use crate::syntax::literal_text;
use crate::syntax::parsed::{File, with_file};

/// Names, each with the offset of its first use.
pub(super) type Uses = BTreeMap<String, u32>;

/// A top-level declaration, or a member of a class in one, with the functions inside it.
#[derive(Debug, Default)]
pub struct Unit {
    /// The workers whose code it is or may be called from.
    pub workers: BTreeSet<String>,
    /// Whether it has any function, unlike a constant, or a class without its methods.
    pub is_function: bool,
    /// The keys of each of its object literals, and each property that it assigns.
    pub literals: Vec<BTreeSet<String>>,
    /// Its strings, other than those that it compares with.
    pub texts: BTreeSet<String>,
    /// The strings that it compares with.
    pub(super) choices: Uses,
    /// The properties that it reads, by the source of their object.
    pub(super) reads: BTreeMap<String, Uses>,
    /// The objects whose methods it calls, which are no stored records.
    pub(super) receivers: BTreeSet<String>,
    declaration: String,
    range: Range<u32>,
    source: String,
    /// The top-level names that it mentions.
    references: BTreeSet<String>,
}

/// The units of a program, by names such as `post` and `Calendar.remind`.
#[derive(Debug, Default)]
pub struct Outline {
    /// The units.
    pub units: BTreeMap<String, Unit>,
}

/// Returns the names of the unit and of the declaration around a node, and the unit's span.
fn place_of(file: &File<'_, '_>, node: NodeId) -> Option<(String, String, Span)> {
    let (mut declaration, mut member) = (None, None);
    for kind in file.ancestors(node) {
        let name = match kind {
            AstKind::VariableDeclarator(it) => {
                it.id.get_binding_identifier().map(|it| it.name.as_str())
            }
            AstKind::Function(it) if it.is_declaration() => {
                it.id.as_ref().map(|it| it.name.as_str())
            }
            AstKind::Class(it) if it.is_declaration() => it.id.as_ref().map(|it| it.name.as_str()),
            AstKind::ExportDefaultDeclaration(_) => Some("default"),
            AstKind::MethodDefinition(it) => {
                member = it.key.name().map(|name| (name, it.span));
                None
            }
            _ => None,
        };
        declaration = name.map(|name| (name, kind.span())).or(declaration);
    }
    let (declaration, span) = declaration?;
    Some(match member {
        Some((member, span)) => (format!("{declaration}.{member}"), declaration.into(), span),
        None => (declaration.into(), declaration.into(), span),
    })
}

impl Unit {
    fn add_member(
        &mut self,
        file: &File<'_, '_>,
        node: NodeId,
        object: &Expression<'_>,
        name: (&str, u32),
    ) {
        let nodes = file.semantic.nodes();
        let (span, object) = (nodes.kind(node).span(), object.get_inner_expression());
        let source = file.text(object.span().into()).to_owned();
        match nodes.parent_kind(node) {
            AstKind::CallExpression(it) if it.callee.span() == span => {
                self.receivers.insert(source);
            }
            AstKind::AssignmentExpression(it)
                if it.left.span() == span && it.operator == AssignmentOperator::Assign =>
            {
                self.literals.push([name.0.to_owned()].into());
            }
            // A deploy compares the fields of a class by their declarations.
            _ if matches!(object, Expression::ThisExpression(_)) => {}
            _ => self.add_read(source, name),
        }
    }

    fn add_read(&mut self, object: String, (name, offset): (&str, u32)) {
        let names = self.reads.entry(object).or_default();
        names.entry(name.to_owned()).or_insert(offset);
    }

    fn add(&mut self, file: &File<'_, '_>, node: NodeId, base: u32) {
        let nodes = file.semantic.nodes();
        let offset = base + nodes.kind(node).span().start;
        match (nodes.kind(node), nodes.parent_kind(node)) {
            (AstKind::StaticMemberExpression(it), _) => {
                self.add_member(file, node, &it.object, (it.property.name.as_str(), offset));
            }
            (AstKind::ComputedMemberExpression(it), _)
                if let Some(name) = literal_text(&it.expression) =>
            {
                self.add_member(file, node, &it.object, (name, offset));
            }
            (AstKind::ObjectPattern(it), parent) => {
                let value = parent
                    .as_variable_declarator()
                    .and_then(|it| it.init.as_ref());
                let source = value.map_or("", |it| file.text(it.span().into()));
                for name in it.properties.iter().filter_map(|it| it.key.static_name()) {
                    self.add_read(source.to_owned(), (&name, offset));
                }
            }
            (AstKind::ObjectExpression(it), _) => {
                let keys = it
                    .properties
                    .iter()
                    .filter_map(|it| it.as_property()?.key.static_name());
                self.literals.push(keys.map(String::from).collect());
            }
            (AstKind::FunctionBody(_), _) => self.is_function = true,
            (AstKind::StringLiteral(_), AstKind::TSLiteralType(_)) => {}
            (AstKind::StringLiteral(it), AstKind::BinaryExpression(parent))
                if parent.operator.is_equality() =>
            {
                self.choices.entry(it.value.to_string()).or_insert(offset);
            }
            (AstKind::StringLiteral(it), AstKind::SwitchCase(_)) => {
                self.choices.entry(it.value.to_string()).or_insert(offset);
            }
            (AstKind::StringLiteral(it), _) => _ = self.texts.insert(it.value.to_string()),
            (AstKind::IdentifierReference(it), _) => {
                self.references.insert(it.name.to_string());
            }
            _ => {}
        }
    }

    /// Returns whether it reads a property of any object.
    pub(super) fn reads(&self, name: &str) -> bool {
        self.reads.values().any(|names| names.contains_key(name))
    }
}

impl Outline {
    /// Parses the program's own files.
    #[must_use]
    pub fn of(program: &Program) -> Outline {
        let (mut outline, sources) = (Outline::default(), program.sources());
        let files = (0..sources.len()).filter_map(|at| sources.file(at));
        for (source, base) in files.filter(|(source, _)| source.is_own()) {
            with_file(source, |file| outline.read(file, base));
        }
        let declarations = Vec::from_iter(program.workers().filter_map(|worker| {
            let (_, unit) = outline.unit_at(worker.span.start)?;
            Some((worker.name.as_str(), unit.declaration.clone()))
        }));
        for (worker, declaration) in &declarations {
            // To mention another worker is to send it messages.
            let mut seen = BTreeSet::from_iter(declarations.iter().map(|it| it.1.clone()));
            let mut open = vec![declaration.clone()];
            while let Some(name) = open.pop() {
                let units = outline.units.range_mut(name.clone()..format!("{name}/"));
                for (_, unit) in units.filter(|(_, unit)| unit.declaration == name) {
                    unit.workers.insert((*worker).to_owned());
                    let names = unit.references.iter().cloned();
                    open.extend(names.filter(|it| seen.insert(it.clone())));
                }
            }
        }
        outline
    }

    fn read(&mut self, file: &File<'_, '_>, base: u32) {
        for node in file.semantic.nodes().iter() {
            if let Some((name, declaration, span)) = place_of(file, node.id()) {
                let unit = self.units.entry(name).or_insert_with(|| Unit {
                    declaration,
                    range: base + span.start..base + span.end,
                    source: file.text(span.into()).to_owned(),
                    ..Unit::default()
                });
                unit.add(file, node.id(), base);
            }
        }
    }

    /// Returns the innermost unit at a source offset, with its name.
    #[must_use]
    pub fn unit_at(&self, offset: u32) -> Option<(&str, &Unit)> {
        let around = self
            .units
            .iter()
            .filter(|(_, it)| it.range.contains(&offset));
        let (name, unit) = around.min_by_key(|(_, it)| it.range.len())?;
        Some((name, unit))
    }

    /// Returns whether any literal or assignment gives an object this property.
    #[must_use]
    pub fn writes(&self, name: &str) -> bool {
        let mut literals = self.units.values().flat_map(|unit| &unit.literals);
        literals.any(|keys| keys.contains(name))
    }

    /// Returns whether the unit at an offset reads a property in the `new` program wherever it does in this one.
    #[must_use]
    pub fn keeps_read(&self, new: &Outline, offset: u32, name: &str) -> bool {
        let Some((unit, old)) = self.unit_at(offset).filter(|it| it.1.reads(name)) else {
            return false;
        };
        let mut objects = old
            .reads
            .iter()
            .filter(|(_, names)| names.contains_key(name));
        new.units.get(unit).is_some_and(|new| {
            objects.all(|(object, _)| {
                new.reads
                    .get(object)
                    .map_or(new.reads(name), |it| it.contains_key(name))
            })
        })
    }

    /// Iterates over the functions and methods that both programs have, and whose sources differ.
    pub fn changed_in<'a>(
        &'a self,
        new: &'a Outline,
    ) -> impl Iterator<Item = (&'a str, &'a Unit, &'a Unit)> {
        let pairs = self
            .units
            .iter()
            .filter_map(|(name, old)| Some((name.as_str(), old, new.units.get(name)?)));
        pairs.filter(|(_, old, new)| old.source != new.source)
    }
}
