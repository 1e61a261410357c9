//! The HTTP headers that matter for idempotency: those that select an account, and a library's own idempotency key.

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::protocol::{StepKey, step_hash};
use crate::tasks::table::{Fingerprint, LibraryKey, RecordId, SentRequest, Tag};
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::randomness::package_at;
use js::data::Data;
use js::text::Text;

/// A header selects an account or an operation if a part of its name is one of these. Other headers are ignored,
/// because tracing, retry counters and credentials change between the attempts of one request.
const SELECTORS: [&str; 15] = [
    "account",
    "behalf",
    "company",
    "customer",
    "merchant",
    "org",
    "organisation",
    "organization",
    "project",
    "shop",
    "soapaction",
    "subaccount",
    "target",
    "tenant",
    "workspace",
];

/// The number of library keys that outlive their requests, for a library that retries after a definite reply.
const SPARE_KEYS: usize = 16;

/// An idempotency header whose value is random, so that it says nothing about which request this is.
pub(super) struct RandomHeader {
    name: Text,
    value: String,
    given: u64,
    /// Its record, if the same request has had this value before.
    known: Option<LibraryKey>,
    /// Whether only the sending package or the current step knows the value, so that the key can replace it.
    is_private: bool,
    /// Whether an equal request has been sent with this value in the meantime.
    is_taken: bool,
}

fn header_key(value: &str) -> StepKey {
    StepKey(step_hash(b"header", &[value.as_bytes()]))
}

/// Returns whether a header with this lower-case name holds an idempotency key.
pub(crate) fn is_key_header(name: &str) -> bool {
    name.contains("idempoten") || name == "paypal-request-id"
}

/// Returns whether a header with this lower-case name is part of a request's fingerprint.
pub(crate) fn is_hashed_header(name: &str, value: &Data) -> bool {
    // The name of a secret selects an account, and stays the same when its value rotates.
    is_key_header(name) || is_selector(name) || matches!(value, Data::Object(_))
}

fn is_selector(name: &str) -> bool {
    let has_part = |parts: &[&str]| name.split(['-', '_']).any(|part| parts.contains(&part));
    (has_part(&SELECTORS) && !has_part(&["token", "signature"]))
        || matches!(name, "stripe-context" | "x-user-id")
}

impl Scheduler<'_, '_> {
    /// Sets the fingerprint's `headers`, and returns the random idempotency header if there is one.
    pub(super) fn read_headers(
        &mut self,
        message: &mut Data,
        fingerprint: &mut Fingerprint,
    ) -> Option<RandomHeader> {
        let Data::Object(headers) = message.property("headers")?.clone() else {
            return None;
        };
        let mut random = None;
        for (name, value) in headers.properties().iter() {
            let lower = name.to_string_lossy().to_ascii_lowercase();
            let is_key = is_key_header(&lower);
            if let Some(text) = value.as_text()
                && is_key
                && random.is_none()
            {
                random = self.random_header(name, text.to_string_lossy(), fingerprint);
                if let Some(random) = &random {
                    // The script may hold the value, and send it again after an undo.
                    let is_sent = random
                        .known
                        .as_ref()
                        .is_none_or(|known| known.sent.is_some());
                    fingerprint.chosen =
                        (is_sent && !random.is_private).then(|| header_key(&random.value));
                    continue;
                }
                fingerprint.chosen =
                    Some(self.renew_header(message, name, &text.to_string_lossy()));
            }
            if is_hashed_header(&lower, value) {
                fingerprint.headers ^=
                    xxh3_64_with_seed(&value.encode(), xxh3_64(lower.as_bytes()));
            }
        }
        random
    }

    /// Appends the number of its renewals to a key that the script has chosen, and returns the hash of the original.
    fn renew_header(&self, message: &mut Data, name: &Text, value: &str) -> StepKey {
        let key = header_key(value);
        if let Some(renewal) = self.find_renewal(key)
            && let Some(renewed) = with_header(
                message,
                name.clone(),
                Some(&format!("{value}-r{}", renewal.count)),
            )
        {
            *message = renewed;
        }
        key
    }

    fn random_header(
        &mut self,
        name: &Text,
        value: String,
        fingerprint: &Fingerprint,
    ) -> Option<RandomHeader> {
        let given = xxh3_64_with_seed(value.as_bytes(), xxh3_64(&fingerprint.exact));
        let keys = &self.ledger().library_keys;
        let known = keys
            .tagged_before(LibraryKey::BY_GIVEN, Tag::of(given), RecordId::END)
            .next()
            .cloned();
        let mut is_private = false;
        if known.is_none() {
            let draws = self.changes.draws.as_mut()?;
            let words = value.rsplit(|character: char| !character.is_ascii_alphanumeric());
            let draw = words.take(8).find_map(|word| draws.find(word))?;
            let mut senders = self.machine.running_functions();
            let is_of_sender = draw.package.is_some()
                && senders.any(|function| package_at(self.machine, function) == draw.package);
            if is_of_sender {
                draws.forget_uuid(draw);
            }
            let is_of_step =
                draw.step.is_some() && self.is_within(self.machine.state.scope, draw.step);
            is_private = is_of_sender || is_of_step;
        }
        Some(RandomHeader {
            name: name.clone(),
            value,
            given,
            known,
            is_private,
            is_taken: false,
        })
    }

    /// Returns the key of the request that a library retries on its own. During its backoff, an equal request may have
    /// inherited that key. If the script waits for both, they are separate requests, and this one needs another key.
    pub(super) fn key_of_header(
        &mut self,
        header: &mut RandomHeader,
    ) -> Result<Option<StepKey>, js::error::Trap> {
        let Some(key) = header.known.as_ref().map(|known| known.key) else {
            return Ok(None);
        };
        let keys = &self.ledger().library_keys;
        let last = keys
            .tagged_before(LibraryKey::BY_KEY, Tag::of_hash(&key.0), RecordId::END)
            .find(|known| known.key == key);
        if last.is_some_and(|last| last.given != header.given)
            && let Some(listener) = self.machine.state.listener
            && self.machine.is_awaited(listener, self.changes.root)?
        {
            header.known = None;
            header.is_taken = true;
            return Ok(None);
        }
        self.refuse_cancelled_retry().map(|()| Some(key))
    }

    /// Gives a request the header of its first attempt, and returns that value. Without a header, `Http` sends the
    /// request's key, which unlike a random value survives a restore.
    pub(super) fn pin_header(
        &mut self,
        message: &mut Data,
        header: RandomHeader,
        key: StepKey,
        earlier: Option<&SentRequest>,
    ) -> Option<String> {
        let is_replaced = header.is_private
            && self.rules().replaces_library_keys()
            && (header.name.to_string_lossy()).eq_ignore_ascii_case("idempotency-key");
        let sent = match (&header.known, earlier) {
            (Some(known), _) => known.sent.clone(),
            (None, Some(earlier)) => earlier.library_key.clone(),
            (None, None) => (!is_replaced && !header.is_taken).then(|| header.value.clone()),
        };
        if header.known.is_none() {
            self.add_library_key(LibraryKey {
                given: header.given,
                key,
                sent: sent.clone(),
            });
        }
        if sent.as_ref() != Some(&header.value)
            && let Some(changed) = with_header(message, header.name, sent.as_deref())
        {
            *message = changed;
        }
        sent
    }

    fn add_library_key(&mut self, key: LibraryKey) {
        let ledger = self.ledger_mut();
        if ledger.library_keys.len() >= 2 * (ledger.requests.len() + SPARE_KEYS) {
            let mut keys: Vec<_> = ledger.library_keys.iter().cloned().collect();
            let spare = keys.split_off(keys.len() - SPARE_KEYS);
            let needed: std::collections::BTreeSet<StepKey> =
                ledger.requests.iter().map(|sent| sent.key).collect();
            keys.retain(|known| needed.contains(&known.key));
            keys.drain(..keys.len().saturating_sub(2 * needed.len()));
            ledger.library_keys = keys.into_iter().chain(spare).collect();
        }
        ledger.library_keys.push(key);
    }
}

/// Returns a copy of a request in which a header is set or removed.
fn with_header(message: &Data, name: Text, value: Option<&str>) -> Option<Data> {
    let (Data::Object(request), Data::Object(headers)) = (message, message.property("headers")?)
    else {
        return None;
    };
    let mut request = request.properties().clone();
    let mut headers = headers.properties().clone();
    match value {
        Some(value) => drop(headers.insert(name, Data::text(value))),
        None => drop(headers.remove(&name)),
    }
    request.insert("headers".into(), Data::object(headers).ok()?);
    Data::object(request).ok()
}
