//! The write barrier, through which the host learns of changes to data that is older than the running code.
//!
//! Nodes are numbered by age. A write to a node that is older than the host's boundary is reported. A younger node can be
//! shared too, but reporting those writes would slow down every stream, so they leave only a mark. Nothing here is charged.

use crate::bytecode::standard::FileOrigin;
use crate::codes;
use crate::data::value::HeapId;
use crate::error::Trap;
use crate::image::{Class, Flags, HeapNode};
use crate::machine::Machine;
use crate::machine::host::Interest;

/// The state of the barrier.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    /// Writes to the nodes below this index are examined.
    pub(crate) below: u32,
    /// The index of the first node since the last change of scope. No other code can have seen the later ones.
    entered_at: u32,
    interest: Option<Interest>,
    has_undo_log: bool,
    /// Whether the job that has opened that log is still running. The caller of a step must be able to await it.
    is_opening_job: bool,
    has_reported_script: bool,
    /// The young node that was reported last, which a loop writes again.
    last_young: Option<HeapId>,
    /// While [`Machine::find_own_write`] runs, the index of its first node.
    searched_below: Option<u32>,
    own_write: Option<Trap>,
}

impl HeapNode {
    /// Returns whether a write to this node changes data. The engine also writes to promises and lazy functions when a script
    /// merely uses them.
    pub fn is_data(&self) -> bool {
        let is_data = matches!(
            self.class,
            Class::Object
                | Class::Array
                | Class::Arguments
                | Class::Error
                | Class::Primitive
                | Class::Date
                | Class::RegExp
                | Class::Map
                | Class::Set
                | Class::Table
                | Class::WeakMap
                | Class::WeakSet
                | Class::ArrayBuffer
                | Class::Variable
                | Class::Closure
                | Class::Generator
                | Class::AsyncGenerator
                | Class::ArrayIterator
                | Class::StringIterator
                | Class::MapIterator
                | Class::SetIterator
                | Class::MatchIterator
        );
        is_data && !self.has(Flags::LAZY)
    }
}

impl Machine<'_> {
    /// Sets whether some try has an undo log, in which case the writes of all other code matter too.
    pub fn set_has_undo_log(&mut self, has_undo_log: bool) {
        self.state.watch.has_undo_log = has_undo_log;
        self.state.watch.is_opening_job = self.running_origin().is_some();
        self.forget_interest();
    }

    /// Runs a predicate, and also returns an error if the script's own code in it has changed older data. The host is not
    /// notified of any write, so the caller must discard them.
    pub fn find_own_write<T>(&mut self, run: impl FnOnce(&mut Self) -> T) -> (T, Option<Trap>) {
        let first = self.heap.nodes.next_index();
        let search = Watch {
            below: first,
            searched_below: Some(first),
            ..Watch::default()
        };
        let outer = std::mem::replace(&mut self.state.watch, search);
        let result = run(self);
        let search = std::mem::replace(&mut self.state.watch, outer);
        (result, search.own_write)
    }

    #[inline]
    pub(super) fn watch_scope(&mut self) {
        if !self.state.protects_modules {
            self.state.watch.entered_at = self.heap.nodes.next_index();
            if self.state.watch.is_opening_job && self.running_origin().is_none() {
                self.state.watch.is_opening_job = false;
            }
            self.forget_interest();
        }
    }

    #[inline]
    fn forget_interest(&mut self) {
        let watch = &mut self.state.watch;
        watch.interest = None;
        watch.has_reported_script = false;
        watch.last_young = None;
        watch.below = match self.state.scope {
            _ if let Some(first) = watch.searched_below => first,
            _ if watch.has_undo_log => u32::MAX,
            Some(_) => watch.entered_at,
            None => 0,
        };
    }

    /// Returns `None` while the host itself is writing.
    fn interest(&mut self) -> Option<Interest> {
        if self.state.watch.interest.is_none() {
            let interest = self.host.interest(self)?;
            let watch = &mut self.state.watch;
            watch.below = match interest.boundary {
                _ if interest.logging_try.is_some() => u32::MAX,
                Some(_) if interest.is_try => watch.entered_at,
                boundary => boundary.map_or(0, HeapId::index),
            };
            watch.interest = Some(interest);
        }
        self.state.watch.interest
    }

    #[inline(never)]
    pub(super) fn examine_write(&mut self, id: HeapId) {
        if self.state.protects_modules {
            return self.check_module_write(id);
        }
        if self.state.watch.searched_below.is_some() {
            return self.examine_predicate_write(id);
        }
        let host = self.host;
        let Some(interest) = self.interest() else {
            return;
        };
        if let Some(scope) = interest.logging_try {
            self.examine_outside_write(id, scope);
        }
        match interest.boundary {
            Some(boundary) if id.index() < boundary.index() => host.note_write(self, id),
            Some(_) if interest.is_try => self.examine_young_write(id),
            _ => {}
        }
    }

    fn examine_predicate_write(&mut self, id: HeapId) {
        let node = self.node(id);
        // The engine moves `lastIndex` in a mere search.
        let is_change = node.is_data() && node.class != Class::RegExp;
        let is_own = self.running_origin() == Some(FileOrigin::Script);
        if is_change && is_own && self.state.watch.own_write.is_none() {
            let message = "a predicate cannot change data, because it runs any number of times; make the change after the wait";
            let mut trap = Trap::fatal(codes::STAGE, message);
            trap.0.call_sites = self.call_sites();
            self.state.watch.own_write = Some(trap);
        }
    }

    fn examine_young_write(&mut self, id: HeapId) {
        let watch = &self.state.watch;
        if id.index() >= watch.entered_at
            || watch.last_young == Some(id)
            || !self.node(id).is_data()
        {
            return;
        }
        self.state.watch.last_young = Some(id);
        match self.running_origin() {
            Some(FileOrigin::Script | FileOrigin::Package) => self.host.note_young_write(self, id),
            _ => self.flag_shared(id, Flags::WRITTEN_BY_TRY),
        }
    }

    fn examine_outside_write(&mut self, id: HeapId, logging_try: HeapId) {
        let (host, origin) = (self.host, self.running_origin());
        let watch = &self.state.watch;
        // Code that reads a value must write or suspend to keep it, and suspending is a write too.
        let is_script = origin == Some(FileOrigin::Script) && !watch.has_reported_script;
        if is_script && (!watch.is_opening_job || self.node(id).is_data()) {
            self.state.watch.has_reported_script = true;
            host.note_outside_script(self);
        }
        if id.index() < logging_try.index() || origin == Some(FileOrigin::Package) {
            host.note_outside_write(self, id);
        } else {
            self.flag_shared(id, Flags::WRITTEN_BESIDE_LOG);
        }
    }

    fn flag_shared(&mut self, id: HeapId, flag: Flags) {
        let node = self.node(id);
        if id.index() < self.state.watch.entered_at && !node.has(flag) && node.is_data() {
            self.heap.nodes.get_mut(id).set_flag(flag, true);
        }
    }

    /// Returns the origin of the innermost function, unless a job of the engine is running.
    pub fn running_origin(&self) -> Option<FileOrigin> {
        Some(self.code.details(self.running_functions().next()?)?.origin)
    }

    /// Returns a weak collection for a change to the entry of `key`. Compilers keep private fields in such entries, so the
    /// entry of a young key counts as a part of that key.
    pub(crate) fn weak_node_mut(&mut self, collection: HeapId, key: HeapId) -> &mut HeapNode {
        let is_watched = collection.index() < self.state.watch.below;
        if !is_watched || self.state.protects_modules || self.state.watch.searched_below.is_some() {
            return self.node_mut(collection);
        }
        let boundary = self.interest().and_then(|it| it.boundary);
        if boundary.is_none_or(|it| key.index() < it.index()) {
            return self.node_mut(collection);
        }
        self.examine_write(key);
        self.heap.nodes.get_mut(collection)
    }

    /// Records a write to a module object by the script's own code. Built-ins write to regular expressions and lazy
    /// functions when a script merely reads them.
    fn check_module_write(&mut self, id: HeapId) {
        let node = self.node(id);
        let is_shared = (id.index() as usize) < self.heap.nodes.base().nodes.len()
            && node.class != Class::RegExp
            && !node.has(Flags::LAZY);
        let details = self.code.details(self.frame.code.index);
        if is_shared && details.is_some_and(|details| details.origin == FileOrigin::Script) {
            let sites = self.call_sites();
            self.state.rare().violation.get_or_insert(sites);
        }
    }
}
