//! Reports code that opens sockets, starts processes or uses files, and so belongs in a service.
//!
//! Many SDKs contain such code for a proxy, a credential helper or an upload from disk, and work without it. They have
//! in common that they send HTTP requests. Such a package is therefore reported only if it opens sockets itself, and
//! its dependencies are not reported, unless they mistake a worker for Node.js.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::file::{File, ModuleUse, Site};
use super::node_branches::selecting_property;
use super::program::Program;
use crate::modules::{Package, is_empty};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Resource {
    Sockets,
    Servers,
    Processes,
    Threads,
    Files,
}

impl Resource {
    fn of(module: &str, member: &str) -> Option<Resource> {
        Some(match (module, member) {
            ("net" | "tls", "connect" | "createConnection" | "Socket")
            | ("dgram", "createSocket") => Resource::Sockets,
            ("net" | "tls" | "http" | "https", "createServer" | "Server") => Resource::Servers,
            ("child_process", _) => Resource::Processes,
            ("worker_threads", "Worker") => Resource::Threads,
            ("fs", "existsSync" | "constants") => return None,
            ("fs" | "fs/promises" | "sqlite", _) => Resource::Files,
            _ => return None,
        })
    }

    fn name(self) -> &'static str {
        match self {
            Resource::Sockets | Resource::Servers => "sockets",
            Resource::Processes => "processes",
            Resource::Threads => "threads",
            Resource::Files => "files",
        }
    }
}

#[derive(Debug)]
struct Need {
    resource: Resource,
    /// The function, such as `net.connect`.
    function: String,
    site: Site,
    /// The property of `process` because of which this code runs instead of a portable alternative.
    selected_by: Option<String>,
}

impl Need {
    fn package_lint(
        &self,
        program: &Program<'_>,
        package: Package<'_>,
        import: Span,
    ) -> Diagnostic {
        let message = format!(
            "the package `{package}` needs {}, which workers do not have",
            self.resource.name()
        );
        let note = format!(
            "{} uses `{}`, which throws",
            program.location(self.site.span),
            self.function
        );
        let lint = Diagnostic::lint(codes::NEEDS_SERVICE, import, message).with_note(note);
        match &self.selected_by {
            Some(name) => lint
                .with_note(format!("it chooses its code for Node.js because `process.{name}` exists"))
                .with_hint(format!("first import a file that runs `delete process.{name}`, or use the package in a service")),
            None => lint.with_hint("move the code that uses it into a service, and `call` that service from the worker"),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Facts {
    needs: Vec<Need>,
    /// The uses of `fetch`, `XMLHttpRequest` and the clients of `http` in packages.
    requests: Vec<Site>,
    /// The files that mention `fetch`.
    pub(super) fetching: BTreeSet<usize>,
}

impl Facts {
    pub(super) fn scan(&mut self, file: &File<'_, '_>, uses: &[ModuleUse<'_>]) {
        for it in uses {
            let module = it.specifier.trim_start_matches("node:");
            let target = file.target(it.specifier);
            if target.is_some_and(|target| !target.is_runtime() && !is_empty(target)) {
                continue;
            }
            let member = it.member.unwrap_or_default();
            let Some(resource) = Resource::of(module, member).filter(|_| it.member.is_some())
            else {
                if matches!(module, "http" | "https")
                    && matches!(member, "" | "request" | "get" | "Agent")
                {
                    self.requests.push(file.site_of(it.node));
                }
                continue;
            };
            // A package that handles the error, or whose browser build omits the module, can do without it.
            let is_optional = file.handler(it.node).is_some() || target.is_some_and(is_empty);
            let is_needed = match resource {
                Resource::Sockets | Resource::Servers => file.is_called(it.node),
                _ => !is_optional,
            };
            if is_needed {
                self.needs.push(Need {
                    resource,
                    function: format!("{module}.{member}"),
                    site: file.site_of(it.node),
                    selected_by: selecting_property(file, it.node).map(str::to_owned),
                });
            }
        }
        for (node, kind) in file.kinds().filter(|_| file.source.is_package()) {
            let name = match kind {
                AstKind::IdentifierReference(name) => name.name.as_str(),
                AstKind::StaticMemberExpression(read) => match file.global(&read.object) {
                    Some(_) => read.property.name.as_str(),
                    None => continue,
                },
                _ => continue,
            };
            if matches!(name, "fetch" | "XMLHttpRequest") {
                self.requests.push(file.site_of(node));
                self.fetching
                    .extend((name == "fetch").then_some(file.index));
            }
        }
    }

    pub(super) fn check(&self, program: &Program<'_>) -> Vec<Diagnostic> {
        let requests = self
            .requests
            .iter()
            .filter(|site| program.is_reachable(**site));
        let clients: BTreeSet<Package<'_>> = requests
            .filter_map(|site| program.package(site.file))
            .collect();
        let origins = program.origins(|package| !clients.iter().any(|client| *client == package));
        let mut needs: Vec<&Need> = self.needs.iter().collect();
        needs.sort_by_key(|need| need.resource);
        let (mut lints, mut reported) = (Vec::new(), BTreeSet::new());
        for need in needs {
            let (site, resource) = (need.site, need.resource.name());
            let Some(package) = program.package(site.file) else {
                let message = format!(
                    "`{}` needs {resource}, which workers do not have",
                    need.function
                );
                let hint = "move this code into a service, and `call` that service from the worker";
                lints.push(
                    Diagnostic::lint(codes::NEEDS_SERVICE, site.span, message).with_hint(hint),
                );
                continue;
            };
            let is_optional = need.resource != Resource::Sockets && clients.contains(&package);
            let import = match need.selected_by {
                Some(_) => program.origin(site.file),
                None if is_optional => None,
                None => origins[site.file],
            };
            if let Some(import) = import
                && program.is_reachable(site)
                && reported.insert(import)
            {
                lints.push(need.package_lint(program, package, import));
            }
        }
        lints
    }
}
