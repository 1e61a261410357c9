//! [`Carried`]: the states of a run in a form that does not depend on its program, for the next run to inherit.
//!
//! The objects of the states are copied with their identity. Classes, functions and other objects that belong to the
//! modules become [`Name`]s. Values that belong to the run's control flow, such as closures and pending promises,
//! become [`DROPPED`].

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};

use super::Tasks;
use super::names::{Name, Names};
use crate::program::{Program, ProgramHash, WorkerDefinition};
use js::data::Data;
use js::data::value::{HeapId, HostRef};
use js::image::layout::{promise, symbol};
use js::image::{Attributes, Base, Class, HeapNode, INTRINSICS_MAX, Image, Intrinsic, Key, Slot};

/// Stands for a value that cannot be carried.
const DROPPED: Slot = Slot::Host(HostRef::EXPIRED);
/// The first byte of the encoding.
const FORMAT: u8 = 1;

/// The details that the plain values of a run's states do not show. History stores them, so fields never change.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Carried {
    pub(crate) program: ProgramHash,
    /// The version of each state.
    pub(crate) versions: Vec<u32>,
    /// The object of each state. A command tree has none.
    pub(crate) roots: Vec<Option<HeapId>>,
    /// The origin of the nodes that are not the run's own data, by their position in `nodes`.
    pub(crate) links: BTreeMap<u32, Link>,
    /// The objects, which refer to each other by position. Encoded after the rest.
    #[serde(skip)]
    pub(crate) nodes: Vec<HeapNode>,
    /// The image from which they were copied.
    #[serde(skip)]
    source: Image,
}

/// A reference to a node outside the states.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Link {
    /// The node, if it is in the base. It is valid only in the same program.
    pub(crate) shared: Option<HeapId>,
    pub(crate) name: Option<Name>,
    /// Whether the node is constant data that has been copied too, in case the next program has another value.
    pub(crate) is_copied: bool,
}

impl Carried {
    /// Describes the states of a command tree.
    pub(crate) fn of_versions(program: &Program, versions: Vec<u32>) -> Carried {
        Carried {
            program: program.hash(),
            versions,
            roots: Vec::new(),
            links: BTreeMap::new(),
            nodes: Vec::new(),
            source: Image::new(),
        }
    }

    pub(crate) fn encode(mut self, program: &Program) -> Data {
        let image = self
            .source
            .with_nodes(std::mem::take(&mut self.nodes), Vec::new());
        let mut bytes = postcard::to_extend(&self, vec![FORMAT]).unwrap_or_default();
        image.encode(&Base::default(), program.code().image_context(), &mut bytes);
        Data::text(STANDARD.encode(bytes))
    }

    /// Returns `None` if the data is damaged.
    pub(crate) fn decode(data: &Data, program: &Program) -> Option<Carried> {
        let bytes = STANDARD.decode(data.as_text()?.as_ascii()?).ok()?;
        let (carried, rest) = postcard::take_from_bytes(bytes.strip_prefix(&[FORMAT])?).ok()?;
        let image = Image::decode(rest, &Base::default(), program.code().image_context()).ok()?;
        Some(Carried {
            nodes: image.nodes().cloned().collect(),
            ..carried
        })
    }
}

impl Tasks {
    pub(crate) fn carried(&self, program: &Program, definition: &WorkerDefinition) -> Carried {
        let of_class = definition.class().map(|class| class.version);
        let of_states = self.table().states.iter().map(|state| state.version);
        let mut carried =
            Carried::of_versions(program, of_class.into_iter().chain(of_states).collect());
        carried.source = self.image.clone();
        let mut copier = Copier {
            tasks: self,
            names: Names::new(self, program.code(), definition),
            positions: BTreeMap::new(),
            found: Vec::new(),
        };
        for (_, object) in self.states() {
            let is_copied = self
                .node(object)
                .is_some_and(|node| copier.is_data(object, node));
            carried
                .roots
                .push(is_copied.then(|| copier.position(object, true)));
        }
        while let Some((id, is_copied)) = copier.found.get(carried.nodes.len()).copied() {
            let is_shared = copier.is_shared(id);
            if is_shared || !is_copied {
                let link = Link {
                    shared: is_shared.then_some(id),
                    name: copier.names.of(id),
                    is_copied,
                };
                carried.links.insert(carried.nodes.len() as u32, link);
            }
            let node = self.node(id).filter(|_| is_copied);
            let placeholder = || HeapNode::new(Class::Record, None);
            carried
                .nodes
                .push(node.map_or_else(placeholder, |node| copier.copy(node)));
        }
        carried
    }
}

struct Copier<'a> {
    tasks: &'a Tasks,
    names: Names,
    positions: BTreeMap<u32, u32>,
    /// The nodes by position, each with whether it is copied.
    found: Vec<(HeapId, bool)>,
}

impl Copier<'_> {
    fn is_shared(&self, id: HeapId) -> bool {
        (id.index() as usize) < self.tasks.base.nodes.len()
    }

    fn position(&mut self, id: HeapId, is_copied: bool) -> HeapId {
        let position = self.positions.entry(id.index()).or_insert_with(|| {
            self.found.push((id, is_copied));
            self.found.len() as u32 - 1
        });
        HeapId::new(*position, id.is_marked())
    }

    /// Returns whether a node has a meaning without the run's code and waits.
    fn is_data(&self, id: HeapId, node: &HeapNode) -> bool {
        use Class::*;
        match node.class {
            _ if id.is_marked() || (id.index() as usize) < INTRINSICS_MAX => false,
            Object | Array | Arguments | Error | Primitive | Date | RegExp | Frozen => true,
            Table | Map | Set | WeakMap | WeakSet | ArrayBuffer | TypedArray | DataView => true,
            Symbol => node.word == symbol::IS_REGISTERED || !self.is_shared(id),
            Promise => node.word != promise::PENDING,
            // Such as a `remote` stub.
            Proxy => node
                .slot(1)
                .as_node()
                .is_some_and(|handler| self.is_shared(handler)),
            _ => false,
        }
    }

    fn copy(&mut self, original: &HeapNode) -> HeapNode {
        let mut node = original.clone();
        // The sender of a message has been told that the previous run ended.
        node.properties.remove(Key::from(Intrinsic::Sender).slot());
        // The next run may initialise the fields that a rollback has set aside, whose values would then be stale.
        node.properties.remove(Key::from(Intrinsic::Fields).slot());
        if node.class == Class::Promise {
            node = node.with_slots([original.slot(promise::RESULT).clone()]);
        }
        let prototype = node.prototype.take();
        node.rewrite(|slot| {
            if let Some(id) = slot.reference() {
                *slot = match (self.reference(id, false), &*slot) {
                    (Some(position), Slot::Symbol(_)) => Slot::Symbol(position),
                    (Some(position), _) => Slot::Node(position),
                    // A private name cannot be dropped silently.
                    (None, Slot::Symbol(_)) => Slot::Symbol(self.position(id, false)),
                    (None, _) => DROPPED,
                };
            }
        });
        node.prototype = prototype.map(|id| {
            self.reference(id, true)
                .unwrap_or_else(|| self.position(id, false))
        });
        node
    }

    /// Returns the position of a node, or `None` if it is dropped.
    fn reference(&mut self, id: HeapId, is_prototype: bool) -> Option<HeapId> {
        let node = self.tasks.node(id)?;
        if let Some(position) = self.positions.get(&id.index()) {
            return Some(HeapId::new(*position, id.is_marked()));
        }
        let is_known = self.is_shared(id) || self.names.contains(id);
        let has_code = || {
            node.properties.iter().any(|entry| {
                entry.attributes().has(Attributes::ACCESSOR)
                    || entry.value.as_node().is_some_and(HeapId::is_marked)
            })
        };
        let is_copied = self.is_data(id, node) && !((is_known || is_prototype) && has_code());
        (is_copied || is_known).then(|| self.position(id, is_copied))
    }
}
