//! The native functions behind `deployProject`, with which a test runs all workers of a project together.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use anyhow::{Context, ensure};
use hyper::HeaderMap;
use hyper::header::HeaderName;
use rquickjs::{Ctx, Exception, Object, Result};
use sandbox::testing::{TestOptions, TestWorker};
use sandbox::{Address, Namespace};
use server::access::webhooks::Webhook;
use server::http::{WebhookMessage, webhook_message};

use super::bundle::Bundle;
use super::workers::{Shared, data, define};

/// Defines `deploy`, `select`, `isDeployed`, `startSelected` and `webhook`.
pub(super) fn install<'js>(
    ctx: &Ctx<'js>,
    native: &Object<'js>,
    shared: &Rc<Shared>,
) -> Result<()> {
    let own = shared.clone();
    let deploy = move |ctx: Ctx<'js>, without: Vec<String>, seed: f64, now: Option<f64>| {
        let project = deploy(&own.bundle, &without, seed, now);
        own.add(&ctx, None, project.map_err(|error| throw(&ctx, &error))?)
    };
    define(ctx, native, "deploy", deploy)?;
    let own = shared.clone();
    let select = move |ctx: Ctx<'js>, id: u32, name: Option<String>, key: String| {
        own.with(&ctx, id, |project| {
            let instance = name.map(|name| Address::instance(Namespace::default(), &name, &key));
            project.select(instance.transpose()?.as_ref())
        })
    };
    define(ctx, native, "select", select)?;
    let own = shared.clone();
    let is_deployed = move |ctx: Ctx<'js>, id: u32, name: String| {
        own.with(&ctx, id, |it| Ok(it.is_deployed(&name)))
    };
    define(ctx, native, "isDeployed", is_deployed)?;
    let own = shared.clone();
    let start = move |ctx: Ctx<'js>, id: u32, input: Option<String>| {
        let input = input.map(|json| data(&ctx, &json)).transpose()?;
        let started = own.with(&ctx, id, |project| {
            project.start_selected(input.unwrap_or_default())
        });
        started.inspect_err(|_| own.accept_refused_input(id))
    };
    define(ctx, native, "startSelected", start)?;
    let (own, delivered) = (shared.clone(), RefCell::new(BTreeSet::new()));
    let webhook = move |ctx: Ctx<'js>,
                        id: u32,
                        name: String,
                        body: String,
                        headers: BTreeMap<String, String>| {
        let found = delivery(&own.bundle, &name, &body, &headers);
        let Some((to, message)) = found.map_err(|error| throw(&ctx, &error))? else {
            return Ok("ignored");
        };
        let identity = message.id.map(|delivery| (id, name, to.clone(), delivery));
        if identity
            .as_ref()
            .is_some_and(|it| delivered.borrow().contains(it))
        {
            return Ok("duplicate");
        }
        own.with(&ctx, id, |project| project.send_to(&to, message.body))?;
        delivered.borrow_mut().extend(identity);
        Result::Ok("delivered")
    };
    define(ctx, native, "webhook", webhook)
}

fn throw(ctx: &Ctx<'_>, error: &anyhow::Error) -> rquickjs::Error {
    Exception::throw_message(ctx, &format!("{error:#}"))
}

fn deploy(
    bundle: &Bundle,
    without: &[String],
    seed: f64,
    now: Option<f64>,
) -> anyhow::Result<TestWorker> {
    let mut workers: BTreeMap<String, std::sync::Arc<vm::Program>> = BTreeMap::new();
    for (_, script) in bundle.deployed_scripts() {
        let program = script.script.program();
        for worker in program.workers().filter(|worker| worker.exported) {
            workers
                .entry(worker.name.clone())
                .or_insert_with(|| program.clone());
        }
    }
    for name in without {
        let found = workers.values().find_map(|program| program.worker(name));
        let stored = found.map_or(name, |worker| &worker.name).clone();
        ensure!(
            workers.remove(&stored).is_some(),
            "`without` names `{name}`, which is no worker of the project"
        );
    }
    let default = TestOptions::default();
    let options = TestOptions {
        seed: seed.to_bits(),
        now_ms: now.map_or(default.now_ms, |now| now as u64),
        ..default
    };
    Ok(TestWorker::project(workers, &options)?)
}

/// Applies a webhook's rule to an authentic delivery, as a node does.
fn delivery(
    bundle: &Bundle,
    name: &str,
    json: &str,
    given: &BTreeMap<String, String>,
) -> anyhow::Result<Option<(Address, WebhookMessage)>> {
    let unknown = || format!("troupe.project.json declares no webhook `{name}`");
    let project = bundle.project.as_ref().with_context(unknown)?;
    let programs: Vec<&vm::Program> = bundle
        .deployed_scripts()
        .map(|(_, it)| &**it.script.program())
        .collect();
    let rules = Webhook::of_project(&Namespace::default(), project, &programs, &|_| false)?;
    let rule = rules.get(name).with_context(unknown)?;
    let mut headers = HeaderMap::new();
    for (name, value) in given {
        headers.append(name.parse::<HeaderName>()?, value.parse()?);
    }
    let parsed = vm::data::parse_foreign_json(json, &vm::Limits::default(), false)?;
    let Some(message) = webhook_message((name, rule), &headers, json.as_bytes(), Some(parsed))?
    else {
        return Ok(None);
    };
    let to = match &message.key {
        Some(key) => rule.worker.with_key(key)?,
        None => rule.worker.clone(),
    };
    Ok(Some((to, message)))
}
