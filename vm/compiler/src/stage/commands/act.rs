//! Implements `act`, which records a worker and its options.
//!
//! The function passed to `act` (the worker's factory) is not called until the whole module has been evaluated.

use vm::commands::options::{Restart, RestartFrom, RestartPolicy, Reuse, WorkerOptions};
use vm::data::value::Value;
use vm::error::Trap;
use vm::machine::freeze::Purpose;

use super::super::arguments::Arguments;
use super::super::tables::{Kind, WorkerSpec, host};
use super::{command_options, lifecycle, limit, tasks};
use crate::syntax::not_a_tree;
use crate::trees::{FunctionId, Prologue, Tasks, UnmatchedPolicy};

type Arg<'x, 'a, 's, 'm, 'p> = &'x mut Arguments<'a, 's, 'm, 'p>;

const OPTIONS: &[&str] = &[
    "daemon",
    "key",
    "reuse",
    "restart",
    "schedule",
    "missed",
    "subscribe",
    "idle",
    "retention",
    "others",
    "query",
    "labels",
    "config",
    "limit",
    "overlap",
    "onIdle",
    "onChildTimeout",
    "budget",
    "formerNames",
];

/// The largest `budget`. A node's setting `budget_max` is usually lower.
const BUDGET_MAX: usize = 1_000;

pub(super) fn act<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let factory = arguments.required(
        0,
        "a factory: `act((self, { complete, fail, outbox, config }) => …)`",
    )?;
    let is_command =
        matches!(&factory, Value::Host(host) if Kind::of(*host) == Some(Kind::Command));
    if !factory.is_function() && !is_command {
        let got = arguments.describe(&factory);
        return Err(arguments.error_with_hint(
            format!("`act` expects a function that returns a command, got {got}"),
            "write `act(() => sequence(() => […]))`, or use `workflow` or `actor`",
        ));
    }
    let kind = tasks::kind_of(arguments.machine, &factory);
    if let Some(kind) = kind.filter(|it| it.is_async() || it.is_class() || it.is_generator()) {
        return Err(Trap::rejected(not_a_tree(arguments.span, kind.is_class())));
    }
    record(arguments, factory, None)
}

/// Records a worker with the options in the second argument. A command tree has no `tasks`.
pub(super) fn record<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    factory: Value<'p>,
    mut tasks: Option<Tasks>,
) -> Result<Value<'p>, Trap> {
    if arguments.stage.sealed.get() {
        return Err(arguments.error_with_hint(
            "`act` cannot be called while a worker is being built",
            "declare the worker at the top level of the module, and `spawn` it here",
        ));
    }
    let read = options(arguments, &mut tasks)?;
    let mut tables = arguments.stage.tables.borrow_mut();
    let span = arguments.span;
    tables.workers.push(WorkerSpec {
        factory,
        computes: None,
        tasks,
        options: read.options,
        key: read.key,
        prologue: read.prologue,
        span,
        name: String::new(),
        exported: false,
        others: read.others,
        has_explicit_reuse: read.has_explicit_reuse,
    });
    Ok(host(Kind::Worker, tables.workers.len() - 1))
}

struct ActOptions {
    options: WorkerOptions,
    key: Option<FunctionId>,
    prologue: Prologue,
    others: UnmatchedPolicy,
    has_explicit_reuse: bool,
}

impl ActOptions {
    fn new(options: WorkerOptions) -> ActOptions {
        ActOptions {
            options,
            key: None,
            prologue: Prologue::default(),
            others: UnmatchedPolicy::Unspecified,
            has_explicit_reuse: false,
        }
    }
}

fn options<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    tasks: &mut Option<Tasks>,
) -> Result<ActOptions, Trap> {
    let is_class = tasks.as_ref().is_some_and(|tasks| tasks.class.is_some());
    let mut known = [OPTIONS, if is_class { &tasks::CLASS_OPTIONS } else { &[] }].concat();
    if tasks.is_some() {
        known.extend(["fields", "version"]);
    }
    let given = arguments
        .optional(1)
        .map(|given| arguments.options(&given, &known));
    let mut given = given.transpose()?.unwrap_or_default();
    given.retain(|(_, value)| !value.is_undefined());
    // The runtime passes `daemon` only for a workflow.
    if tasks.is_some() && given.iter().any(|(name, _)| name == "daemon") {
        let class = tasks.as_mut().and_then(|tasks| tasks.class.as_mut());
        class.into_iter().for_each(tasks::make_workflow);
    } else if is_class {
        // A class is a daemon with an instance for each key.
        let defaults = [
            ("daemon", Value::boolean(true)),
            ("key", arguments.machine.new_native("#defaultKey", [])?),
        ];
        for (name, value) in defaults {
            if !given.iter().any(|(known, _)| known == name) {
                given.push((name.to_owned(), value));
            }
        }
    }
    let has = |wanted: &str, fits: fn(&Value<'p>) -> bool| {
        let mut found = given.iter();
        found.any(|(name, value)| name == wanted && fits(value))
    };
    let daemon = has(
        "daemon",
        |value| matches!(value, Value::Boolean(daemon) if daemon.get()),
    );
    let keyed = has("key", Value::is_function);
    let mut parsed = ActOptions::new(WorkerOptions::defaults(daemon, keyed));
    for (name, value) in &given {
        let read = match tasks {
            Some(_) if name == "version" && !is_class => tasks::version(arguments, value)
                .map(|version| parsed.prologue.version = Some(version)),
            Some(tasks) if tasks::CLASS_OPTIONS.contains(&name.as_str()) => {
                tasks::class_option(arguments, (name, value), tasks)
            }
            _ => option(arguments, (name, value), &mut parsed),
        };
        arguments.recover(read)?;
    }
    let fits = lifecycle::validate(arguments, &given, &mut parsed.options);
    arguments.recover(fits)?;
    Ok(parsed)
}

fn option<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    (name, value): (&str, &Value<'p>),
    parsed: &mut ActOptions,
) -> Result<(), Trap> {
    match name {
        "daemon" if !matches!(value, Value::Boolean(_)) => {
            Err(arguments.bad_option("daemon", "true or false", value))
        }
        "key" => {
            let expected = "a function that returns the key of a message";
            option_function(arguments, ("key", expected), value)
                .map(|function| parsed.key = Some(function))
        }
        "others" => command_options::others(arguments, value).map(|others| parsed.others = others),
        "reuse" => reuse(arguments, value).map(|reuse| {
            parsed.options.reuse = reuse;
            parsed.has_explicit_reuse = true;
        }),
        "restart" => restart(arguments, value, parsed),
        "onIdle" | "onChildTimeout" => {
            timeout_option(arguments, (name, value), &mut parsed.prologue)
        }
        "budget" => {
            let factor = value
                .as_index()
                .filter(|factor| (1..=BUDGET_MAX).contains(factor));
            let expected = || format!("an integer from 1 to {BUDGET_MAX}");
            let factor =
                factor.ok_or_else(|| arguments.bad_option("budget", &expected(), value))?;
            parsed.prologue.budget = (factor > 1).then_some(factor as u32);
            Ok(())
        }
        "limit" => limit::limit(arguments, value).map(|rule| {
            let handle = arguments.stage.tables.borrow_mut().new_handle();
            parsed.prologue.limit = Some((handle, rule));
        }),
        "fields" => {
            parsed.prologue.fields = tasks::field_options(value);
            Ok(())
        }
        "formerNames" => {
            former_names(arguments, value).map(|names| parsed.prologue.former_names = Some(names))
        }
        "query" => queries(arguments, value, &mut parsed.prologue.queries),
        "config" => arguments
            .machine
            .freeze(value, Purpose::Message)
            .map(|config| parsed.prologue.config = Some(config)),
        "labels" => {
            let expected = "a function that computes labels from the state";
            option_function(arguments, ("labels", expected), value)
                .map(|function| parsed.prologue.labels = Some(function))
        }
        _ => lifecycle::read(arguments, name, value, &mut parsed.options),
    }
}

fn former_names<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Vec<String>, Trap> {
    let invalid = || arguments.bad_option("formerNames", "an array of names, oldest first", value);
    let Value::Array(id) = value else {
        return Err(invalid());
    };
    let mut names = Vec::new();
    for item in arguments.machine.heap.array(*id) {
        names.push(item.as_text().ok_or_else(invalid)?.to_string());
    }
    Ok(names)
}

fn timeout_option<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    (name, value): (&str, &Value<'p>),
    prologue: &mut Prologue,
) -> Result<(), Trap> {
    let options = &mut prologue.timeouts;
    match (name, value.as_text().and_then(|text| text.as_ascii())) {
        ("onIdle", Some("cancel")) | ("onChildTimeout", Some("wait")) => {}
        ("onIdle", Some("complete")) => options.get_or_insert_default().idle_completes = true,
        ("onIdle", _) => {
            return Err(arguments.bad_option(name, "\"cancel\" or \"complete\"", value));
        }
        (_, Some("continue")) => options.get_or_insert_default().detaches_children = true,
        _ => return Err(arguments.bad_option(name, "\"wait\" or \"continue\"", value)),
    }
    Ok(())
}

fn option_function<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    (option, expected): (&str, &str),
    value: &Value<'p>,
) -> Result<FunctionId, Trap> {
    if !value.is_function() {
        return Err(arguments.bad_option(option, expected, value));
    }
    let mut tables = arguments.stage.tables.borrow_mut();
    Ok(tables.function(*value, arguments.span))
}

/// Reads the `query` option: named functions that read the worker's state.
fn queries<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    value: &Value<'p>,
    queries: &mut Vec<(String, FunctionId)>,
) -> Result<(), Trap> {
    let expected = "an object of functions that read the state";
    for (name, function) in arguments.named("query", value, expected)? {
        if !function.is_function() {
            let description = "a function that reads the state";
            arguments.recover(Err(arguments.bad_option(&name, description, &function)))?;
            continue;
        }
        let mut tables = arguments.stage.tables.borrow_mut();
        queries.push((name, tables.function(function, arguments.span)));
    }
    Ok(())
}

fn reuse<'p>(arguments: &Arguments<'_, '_, '_, 'p>, value: &Value<'p>) -> Result<Reuse, Trap> {
    match value.as_text().and_then(|text| text.as_ascii()) {
        Some("restart") => Ok(Reuse::Restart),
        Some("reject") => Ok(Reuse::Reject),
        _ => Err(arguments.bad_option("reuse", "\"restart\" or \"reject\"", value)),
    }
}

fn restart<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    value: &Value<'p>,
    parsed: &mut ActOptions,
) -> Result<(), Trap> {
    let known = ["policy", "backoff", "most", "attempts", "unless", "from"];
    let parts = arguments.parts("restart", value, &known)?;
    let restart = &mut parsed.options.restart;
    // An explicit `restart` option enables restarts, even for workers that default to `never`.
    restart.policy = RestartPolicy::OnFailure;
    let mut most = None;
    for (option, value) in parts.iter().filter(|(_, value)| !value.is_undefined()) {
        let read = match option.as_str() {
            "most" => command_options::constant_duration(arguments, option, value)
                .map(|backoff_ms| most = Some(backoff_ms)),
            "unless" => {
                let function = command_options::unless_predicate(arguments, value);
                function.map(|function| parsed.prologue.unless = Some(function))
            }
            _ => restart_part(arguments, option, value, restart),
        };
        arguments.recover(read)?;
    }
    restart.backoff = command_options::with_max(restart.backoff, most);
    Ok(())
}

fn restart_part<'p>(
    arguments: Arg<'_, '_, '_, '_, 'p>,
    option: &str,
    value: &Value<'p>,
    restart: &mut Restart,
) -> Result<(), Trap> {
    let word = value.as_text().and_then(|text| text.as_ascii());
    match (option, word) {
        ("policy", Some("never")) => restart.policy = RestartPolicy::Never,
        ("policy", Some("on-failure")) => restart.policy = RestartPolicy::OnFailure,
        ("policy", _) => {
            return Err(arguments.bad_option("policy", "\"never\" or \"on-failure\"", value));
        }
        ("from", Some("wait")) => restart.from = RestartFrom::Wait,
        ("from", Some("start")) => restart.from = RestartFrom::Start,
        ("from", _) => return Err(arguments.bad_option("from", "\"wait\" or \"start\"", value)),
        ("attempts", _) => restart.attempts = command_options::attempts(arguments, value)?,
        _ => restart.backoff = command_options::backoff(arguments, value)?,
    }
    Ok(())
}
