//! `Array` and the array iterator. Typed arrays share the methods that are generic over a [`elements::Kind`].

mod copying;
mod creating;
pub(super) mod elements;
pub(super) mod iterator;
pub(super) mod mutating;
pub(super) mod reading;

use super::Library;
use super::realm::Realm;
use crate::image::{Attributes, Class, HeapNode, Intrinsic, Key};

pub(super) static LIBRARY: Library = Library {
    families: &[
        &creating::FAMILY,
        &reading::FAMILY,
        &copying::FAMILY,
        &mutating::FAMILY,
        &iterator::FAMILY,
    ],
    setup,
};

const UNSCOPABLES: [&str; 16] = [
    "at",
    "copyWithin",
    "entries",
    "fill",
    "find",
    "findIndex",
    "findLast",
    "findLastIndex",
    "flat",
    "flatMap",
    "includes",
    "keys",
    "toReversed",
    "toSorted",
    "toSpliced",
    "values",
];

fn setup(realm: &mut Realm) {
    realm.node(Intrinsic::ArrayPrototype.id()).class = Class::Array;
    realm.alias("Array.prototype[@@iterator]", "Array.prototype.values");
    realm.tag(Intrinsic::ArrayIteratorPrototype, "Array Iterator");
    let unscopables = realm.add(HeapNode::new(Class::Object, None), false);
    for name in UNSCOPABLES {
        realm.define(unscopables, &Key::from(name), true.into(), Attributes::ALL);
    }
    realm.value(
        Intrinsic::ArrayPrototype,
        Intrinsic::SymbolUnscopables,
        unscopables,
        Attributes::CONFIGURABLE,
    );
}
