//! Compares the bank's ledger with what the author of each payment meant.

use cluster::query::InstanceView;
use cluster::record::{DisplayStatus, InstanceStatus};

use crate::payments::stored::bank::Account;
use crate::payments::stored::generate::{Intent, Order, Payment};
use crate::payments::stored::world::{Action, World};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    Right,
    /// The ledger is not as intended, and the run reports this payment as unresolved or is suspended at it.
    Reported,
    /// A restore has discarded a refund or a charge, and the restored run took another course. Nothing in the backup
    /// shows that, so only a reconciliation with the bank can find it.
    LostByRestore,
    ChargedTooOften,
    NotCharged,
    ChargedDespiteFailure,
    /// The run waits for ever, has crashed, or needs an operator although it uses steps.
    Unfinished,
}

impl Verdict {
    pub(crate) fn is_violation(self) -> bool {
        self > Verdict::LostByRestore
    }
}

fn compare(intent: Intent, has_completed: bool, account: &Account) -> Verdict {
    let net = account.charges - account.refunds;
    let (actual, meant) = match intent {
        Intent::Pay(count) | Intent::Saga(count) => (net, count),
        Intent::PayOrFail | Intent::Unclear => (net, 1),
        Intent::Ask(count) => (account.keys.len() as u32, count),
    };
    if actual > meant {
        Verdict::ChargedTooOften
    } else if has_completed && actual < meant {
        Verdict::NotCharged
    } else if !has_completed && net > 0 && matches!(intent, Intent::PayOrFail | Intent::Saga(_)) {
        Verdict::ChargedDespiteFailure
    } else {
        Verdict::Right
    }
}

/// Returns what an operator sees about one payment.
fn reports(
    world: &World,
    instances: &[InstanceView],
    order: &Order,
    payment: &Payment,
) -> Vec<String> {
    // A request that a library makes from a callback is reported at the worker's first line.
    let lines = [
        payment.line,
        if payment.uses_library { order.line } else { 0 },
    ];
    let lines = lines.map(|line| format!("orders.js:{line}"));
    let (callee, mut reports) = (format!("For{}", payment.id), Vec::new());
    for view in instances
        .iter()
        .filter(|view| [&order.name, &callee].contains(&&view.worker))
    {
        let entries = world.worker(view).unresolved().into_iter();
        let own = entries.filter(|entry| view.worker == callee || lines.contains(&entry.at));
        reports.extend(own.map(|entry| entry.to_string()));
        if view.display_status() == DisplayStatus::Suspended {
            reports.push("suspended".to_owned());
        }
    }
    reports
}

fn has_finished(world: &World, view: &InstanceView, at: usize) -> bool {
    let order = &world.script.orders[at];
    if view.display_status() == DisplayStatus::Suspended {
        let error = view.error.as_ref().unwrap();
        return error.code == vm::codes::AMBIGUOUS_KEY.code
            && !order.payments.iter().all(|payment| payment.uses_steps);
    }
    let mut actions = world.actions.iter();
    let is_cancelled =
        actions.any(|(_, action)| matches!(action, Action::Cancel(order) if *order == at));
    let is_idle = || view.status == InstanceStatus::Killed || world.worker(view).accepts_messages();
    world.completed.contains(&((at as u64 + 1) * 1000)) || (is_cancelled && is_idle())
}

/// Returns the verdict on each payment, with a description if it is a violation.
pub(crate) fn judge(world: &World, edition: u32) -> Vec<(Verdict, String)> {
    let (instances, mut verdicts) = (world.instances(), Vec::new());
    for (at, order) in world.script.orders.iter().enumerate() {
        let view = instances
            .iter()
            .find(|view| view.worker == order.name)
            .unwrap();
        for payment in &order.payments {
            let account = world
                .sandbox
                .services()
                .accounts
                .get(&payment.id)
                .cloned()
                .unwrap_or_default();
            let has_completed = world.completed.contains(&payment.id);
            let lost = || {
                account
                    .accepted
                    .iter()
                    .filter(|(at_ms, _)| world.lost_ms.contains(at_ms))
            };
            // No report excuses code that plainly says how often to charge.
            let may_report = !matches!(payment.intent, Intent::Pay(_) | Intent::PayOrFail);
            let reports = || reports(world, &instances, order, payment);
            let verdict = match compare(payment.intent, has_completed, &account) {
                _ if !has_finished(world, view, at) => Verdict::Unfinished,
                Verdict::Right => Verdict::Right,
                wrong
                    if (may_report || wrong == Verdict::ChargedDespiteFailure)
                        && !reports().is_empty() =>
                {
                    Verdict::Reported
                }
                _ if lost().any(|(_, is_refund)| *is_refund) => Verdict::LostByRestore,
                // Edition 1 sends a library's random key, and unclear code was reported in the lost period.
                wrong
                    if lost().next().is_some()
                        && (wrong == Verdict::ChargedDespiteFailure
                            || payment.intent == Intent::Unclear
                            || (edition == 1 && payment.uses_library)) =>
                {
                    Verdict::LostByRestore
                }
                wrong => wrong,
            };
            let description = verdict.is_violation().then(|| {
                let is_own = |action: &Action| !matches!(action, Action::Buy(other) | Action::Cancel(other) if *other != at);
                let actions: Vec<_> = world.actions.iter().filter(|(_, action)| is_own(action)).collect();
                let mut lines = world.script.lines.iter();
                let callee = lines.find(|line| line.contains(&format!("For{} =", payment.id)));
                format!(
                    "{}\n{callee:?}\n{actions:?}\n{}\ncompleted: {has_completed}, {:?} {:?} {:?}",
                    world.script.lines[payment.line - 1],
                    account.log.join("\n"),
                    view.display_status(),
                    view.error.as_ref().map(|error| &error.message),
                    reports(),
                )
            });
            verdicts.push((verdict, description.unwrap_or_default()));
        }
    }
    verdicts
}
