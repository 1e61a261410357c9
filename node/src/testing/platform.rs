//! Gives tests the web APIs, `Intl` and the modules of Node.js, with the behaviour that they have in workers.
//!
//! The engine evaluates the same runtime files as a worker. The built-ins beneath them are functions of strings and
//! bytes, so each call is forwarded to the VM as JSON.

use std::sync::LazyLock;

use compiler::functions::{ExportKind, Module, compile_standard};
use rquickjs::{Ctx, Exception, Function, Object};
use serde_json::json;
use vm::bytecode::standard::FileOrigin;
use vm::error::Trap;
use vm::machine::Machine;
use vm::machine::host::{Host, NoHost};
use vm::machine::memory::Memory;
use vm::{BuildLimits, Source, codes};

use super::bundle::Bundle;

/// A module whose default export responds to a request for a built-in.
static FORWARDER: LazyLock<Module> = LazyLock::new(|| {
    let text = concat!(
        "const find = (owner, name) => owner === 'runtime' ? runtime[name] : native(name);",
        "export default request => respond(request, find);",
        include_str!("js/forwarding.js")
    );
    let source = Source::new("forwarder.js", text);
    compile_standard(&source, FileOrigin::Runtime, &BuildLimits::default())
        .expect("the forwarder is a valid module")
});

/// Defines the globals and loads the runtime files that a test file and its imports mention.
pub(super) fn install<'js>(
    ctx: &Ctx<'js>,
    main: &Object<'js>,
    bundle: &Bundle,
) -> rquickjs::Result<()> {
    let programs = bundle.scripts.iter().map(|each| each.script.program());
    let workers = bundle.globals();
    let addresses = programs.flat_map(|program| program.names_used());
    let reserved: Vec<&str> = addresses
        .chain(workers.keys().map(String::as_str))
        .collect();
    let settings = json!({ "variables": bundle.variables, "reserved": reserved });
    let forward = Function::new(ctx.clone(), |ctx: Ctx<'_>, request: String| {
        forward(&request).map_err(|message| Exception::throw_message(&ctx, &message))
    })?;
    let setup: Function<'js> = main.get("installPlatform")?;
    setup.call::<_, ()>((forward, ctx.json_parse(settings.to_string())?))?;
    bundle.packages.install(ctx)
}

/// Calls a built-in of the VM. Fails with the message of an error that scripts cannot catch, such as a limit.
fn forward(request: &str) -> Result<String, String> {
    let (limits, memory) = (BuildLimits::default().for_packages().run, Memory::default());
    let mut machine = Machine::new(&FORWARDER.code, &RandomHost, &limits, &memory);
    let response = machine.run_modules().and_then(|exports| {
        let mut exports = FORWARDER.exports.iter().zip(exports);
        let default = exports.find(|(export, _)| matches!(export.kind, ExportKind::Default));
        let (_, respond) = default.expect("the forwarder has a default export");
        let response = machine.call(&respond, &[machine.text(request)])?;
        machine.to_text(&response)
    });
    match response {
        Ok(response) => Ok(response.to_string()),
        Err(trap) => Err(machine.script_error(trap).message),
    }
}

/// A host that provides only the random bytes of `crypto`.
struct RandomHost;

impl Host<'_> for RandomHost {
    fn secure_bytes(&self, bytes: &mut [u8]) -> Result<(), Trap> {
        getrandom::fill(bytes)
            .map_err(|error| Trap::fatal(codes::STAGE, format!("cannot get random bytes: {error}")))
    }

    fn now_ms(&self) -> Result<f64, Trap> {
        NoHost.now_ms()
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        NoHost.random_bits()
    }

    fn print(&self, _: String) {}
}
