//! Checks the names of the methods that a program calls on its own workers.

use oxc_ast::ast::CallExpression;
use oxc_span::{GetSpan, Span};
use vm::text::closest;

use super::{Checker, text};
use crate::lints::tasks::requests::stub;
use crate::lints::tasks::script::{Target, Worker, argument, method};

impl<'a> Checker<'_, '_, '_, 'a> {
    pub(super) fn called_method(&mut self, call: &'a CallExpression<'a>) -> Option<()> {
        let script = self.script;
        if matches!(script.callee(call), Some("call" | "send")) {
            let (name, _) = text(script.value(argument(call, 0)?))?.split_once('/')?;
            let mut workers = script.program.workers.iter();
            let worker = workers.find(|worker| worker.is_exported && worker.name == name)?;
            let written = script.given(argument(call, 1), "type")?;
            self.method_name(worker, text(written)?, written.span());
            return Some(());
        }
        let (object, name) = method(call)?;
        let (route, _) = stub(script, object)?;
        if let Target::Worker(worker) = route.target {
            self.method_name(worker, name, call.callee.span());
        }
        Some(())
    }

    pub(super) fn method_name(&mut self, worker: &Worker, name: &str, span: Span) {
        // A command tree accepts any message.
        if worker.body.is_none() {
            return;
        }
        let handlers = worker.handlers.as_deref().unwrap_or_default();
        if handlers.iter().any(|handler| handler == name) {
            return;
        }
        let hint = match closest(name, handlers.iter().map(String::as_str)) {
            _ if name == "run" && !worker.is_daemon => {
                "begin a workflow with `start` or `spawn`".to_owned()
            }
            Some(guess) => format!("did you mean `{guess}`?"),
            None if handlers.is_empty() => {
                "only the public methods of a class can be called".to_owned()
            }
            None => format!("its public methods are `{}`", handlers.join("`, `")),
        };
        self.report(
            span,
            format!("`{}` has no public method `{name}`", worker.name),
            hint,
        );
    }
}
