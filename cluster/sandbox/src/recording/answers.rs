//! What services and instances that were not recorded had answered, for the same questions of other code.
//!
//! Before it: a recording. After it: `anew`, which gives the answers when they are due. Guarantees: equal questions get the
//! recorded answers in their order, each once. Leaves to others: questions that nobody asked then.

use std::collections::{BTreeMap, BTreeSet};

use cluster::dispatch::{Dispatch, Word};
use transport::{Address, MessageId};
use vm::{CallId, Data, Intent};

use super::{Input, Recording, RecordingError};
use crate::Outside;
use crate::event::data;

/// A question to somebody who is not played.
#[derive(Clone, Debug, PartialEq)]
pub struct Question {
    /// Who asks.
    pub from: Address,
    /// Who it is for.
    pub to: Address,
    /// What was said.
    pub message: Data,
    pub(super) call: CallId,
}

/// A question that was recorded.
struct Asked {
    to: String,
    message: Data,
    /// Its progress notes and its answer, if there was one, in order.
    responses: Vec<Response>,
}

/// A progress note or an answer that was recorded.
pub(super) struct Response {
    /// Milliseconds after the question.
    pub(super) after_ms: u64,
    pub(super) body: Data,
    pub(super) is_answer: bool,
}

impl Question {
    /// The intent of its answer, or of a progress note.
    pub(super) fn intent(&self, is_answer: bool) -> Intent {
        match is_answer {
            true => Intent::Answer(self.call),
            false => Intent::Progress(self.call),
        }
    }
}

/// The recorded questions that nobody has asked again.
pub(super) struct Answers(Vec<Asked>);

impl Answers {
    /// Those of a recording to whoever `is_played` does not say is played.
    pub(super) fn of(
        recording: &Recording,
        is_played: &dyn Fn(&str) -> bool,
    ) -> Result<Answers, RecordingError> {
        let mut asked = Vec::new();
        for (at, step) in recording.steps.iter().enumerate() {
            for sent in &step.sent {
                let Some(call) = sent.call.filter(|_| !is_played(&sent.to)) else {
                    continue;
                };
                let later = recording.steps[at..]
                    .iter()
                    .filter(|later| later.of == step.of);
                let mut responses = Vec::new();
                for later in later {
                    let (message, is_answer) = match &later.input {
                        Input::Reply {
                            message, call: of, ..
                        } if *of == call => (message, true),
                        Input::Progress {
                            message, call: of, ..
                        } if *of == call => (message, false),
                        _ => continue,
                    };
                    responses.push(Response {
                        after_ms: later.time.saturating_sub(step.time),
                        body: message.data().map_err(RecordingError::Unreadable)?,
                        is_answer,
                    });
                    if is_answer {
                        break;
                    }
                }
                asked.push(Asked {
                    to: sent.to.clone(),
                    message: sent.message.data().map_err(RecordingError::Unreadable)?,
                    responses,
                });
            }
        }
        Ok(Answers(asked))
    }

    /// Forgets the questions to services whose answers are overridden.
    pub(super) fn leave(&mut self, others: &BTreeMap<String, Data>) {
        self.0
            .retain(|asked| !others.contains_key(name_of(&asked.to)));
    }

    /// What was answered to an equal question; none where nobody had asked it.
    pub(super) fn take(&mut self, question: &Question) -> Option<Vec<Response>> {
        let to = question.to.to_string();
        let is_it = |asked: &Asked| asked.to == to && asked.message == question.message;
        let at = self.0.iter().position(is_it)?;
        Some(self.0.remove(at).responses)
    }
}

/// The name in `NAME` or `NAME/KEY`.
fn name_of(address: &str) -> &str {
    address.split('/').next().unwrap_or_default()
}

/// Notes what services are asked.
#[derive(Default)]
pub(super) struct Asking {
    /// Questions that nobody has looked at.
    pub(super) questions: Vec<Question>,
    /// All names that somebody said something to, and that no worker has.
    pub(super) names: BTreeSet<String>,
}

impl Outside for Asking {
    fn ask(&mut self, request: &Dispatch) -> Option<Word> {
        self.names.insert(request.service.name().to_owned());
        let (Some(call), Some(from)) = (request.call, request.from.clone()) else {
            return Some(Word::Answer(None));
        };
        // An answer that takes long is waited for, not asked for again.
        let question = Question {
            from,
            to: request.service.clone(),
            message: data(&request.body),
            call,
        };
        if request.attempt == 1 {
            self.questions.push(question);
        }
        None
    }

    fn forget(&mut self, _: MessageId) {}
}
