//! Tests in which all workers of a project are deployed, share one clock and reach each other.
//!
//! The [`TestWorker`] of such a test stands for one instance at a time. It keeps all events, so that a test can select
//! an instance that another worker has started, and still see its whole past.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::message::error_fields;
use transport::Address;
use vm::{Data, Intent, Program};

use super::record::Record;
use super::running::Running;
use super::{Failure, Logged, TestError, TestOptions, TestWorker, json, listed};
use crate::{Event, InjectedMessage};

/// The deployed workers, and what all of their instances have done.
pub(super) struct Project {
    workers: BTreeMap<String, Arc<Program>>,
    /// The programs by hash, including the fixes to which runs have migrated.
    programs: BTreeMap<[u8; 32], Arc<Program>>,
    events: Vec<Event>,
    /// The instances that have sent or received a message.
    instances: BTreeSet<Address>,
    all: Record,
    /// The records of the instances that were selected before, each with the number of events that it has seen.
    records: BTreeMap<Address, (Record, usize)>,
    has_selection: bool,
}

impl Project {
    pub(super) fn add(&mut self, root: &Address, event: &Event) {
        match event {
            Event::Sent { from, to, .. } => {
                let to = super::address(to).filter(|to| to.key().is_some());
                self.instances.extend(to.into_iter().chain([from.clone()]));
            }
            Event::Spawned { child, .. } => self.instances.extend([child.clone()]),
            other => self.all.add(root, &BTreeSet::new(), other.clone()),
        }
        self.events.push(event.clone());
    }

    /// Returns the stored name of a deployed worker, given any of its names.
    fn stored_name(&self, name: &str) -> Option<&String> {
        let mut workers = self.workers.iter();
        let found = workers
            .find(|(stored, program)| program.worker(name).is_some_and(|it| it.name == **stored));
        found.map(|(stored, _)| stored)
    }

    fn stored_address(&self, address: &Address) -> Result<Address, TestError> {
        let name = self
            .stored_name(address.name())
            .map_or(address.name(), String::as_str);
        Ok(Address::new(
            address.namespace().clone(),
            name,
            address.key(),
        )?)
    }

    /// Returns the program that an instance runs, or else would start with.
    fn program_of(&self, running: &Running, instance: &Address) -> Option<&Arc<Program>> {
        let own = running
            .view(instance)
            .and_then(|view| self.programs.get(&view.program.0));
        own.or_else(|| self.workers.get(instance.name()))
    }

    pub(super) fn unhandled_rejections(&self, running: &Running) -> Vec<String> {
        let instances = self.instances.iter();
        let rejections = instances
            .filter_map(|it| Some(running.unhandled_rejections(self.program_of(running, it)?, it)));
        rejections.flatten().collect()
    }
}

impl TestWorker {
    /// Deploys workers, each by its name and program. No instance is [selected](TestWorker::select) at first.
    ///
    /// # Errors
    /// Fails if there are no workers.
    pub fn project(
        workers: BTreeMap<String, Arc<Program>>,
        options: &TestOptions,
    ) -> Result<TestWorker, TestError> {
        let (name, first) = workers.first_key_value().ok_or(TestError::EmptyProject)?;
        let mut running = Running::empty(first, name, options)?;
        let programs =
            BTreeMap::from_iter(workers.values().map(|it| (it.hash().0, Arc::clone(it))));
        for (hash, program) in &programs {
            let own = workers.iter().filter(|(_, it)| it.hash().0 == *hash);
            running
                .sandbox
                .deploy(program, &Vec::from_iter(own.map(|(name, _)| name.as_str())))?;
        }
        let mut test =
            TestWorker::unstarted(Arc::clone(first), name.clone(), options.limits.clone());
        test.running = Some(running);
        test.record = Record::of_instance();
        test.project = Some(Project {
            workers,
            programs,
            events: Vec::new(),
            instances: BTreeSet::new(),
            all: Record::of_all(),
            records: BTreeMap::new(),
            has_selection: false,
        });
        test.advance(0)?;
        Ok(test)
    }

    /// Makes the other methods refer to an instance of a project, which need not exist yet. With `None`, the failures,
    /// dead letters and log are those of all instances.
    ///
    /// # Errors
    /// Fails if the worker is not deployed.
    pub fn select(&mut self, instance: Option<&Address>) -> Result<(), TestError> {
        let (Some(project), Some(running)) = (&mut self.project, &mut self.running) else {
            return Ok(());
        };
        project
            .programs
            .insert(self.program.hash().0, Arc::clone(&self.program));
        project.has_selection = instance.is_some();
        let Some(instance) = instance else {
            return Ok(());
        };
        let instance = &project.stored_address(instance)?;
        let program =
            project
                .program_of(running, instance)
                .ok_or_else(|| TestError::NotDeployed {
                    name: instance.name().to_owned(),
                    known: listed(project.workers.keys().cloned(), ""),
                })?;
        (self.program, running.program) = (Arc::clone(program), Arc::clone(program));
        instance.name().clone_into(&mut self.name);
        project.instances.insert(instance.clone());

        let calls = std::mem::take(&mut self.record.calls);
        let previous = std::mem::replace(&mut running.root, instance.clone());
        project.records.insert(
            previous,
            (std::mem::take(&mut self.record), project.events.len()),
        );
        let (mut record, seen) = project
            .records
            .remove(instance)
            .unwrap_or((Record::of_instance(), 0));
        for event in &project.events[seen..] {
            if !matches!(event, Event::Sent { from, .. } if !record.is_under_test(instance, from)) {
                record.add(instance, &BTreeSet::new(), event.clone());
            }
        }
        record.calls = calls;
        self.record = record;
        Ok(())
    }

    /// Starts the selected instance, as a client does.
    ///
    /// # Errors
    /// Fails if a workflow refuses the input, or already has another.
    pub fn start_selected(&mut self, input: Data) -> Result<(), TestError> {
        if !self.program.rules_of(&self.name).has_workflows() {
            if let Some(running) = &mut self.running {
                running.sandbox.start(&self.program, &running.root, input)?;
            }
            return self.advance(0);
        }
        let input = (!input.is_nullish()).then(|| format!(",\"input\":{}", input.to_json()));
        let message = format!("{{\"type\":\"#start\"{}}}", input.unwrap_or_default());
        let call = self.start_call(Data::from_json(&message, &self.limits)?)?;
        match self.reply_of(call).and_then(error_fields) {
            Some(error) => Err(TestError::NotStarted(
                json::value_of(&error)["message"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned(),
            )),
            None => Ok(()),
        }
    }

    /// Sends a client's message to an instance of a project, or to the name of a worker.
    pub fn send_to(&mut self, to: &Address, body: Data) -> Result<(), TestError> {
        if let (Some(project), Some(running)) = (&mut self.project, &mut self.running) {
            let to = project.stored_address(to)?;
            let to = match project.workers.get(to.name()) {
                Some(program)
                    if to.key().is_none()
                        && program
                            .worker(to.name())
                            .is_some_and(|it| it.options.keyed()) =>
                {
                    let key = program.key_of(to.name(), &body, &self.limits);
                    to.with_key(&key.map_err(|error| TestError::Key(Box::new(error)))?)?
                }
                _ => to,
            };
            project.instances.extend(to.key().map(|_| to.clone()));
            running.sandbox.inject(InjectedMessage {
                to,
                from: None,
                body,
                intent: Intent::Send,
            })?;
        }
        self.settle()
    }

    /// Returns whether a worker is part of the project, so that no mock receives its calls.
    pub fn is_deployed(&self, name: &str) -> bool {
        self.project
            .as_ref()
            .is_some_and(|it| it.stored_name(name).is_some())
    }

    /// Returns whether [`TestWorker::failures`] covers an instance.
    pub fn covers(&self, instance: &Address) -> bool {
        self.project.is_none()
            || self
                .address()
                .is_some_and(|root| self.selected_record().is_under_test(root, instance))
    }

    /// Like [`TestWorker::failures`], but in a project for all instances.
    pub fn all_failures(&self) -> &[Failure] {
        &self.whole_record().failures
    }

    /// Like [`TestWorker::log`], but in a project for all instances.
    pub fn all_log(&self) -> &[Logged] {
        &self.whole_record().log
    }

    fn whole_record(&self) -> &Record {
        self.project.as_ref().map_or(&self.record, |it| &it.all)
    }

    pub(super) fn selected_record(&self) -> &Record {
        match &self.project {
            Some(project) if !project.has_selection => &project.all,
            _ => &self.record,
        }
    }
}
