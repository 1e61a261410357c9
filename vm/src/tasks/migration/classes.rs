//! Compares the fields of the classes that modules declare.

use super::bodies::{Renames, key};
use super::plan::{ClassMove, Field, TaskPlan};
use super::script::Script;
use js::data::value::HeapId;
use js::image::{Intrinsic, Key};

/// The maximum number of parents of a class that are examined.
pub(super) const PARENTS_MAX: usize = 64;

/// The properties that a class and its parents give to an instance.
#[derive(Default)]
struct Layout {
    fields: Vec<Field>,
    /// The properties that the constructors assign.
    assigned: Vec<String>,
}

impl Layout {
    fn of(script: &Script<'_>, class: HeapId) -> Layout {
        let unit = script.unit;
        let chain = std::iter::successors(Some(class), |class| unit.node(*class)?.prototype);
        let chain: Vec<HeapId> = chain.take(PARENTS_MAX).collect();
        let mut layout = Layout::default();
        for class in chain.into_iter().rev() {
            layout.add_fields(script, class);
            let targets = unit
                .function_of(class)
                .into_iter()
                .flat_map(|function| script.body(function).assigned());
            let names = targets.filter_map(|target| target.strip_prefix("this."));
            layout.assigned.extend(
                names
                    .filter(|name| !name.contains(['.', '[', '(']))
                    .map(str::to_owned),
            );
        }
        layout
    }

    fn add_fields(&mut self, script: &Script<'_>, class: HeapId) -> Option<()> {
        let unit = script.unit;
        let initialiser = unit
            .node(class)?
            .properties
            .get(Key::from(Intrinsic::Fields).slot())?
            .value
            .as_node()?;
        let (closure, (_, details)) = (
            unit.node(initialiser)?,
            unit.function(unit.function_of(initialiser)?)?,
        );
        for name in &details.fields {
            let capture = details.captures.iter().position(|capture| capture == name);
            let name = key(unit.code, *name);
            let private_name = capture
                .filter(|_| name.starts_with('#'))
                .and_then(|at| closure.slot(at).reference());
            // A subclass that declares a public field again replaces its value.
            self.fields
                .retain(|field| field.name != name || field.private_name.is_some());
            self.fields.push(Field {
                name,
                private_name,
                initialiser: Some(initialiser),
                is_new: false,
                renames: None,
            });
        }
        Some(())
    }

    /// Adds the properties that only a constructor creates.
    fn all_fields(&self) -> Vec<Field> {
        let mut fields = self.fields.clone();
        for name in &self.assigned {
            if fields.iter().all(|field| field.name != *name) {
                fields.push(Field {
                    name: name.clone(),
                    private_name: None,
                    initialiser: None,
                    is_new: false,
                    renames: None,
                });
            }
        }
        fields
    }
}

pub(super) fn worker_fields(script: &Script<'_>) -> Vec<Field> {
    let class = script.unit.roots(script.worker).0;
    class
        .map(|class| Layout::of(script, class).all_fields())
        .unwrap_or_default()
}

/// Plans the classes whose fields differ, and the worker's class if it is converted. `old` must apply no renames. A
/// transient field is removed, and added again.
pub(super) fn plan(
    old: &Script<'_>,
    new: &Script<'_>,
    plan: &TaskPlan,
    renames: &Renames,
) -> Vec<ClassMove> {
    let link = |id: HeapId| plan.link(id).target();
    let (root, options) = (old.unit.roots(old.worker).0, new.worker.field_options());
    let converted = root.filter(|_| plan.conversion.is_some() || plan.reverts());
    let reversed = old
        .worker
        .field_options()
        .filter(|_| plan.reversal.is_some());
    let plan_class = |class: HeapId| {
        let (name, prototype) = name_and_prototype(old, class)?;
        let (before, after) = (Layout::of(old, class), Layout::of(new, link(class)?));
        let own = options.filter(|_| Some(class) == root);
        let is_transient = |name: &String| {
            // Earlier code does not say that a field has become transient.
            own.is_some_and(|it| it.transient.contains(name))
                || Some(class) == root
                    && reversed.is_some_and(|it| it.transient.contains(name))
                    && !after.assigned.contains(name)
        };
        let is_same = |old: &Field, new: &Field| {
            old.name == new.name
                && !is_transient(&new.name)
                && old.private_name.map(link) == new.private_name.map(Some)
        };
        let (olds, mut fields) = (before.all_fields(), after.all_fields());
        let removed = olds
            .iter()
            .filter(|old| !fields.iter().any(|new| is_same(old, new)));
        let removed: Vec<_> = removed
            .map(|old| (old.name.clone(), old.private_name))
            .collect();
        for field in &mut fields {
            field.is_new = !olds.iter().any(|old| is_same(old, field));
            // A private field has another private name once it has moved to a parent or a subclass.
            let source = removed
                .iter()
                .find(|(name, _)| *renames.get(name).unwrap_or(name) == field.name);
            field.renames = source
                .filter(|_| field.is_new && !is_transient(&field.name))
                .map(|(name, _)| name.clone());
        }
        let assigned = fields.iter().filter(|field| {
            field.is_new && field.renames.is_none() && after.assigned.contains(&field.name)
        });
        let assigned = assigned.map(|field| field.name.clone()).collect();
        let has_changed = !removed.is_empty() || fields.iter().any(|field| field.is_new);
        (has_changed || converted == Some(class)).then_some(ClassMove {
            prototype,
            name,
            fields,
            removed,
            assigned,
        })
    };
    (0..plan.links.len() as u32)
        .filter_map(|index| plan_class(HeapId::new(index, true)))
        .collect()
}

/// Returns `None` if the node is no class. An anonymous class has the name of the worker.
fn name_and_prototype(script: &Script<'_>, class: HeapId) -> Option<(String, HeapId)> {
    let unit = script.unit;
    let (function, details) = unit.function(unit.function_of(class)?)?;
    if !details.kind.is_class() {
        return None;
    }
    let prototype = unit.node(class)?.properties.get(&"prototype".into())?;
    let name = if function.name.is_empty() {
        script.worker.name.clone()
    } else {
        function.name.to_string()
    };
    Some((name, prototype.value.as_node()?))
}
