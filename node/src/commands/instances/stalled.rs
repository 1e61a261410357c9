//! Tells the user when a command waits for an instance that has not started, or that only an operator can continue.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use api::{InstanceView, Problem};

use crate::client::{Client, instance_path};

/// The delay before a lookup doubles between these bounds, so that a short wait costs no request.
const DELAY_MIN: Duration = Duration::from_secs(1);
const DELAY_MAX: Duration = Duration::from_secs(16);

/// Runs `wait`, and prints a note whenever `instance` is found to have stalled meanwhile.
pub(super) fn report_during<T>(client: &Client, instance: &str, wait: impl FnOnce() -> T) -> T {
    let client = client.clone();
    let name = instance.to_owned();
    let path = instance_path(instance);
    let (_waiting, ended) = mpsc::channel::<()>();
    // The thread is not joined, because a slow lookup must not delay the result.
    std::thread::spawn(move || {
        let (mut delay, mut printed) = (DELAY_MIN, None);
        while ended.recv_timeout(delay) == Err(RecvTimeoutError::Timeout) {
            delay = DELAY_MAX.min(delay * 2);
            let current = match client.get(&path) {
                Ok(view) => note(&view),
                // Without a key, the worker's `key` option may select another instance.
                Err(error) if name.contains('/') && is_unknown_instance(&error) => Some(format!(
                    "note: waiting for {name}, which has not started\nhint: check the key, or start the workflow with `troupe start`"
                )),
                // The wait reports its own errors, and does not require the permission to read the instance.
                Err(_) => continue,
            };
            if let Some(note) = current.as_ref().filter(|_| current != printed) {
                eprintln!("{note}");
            }
            printed = current;
        }
    });
    wait()
}

fn is_unknown_instance(error: &anyhow::Error) -> bool {
    error
        .downcast_ref::<Problem>()
        .is_some_and(|problem| problem.code == "E-unknown-instance")
}

fn note(view: &InstanceView) -> Option<String> {
    let name = format!("{}/{}", view.name, view.key);
    match (view.status.as_str(), &view.error) {
        ("suspended", Some(error)) => Some(format!(
            "note: waiting for {name}, which is suspended: {}\nhint: {}",
            super::get::failure(error),
            super::get::resume_hint(view)
        )),
        ("paused", _) => Some(format!(
            "note: waiting for {name}, which is paused\nhint: run `troupe resume {}`, or `troupe resume --all {}` for the whole worker",
            crate::output::shell_word(&name),
            crate::output::shell_word(&view.name)
        )),
        _ => None,
    }
}
