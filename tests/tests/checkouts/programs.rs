//! Compiles the simulations' programs, and shares large decoded ones between shards, as a node does. Decoding them after
//! every crash would dominate a run.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cluster::ProgramId;
use cluster::engine::script::{self, ScriptEngine};
use cluster::engine::{Engine, Program};
use cluster::query::{self, InstanceView};
use cluster::store::StateRead;

/// The encoded size from which a program is shared.
const SHARED_BYTES_MIN: usize = 64 << 10;

static DECODED: Mutex<BTreeMap<Vec<u8>, Arc<vm::Program>>> = Mutex::new(BTreeMap::new());

pub(crate) fn compile(name: &str, script: &str) -> vm::Program {
    let manifest = r#"{ "hosts": { "provider": { "idempotent": true } } }"#;
    let files = [(name, script), ("troupe.project.json", manifest)];
    let files = std::collections::BTreeMap::from(
        files.map(|(name, text)| (name.to_owned(), text.to_owned())),
    );
    compiler::compile_files(name, &files, &vm::BuildLimits::default())
        .unwrap_or_else(|rejected| panic!("{:?}", rejected.diagnostics))
        .program
}

fn decode(bytes: &[u8]) -> Result<Arc<vm::Program>, String> {
    if let Some(program) = DECODED.lock().unwrap().get(bytes) {
        return Ok(Arc::clone(program));
    }
    let program = Arc::new(script::decode(bytes)?);
    DECODED
        .lock()
        .unwrap()
        .insert(bytes.to_vec(), Arc::clone(&program));
    Ok(program)
}

/// Returns the first state of an instance, which for a class has its fields.
pub(crate) fn state(reader: &dyn StateRead, view: &InstanceView) -> Option<vm::Data> {
    let bytes = query::installed_program(reader, view.program).unwrap();
    let program = decode(&bytes.unwrap()).unwrap();
    let states = query::open_states(&program, view).unwrap();
    states.into_iter().next()
}

/// The script engine. A shard still reads each program from its own store, so a lost program is noticed.
pub(crate) struct SharingEngine;

impl Engine for SharingEngine {
    fn load(&self, bytes: &[u8]) -> Result<Arc<dyn Program>, String> {
        if bytes.len() < SHARED_BYTES_MIN {
            return ScriptEngine.load(bytes);
        }
        decode(bytes).map(script::decoded)
    }

    fn loaded(&self, _: ProgramId) -> Option<Arc<dyn Program>> {
        None
    }
}
