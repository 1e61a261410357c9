//! Incidents: the handler errors, retried steps and unresolved side effects of an instance, which its status does not show.
//!
//! Each makes the instance a member of a problem group, until it is resolved or dismissed, or the instance is removed.
//! They are stored apart from the instance, so a turn without an incident reads and writes nothing here.

use serde::{Deserialize, Serialize};
use vm::Unresolved;

use crate::keys::index::{self as index_keys, truncated};
use crate::keys::{self, decode};
use crate::record::{
    Failure, InstanceRecord, InstanceStatus, ProblemKey, ProblemKind, ProblemMember,
};
use crate::shard::{Records, ShardError};

/// The number of groups of each kind to which one instance can belong. Further ones replace the oldest, except
/// for unresolved side effects, which the lines of the instance's programs limit.
const INCIDENTS_MAX: usize = 16;

#[derive(Serialize, Deserialize)]
struct Incident {
    problem: (ProblemKey, ProblemMember),
    /// The number of the first run that had it. A later run cannot resolve the side effects of that one.
    run_number: u64,
}

impl Records {
    pub(in crate::shard) fn add_handler_error(
        &mut self,
        record: &InstanceRecord,
        error: &Failure,
    ) -> Result<(), ShardError> {
        self.add_error(record, ProblemKind::HandlerFailed, error)
    }

    /// Removes the incidents that concern the work of a run, which has ended.
    pub(in crate::shard) fn end_work(&mut self, record: &InstanceRecord) -> Result<(), ShardError> {
        self.remove_incidents(record, |group| match group.kind {
            ProblemKind::Retrying => true,
            ProblemKind::NearLimit => group.code == vm::codes::LIMIT_INSTRUCTIONS.code,
            _ => false,
        })
    }

    /// Replaces the errors of the steps that are being retried.
    pub(in crate::shard) fn set_retrying(
        &mut self,
        record: &InstanceRecord,
        errors: &[Failure],
    ) -> Result<(), ShardError> {
        self.remove_incidents(record, |group| group.kind == ProblemKind::Retrying)?;
        errors
            .iter()
            .try_for_each(|error| self.add_error(record, ProblemKind::Retrying, error))
    }

    pub(in crate::shard) fn add_undeclared_hosts(
        &mut self,
        record: &InstanceRecord,
        hosts: &[String],
    ) -> Result<(), ShardError> {
        hosts.iter().try_for_each(|host| {
            self.add_error(record, ProblemKind::UndeclaredHost, &Failure::new(host, ""))
        })
    }

    /// Adds or removes the warning of a limit.
    pub(in crate::shard) fn set_near_limit(
        &mut self,
        record: &InstanceRecord,
        warning: &Failure,
        is_near: bool,
    ) -> Result<(), ShardError> {
        if is_near {
            return self.add_error(record, ProblemKind::NearLimit, warning);
        }
        self.remove_incidents(record, |it| {
            it.kind == ProblemKind::NearLimit && it.code == warning.code
        })
    }

    /// Replaces the error of the instance's labels.
    pub(in crate::shard) fn set_label_error(
        &mut self,
        record: &InstanceRecord,
        message: Option<&str>,
    ) -> Result<(), ShardError> {
        if !self.semantics.keeps_valid_labels() {
            return Ok(());
        }
        let Some(message) = message else {
            return self.remove_incidents(record, |group| group.kind == ProblemKind::BadLabel);
        };
        let error = Failure::new(vm::codes::BAD_LABELS.code, message);
        self.add_error(record, ProblemKind::BadLabel, &error)
    }

    fn add_error(
        &mut self,
        record: &InstanceRecord,
        kind: ProblemKind,
        error: &Failure,
    ) -> Result<(), ShardError> {
        let group = ProblemKey {
            worker: record.address.without_key(),
            kind,
            code: truncated(&error.code).to_owned(),
            location: error
                .stack
                .first()
                .map(|frame| (truncated(&frame.file).to_owned(), frame.line)),
        };
        self.add_incident(record, group, &error.message)
    }

    /// Updates the groups after the run's unresolved side effects have changed from `before` to `after`.
    pub(in crate::shard) fn update_unresolved(
        &mut self,
        record: &InstanceRecord,
        before: &[Unresolved],
        after: &[Unresolved],
    ) -> Result<(), ShardError> {
        let count = |entries: &[Unresolved], of: &Unresolved| {
            let same = entries
                .iter()
                .find(|entry| (entry.kind, &entry.at) == (of.kind, &of.at));
            same.map_or(0, |entry| entry.count)
        };
        for entry in before.iter().filter(|entry| count(after, entry) == 0) {
            let group = group_of(record, entry);
            self.remove_matching(record, |known| {
                known.problem.0 == group && known.run_number == record.run_number
            })?;
        }
        for entry in after
            .iter()
            .filter(|entry| entry.count > count(before, entry))
        {
            self.add_incident(record, group_of(record, entry), &entry.detail)?;
        }
        Ok(())
    }

    /// Returns whether the instance has unresolved side effects that no operator has dismissed, or accepted by a kill.
    pub(in crate::shard) fn awaits_decision(
        &self,
        record: &InstanceRecord,
    ) -> Result<bool, ShardError> {
        let is_unresolved = |it: &Incident| it.problem.0.kind == ProblemKind::Unresolved;
        // A cancelled run has the same status, but an error.
        let is_killed = record.status == InstanceStatus::Killed && record.error.is_none();
        Ok(self.semantics.keeps_open_decisions()
            && !is_killed
            && self.incidents(record)?.iter().any(is_unresolved))
    }

    /// Removes the instance from the selected groups.
    pub(in crate::shard) fn remove_incidents(
        &mut self,
        record: &InstanceRecord,
        is_selected: impl Fn(&ProblemKey) -> bool,
    ) -> Result<(), ShardError> {
        self.remove_matching(record, |known| is_selected(&known.problem.0))
    }

    /// Removes the handler errors of an instance that changes its program, since they refer to the old code.
    pub(in crate::shard) fn remove_handler_errors(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<(), ShardError> {
        self.remove_incidents(record, |group| group.kind == ProblemKind::HandlerFailed)
    }

    fn remove_matching(
        &mut self,
        record: &InstanceRecord,
        is_selected: impl Fn(&Incident) -> bool,
    ) -> Result<(), ShardError> {
        let (removed, kept): (Vec<_>, Vec<_>) =
            self.incidents(record)?.into_iter().partition(is_selected);
        for incident in &removed {
            self.index
                .leave_group(&mut *self.store, &record.address, &incident.problem);
        }
        if !removed.is_empty() {
            self.store_incidents(record, &kept);
        }
        Ok(())
    }

    /// Removes the messages of an instance's incidents, which can quote its history. The incidents remain.
    pub(in crate::shard) fn erase_incident_messages(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<(), ShardError> {
        let mut incidents = self.incidents(record)?;
        for Incident { problem, .. } in &mut incidents {
            self.index
                .leave_group(&mut *self.store, &record.address, problem);
            "the message was erased".clone_into(&mut problem.1.message);
            self.index
                .join_group(&mut *self.store, &record.address, problem);
        }
        if !incidents.is_empty() {
            self.store_incidents(record, &incidents);
        }
        Ok(())
    }

    fn add_incident(
        &mut self,
        record: &InstanceRecord,
        group: ProblemKey,
        message: &str,
    ) -> Result<(), ShardError> {
        if !self.semantics.reports_failures() {
            return Ok(());
        }
        let mut incidents = self.incidents(record)?;
        let same = incidents.iter().position(|known| known.problem.0 == group);
        let run_number = same.map_or(record.run_number, |at| incidents[at].run_number);
        let mut of_kind =
            (0..incidents.len()).filter(|at| incidents[*at].problem.0.kind == group.kind);
        let is_kept =
            group.kind == ProblemKind::Unresolved && self.semantics.keeps_unresolved_groups();
        let oldest = of_kind.nth_back(INCIDENTS_MAX - 1).filter(|_| !is_kept);
        if let Some(at) = same.or(oldest) {
            self.index.leave_group(
                &mut *self.store,
                &record.address,
                &incidents.remove(at).problem,
            );
        }
        let member = ProblemMember {
            at_ms: self.now_ms,
            key: record.address.key().unwrap_or_default().to_owned(),
            message: truncated(message).to_owned(),
        };
        let problem = (group, member);
        self.index
            .join_group(&mut *self.store, &record.address, &problem);
        incidents.push(Incident {
            problem,
            run_number,
        });
        self.store_incidents(record, &incidents);
        Ok(())
    }

    fn incidents(&self, record: &InstanceRecord) -> Result<Vec<Incident>, ShardError> {
        let key = index_keys::incidents(record.slot);
        Ok(self
            .store
            .get(&key)?
            .map_or(Ok(Vec::new()), |bytes| decode(&key, &bytes))?)
    }

    fn store_incidents(&mut self, record: &InstanceRecord, incidents: &[Incident]) {
        let key = index_keys::incidents(record.slot);
        if incidents.is_empty() {
            self.store.delete(&key);
        } else {
            self.store.put(&key, keys::encode_record(incidents));
        }
    }
}

fn group_of(record: &InstanceRecord, entry: &Unresolved) -> ProblemKey {
    // A method has a name instead of a line. Without a group of its own, its report would replace that of another.
    let is_method = entry.kind == vm::UnresolvedKind::CutOff;
    ProblemKey {
        worker: record.address.without_key(),
        kind: ProblemKind::Unresolved,
        code: entry.kind.as_str().to_owned(),
        location: entry
            .at
            .rsplit_once(':')
            .and_then(|(file, line)| Some((truncated(file).to_owned(), line.parse().ok()?)))
            .or_else(|| is_method.then(|| (truncated(&entry.at).to_owned(), 0))),
    }
}
