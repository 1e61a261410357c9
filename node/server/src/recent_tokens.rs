//! Hides the tokens that this node has lately received or sent in its spans and logs, where an error may quote them.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use parking_lot::RwLock;

use crate::redaction::Redactor;

const ANCHORS_MAX: usize = 20_000;
/// The length of the start of a token by which a shortened quotation is found.
const START_BYTES: usize = 24;
/// The number of letters and digits by which a token is looked up. No escape changes them.
const ANCHOR_BYTES: usize = 8;

type Anchor = [u8; ANCHOR_BYTES];

struct Recent {
    by_anchor: BTreeMap<Anchor, Vec<String>>,
    /// The anchors of each token, the oldest first.
    order: VecDeque<Anchor>,
}

static RECENT: RwLock<Recent> = RwLock::new(Recent {
    by_anchor: BTreeMap::new(),
    order: VecDeque::new(),
});

fn runs_of(text: &str) -> impl Iterator<Item = &[u8]> {
    text.as_bytes().split(|it| !it.is_ascii_alphanumeric())
}

/// Uses the end of the longest run, because the tokens of one issuer start alike.
fn anchor_of(token: &str) -> Option<Anchor> {
    runs_of(token)
        .max_by_key(|run| run.len())?
        .last_chunk()
        .copied()
}

/// A JWT has none, because all those of one issuer start alike, and only the signature at the end is secret.
fn start_anchor_of(token: &str) -> Option<Anchor> {
    let start = token
        .get(..START_BYTES)
        .filter(|it| !it.starts_with("eyJ"))?;
    runs_of(start)
        .filter_map(<[u8]>::last_chunk)
        .last()
        .copied()
}

impl Recent {
    fn has(&self, anchor: Anchor, token: &str) -> bool {
        let tokens = self.by_anchor.get(&anchor);
        tokens.is_some_and(|tokens| tokens.iter().any(|it| it == token))
    }

    fn add(&mut self, anchor: Anchor, token: &str) {
        self.by_anchor
            .entry(anchor)
            .or_default()
            .push(token.to_owned());
        self.order.push_back(anchor);
        if self.order.len() > ANCHORS_MAX
            && let Some(oldest) = self.order.pop_front()
            && let Some(mut tokens) = self.by_anchor.remove(&oldest)
            && tokens.len() > 1
        {
            tokens.remove(0);
            self.by_anchor.insert(oldest, tokens);
        }
    }
}

/// Hides a token in spans and logs from now on.
pub(crate) fn remember(token: &str) {
    if let Some(anchor) = anchor_of(token)
        && !RECENT.read().has(anchor, token)
    {
        let mut recent = RECENT.write();
        for anchor in [anchor].into_iter().chain(start_anchor_of(token)) {
            recent.add(anchor, token);
        }
    }
}

/// Replaces the known secrets and the recent tokens in a text.
pub(crate) fn redact_for_telemetry(text: &str) -> Cow<'_, str> {
    let text = crate::known_secrets::redact(text);
    let recent = RECENT.read();
    if recent.order.is_empty() {
        return text;
    }
    let windows = runs_of(&text).flat_map(|run| run.array_windows::<ANCHOR_BYTES>());
    let mut redactor = None::<Redactor>;
    for token in windows.filter_map(|it| recent.by_anchor.get(it)).flatten() {
        redactor.get_or_insert_default().add_with_start(token);
    }
    match redactor {
        Some(redactor) => redactor.text(&text).into_owned().into(),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_hidden_in_any_text_once_it_was_issued_or_sent() {
        let text = "Qm4x.T7rb2Kp9Wd0Lz is not valid for user%3DHs81nBv0q/Ye5uJc3Ao";
        assert_eq!(redact_for_telemetry(text), text);
        remember("Qm4x.T7rb2Kp9Wd0Lz");
        remember("Hs81nBv0q/Ye5uJc3Ao");
        assert_eq!(
            redact_for_telemetry(text),
            "[secret] is not valid for user%3D[secret]"
        );
    }

    #[test]
    fn the_start_of_a_token_is_hidden() {
        let token = "c81f0a7be2d9463c5a1e7f30b9d2486e0c5f1a7d3b9e2c48";
        remember(token);
        let text = format!("POST /use {}…", &token[..30]);
        assert_eq!(redact_for_telemetry(&text), "POST /use [secret]…");
    }
}
