//! The end of a turn: its open spans are stored, end with the run, or are rolled back.

use std::sync::Arc;

use super::{Recorder, TurnSpans};
use crate::protocol::RunCore;
use crate::protocol::spans::{
    EndedSpan, Ending, OpenSpan, OpenSpans, Operation, Span, SpanContext, SpanError,
};

impl Recorder {
    /// Stores the open spans of a run that waits.
    pub(crate) fn store(mut self, core: &mut RunCore) -> TurnSpans {
        self.announce_requests();
        self.announce_wait();
        let segments = self.open.spans.iter().filter(|open| open.is_segment);
        let idle = segments.filter(|open| !self.has_open_descendant(open.key));
        for key in idle.map(|open| open.key).collect::<Vec<_>>() {
            let context = self
                .end(key, Ending::Finished, None)
                .map(|it| it.span.context);
            self.open.last_segment = context.filter(|_| self.has_segments);
        }
        let current = self.current();
        let is_needed = !self.open.spans.is_empty() || self.open.last_segment.is_some();
        core.spans = is_needed.then(|| Arc::new(self.open));
        self.ended.append(&mut self.notices);
        TurnSpans {
            ended: self.ended,
            current,
        }
    }

    /// Ends all spans of a run that has ended.
    pub(crate) fn finish(
        mut self,
        core: &mut RunCore,
        ending: Ending,
        error: Option<&SpanError>,
    ) -> TurnSpans {
        if error.is_some() {
            if let Some(method) = self.return_to_run()
                && let Some(at) = self.current.and_then(|it| self.position(it.outermost.key))
            {
                self.open.spans[at].span.link.get_or_insert(method);
            }
            // A class or a daemon may have failed outside any span.
            self.parent(None);
        }
        let current = self.current();
        let error = error.map(|error| match self.open.failure.take() {
            Some(thrown) => SpanError {
                stack: error.stack.clone(),
                ..*thrown
            },
            None => error.clone(),
        });
        core.spans = None;
        self.ended
            .extend(end_all(self.open, ending, error.as_ref()));
        TurnSpans {
            ended: self.ended,
            current,
        }
    }

    /// Returns the spans that show why a turn was rolled back. `is_input_final` says that the run will not wait for
    /// another input in place of this one, as it does after a dead letter.
    pub(crate) fn roll_back(
        mut self,
        core: &mut RunCore,
        (ending, error): (Ending, SpanError),
        is_input_final: bool,
    ) -> TurnSpans {
        let first_us = self.first_us;
        let is_cause = |it: &&EndedSpan| {
            let has_error =
                (it.error.as_ref()).is_some_and(|own| error.message.contains(own.own_message()));
            is_code(&it.span) && has_error || Some(it.span.context) == self.unwound
        };
        let failed = self.ended.iter().find(is_cause).cloned();
        let until_us = (failed.as_ref()).map_or_else(|| self.first_undo_us(), |it| it.end_us);
        // The requests were never sent, and the waits never began.
        let is_new =
            |span: &Span| (first_us..until_us).contains(&span.context.time_us) && is_code(span);
        let around = match &failed {
            Some(failed) => Some(failed.span.context),
            None => self.parent(None).map(|parent| parent.context),
        };
        let name = failed.as_ref().and_then(|it| self.name_around(&it.span));
        let finished = if is_input_final {
            self.take_finished(core, until_us)
        } else {
            Vec::new()
        };
        self.ended.retain(|it| is_new(&it.span));
        let is_first = ending == Ending::Suspended && core.spans.is_none();
        let run = is_first.then(|| self.take_run()).flatten();
        for open in std::mem::take(&mut self.open.spans).into_iter().rev() {
            if is_new(&open.span) {
                self.push_ended(open.span, ending, Some(error.clone()));
            }
        }
        // The span of a message from another trace does not show the error in the run's own.
        let shows_error = |it: &EndedSpan| {
            it.error.as_ref() == Some(&error)
                && around.is_some_and(|around| around.trace == it.span.context.trace)
        };
        let is_shown = failed.is_none() && self.ended.iter().any(shows_error);
        let stays_open = |around: &SpanContext| {
            around.time_us < first_us || run.as_ref().is_some_and(|run| run.span.context == *around)
        };
        if let Some(around) =
            around.filter(|it| !is_shown && (stays_open(it) || self.ended.is_empty()))
        {
            let span = Span {
                context: self.new_context(around.trace),
                parent: Some(around.id),
                link: None,
                operation: Operation::FailedTurn(name),
            };
            self.push_ended(span, ending, Some(error));
        }
        self.ended.iter_mut().for_each(|span| span.ending = ending);
        self.ended.extend(finished);
        if let Some(run) = run {
            core.spans = Some(Arc::new(OpenSpans {
                spans: vec![run],
                time_us: self.open.time_us,
                ..OpenSpans::default()
            }));
        }
        TurnSpans {
            current: self.current(),
            ended: self.ended,
        }
    }

    /// Returns the name of the innermost step, undo or span of the script that is or contains a span.
    pub(super) fn name_around<'a>(&'a self, span: &'a Span) -> Option<String> {
        let parent_of = |span: &&'a Span| {
            let open = self.open.spans.iter().map(|it| &it.span);
            let mut spans = open.chain(self.ended.iter().map(|it| &it.span));
            spans.find(|it| Some(it.context.id) == span.parent)
        };
        std::iter::successors(Some(span), parent_of).find_map(|span| match &span.operation {
            Operation::Step(name) | Operation::Custom(name) => Some(name.clone()),
            Operation::Undo(Some(name)) => Some(format!("undo {name}")),
            _ => None,
        })
    }

    /// Returns the time at which an error of this turn, on its way out, began the undos of a saga. They never run.
    fn first_undo_us(&self) -> u64 {
        let open = self.open.spans.iter().map(|it| &it.span);
        let spans = open.chain(self.ended.iter().map(|it| &it.span));
        let undos = spans.filter(|span| matches!(span.operation, Operation::Undo(_)));
        let starts = undos.map(|undo| undo.context.time_us);
        let new = starts.filter(|us| *us >= self.first_us);
        new.min().unwrap_or(u64::MAX)
    }

    /// Removes the span of the run, which outlasts a suspension even if this turn has begun it.
    fn take_run(&mut self) -> Option<OpenSpan> {
        let is_run = |it: &OpenSpan| it.span.operation.is_run() && !it.is_segment;
        let at = self.open.spans.iter().position(is_run)?;
        Some(self.open.spans.remove(at))
    }

    /// Removes from the run the earlier spans that its input had ended before the failure. Otherwise they would last
    /// until the turn is repeated, and the time of a suspension would count as theirs.
    fn take_finished(&self, core: &mut RunCore, failed_us: u64) -> Vec<EndedSpan> {
        let is_finished = |it: &&EndedSpan| {
            it.span.context.time_us < self.first_us
                && it.end_us < failed_us
                && matches!(it.ending, Ending::Finished | Ending::TimedOut)
        };
        let finished: Vec<_> = self.ended.iter().filter(is_finished).cloned().collect();
        if let Some(stored) = core.spans.as_mut().filter(|_| !finished.is_empty()) {
            let is_open = |open: &OpenSpan| {
                finished
                    .iter()
                    .all(|it| it.span.context != open.span.context)
            };
            Arc::make_mut(stored).spans.retain(is_open);
        }
        finished
    }
}

fn is_code(span: &Span) -> bool {
    !matches!(span.operation, Operation::Request(_) | Operation::Wait(_))
}

/// Ends the spans of a run, innermost first. Only the outermost ones get its error.
pub(crate) fn end_all(
    open: OpenSpans,
    ending: Ending,
    error: Option<&SpanError>,
) -> Vec<EndedSpan> {
    let spans = open.spans.into_iter().rev().zip(open.time_us + 1..);
    let all = spans.map(|(open, end_us)| {
        if open.outermost.key == open.key {
            EndedSpan::new(open.span, end_us, ending, error.cloned())
        } else {
            EndedSpan::new(open.span, end_us, Ending::Abandoned, None)
        }
    });
    all.collect()
}
