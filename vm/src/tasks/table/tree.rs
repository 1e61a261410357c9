//! [`Tree`]: a sorted map whose copies share their unchanged nodes, so that a turn pays only for what it changes.
//!
//! It is a B-tree that drops empty nodes and never merges others. Its shape depends on its history, which differs
//! between replicas, so no result and no charge may depend on the shape.

use std::iter::successors;
use std::sync::{Arc, OnceLock};

use js::segments::Output;

/// The maximum number of entries or children of a node.
const WIDTH: usize = 32;

#[derive(Clone)]
pub(super) struct Tree<K, V> {
    root: Option<Arc<Node<K, V>>>,
}

/// A subtree and its first key.
type Child<K, V> = (K, Arc<Node<K, V>>);

#[derive(Clone)]
struct Node<K, V> {
    contents: Contents<K, V>,
    /// The cached result of [`Tree::total`].
    total: OnceLock<u64>,
}

/// Neither list is empty.
#[derive(Clone)]
enum Contents<K, V> {
    Leaf(Vec<(K, V)>),
    Inner(Vec<Child<K, V>>),
}

/// Returns the position of the only child that can have a key.
fn child_of<K: Ord, V>(children: &[Child<K, V>], key: &K) -> usize {
    let after = children.partition_point(|(first, _)| first <= key);
    after.saturating_sub(1)
}

/// Inserts an item, and returns the items that no longer fit. Appending leaves full nodes behind.
fn insert_item<T>(items: &mut Vec<T>, at: usize, item: T) -> Option<Vec<T>> {
    if items.len() < WIDTH {
        items.insert(at, item);
        return None;
    }
    if at == WIDTH {
        return Some(vec![item]);
    }
    let mut upper = items.split_off(WIDTH / 2);
    match at.checked_sub(WIDTH / 2) {
        Some(at) => upper.insert(at, item),
        None => items.insert(at, item),
    }
    Some(upper)
}

impl<K: Ord + Copy, V: Clone> Node<K, V> {
    fn child(contents: Contents<K, V>) -> Child<K, V> {
        let total = OnceLock::new();
        let node = Node { contents, total };
        (node.first().0, Arc::new(node))
    }

    fn first(&self) -> &(K, V) {
        match &self.contents {
            Contents::Leaf(entries) => &entries[0],
            Contents::Inner(children) => children[0].1.first(),
        }
    }

    fn first_key(&self) -> Option<K> {
        match &self.contents {
            Contents::Leaf(entries) => entries.first().map(|(key, _)| *key),
            Contents::Inner(children) => children.first().map(|(key, _)| *key),
        }
    }

    fn contents_mut(node: &mut Arc<Self>) -> &mut Contents<K, V> {
        let node = Arc::make_mut(node);
        node.total.take();
        &mut node.contents
    }

    fn leaf_after(&self, is_before: &impl Fn(&K) -> bool) -> Option<&[(K, V)]> {
        match &self.contents {
            Contents::Leaf(entries) => {
                let rest = &entries[entries.partition_point(|(key, _)| is_before(key))..];
                (!rest.is_empty()).then_some(rest)
            }
            Contents::Inner(children) => {
                let after = children.partition_point(|(first, _)| is_before(first));
                let mut rest = children[after.saturating_sub(1)..].iter();
                rest.find_map(|(_, child)| child.leaf_after(is_before))
            }
        }
    }

    fn leaf_before(&self, end: &K) -> Option<&[(K, V)]> {
        match &self.contents {
            Contents::Leaf(entries) => {
                let start = &entries[..entries.partition_point(|(key, _)| key < end)];
                (!start.is_empty()).then_some(start)
            }
            Contents::Inner(children) => {
                let after = children.partition_point(|(first, _)| first < end);
                children[after.checked_sub(1)?].1.leaf_before(end)
            }
        }
    }

    fn first_after(&self, is_before: &impl Fn(&V) -> bool) -> Option<&(K, V)> {
        match &self.contents {
            Contents::Leaf(entries) => {
                entries.get(entries.partition_point(|(_, value)| is_before(value)))
            }
            Contents::Inner(children) => {
                let after = children.partition_point(|(_, child)| is_before(&child.first().1));
                let mut rest = children[after.saturating_sub(1)..].iter();
                rest.find_map(|(_, child)| child.first_after(is_before))
            }
        }
    }

    /// Returns the node's new sibling if it has split.
    fn insert(node: &mut Arc<Self>, key: K, value: V) -> Option<Child<K, V>> {
        let upper = match Node::contents_mut(node) {
            Contents::Leaf(entries) => {
                let at = entries.partition_point(|(known, _)| *known < key);
                Contents::Leaf(insert_item(entries, at, (key, value))?)
            }
            Contents::Inner(children) => {
                let at = child_of(children, &key);
                let (first, child) = &mut children[at];
                *first = key.min(*first);
                let sibling = Node::insert(child, key, value)?;
                Contents::Inner(insert_item(children, at + 1, sibling)?)
            }
        };
        Some(Node::child(upper))
    }

    /// The caller must drop the node if this leaves it empty.
    fn remove(node: &mut Arc<Self>, key: &K) -> Option<V> {
        match Node::contents_mut(node) {
            Contents::Leaf(entries) => {
                let at = entries.binary_search_by_key(key, |(key, _)| *key).ok()?;
                Some(entries.remove(at).1)
            }
            Contents::Inner(children) => {
                let at = child_of(children, key);
                let value = Node::remove(&mut children[at].1, key);
                match children[at].1.first_key() {
                    Some(first) => children[at].0 = first,
                    None => drop(children.remove(at)),
                }
                value
            }
        }
    }

    fn visit_mut<'a>(
        node: &'a mut Arc<Self>,
        skips_shared: bool,
        visit: &mut impl FnMut(K, &'a mut V),
    ) {
        if skips_shared && Arc::strong_count(node) > 1 {
            return;
        }
        match Node::contents_mut(node) {
            Contents::Leaf(entries) => {
                for (key, value) in entries {
                    visit(*key, value);
                }
            }
            Contents::Inner(children) => {
                for (_, child) in children {
                    Node::visit_mut(child, skips_shared, visit);
                }
            }
        }
    }

    fn total(&self, size_of: &impl Fn(&V) -> u64) -> u64 {
        *self.total.get_or_init(|| match &self.contents {
            Contents::Leaf(entries) => entries.iter().map(|(_, value)| size_of(value)).sum(),
            Contents::Inner(children) => {
                let totals = children.iter().map(|(_, child)| child.total(size_of));
                totals.sum()
            }
        })
    }
}

impl<K: Ord + Copy, V: Clone> Tree<K, V> {
    /// Iterates over the entries from the first whose key is at least `start`.
    pub(super) fn iter_from(&self, start: K) -> impl Iterator<Item = &(K, V)> + Clone {
        let root = self.root.as_deref();
        let first = root.and_then(|root| root.leaf_after(&|key| *key < start));
        // `successors` would search for the second leaf at once, and most callers need only one entry.
        let mut previous: Option<&[(K, V)]> = None;
        let leaves = std::iter::from_fn(move || {
            let leaf = match previous.and_then(<[_]>::last) {
                None => first?,
                Some((last, _)) => root?.leaf_after(&|key| key <= last)?,
            };
            previous = Some(leaf);
            previous
        });
        leaves.flatten()
    }

    /// Iterates backwards over the entries whose keys are less than `end`.
    pub(super) fn iter_before(&self, end: K) -> impl Iterator<Item = &(K, V)> {
        let before = |end: &K| self.root.as_ref()?.leaf_before(end);
        successors(before(&end), move |leaf| before(&leaf[0].0)).flat_map(|leaf| leaf.iter().rev())
    }

    /// Returns the first entry for which `is_before` is false. It must be false for all later ones too.
    pub(super) fn first_after(&self, is_before: impl Fn(&V) -> bool) -> Option<&(K, V)> {
        self.root.as_ref()?.first_after(&is_before)
    }

    pub(super) fn get(&self, key: K) -> Option<&V> {
        let mut node = self.root.as_deref()?;
        loop {
            match &node.contents {
                Contents::Leaf(entries) => {
                    let at = entries.binary_search_by_key(&key, |(key, _)| *key).ok()?;
                    return Some(&entries[at].1);
                }
                Contents::Inner(children) => node = &children[child_of(children, &key)].1,
            }
        }
    }

    pub(super) fn get_mut(&mut self, key: K) -> Option<&mut V> {
        let mut node = self.root.as_mut()?;
        loop {
            match Node::contents_mut(node) {
                Contents::Leaf(entries) => {
                    let at = entries.binary_search_by_key(&key, |(key, _)| *key).ok()?;
                    return Some(&mut entries[at].1);
                }
                Contents::Inner(children) => {
                    let at = child_of(children, &key);
                    node = &mut children[at].1;
                }
            }
        }
    }

    /// Adds an entry whose key is new.
    pub(super) fn insert(&mut self, key: K, value: V) {
        let Some(root) = &mut self.root else {
            self.root = Some(Node::child(Contents::Leaf(vec![(key, value)])).1);
            return;
        };
        if let Some(sibling) = Node::insert(root, key, value) {
            let children = vec![(root.first().0, Arc::clone(root)), sibling];
            *root = Node::child(Contents::Inner(children)).1;
        }
    }

    pub(super) fn remove(&mut self, key: K) -> Option<V> {
        let root = self.root.as_mut()?;
        let value = Node::remove(root, &key);
        while let Contents::Inner(children) = &root.contents
            && let [(_, only)] = &children[..]
        {
            *root = Arc::clone(only);
        }
        self.root.take_if(|root| root.first_key().is_none());
        value
    }

    /// Visits the entries in order. With `skips_shared`, it may omit those that have not changed since the tree was
    /// last cloned.
    pub(super) fn visit_mut<'a>(
        &'a mut self,
        skips_shared: bool,
        mut visit: impl FnMut(K, &'a mut V),
    ) {
        if let Some(root) = &mut self.root {
            Node::visit_mut(root, skips_shared, &mut visit);
        }
    }

    /// Returns the total size of the values. Subtotals are cached, so `size_of` must always be the same function.
    pub(super) fn total(&self, size_of: impl Fn(&V) -> u64) -> u64 {
        self.root.as_ref().map_or(0, |root| root.total(&size_of))
    }
}

impl<K: Send + Sync + 'static, V: Send + Sync + 'static> Node<K, V> {
    fn write(&self, out: &mut Output<'_>, write: &impl Fn(&V, &mut Output<'_>)) {
        match &self.contents {
            Contents::Leaf(entries) => entries.iter().for_each(|(_, value)| write(value, out)),
            Contents::Inner(children) => {
                for (_, child) in children {
                    out.shared(child, |out| child.write(out, write));
                }
            }
        }
    }
}

impl<K: Send + Sync + 'static, V: Send + Sync + 'static> Tree<K, V> {
    /// Writes the values, and reuses the segments of unchanged subtrees. The output must be segmented.
    pub(super) fn write(&self, out: &mut Output<'_>, write: impl Fn(&V, &mut Output<'_>)) {
        if let Some(root) = &self.root {
            root.write(out, &write);
        }
    }
}

impl<K, V> Default for Tree<K, V> {
    fn default() -> Tree<K, V> {
        Tree { root: None }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn a_tree_behaves_like_a_map_and_a_change_copies_one_path() {
        let (mut tree, mut model) = (Tree::default(), BTreeMap::new());
        // The first half mostly grows the tree to three levels, and the second half empties it.
        for round in 0..8000_u64 {
            let (copy, total) = (tree.clone(), model.values().sum::<u64>());
            let key = round * round % 7919;
            let present = model.range(key..).chain(&model).next().map(|(key, _)| *key);
            match present
                .filter(|present| round >= 4000 || *present == key || round.is_multiple_of(5))
            {
                Some(key) => assert_eq!(tree.remove(key), model.remove(&key)),
                None if round < 4000 => {
                    tree.insert(key, 0);
                    *tree.get_mut(key).unwrap() = 2 * key;
                    model.insert(key, 2 * key);
                }
                None => break,
            }
            let mut changed = 0;
            tree.visit_mut(true, |_, _| changed += 1);
            assert!(changed <= WIDTH + 1);
            assert_eq!(copy.total(|value| *value), total);
            assert_eq!(tree.get(key), model.get(&key));
            let pair = |(key, value): (&u64, &u64)| (*key, *value);
            let (later, earlier) = (model.range(key..), model.range(..key).rev());
            let first = tree.first_after(|value| *value < 2 * key).copied();
            assert_eq!(first, later.clone().next().map(pair));
            assert!((tree.iter_from(key).copied().take(40)).eq(later.map(pair).take(40)));
            assert!((tree.iter_before(key).copied().take(40)).eq(earlier.map(pair).take(40)));
        }
        assert!(tree.root.is_none());
    }
}
