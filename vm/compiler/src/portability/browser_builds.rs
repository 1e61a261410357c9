//! Reports a package whose browser build lacks something that its Node.js build has.
//!
//! Each check compares the two builds, so that it suggests `nodeBuilds` only if that makes a difference.

use std::collections::BTreeSet;

use oxc_allocator::Allocator;
use oxc_ast::AstKind;
use oxc_ast_visit::Visit;
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::codes;
use vm::limits::BuildLimits;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Lookup, Source};

use super::file::{File, ModuleUse, Site};
use super::program::{Program, list_in_manifest};
use super::system;
use crate::modules::{
    Graph, NodeBuild, Package, imported_built_ins, is_empty, is_missing_built_in,
};
use crate::runtime::mentions;
use crate::syntax::parse_leniently;

/// The packages whose two builds differ only in the API from which they get random bytes and hashes.
const EQUIVALENT: [&str; 2] = ["nanoid", "uuid"];
const DEFAULT: &str = "default";
const XML_HTTP_REQUEST: &str = "XMLHttpRequest";
const BROWSER_GLOBALS: [&str; 4] = ["document", "window", "localStorage", XML_HTTP_REQUEST];
/// The properties that an export has without defining them.
const INHERITED: &str = "apply bind call constructor default length name prototype then toString";

#[derive(Debug, Default)]
pub(super) struct Facts {
    /// The names that the script reads from the package file with this index.
    members: Vec<(Site, usize, String)>,
    /// The exports of package files that do nothing but throw.
    stubs: BTreeSet<(usize, String)>,
    /// The unguarded uses of a browser's globals.
    globals: Vec<(Site, &'static str)>,
    /// The unguarded calls into a module that the `browser` field omits, with its specifier.
    omitted: Vec<(Site, String)>,
    /// The globals and omitted modules that each file tests for.
    tested: Vec<(usize, String)>,
}

impl Facts {
    pub(super) fn scan(&mut self, file: &File<'_, '_>, uses: &[ModuleUse<'_>]) {
        for it in uses {
            let (site, Some(target)) = (file.site_of(it.node), file.target(it.specifier)) else {
                continue;
            };
            if file.source.is_own() {
                if target.is_package() && !is_tested(file, it.node) {
                    let name = it.member.unwrap_or(DEFAULT).to_owned();
                    self.members.push((site, file.targets[it.specifier], name));
                }
            } else if is_empty(target) && is_tested(file, it.node) {
                self.tested.push((file.index, it.specifier.to_owned()));
            } else if is_empty(target) && file.is_called(it.node) && !is_guarded(file, it.node) {
                self.omitted.push((site, it.specifier.to_owned()));
            }
        }
        if file.source.is_package() {
            self.scan_globals(file);
            let stubs = file.kinds().filter_map(|(node, _)| stub_name(file, node));
            self.stubs.extend(stubs.map(|name| (file.index, name)));
        }
    }

    fn scan_globals(&mut self, file: &File<'_, '_>) {
        let (mut tests, mut uses) = (Vec::new(), Vec::new());
        for (node, kind) in file.kinds() {
            let name = match kind {
                AstKind::IdentifierReference(it) => BROWSER_GLOBALS
                    .into_iter()
                    .find(|name| it.name == *name && file.symbol(it).is_none()),
                AstKind::StaticMemberExpression(it) if it.property.name == XML_HTTP_REQUEST => {
                    Some(XML_HTTP_REQUEST)
                }
                _ => None,
            };
            let Some(name) = name else { continue };
            match file.kind(file.consumer(node).0) {
                AstKind::UnaryExpression(it) if it.operator.is_typeof() => {
                    tests.push(it.span);
                    self.tested.push((file.index, name.to_owned()));
                }
                // A request has no fallback if its class is missing, so a condition only selects an error.
                _ if name != XML_HTTP_REQUEST && is_guarded(file, node) => {}
                _ => uses.push((node, name)),
            }
        }
        for (node, name) in uses {
            let function = file.ancestors(node).last().map(|kind| kind.span());
            if !function.is_some_and(|span| tests.iter().any(|test| span.contains_inclusive(*test)))
            {
                self.globals.push((file.site_of(node), name));
            }
        }
    }

    /// Reports the use of an export that only throws, if the Node.js build has another file.
    fn stub(
        &self,
        program: &Program<'_>,
        site: Site,
        target: usize,
        name: &str,
    ) -> Option<Diagnostic> {
        let (package, build) = node_build(program.graph, program.package(target))?;
        let is_stub = |name: &str| self.stubs.contains(&(target, name.to_owned()));
        (!build.sources.is_empty() && (is_stub(name) || is_stub(DEFAULT))).then(|| {
            let message = format!("in the browser build of `{package}`, this function only throws");
            let lint = Diagnostic::lint(codes::BROWSER_BUILD, site.span, message);
            lint.with_hint(remedy(program.graph, build, program.limits))
        })
    }

    pub(super) fn check(&self, program: &Program<'_>, system: &system::Facts) -> Vec<Diagnostic> {
        let members = self.members.iter();
        let mut lints: Vec<_> = members
            .filter_map(|(site, target, name)| {
                self.stub(program, *site, *target, name)
                    .or_else(|| missing_member(program, *site, *target, name))
            })
            .collect();
        let globals = self.globals.iter().map(|(site, name)| (site, *name, true));
        let omitted = self
            .omitted
            .iter()
            .map(|(site, name)| (site, name.as_str(), false));
        let (mut judged, mut reported) = (BTreeSet::new(), BTreeSet::new());
        for (&site, name, is_global) in globals
            .chain(omitted)
            .filter(|(site, ..)| program.is_reachable(**site))
        {
            let Some((package, build)) = node_build(program.graph, program.package(site.file))
            else {
                continue;
            };
            let is_inside = |file: usize| program.package(file) == Some(package);
            if !judged.insert((package, name))
                || self
                    .tested
                    .iter()
                    .any(|(file, known)| known == name && is_inside(*file))
                || name == XML_HTTP_REQUEST && system.fetching.iter().any(|file| is_inside(*file))
            {
                continue;
            }
            let problem = if is_global && does_without(build, name, program.limits) {
                format!("needs `{name}`, which workers do not have")
            } else if !is_global && !is_missing_built_in(name) {
                format!("calls `{name}`, but replaces it with an empty module")
            } else {
                continue;
            };
            if let Some(import) = program
                .origin(site.file)
                .filter(|_| reported.insert(package))
            {
                let message = format!("the browser build of `{package}` {problem}");
                let lint = Diagnostic::lint(codes::BROWSER_BUILD, import, message);
                let note = format!("{} uses it", program.location(site.span));
                lints.push(lint.with_note(note).with_hint(remedy(
                    program.graph,
                    build,
                    program.limits,
                )));
            }
        }
        let others = needless_builds(program, &lints);
        lints.extend(others);
        lints
    }
}

/// Reports the other browser builds that have a usable Node.js build. No analysis finds all of their differences.
fn needless_builds(program: &Program<'_>, reported: &[Diagnostic]) -> Vec<Diagnostic> {
    let builds = program.graph.node_builds.values();
    let lints = builds.filter_map(|build| {
        let quoted = format!("`{}`", build.name);
        let is_settled = EQUIVALENT.contains(&build.name.as_str()) || reported.iter().any(|it| it.message.contains(&quoted));
        let import = program.origin(build.needless.filter(|_| !is_settled)?)?;
        let message = format!("the browser build of {quoted} may give other results than in Node.js, as for a `Buffer`");
        let lint = Diagnostic::lint(codes::BROWSER_BUILD, import, message);
        Some(lint.with_hint(remedy(program.graph, build, program.limits)))
    });
    lints.collect()
}

/// Adds the remedy to the errors of packages that expect Node.js, or whose browser build is used.
pub(crate) fn explain_errors(errors: &mut [Diagnostic], graph: &Graph, limits: &BuildLimits) {
    for error in errors {
        let mut quoted = error.message.split('`').skip(1).step_by(2);
        let build = if error.code == codes::EXPORT_MISSING {
            let build = node_build(graph, quoted.next().and_then(Package::of));
            let name = quoted.next().unwrap_or("default");
            build.filter(|(_, build)| build.sources.iter().any(|it| mentions(&it.text, name)))
        } else if error.code == codes::BUILD_THREW {
            let file = graph.sources.file_at(error.span.start);
            let build = node_build(
                graph,
                file.and_then(|(source, _)| Package::of(&source.name)),
            );
            build.filter(|(_, build)| !build.sources.is_empty())
        } else {
            None
        };
        if let Some((package, build)) = build {
            error
                .notes
                .push(format!("this is the browser build of `{package}`"));
            error.hint = Some(remedy(graph, build, limits));
        } else if error.code == codes::BUILD_THREW && reads_node_version(graph, error.span.start) {
            let note = "this file reads `process.versions.node`, which a worker does not have";
            error.notes.push(note.to_owned());
            let hint = "if the package needs no files or sockets, first import a file that sets \
                        `process.versions.node = \"22.0.0\"`; otherwise use it in a service";
            error.hint = Some(hint.to_owned());
        }
    }
}

fn reads_node_version(graph: &Graph, offset: u32) -> bool {
    let file = graph.sources.file_at(offset);
    file.is_some_and(|(source, _)| {
        !source.is_own() && source.text.contains("process.versions.node")
    })
}

fn node_build<'g, 'n>(
    graph: &'g Graph,
    package: Option<Package<'n>>,
) -> Option<(Package<'n>, &'g NodeBuild)> {
    Some((package?, graph.node_builds.get(package?.directory())?))
}

fn remedy(graph: &Graph, build: &NodeBuild, limits: &BuildLimits) -> String {
    let modules = imported_built_ins(&build.sources, limits);
    if modules.contains("tls") {
        "its Node.js build needs sockets, so move the code that uses it into a service".to_owned()
    } else {
        format!(
            "to use its Node.js build, {}",
            list_in_manifest(graph, "nodeBuilds", &build.name)
        )
    }
}

/// Reports a name that the script reads from a package, if only the Node.js build mentions it.
fn missing_member(
    program: &Program<'_>,
    site: Site,
    target: usize,
    name: &str,
) -> Option<Diagnostic> {
    let (package, build) = node_build(program.graph, program.package(target))?;
    let has_name = |source: &Source| mentions(&source.text, name);
    if INHERITED.split(' ').any(|it| it == name) || !build.sources.iter().any(has_name) {
        return None;
    }
    let (mut open, mut seen) = (vec![target], BTreeSet::new());
    while let Some(file) = open.pop() {
        if program
            .source(file)
            .is_some_and(|source| source.is_package() && has_name(source))
        {
            return None;
        }
        open.extend(
            program.graph.imports[file]
                .values()
                .filter(|next| seen.insert(**next)),
        );
    }
    let message = format!("the browser build of `{package}` has no `{name}`");
    let lint = Diagnostic::lint(codes::BROWSER_BUILD, site.span, message);
    Some(lint.with_hint(remedy(program.graph, build, program.limits)))
}

/// Returns whether a Node.js build has a replacement for a global that works here. Reading files is none.
fn does_without(build: &NodeBuild, global: &str, limits: &BuildLimits) -> bool {
    let uses = |source: &Source| {
        let (allocator, mut search) = (
            Allocator::default(),
            GlobalSearch {
                global,
                is_read: false,
                is_declared: false,
            },
        );
        if let Some(parsed) = parse_leniently(&allocator, source, limits) {
            search.visit_program(&parsed.program);
        }
        search.is_read && !search.is_declared
    };
    let modules = imported_built_ins(&build.sources, limits);
    let reads_files = modules.contains("fs") && !modules.contains("http");
    !build.sources.is_empty() && !reads_files && !build.sources.iter().any(uses)
}

struct GlobalSearch<'g> {
    global: &'g str,
    is_read: bool,
    is_declared: bool,
}

impl<'a> Visit<'a> for GlobalSearch<'_> {
    fn enter_node(&mut self, node: AstKind<'a>) {
        match node {
            AstKind::IdentifierReference(it) => self.is_read |= it.name == self.global,
            AstKind::BindingIdentifier(it) => self.is_declared |= it.name == self.global,
            AstKind::StaticMemberExpression(it) if self.global == XML_HTTP_REQUEST => {
                self.is_read |= it.property.name == self.global;
            }
            _ => {}
        }
    }
}

/// Returns the name of a top-level function if a node is the `throw` statement with which it starts.
fn stub_name(file: &File<'_, '_>, node: NodeId) -> Option<String> {
    let nodes = file.semantic.nodes();
    let (AstKind::ThrowStatement(_), AstKind::FunctionBody(body)) =
        (file.kind(node), nodes.parent_kind(node))
    else {
        return None;
    };
    let function = nodes.parent_id(nodes.parent_id(node));
    if body.statements.len() > 1 || file.ancestors(function).any(AstKind::is_function_like) {
        return None;
    }
    let name = match (file.kind(function), nodes.parent_kind(function)) {
        (_, AstKind::ExportDefaultDeclaration(_)) => DEFAULT,
        (_, AstKind::VariableDeclarator(it)) => it.id.get_identifier_name()?.as_str(),
        (_, AstKind::AssignmentExpression(it)) => match file.source.slice(it.left.span().into()) {
            "module.exports" => DEFAULT,
            target => target.split_once("exports.")?.1,
        },
        (AstKind::Function(it), _) => it.id.as_ref()?.name.as_str(),
        _ => return None,
    };
    Some(name.to_owned())
}

/// Returns whether code tests for the value of a node instead of relying on it.
fn is_tested(file: &File<'_, '_>, node: NodeId) -> bool {
    matches!(
        file.kind(file.consumer(node).0),
        AstKind::IfStatement(_)
            | AstKind::ConditionalExpression(_)
            | AstKind::LogicalExpression(_)
            | AstKind::UnaryExpression(_)
    )
}

/// Returns whether a node runs only under a condition, or its error is caught.
fn is_guarded(file: &File<'_, '_>, node: NodeId) -> bool {
    let span = file.kind(node).span();
    let is_branch = |kind| match kind {
        AstKind::IfStatement(it) => !it.test.span().contains_inclusive(span),
        AstKind::ConditionalExpression(it) => !it.test.span().contains_inclusive(span),
        AstKind::LogicalExpression(it) => it.right.span().contains_inclusive(span),
        _ => false,
    };
    file.handler(node).is_some() || file.ancestors(node).any(is_branch)
}
