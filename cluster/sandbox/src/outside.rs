//! All that is not in the sandbox: services, built-in ones too.
//!
//! Before it: requests of the shard, as a leader would make them. After it: what is said to them, as the shard would
//! hear it. Guarantees: none; who plays the outside decides. Leaves to others: attempts, rests and order (the shard).

use cluster::dispatch::{Dispatch, Word};
use transport::MessageId;

/// Plays the services.
pub trait Outside {
    /// What a service says to a request at once. None: nothing, as long as nobody calls [`crate::Sandbox::hear`].
    fn ask(&mut self, request: &Dispatch) -> Option<Word>;

    /// The shard has handed a request to its leader, which may send it from now on. [`Outside::ask`] follows unless the
    /// request is withdrawn first.
    fn dispatched(&mut self, _request: &Dispatch) {}

    /// Nobody waits for the request of this message any more.
    fn forget(&mut self, _request: MessageId) {}
}

/// Takes what services are told, and answers no call.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unanswered;

impl Outside for Unanswered {
    fn ask(&mut self, request: &Dispatch) -> Option<Word> {
        request.call.is_none().then_some(Word::Answer(None))
    }
}
