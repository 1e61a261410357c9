//! Hears what services answer, at the reply subjects of a shard's requests. Any process comes before it, also one that
//! answers much later; the shard's log after it. Guarantees: this node listens as long as it leads; an answer that
//! itself asks for an answer gets one once it is recorded. Left to others: what is said (`reading`).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::dispatch::Word;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use transport::{BusError, BusMessage, Headers, MessageId, Route, SubscribeOptions};

use super::pace::Pace;
use super::{DriverParts, Open, Sign, reading, record};

/// Listens until the bus is closed.
pub(super) async fn run(parts: Arc<DriverParts>, open: Arc<Open>) {
    let pattern = parts.router.endpoint.subjects.answers(parts.shard);
    let mut subscription = loop {
        let bus = &parts.router.endpoint.buses.traffic;
        // A plain subscription: to a queue group a server does not report that nobody serves.
        match bus
            .subscribe(pattern.clone(), SubscribeOptions::default())
            .await
        {
            Ok(subscription) => break subscription,
            Err(BusError::Closed) => return,
            Err(_) => {
                tokio::time::sleep(Duration::from_millis(parts.limits.propose_retry_ms)).await;
            }
        }
    };
    open.listens.send_replace(true);
    // Unlike spawned tasks, these are first polled in the order in which they were added, so the replies of a service
    // are proposed in the order in which they arrived.
    let mut records = FuturesUnordered::new();
    let mut pace = Pace::default();
    loop {
        let now_ms = parts.time.now_ms();
        for (request, note) in pace.take_due(now_ms) {
            records.push(take(&parts, request, note, None));
        }
        let due_ms = pace.next_due_ms();
        let wait = Duration::from_millis(due_ms.unwrap_or(0).saturating_sub(now_ms));
        let message = tokio::select! {
            biased;
            Some(()) = records.next() => continue,
            message = subscription.receive() => message,
            () = async { tokio::time::sleep(wait).await }, if due_ms.is_some() => continue,
        };
        let Some(message) = message else { return };
        let Some(request) = request_of(&parts, &message) else {
            continue;
        };
        if message.is_nobody_listens() {
            open.tell(request, Sign::Nobody);
            continue;
        }
        let now_ms = parts.time.now_ms();
        let (held, word) = pace.admit(request, reading::word(&message, now_ms), now_ms);
        let error = match &word {
            Word::Error(error) => Some(error.message.clone()),
            _ => None,
        };
        open.tell(request, Sign::Heard(error));
        records.extend(held.map(|note| take(&parts, request, note, None)));
        records.push(take(&parts, request, word, Some(message)));
    }
}

fn request_of(parts: &DriverParts, message: &BusMessage) -> Option<MessageId> {
    let route = parts
        .router
        .endpoint
        .subjects
        .parse(message.subject.as_str());
    match route {
        Ok(Route::Answer { token, .. }) => token.parse().ok(),
        _ => None,
    }
}

/// Records a word, and confirms it to who wants that.
async fn take(parts: &DriverParts, request: MessageId, word: Word, message: Option<BusMessage>) {
    let wanted = record(parts, request, word).await;
    let message = message.filter(|message| message.reply.is_some());
    if let (Some(wanted), Some(message)) = (wanted, message) {
        let payload = Bytes::from(format!("{{\"wanted\":{wanted}}}"));
        let bus = &parts.router.endpoint.buses.traffic;
        if let Err(error) = bus.respond(&message, Headers::new(), payload).await {
            // Who answered asks again, and is told then.
            tracing::debug!(shard = %parts.shard, %error, "an answer could not be confirmed");
        }
    }
}
