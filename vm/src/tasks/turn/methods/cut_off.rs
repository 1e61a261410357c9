//! Reports the methods that the end or the cancellation of their run cuts off.

use crate::protocol::reserved::STORED_RESULTS;
use crate::protocol::{Effect, Unresolved, UnresolvedKind};
use crate::tasks::backoffs::text;
use crate::tasks::table::Handler;
use crate::tasks::turn::Scheduler;
use js::data::Data;
use js::data::value::HeapId;
use js::image::layout::wait;

/// Describes a request without its query or its arguments, which may be large or private.
fn describe(target: &str, message: &Data) -> String {
    let field = |name| Some(message.property(name)?.as_text()?.to_string_lossy());
    match (field("url"), field("type")) {
        (Some(url), _) if target == "Http" => {
            let method = field("method").unwrap_or_else(|| "GET".to_owned());
            format!("{method} {}", url.split('?').next().unwrap_or_default())
        }
        (_, Some(method)) => format!("{target}.{method}"),
        _ => target.to_owned(),
    }
}

impl Scheduler<'_, '_> {
    fn running_methods(&self) -> Vec<Handler> {
        if !self.accounts_for_methods() || self.changes.table.ending.is_some() {
            return Vec::new();
        }
        let handlers = self.changes.table.handlers.iter();
        handlers
            .filter(|it| !self.is_run(&it.name))
            .cloned()
            .collect()
    }

    /// Reports the methods of a cancelled instance whose error no caller will receive.
    pub(crate) fn report_cancelled_methods(&mut self) {
        for method in self
            .running_methods()
            .iter()
            .filter(|it| it.caller.is_none())
        {
            self.report(Unresolved::cut_off(&method.name, "it was cancelled"));
        }
    }

    /// Reports the methods that are running when `run` ends. If undos follow, their cancellation reports its requests.
    pub(crate) fn report_cut_off_methods(&mut self, must_undo: bool) {
        if self.accounts_for_methods() && self.setting.class.is_some() && !must_undo {
            self.report_background_work();
        }
        for method in self.running_methods() {
            let mut facts =
                vec!["`run` ended without `await until(allMethodsFinished)`".to_owned()];
            if !must_undo {
                facts.extend(self.end_requests(method.scope));
            }
            self.report(Unresolved::cut_off(&method.name, &facts.join("; ")));
        }
    }

    /// Reports the requests and sleeps that finished methods have begun without awaiting them.
    fn report_background_work(&mut self) {
        let table = &self.changes.table;
        let calls = table
            .calls
            .iter()
            .filter(|call| call.request.is_some() || call.is_child)
            .map(|call| call.promise);
        // These include the backoffs.
        let sleeps = table.waits.iter().filter(|it| it.kind == wait::SLEEP);
        let promises = calls.chain(sleeps.map(|it| it.promise));
        let methods = promises.filter_map(|promise| self.handler_of(self.scope_of(promise)));
        let mut finished: Vec<HeapId> = methods
            .filter(|method| table.handlers.iter().all(|it| it.scope != *method))
            .collect();
        finished.sort_unstable_by_key(|method| method.index());
        finished.dedup();
        for method in finished {
            let mut facts =
                vec!["`run` ended during work that a method had not awaited".to_owned()];
            facts.extend(self.end_requests(method));
            self.report(Unresolved::new(
                UnresolvedKind::CutOff,
                "background work".to_owned(),
                facts.join("; "),
            ));
        }
    }

    /// Describes the requests of a method. Those of this turn are discarded, because they would race their withdrawal.
    fn end_requests(&mut self, method: HeapId) -> Vec<String> {
        let mut facts = Vec::new();
        self.machine.scan(self.changes.table.wait_count());
        for at in (0..self.changes.table.calls.len()).rev() {
            let call = &self.changes.table.calls[at];
            if self.handler_of(self.scope_of(call.promise)) != Some(method) {
                continue;
            }
            let target = call.target_name();
            match self.describe_new_request(at) {
                Some(request) if self.discard_new_request(at) => {
                    self.changes.table.calls.remove(at);
                    facts.push(format!("not sent: {request}"));
                }
                _ if target == STORED_RESULTS => {
                    facts.push("not begun: a step with a key".to_owned());
                }
                _ => facts.push(format!("outcome unknown: a call to {target}")),
            }
        }
        facts.reverse();
        for (sleep, failure) in self.backoffs() {
            if self.handler_of(self.scope_of(sleep)) == Some(method) {
                facts.extend(
                    text(self.machine.node(failure), "message")
                        .map(|it| format!("not resent: {it}")),
                );
            }
        }
        facts
    }

    /// Describes a call if it is a service request that this turn has made.
    fn describe_new_request(&self, at: usize) -> Option<String> {
        let call = &self.changes.table.calls[at];
        let target = call.target_name();
        if call.request.is_none() || target == STORED_RESULTS {
            return None;
        }
        let mut effects = self.changes.effects.iter().enumerate();
        let (position, request) = effects.find_map(|(position, effect)| match effect {
            Effect::Send {
                message, intent, ..
            } if intent.call_id() == Some(self.call_id(call)) => {
                Some((position, describe(&target, message)))
            }
            _ => None,
        })?;
        let label = self
            .changes
            .labels
            .iter()
            .find(|(effect, _)| *effect == position);
        Some(
            match label.and_then(|(_, label)| label.context.as_ref()?.step.as_ref()) {
                Some(step) => format!("{request} of step \"{step}\""),
                None => request,
            },
        )
    }
}
