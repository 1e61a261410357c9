//! The names and message types through which a workflow or an actor talks to its shard. No worker or method can have them.

use js::data::Data;
use js::data::tagged::Tag;

/// The receiver of the requests that read and write the stored results of keyed steps.
pub const STORED_RESULTS: &str = "~results";

/// The sender of the message with which a suspended run is resumed. Its body is the operator's decision, or `null`.
pub const OPERATOR: &str = "~operator";

/// The type of the call with which a worker starts a workflow. Its argument is the input.
pub const START: &str = "#start";

/// The type of the call that a workflow answers with its result once it has ended.
pub const RESULT: &str = "#result";

/// The code of the error with which a schema refuses an input or an argument.
pub const INVALID_INPUT: &str = "E-invalid-input";

/// The operator's message to a failed run that continues. Its next reply is the one on which it has failed.
pub const REVIVED: &str = "revived";

/// The property of a dead letter's message that records what its method has done.
pub const PROGRESS: &str = "#progress";

/// Returns a message as its sender wrote it.
#[must_use]
pub fn without_progress(message: &Data) -> Data {
    match message {
        Data::Object(object) if message.property(PROGRESS).is_some() => {
            let mut properties = object.properties().clone();
            properties.remove(&PROGRESS.into());
            Data::object(properties).unwrap_or_default()
        }
        _ => message.clone(),
    }
}

/// The property of a message that identifies the user who has sent it.
const USER: &str = "#user";

/// Returns a message with the verified identity of its sender, or `None` if it is not an object or is too deep.
#[must_use]
pub fn with_user(message: &Data, user: &Data) -> Option<Data> {
    let Data::Object(object) = message else {
        return None;
    };
    let mut properties = object.properties().clone();
    properties.insert(USER.into(), Tag::User.with(vec![user.clone()]).ok()?);
    Data::object(properties).ok()
}

/// Returns the identity that [`with_user`] has added. A property that a sender has written has no tag.
pub(crate) fn user_of(message: &Data) -> Option<&Data> {
    match message.property(USER)?.as_tagged()? {
        (Tag::User, [user]) => Some(user),
        _ => None,
    }
}
