//! Reads server-sent events.

use std::io::{BufRead, BufReader};

use anyhow::Context;
use api::Problem;
use serde::de::DeserializeOwned;

use super::{Client, UNPARSABLE};

pub(super) const MEDIA_TYPE: &str = "text/event-stream";

type Response = ureq::http::Response<ureq::Body>;

/// A server-sent event.
pub struct Event {
    /// The id to pass as `Last-Event-ID` to resume after this event.
    pub id: String,
    /// The event's data.
    pub data: String,
}

impl Client {
    /// Reads server-sent events until the stream ends or `each` returns `false`. A stream also ends if its connection
    /// is lost, which proxies do routinely.
    ///
    /// # Errors
    /// Fails like [`Client::get`], or if `each` does.
    pub fn follow(
        &self,
        path: &str,
        after: Option<&str>,
        mut each: impl FnMut(Event) -> anyhow::Result<bool>,
    ) -> anyhow::Result<()> {
        let mut response = self.send(path, &|url| {
            let request = self.agent.get(url).header("Accept", MEDIA_TYPE);
            match after {
                Some(after) => request.header("Last-Event-ID", after).call(),
                None => request.call(),
            }
        })?;
        for event in events(&mut response) {
            if !each(event)? {
                break;
            }
        }
        Ok(())
    }
}

/// Returns the complete events of a response.
fn events(response: &mut Response) -> impl Iterator<Item = Event> {
    let lines = BufReader::new(response.body_mut().as_reader()).lines();
    let (mut id, mut data) = (String::new(), String::new());
    lines.map_while(Result::ok).filter_map(move |line| {
        if let Some(value) = line.strip_prefix("id:") {
            value.trim().clone_into(&mut id);
        } else if let Some(value) = line.strip_prefix("data:") {
            data.push_str(value.trim_start());
        }
        (line.is_empty() && !data.is_empty()).then(|| Event {
            id: id.clone(),
            data: std::mem::take(&mut data),
        })
    })
}

/// Reads a response that the node has sent as an event, whose id is the status.
pub(super) fn kept_alive<T: DeserializeOwned>(response: &mut Response) -> anyhow::Result<T> {
    let event = events(response).next().context(
        "the connection was lost, and the command may have had only part of its effect\nhint: run it again; `troupe \
         migrate` and `troupe batch` start jobs that need no connection",
    )?;
    if event.id.starts_with('2') {
        return serde_json::from_str(&event.data).context(UNPARSABLE);
    }
    let problem: Problem = serde_json::from_str(&event.data).context(UNPARSABLE)?;
    Err(problem.into())
}
