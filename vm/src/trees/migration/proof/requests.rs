//! Checks that a run does not combine the sent requests of one program with the remaining requests of the other.
//!
//! If an edit changes only the past or only the future of a run, its requests are those of one whole program. If it
//! changes both, as from 30 + 70 to 20 + 80, they are those of neither.

use std::cmp::Ordering;

use super::view::{Comparison, View};
use crate::protocol::migration::Blocker;
use crate::trees::migration::commands::{Command, Kind};

/// With `accepts_order`, a request may have moved from the past to the future.
pub(super) fn check(comparison: &Comparison<'_>, accepts_order: bool) -> Result<(), Blocker> {
    let Comparison { old, new, .. } = comparison;
    let [past, later] = [Ordering::is_le as fn(Ordering) -> bool, Ordering::is_gt]
        .map(|is_on_side| [old, new].map(|view| effects(view, is_on_side)));
    let is_edited =
        |request: &&Command| !accepts_order || past[1].iter().any(|it| it.target == request.target);
    let Some(changed) = changed_requests(&past[0], &past[1])
        .into_iter()
        .find(is_edited)
    else {
        return Ok(());
    };
    if changed_requests(&later[0], &later[1]).is_empty()
        && changed_requests(&later[1], &later[0]).is_empty()
    {
        return Ok(());
    }
    Err(Blocker::Differs {
        summary: format!(
            "{} was sent with other contents, and a later request has changed too",
            changed.described()
        ),
        accept: "requests".to_owned(),
    })
}

/// Returns the requests and the changes of state on one side of the run's position.
fn effects<'a>(view: &View<'a>, is_on_side: fn(Ordering) -> bool) -> Vec<&'a Command> {
    let commands = view.commands.iter().enumerate();
    let on_side = commands.filter(|(index, _)| is_on_side(index.cmp(&view.position)));
    let all = on_side.map(|(_, command)| command);
    all.filter(|it| is_request(it) || is_change(it)).collect()
}

/// Returns the requests of `one` that `other` lacks, or that may read another state there.
fn changed_requests<'a>(one: &[&'a Command], other: &[&Command]) -> Vec<&'a Command> {
    let changes = |commands: &[&Command]| -> Vec<String> {
        let changes = commands.iter().filter(|it| is_change(it));
        changes.map(|it| it.arguments.clone()).collect()
    };
    let requests = one.iter().enumerate().filter(|(_, it)| is_request(it));
    let changed = requests.filter(|(was, request)| {
        !other.iter().enumerate().any(|(is, same)| {
            is_request(same)
                && (&same.target, &same.body) == (&request.target, &request.body)
                && (request.is_constant || changes(&one[..*was]) == changes(&other[..is]))
        })
    });
    changed.map(|(_, request)| *request).collect()
}

fn is_request(command: &Command) -> bool {
    matches!(
        command.kind,
        Kind::Send | Kind::Call | Kind::Spawn | Kind::Run
    ) && command.receiver() != Some("outbox")
}

fn is_change(command: &Command) -> bool {
    matches!(command.kind, Kind::State | Kind::Update)
}
