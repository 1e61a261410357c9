//! The `backlog` check of `troupe doctor`: finds workers that have a backlog or are in a message loop.

use api::{BacklogPage, BacklogView, Problem};

use super::{Check, cluster};

const CHECK: &str = "backlog";
/// The number of queued jobs or mailbox messages that counts as a backlog.
const MANY: u64 = 1_000;
/// How long work must have been queued to count as a backlog.
const OLD_MS: u64 = 5_000;
/// The length from which a chain of messages, each caused by the previous one, is reported as a loop.
const LOOP_HOPS: u32 = 1_000;
/// The maximum number of workers to report.
const NAMED_MAX: usize = 5;

/// Checks the cluster at `url`. Returns nothing if the node is unreachable, which other checks report.
pub(super) fn at(url: &str) -> Vec<Check> {
    let page =
        cluster::client(url).and_then(|client| client.get::<BacklogPage>("/cluster/backlog"));
    match page {
        Ok(page) => checks(&page.backlogs),
        Err(error) if error.is::<Problem>() => vec![Check::doubtful(
            CHECK,
            format!(
                "not checked: {}",
                error.to_string().lines().next().unwrap_or_default()
            ),
            "run `troupe doctor` again after fixing the other problems",
        )],
        Err(_) => Vec::new(),
    }
}

fn checks(backlogs: &[BacklogView]) -> Vec<Check> {
    let checks: Vec<Check> = backlogs.iter().filter_map(check).take(NAMED_MAX).collect();
    if checks.is_empty() {
        vec![Check::good(CHECK, "no worker has a backlog")]
    } else {
        checks
    }
}

fn check(view: &BacklogView) -> Option<Check> {
    let BacklogView {
        name,
        namespace,
        queued,
        mailbox,
        ..
    } = view;
    let (worker, flag) = match namespace.as_str() {
        "default" => (name.clone(), String::new()),
        _ => (
            format!("{name} in {namespace}"),
            format!(" --namespace {namespace}"),
        ),
    };
    let sender = view.sender.as_ref().filter(|sender| *sender != name);
    let from = sender.map_or_else(String::new, |sender| format!(", the newest from {sender}"));
    let cause = crate::output::shell_word(sender.unwrap_or(name));
    let name = crate::output::shell_word(name);
    let stop = format!(
        "if this is unintended, pause it with `troupe pause --all {cause}{flag}` or stop it with `troupe kill \
         --all {cause}{flag}`"
    );
    let (found, hint) = if view.paused {
        let hint = format!("`troupe resume --all {name}{flag}` resumes it");
        (format!("{worker} is paused; queued jobs: {queued}"), hint)
    } else if view.discarding > 0 {
        let found = format!(
            "{worker} was stopped; jobs left to discard: {}",
            view.discarding
        );
        (
            found,
            "its new work is held until they are discarded".to_owned(),
        )
    } else if let Some(quota) = &view.quota {
        let hint = format!("`troupe quota show{flag}` shows the limits; {stop}");
        (
            format!("{worker} is throttled by the quota `{quota}`; queued jobs: {queued}{from}"),
            hint,
        )
    } else if *queued >= MANY || *queued > 0 && view.age_ms >= OLD_MS {
        let seconds = view.age_ms / 1000;
        (
            format!("{worker} has had a backlog for {seconds} s; queued jobs: {queued}{from}"),
            stop,
        )
    } else if view.chain_hops >= LOOP_HOPS {
        let hops = view.chain_hops;
        (
            format!("{worker} is in a loop: a chain of {hops} messages{from}"),
            stop,
        )
    } else if *mailbox >= MANY {
        let hint = format!(
            "`troupe list {name}{flag}` lists its instances, and `troupe get` shows what each is waiting for"
        );
        (
            format!("{worker} has {mailbox} messages in its mailboxes"),
            hint,
        )
    } else {
        return None;
    };
    Some(Check::doubtful(CHECK, found, hint))
}

#[cfg(test)]
mod tests {
    use super::super::Verdict;
    use super::*;

    fn backlog(queued: u64, chain_hops: u32, sender: &str) -> BacklogView {
        BacklogView {
            namespace: "shop".to_owned(),
            name: "Mailer".to_owned(),
            queued,
            chain_hops,
            sender: Some(sender.to_owned()),
            ..BacklogView::default()
        }
    }

    #[test]
    fn a_short_queue_is_no_finding() {
        assert_eq!(checks(&[backlog(20, 3, "Order")])[0].verdict, Verdict::Good);
    }

    #[test]
    fn the_hint_names_the_sender_of_a_flood() {
        let check = check(&backlog(50_000, 3, "Order")).unwrap();
        assert!(check.found.starts_with("Mailer in shop has had a backlog"));
        assert!(
            check
                .hint
                .unwrap()
                .contains("`troupe kill --all Order --namespace shop`")
        );
    }

    #[test]
    fn a_loop_is_found_although_only_one_message_waits() {
        let check = check(&backlog(1, 80_000, "Mailer")).unwrap();
        assert_eq!(
            check.found,
            "Mailer in shop is in a loop: a chain of 80000 messages"
        );
    }
}
