//! Runs a script from start to end in QuickJS, with a model of the script API that has no keys and never waits.

use rquickjs::{Context, Promise, Runtime};

use crate::migrations::script::{PACKAGE, Script};

/// The operations that a run has caused, as `charge 3:500`, and its result. It is sorted.
pub(crate) type Ledger = Vec<String>;

const API: &str = r"
const ledger = [];
let undos, retried;
function perform(name, [, id, amount]) {
  const entries = Array.isArray(amount) ? amount.map(line => `line ${id} ${line}:1`) : [`${name} ${id}:${amount}`];
  if (!retried) ledger.push(...entries);
  return amount;
}
const act = body => body, worker = name => name, sleep = async () => {}, setTimeout = done => done();
const receive = async () => ({ tip: 7 }), send = (_, { type, args }) => perform(type, args);
const remote = () => new Proxy({}, { get: (_, name) => async (...args) => perform(name, args) });
async function step(_, body, { undo } = {}) {
  const result = await body();
  if (undo) undos.push(() => undo(result));
  return result;
}
async function attempt(body) { try { await body(); } catch { retried = true; await body(); retried = false; } }
async function saga(body) {
  undos = [];
  try { return await body(undo => undos.push(undo)); }
  catch (error) { for (const undo of undos.reverse()) await undo(); throw error; }
}
const workflow = Body => (_, { config }) => Body.prototype ? new Body().run(config) : Body(config);
const actor = workflow, service = remote, until = async () => {};
class FinalError extends Error { name = 'FinalError'; }
const Status = { Open: 'open', Paid: 'paid' };
";

pub(crate) struct Reference(Context);

impl Reference {
    pub(crate) fn new() -> Reference {
        Reference(Context::full(&Runtime::new().unwrap()).unwrap())
    }

    pub(crate) fn run(&self, script: &Script, config: &str) -> Ledger {
        let modules = PACKAGE.to_owned() + &script.files().concat();
        let lines = modules
            .lines()
            .filter(|line| !line.starts_with("import ") && !line.starts_with("enum "));
        let code: Vec<&str> = lines
            .map(|line| line.trim_start_matches("export "))
            .collect();
        let text = format!(
            "(async () => {{ {API}{}\n const result = await Order(null, {{ config: {config} }}).catch(String);
             return [...ledger, `result:${{result}}`].sort(); }})()",
            code.join("\n")
        );
        self.0.with(|context| {
            context
                .eval::<Promise<'_>, _>(text)
                .unwrap()
                .finish()
                .unwrap()
        })
    }
}
