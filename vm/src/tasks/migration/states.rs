//! Compares the calls of `state` in two programs, and plans the conversion of those whose version has changed.

use std::collections::BTreeMap;

use super::bodies::{token, variable_at};
use super::matching::{
    converts_from, is_same_code, repeated_conversion, takes_version, unknown_version,
};
use super::plan::{Converter, StateMove};
use super::script::Script;
use super::terms::{Kind, Term};
use crate::protocol::migration::{AcceptedRisks, Blocker};
use js::bytecode::Instruction;
use js::data::Data;

/// The arguments of a call of `state`. An option is `None` if it is computed at run time.
pub(super) struct Declaration<'a> {
    pub(super) initial: &'a Term,
    pub(super) name: Option<Option<String>>,
    pub(super) version: Option<u32>,
    options: Option<&'a Term>,
}

impl<'a> Declaration<'a> {
    pub(super) fn of(script: &Script<'_>, call: &'a Term) -> Option<Declaration<'a>> {
        let arguments = call.arguments_of("state")?;
        let options = arguments.get(1).map(|options| &**options);
        let option =
            |name: &str| match options.map(|options| (options.keys(), options.property(name))) {
                None | Some((Some(_), None)) => Some(Data::Undefined),
                Some((_, value)) => value?.literal(&|variable| script.constant(variable)),
            };
        Some(Declaration {
            initial: arguments.first()?,
            name: option("as").map(|name| name.as_text().map(ToString::to_string)),
            version: option("version").map(|version| match version {
                Data::Number(version) => version as u32,
                _ => 1,
            }),
            options,
        })
    }
}

struct Site<'a> {
    function: u32,
    line: String,
    /// The slot and the name of the variable that the state initialises.
    variable: Option<(u16, String)>,
    declaration: Declaration<'a>,
}

fn sites<'a>(script: &'a Script<'a>) -> Vec<Site<'a>> {
    let mut sites = Vec::new();
    let loads_state = |it: &Instruction| {
        matches!(it, Instruction::Ambient(_) | Instruction::GetModule(_))
            && token(script.unit.code, *it) == "state"
    };
    for (function, (code, details)) in script.unit.functions() {
        // This avoids the analysis of the runtime.
        if !code.instructions.iter().any(loads_state) {
            continue;
        }
        let body = script.body(function);
        for step in body
            .steps
            .iter()
            .filter(|step| step.kind == super::bodies::StepKind::Call)
        {
            let Some(declaration) = Declaration::of(script, &step.term)
                .filter(|_| !script.is_of_other_worker(function))
            else {
                continue;
            };
            let write = body.writes.get(&(step.at + 1));
            let variable = write.and_then(|(slot, _)| variable_at(details, *slot, step.at + 1));
            sites.push(Site {
                function,
                line: script.unit.line_at(function, step.at),
                variable: variable.map(|variable| (variable.slot, script.name(variable.name))),
                declaration,
            });
        }
    }
    sites
}

pub(super) fn plan<'a>(
    old: &'a Script<'a>,
    new: &'a Script<'a>,
    functions: &BTreeMap<u32, u32>,
    accepted: AcceptedRisks,
) -> Vec<StateMove> {
    let (olds, news) = (sites(old), sites(new));
    let mut moves = Vec::new();
    for (at, site) in olds.iter().enumerate() {
        let name = site.declaration.name.clone().flatten();
        let variable = |site: &Site<'_>| site.variable.as_ref().map(|(_, name)| name.clone());
        let by_name = news
            .iter()
            .find(|other| name.is_some() && other.declaration.name == site.declaration.name);
        let nth = olds[..at]
            .iter()
            .filter(|other| other.function == site.function && variable(other) == variable(site))
            .count();
        let mut by_place = news.iter().filter(|other| {
            functions.get(&site.function) == Some(&other.function)
                && variable(other) == variable(site)
        });
        let Some(other) = by_name.or_else(|| by_place.nth(nth)) else {
            continue;
        };
        let description = match name.clone().or_else(|| variable(site)) {
            Some(name) => format!("the state `{name}`"),
            None => format!("the state at {}", site.line),
        };
        let change = change(
            [old, new],
            &site.declaration,
            &other.declaration,
            description,
            accepted,
        );
        moves.extend(change.transpose().map(|change| {
            StateMove {
                name,
                variable: site
                    .variable
                    .as_ref()
                    .map(|(slot, _)| (site.function, *slot)),
                version: site.declaration.version,
                change,
            }
        }));
    }
    moves
}

/// Returns the new version and the function that converts to it, or `None` if the state stays as it is.
fn change(
    [old_script, script]: [&Script<'_>; 2],
    old: &Declaration<'_>,
    new: &Declaration<'_>,
    state: String,
    accepted: AcceptedRisks,
) -> Result<Option<(u32, Option<Converter>)>, Blocker> {
    let unsupported = |problem: &str| Blocker::Incompatible(format!("{state} {problem}"));
    if old.name != new.name {
        return Err(unsupported("has another `as` name"));
    }
    let options = |declaration: &Declaration<'_>| declaration.options.map(|options| options.hash);
    let (was, is) = match old.version.zip(new.version) {
        Some(versions) => versions,
        None if options(old) == options(new) => (0, 0),
        None => {
            return Err(unsupported(
                "has changed options, and its `version` is not a constant",
            ));
        }
    };
    if was == is {
        return if old.initial.keys() == new.initial.keys() || accepted.shape {
            Ok(None)
        } else {
            Err(Blocker::Shape(state))
        };
    }
    if reverts_to(old_script, old, is).is_some() {
        return Ok(Some((is, None)));
    }
    let migrate = new.options.and_then(|options| options.property("migrate"));
    let Some(migrate) = migrate.filter(|_| is > was || !accepted.back) else {
        return if is > was || accepted.shape {
            Ok(Some((is, None)))
        } else {
            Err(Blocker::LaterVersion(state))
        };
    };
    let converter = converter(script, migrate)
        .ok_or_else(|| unsupported("has a `migrate` function that uses local variables"))?;
    if script.unit.program.rules().has_workflows()
        && !accepted.shape
        && let Some(function) = migrate_function(script, new)
    {
        if !converts_from(script.unit, function, was, is) {
            return Err(unknown_version(&state, was, is));
        }
        let is_repeated = !takes_version(script.unit, function)
            && migrate_function(old_script, old).is_some_and(|former| {
                is_same_code([old_script.unit, script.unit], [former, function])
            });
        if is_repeated {
            return Err(repeated_conversion(&state, was));
        }
    }
    Ok(Some((is, Some(converter))))
}

fn migrate_function(script: &Script<'_>, state: &Declaration<'_>) -> Option<u32> {
    match converter(script, state.options?.property("migrate")?)? {
        Converter::Function(function) => Some(function),
        Converter::Node(id) => script.unit.function_of(id),
    }
}

fn converter(script: &Script<'_>, function: &Term) -> Option<Converter> {
    match function.kind {
        Kind::Function(index) => script
            .unit
            .function(index)
            .filter(|(function, _)| function.captures.is_empty())
            .map(|_| Converter::Function(index)),
        Kind::Module(variable) => script
            .unit
            .module_value(variable)
            .and_then(|value| value.as_node())
            .map(Converter::Node),
        _ => None,
    }
}

/// Returns the functions that convert a state to the earlier version `to`, in the order of their calls.
fn reverts_to(script: &Script<'_>, state: &Declaration<'_>, to: u32) -> Option<Vec<Converter>> {
    let functions = state.options?.property("revert")?;
    let from = state.version.filter(|from| to < *from)?;
    (to..from)
        .rev()
        .map(|version| converter(script, functions.property(&version.to_string())?))
        .collect()
}

/// Returns the `revert` functions of the states that move to an earlier version, by their position in `moves`.
pub(super) fn reverts<'a>(old: &'a Script<'a>, moves: &[StateMove]) -> Vec<(u32, Vec<Converter>)> {
    let reverts = (0..).zip(moves).filter_map(|(at, state)| {
        let (to, _) = state.change.as_ref().ok()?;
        let site = sites(old).into_iter().find(|site| {
            let variable = site
                .variable
                .as_ref()
                .map(|(slot, _)| (site.function, *slot));
            variable == state.variable
                && site.declaration.version == state.version
                && site.declaration.name.clone().flatten() == state.name
        })?;
        Some((at, reverts_to(old, &site.declaration, *to)?))
    });
    reverts.collect()
}
