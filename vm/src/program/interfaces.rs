//! Reads the [`Interface`] of each class from the heap that its program starts with.

use js::data::value::HeapId;
use js::image::{Class, HeapNode, Key, Slot};

use super::{Program, WorkerDefinition};
use crate::methods::{Interface, Signature};

/// The property of a class in which `runtime/api/formerly.ts` lists the former methods.
const FORMER_METHODS: &str = "#formerly";

fn property<'n>(node: &'n HeapNode, name: &str) -> Option<&'n Slot> {
    Some(&node.properties.get(Key::from(name).slot())?.value)
}

impl Program {
    /// Returns the calls that a worker accepts, if it is an actor or a workflow class.
    pub fn interface(&self, worker: &str) -> Option<&Interface> {
        let all = self.interfaces.get_or_init(|| {
            let workers = self.workers().filter(|_| self.rules().has_workflows());
            workers
                .filter_map(|it| Some((it.name.clone(), self.read_interface(it)?)))
                .collect()
        });
        all.get(worker)
    }

    fn read_interface(&self, worker: &WorkerDefinition) -> Option<Interface> {
        let base = self.code().base()?;
        let node = |id: HeapId| base.nodes.get(id.index() as usize);
        let class = node(worker.body_in(base)?)?;
        let prototype = node(property(class, "prototype")?.as_node()?);
        let methods = worker.class()?.handlers.iter().filter_map(|name| {
            // A corrupt base may have a cycle of prototypes.
            let mut holders =
                std::iter::successors(prototype, |it| node(it.prototype?)).take(base.nodes.len());
            let method = holders.find_map(|it| property(it, name))?;
            let closure = node(method.as_node()?).filter(|it| it.class == Class::Closure)?;
            let function = self.code().functions.get(closure.word as usize)?;
            Some(Signature::of_source(
                name,
                self.sources().slice(function.span),
            ))
        });
        let formerly = property(class, FORMER_METHODS).and_then(Slot::as_text);
        Some(Interface::new(
            methods,
            &formerly.map(ToString::to_string).unwrap_or_default(),
        ))
    }
}
