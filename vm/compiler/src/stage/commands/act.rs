//! Implements `act`, which records a worker and its options.
//!
//! The factory is called after the whole module has been evaluated.

use vm::commands::options::{Restart, RestartFrom, RestartPolicy, Reuse, WorkerOptions};
use vm::data::value::Value;
use vm::error::Trap;
use vm::machine::freeze::Purpose;

use super::super::arguments::Arguments;
use super::super::tables::{Kind, WorkerSpec, host};
use super::{hosting, limiting, timing};
use crate::tree::{Beginning, FunctionId, Others};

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
];

pub(super) fn act<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Value<'p>, Trap> {
    let factory = arguments.required(
        0,
        "a factory: `act((self, { complete, fail, outbox, config }) => …)`",
    )?;
    let is_command =
        matches!(&factory, Value::Host(host) if Kind::of(*host) == Some(Kind::Command));
    if !factory.is_function() && !is_command {
        let got = arguments.describe(&factory);
        return Err(arguments.refuse_with(
            format!("`act` expects a function that returns a command, got {got}"),
            "use `act((self, { complete, fail, outbox, config }) => …)`",
        ));
    }
    if arguments.stage.sealed.get() {
        return Err(arguments.refuse_with(
            "`act` cannot be called while a worker is being built",
            "declare the worker at the top level of the module, and `spawn` it here",
        ));
    }
    let read = options(arguments)?;
    let mut tables = arguments.stage.tables.borrow_mut();
    let span = arguments.span;
    tables.workers.push(WorkerSpec {
        factory,
        computes: None,
        options: read.options,
        key: read.key,
        beginning: read.beginning,
        span,
        name: String::new(),
        exported: false,
        others: read.others,
        says_reuse: read.says_reuse,
    });
    Ok(host(Kind::Worker, tables.workers.len() - 1))
}

/// The parsed options of `act`.
struct Read {
    options: WorkerOptions,
    key: Option<FunctionId>,
    beginning: Beginning,
    others: Others,
    says_reuse: bool,
}

impl Read {
    fn new(options: WorkerOptions) -> Read {
        Read {
            options,
            key: None,
            beginning: Beginning::default(),
            others: Others::Unsaid,
            says_reuse: false,
        }
    }
}

fn options<'p>(arguments: Arg<'_, '_, '_, '_, 'p>) -> Result<Read, Trap> {
    let Some(given) = arguments.optional(1) else {
        return Ok(Read::new(WorkerOptions::defaults(false, false)));
    };
    let mut given = arguments.options(&given, OPTIONS)?;
    given.retain(|(_, value)| !value.is_undefined());
    let has = |wanted: &str, fits: fn(&Value<'p>) -> bool| {
        let mut found = given.iter();
        found.any(|(name, value)| name == wanted && fits(value))
    };
    let daemon = has(
        "daemon",
        |value| matches!(value, Value::Boolean(daemon) if daemon.get()),
    );
    let keyed = has("key", Value::is_function);
    let mut made = Read::new(WorkerOptions::defaults(daemon, keyed));
    for (name, value) in &given {
        let read = match name.as_str() {
            "daemon" if !matches!(value, Value::Boolean(_)) => {
                Err(arguments.bad_option("daemon", "true or false", value))
            }
            "key" => {
                let what = "a function that returns the key of a message";
                option_function(arguments, ("key", what), value)
                    .map(|function| made.key = Some(function))
            }
            "others" => timing::others(arguments, value).map(|said| made.others = said),
            "reuse" => reuse(arguments, value).map(|reuse| {
                made.options.reuse = reuse;
                made.says_reuse = true;
            }),
            "restart" => restart(arguments, value, &mut made),
            "limit" => limiting::limit(arguments, value).map(|rule| {
                let handle = arguments.stage.tables.borrow_mut().new_handle();
                made.beginning.limit = Some((handle, rule));
            }),
            "query" => queries(arguments, value, &mut made.beginning.queries),
            "config" => arguments
                .machine
                .freeze(value, Purpose::Message)
                .map(|config| made.beginning.config = Some(config)),
            "labels" => {
                let what = "a function that computes labels from the state";
                option_function(arguments, ("labels", what), value)
                    .map(|function| made.beginning.labels = Some(function))
            }
            _ => hosting::read(arguments, name, value, &mut made.options),
        };
        arguments.go_on(read)?;
    }
    let fits = hosting::fit(arguments, &given, &mut made.options);
    arguments.go_on(fits)?;
    Ok(made)
}

fn option_function<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    (option, what): (&str, &str),
    value: &Value<'p>,
) -> Result<FunctionId, Trap> {
    if !value.is_function() {
        return Err(arguments.bad_option(option, what, value));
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
            let what = "a function that reads the state";
            arguments.go_on(Err(arguments.bad_option(&name, what, &function)))?;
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
    made: &mut Read,
) -> Result<(), Trap> {
    let known = ["policy", "backoff", "most", "attempts", "unless", "from"];
    let parts = arguments.parts("restart", value, &known)?;
    let restart = &mut made.options.restart;
    // An explicit `restart` option enables restarts, even for workers that default to `never`.
    restart.policy = RestartPolicy::OnFailure;
    let mut most = None;
    for (option, value) in parts.iter().filter(|(_, value)| !value.is_undefined()) {
        let read = match option.as_str() {
            "most" => timing::rest(arguments, option, value).map(|rest_ms| most = Some(rest_ms)),
            "unless" => {
                let function = timing::is_final(arguments, value);
                function.map(|function| made.beginning.unless = Some(function))
            }
            _ => restart_part(arguments, option, value, restart),
        };
        arguments.go_on(read)?;
    }
    restart.backoff = timing::up_to(restart.backoff, most);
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
        ("attempts", _) => restart.attempts = timing::attempts(arguments, value)?,
        _ => restart.backoff = timing::backoff(arguments, value)?,
    }
    Ok(())
}
