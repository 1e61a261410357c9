//! Replaces the tokens in a recording by others of the same shape, so that it still replays.

use std::borrow::Cow;

use memchr::memmem;
use sandbox::recording::{self, Input, Programs, Recording, RecordingError};

use super::set::{IssuedTokens, may_occur};
use crate::redaction::Redactor;

/// A shorter part of a token would also occur by chance.
const PART_BYTES_MIN: usize = 8;

/// Replaces `tokens`, and those in the recording's own replies.
///
/// # Errors
/// If the scripts depend on a token's value, or a token or a secret is in a place where it cannot be replaced.
pub(in crate::inspection) fn replace_in(
    recording: &mut Recording,
    mut tokens: IssuedTokens,
    programs: &Programs<'_>,
) -> Result<(), RecordingError> {
    for step in &recording.steps {
        if let Input::Reply { message, .. } = &step.input {
            tokens.add_reply(&message.0);
        }
    }
    check_heaps(recording, &tokens)?;
    if tokens.values().len() == 0 {
        return Ok(());
    }
    let text = recording::write(recording);
    let present = Vec::from_iter(tokens.values().filter(|token| may_occur(token, &text)));
    let mut redactor = Redactor::default();
    for token in &present {
        redactor.add(token, None);
    }
    // An encoded value can have a token that the text does not show.
    let parts = Vec::from_iter(tokens.values().flat_map(parts));
    recording::redact_texts(recording, &parts, programs)
        .map_err(|error| refusal(&error.to_string()))?;
    match redactor.text(&recording::write(recording)) {
        Cow::Borrowed(_) => Ok(()),
        Cow::Owned(_) => Err(refusal("a script or an escaped text has one")),
    }
}

fn refusal(reason: &str) -> RecordingError {
    RecordingError::NotRedacted(format!(
        "cannot replace the OAuth tokens that these runs have received, so test with `troupe replay --with` instead: {reason}"
    ))
}

/// Refuses a recording that has a token or a known secret in what a run begins with: its heap, its inherited objects, or rows.
fn check_heaps(recording: &Recording, tokens: &IssuedTokens) -> Result<(), RecordingError> {
    for step in &recording.steps {
        let Input::Restart {
            states,
            in_progress,
            ..
        } = &step.input
        else {
            continue;
        };
        let mut heap = recording.rows.encode();
        heap.extend(in_progress.iter().flat_map(|it| it.heap()));
        heap.extend(states.iter().flat_map(recording::State::encoded_objects));
        let heap = bytes::Bytes::from(heap);
        let is_in_heap = |part: &str| {
            let wide = Vec::from_iter(part.encode_utf16().flat_map(u16::to_le_bytes));
            [part.as_bytes(), &wide]
                .iter()
                .any(|form| memmem::find(&heap, form).is_some())
        };
        let has_secret =
            crate::known_secrets::redactor().is_some_and(|it| it.bytes(heap.clone()) != heap);
        if has_secret || tokens.values().flat_map(parts).any(is_in_heap) {
            return Err(RecordingError::NotRedacted(format!(
                "{} holds a token or a secret at step {}, which a recording from there would reveal; record from the \
                 start of the run, or test with `troupe replay --with`",
                step.of, step.step
            )));
        }
    }
    Ok(())
}

/// Returns the parts of a token to replace. They have no character that JSON or a URL escapes, so that all its forms
/// change alike.
fn parts(token: &str) -> Vec<&str> {
    // Scripts read the claims of a JSON Web Token, which is worthless without its signature.
    let secret = match token.split('.').collect::<Vec<_>>()[..] {
        [header, _, signature]
            if header.starts_with("eyJ") && signature.len() >= PART_BYTES_MIN =>
        {
            signature
        }
        _ => token,
    };
    let parts = secret.split(|it: char| !it.is_ascii_alphanumeric() && !"-._".contains(it));
    let parts = Vec::from_iter(parts.filter(|part| part.len() >= PART_BYTES_MIN));
    if parts.is_empty() {
        vec![secret]
    } else {
        parts
    }
}
