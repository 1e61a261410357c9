//! Queries for the details of an instance and the versions of a worker. They require `Semantics::exposes_details`.

use cluster::message::{Body, Message, ProgramId};
use cluster::query::{self, InstanceLinks, QueuedMessage};
use serde::{Deserialize, Serialize};
use transport::{Address, MessageId};

/// The maximum total size of the bodies in the response to [`RequestBodies`].
const BODIES_BYTES_MAX: usize = 1 << 20;

/// Queries an instance's latest run without its state, which is costly to decode.
#[derive(Debug, Serialize, Deserialize)]
pub struct LatestRun(pub Address);

query!(LatestRun -> Option<query::InstanceView>, tags(95, 95), |this, _, reader| {
    query::instance_without_snapshot(reader, &this.0)
});

/// Queries a page of an instance's mailbox, and whether more messages follow.
#[derive(Debug, Serialize, Deserialize)]
pub struct Mailbox {
    /// The instance.
    pub address: Address,
    /// The first position.
    pub from: u64,
    /// The maximum number of rows.
    pub limit: usize,
}

query!(Mailbox -> Option<(Vec<QueuedMessage>, bool)>, tags(90, 90), |this, _, reader| {
    query::mailbox(reader, &this.address, this.from, this.limit)
});

/// Queries a page of the messages that wait for the start of a workflow. Requires semantics version 6.
#[derive(Debug, Serialize, Deserialize)]
pub struct EarlyMessages {
    /// An instance, or the name of the workflow.
    pub to: Address,
    /// The receiver and the number of the last message on the previous page.
    pub after: Option<(Address, u64)>,
    /// The maximum number of rows.
    pub limit: usize,
}

query!(EarlyMessages -> Vec<(u64, Message)>, tags(202, 202), |this, _, reader| {
    query::early_messages(reader, &this.to, this.after.as_ref(), this.limit)
});

/// Queries the parent and timers of an instance.
#[derive(Debug, Serialize, Deserialize)]
pub struct Links(pub Address);

query!(Links -> InstanceLinks, tags(91, 91), |this, _, reader| {
    query::links(reader, &this.0)
});

/// Queries the facts that decide whether an instance can be resumed.
#[derive(Debug, Serialize, Deserialize)]
pub struct Resumable(pub Address);

query!(Resumable -> query::ResumeFacts, tags(254, 254), |this, _, reader| {
    query::resume_facts(reader, &this.0)
});

/// Queries the request body of each call. Bodies beyond a size limit are omitted.
#[derive(Debug, Serialize, Deserialize)]
pub struct RequestBodies(pub Vec<vm::CallId>);

query!(RequestBodies -> Vec<Option<Body>>, tags(92, 92), |this, _, reader| {
    let mut available = BODIES_BYTES_MAX;
    let mut bodies = Vec::new();
    for call in &this.0 {
        let body =
            query::calls::body(reader, call)?.filter(|body| body.bytes().len() <= available);
        available -= body.as_ref().map_or(0, |body| body.bytes().len());
        bodies.push(body);
    }
    Ok(bodies)
});

/// Queries when an instance sent each of the given messages; `None` for a message that is unknown or has another sender.
#[derive(Debug, Serialize, Deserialize)]
pub struct SendTimes {
    /// The sender.
    pub from: Address,
    /// The messages.
    pub messages: Vec<MessageId>,
}

query!(SendTimes -> Vec<Option<u64>>, tags(93, 93), |this, _, reader| {
    let time = |id: &MessageId| {
        let record = query::message(reader, *id)?;
        let record = record.filter(|record| record.from.as_ref() == Some(&this.from));
        Ok(record.map(|record| record.stamp.time.millis()))
    };
    this.messages.iter().map(time).collect()
});

/// Queries the latest deploys of a worker, newest first, with their times in milliseconds.
#[derive(Debug, Serialize, Deserialize)]
pub struct Deploys(pub Address);

query!(Deploys -> Vec<(ProgramId, u64)>, tags(94, 94), |this, _, reader| {
    query::deploys(reader, &this.0)
});
