//! `troupe trace`: prints the tree of messages that follow from one request.

use api::StoryView;

use crate::arguments::{Output, TraceArguments};
use crate::client::{Client, segment};
use crate::output;

pub(in crate::commands) fn run(arguments: &TraceArguments) -> anyhow::Result<()> {
    let path = format!("/messages/{}/trace", segment(&arguments.message));
    let story: StoryView = Client::new(&arguments.client).get(&path)?;
    if arguments.client.output == Output::Json {
        return output::json(&story);
    }
    output::line(&format!("trace {}", story.trace));
    for line in output::story::tree(&story, &arguments.message) {
        output::line(&line);
    }
    if story.truncated {
        eprintln!("the tree is truncated; trace a later message to see the rest");
    }
    Ok(())
}
