//! Builds the built-in objects from the table of intrinsics and the names of the built-in functions.

use crate::data::value::{HeapId, NativeIndex};
use crate::image::{
    Attributes, Class, Flags, HeapNode, INTRINSICS_MAX, Intrinsic, IntrinsicKind, Key, Slot,
};
use crate::machine::natives::{Family, Natives};

/// The built-in objects under construction.
pub(super) struct Realm {
    pub(super) nodes: Vec<HeapNode>,
    natives: &'static Natives,
}

impl Realm {
    /// Creates the intrinsics, and links the constructors to their prototypes and to the global object.
    pub(super) fn new(natives: &'static Natives) -> Realm {
        let mut realm = Realm {
            nodes: vec![HeapNode::new(Class::Record, None); INTRINSICS_MAX],
            natives,
        };
        for &intrinsic in Intrinsic::ALL {
            let mut node = match intrinsic.kind() {
                IntrinsicKind::Symbol | IntrinsicKind::Private => {
                    HeapNode::internal(Class::Symbol, [intrinsic.name().into()])
                }
                _ if intrinsic == Intrinsic::FunctionPrototype => realm.native("#nothing"),
                _ if intrinsic.id().is_marked() => realm.native(intrinsic.name()),
                _ => HeapNode::new(Class::Object, None),
            };
            node.prototype = intrinsic.parent().map(Intrinsic::id);
            *realm.node(intrinsic.id()) = node;
        }
        for &intrinsic in Intrinsic::ALL {
            let name = intrinsic.name();
            match intrinsic.kind() {
                IntrinsicKind::Global | IntrinsicKind::Namespace => realm.value(
                    Intrinsic::GlobalObject,
                    name,
                    intrinsic.id(),
                    Attributes::METHOD,
                ),
                IntrinsicKind::Symbol => realm.value(
                    Intrinsic::Symbol,
                    &name["Symbol.".len()..],
                    intrinsic.value(),
                    Attributes::NONE,
                ),
                _ => {}
            }
            if let Some(prototype) = Intrinsic::named(&format!("{name}.prototype"))
                .filter(|_| intrinsic.id().is_marked())
            {
                realm.value(intrinsic, "prototype", prototype.id(), Attributes::NONE);
                realm.value(prototype, "constructor", intrinsic.id(), Attributes::METHOD);
            }
        }
        realm
    }

    /// Returns a node for modification.
    pub(super) fn node(&mut self, id: HeapId) -> &mut HeapNode {
        &mut self.nodes[id.index() as usize]
    }

    /// Adds a node. `is_marked` is set for a function.
    pub(super) fn add(&mut self, node: HeapNode, is_marked: bool) -> HeapId {
        self.nodes.push(node);
        HeapId::new(self.nodes.len() as u32 - 1, is_marked)
    }

    fn native(&self, name: &str) -> HeapNode {
        let index = self
            .natives
            .find(name)
            .or_else(|| self.natives.find("#nothing"));
        let node = HeapNode::new(Class::Native, Some(Intrinsic::FunctionPrototype.id()));
        node.with_word(index.map_or(0, |index| index.0 as u32))
            .with_flag(Flags::LAZY)
    }

    /// Creates the function object of a built-in, or returns it if it is an intrinsic.
    pub(super) fn function(&mut self, name: &str) -> HeapId {
        Intrinsic::named(name).map_or_else(|| self.add(self.native(name), true), Intrinsic::id)
    }

    /// Adds or replaces a data property.
    pub(super) fn value(
        &mut self,
        holder: Intrinsic,
        key: impl Into<Key>,
        value: impl Into<Slot>,
        attributes: Attributes,
    ) {
        self.define(holder.id(), &key.into(), value.into(), attributes);
    }

    /// Like `value`, for any node.
    pub(super) fn define(
        &mut self,
        holder: HeapId,
        key: &Key,
        value: Slot,
        attributes: Attributes,
    ) {
        let natives = self.natives;
        let node = self.node(holder);
        if node.has(Flags::LAZY) {
            let native = natives.get(NativeIndex(u64::from(node.word)));
            node.set_flag(Flags::LAZY, false);
            node.properties.insert(
                &"length".into(),
                f64::from(native.length).into(),
                Attributes::CONFIGURABLE,
            );
            node.properties.insert(
                &"name".into(),
                native.function_name().into(),
                Attributes::CONFIGURABLE,
            );
        }
        node.properties.insert(key.slot(), value, attributes);
    }

    /// Sets `Symbol.toStringTag`.
    pub(super) fn tag(&mut self, holder: Intrinsic, tag: &str) {
        self.value(
            holder,
            Intrinsic::SymbolToStringTag,
            tag,
            Attributes::CONFIGURABLE,
        );
    }

    /// Gives a function, such as `Array.prototype.values`, a second name, such as `Array.prototype[@@iterator]`.
    pub(super) fn alias(&mut self, alias: &str, name: &str) {
        let function = self.property(name);
        if let Some((holder, key)) = location(alias) {
            self.value(holder, key, function, Attributes::METHOD);
        }
    }

    /// Returns the value that a name such as `Array.prototype.values` refers to.
    pub(super) fn property(&mut self, name: &str) -> Slot {
        let entry = location(name)
            .and_then(|(holder, key)| self.node(holder.id()).properties.get(key.slot()));
        entry.map_or(Slot::Undefined, |entry| entry.value.clone())
    }

    /// Installs the functions and constants of a family where their names say.
    pub(super) fn install(&mut self, family: &Family) {
        for native in family.natives {
            let (kind, path) = native.name.split_once(' ').unwrap_or(("", native.name));
            let is_constructor =
                Intrinsic::named(path).is_some_and(|known| known.kind() != IntrinsicKind::Function);
            if path.starts_with('#') || is_constructor {
                continue;
            }
            let (holder, key) =
                location(path).expect("the name of a built-in starts with an intrinsic");
            let function = self.function(native.name);
            if kind.is_empty() {
                self.value(holder, key, function, Attributes::METHOD);
                continue;
            }
            let accessor = self.property(path).as_node();
            let accessor = accessor
                .unwrap_or_else(|| self.add(HeapNode::internal(Class::Accessor, []), false));
            self.node(accessor)
                .set_slot(usize::from(kind == "set"), function);
            self.value(
                holder,
                key,
                accessor,
                Attributes::CONFIGURABLE.with(Attributes::ACCESSOR, true),
            );
        }
        for constant in family.constants {
            let (holder, key) =
                location(constant.name).expect("the name of a constant starts with an intrinsic");
            self.value(holder, key, constant.value, Attributes::NONE);
        }
    }
}

/// Splits a name into the object that holds the property, and its key.
fn location(name: &str) -> Option<(Intrinsic, Key)> {
    if let Some((holder, symbol)) = name.split_once("[@@") {
        let symbol = Intrinsic::named(&format!("Symbol.{}", symbol.strip_suffix(']')?))?;
        return Some((Intrinsic::named(holder)?, symbol.into()));
    }
    match name.rsplit_once('.') {
        Some((holder, key)) => Some((Intrinsic::named(holder)?, key.into())),
        None => Some((Intrinsic::GlobalObject, name.into())),
    }
}
