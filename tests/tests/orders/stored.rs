//! The stored programs of the orders, which have edition 2.

use std::sync::LazyLock;

use stored_programs::Sources;

/// `Notes` exists for the commands that destroy state, such as a kill, which the oracle could not judge.
const SCRIPT: &str = r#""use edition 2";
const retry = { attempts: 100, backoff: 20 };
const bank = (action, id) => call(Http, { url: "http://bank/", method: "POST", body: [`${action} ${id}`] });
export const Shelf = act(class {
  entries = [];
  record({ entry }) { this.entries.push(entry); }
});
export const Order = act(async (self, { config: { id, ms, hasBug, isDeclined } }) => saga(async () => {
  const record = action => remote(Shelf, `s${ms % 3}`).record({ entry: `${action} ${id}` });
  await step("hold", () => record("hold"), { undo: () => record("release") });
  await step("charge", () => bank("charge", id), { undo: () => bank("refund", id), retry });
  await sleep(ms);
  if (hasBug) id.missing.code;
  if (isDeclined) throw new Error("declined");
  await step("ship", () => record("ship"), { undo: () => record("recall") });
}));
export const Notes = act(class {
  count = 0;
  add() { return ++this.count; }
  fail() { throw new Error("asked to"); }
});
export const Yearly = act(async () => sleep(5), { schedule: "0 0 1 1 *" });
export const Constant = reactive(() => 1);
"#;

/// The script with the bug, and its fix. The first edit of the fix makes a migration replay the run's history.
pub(super) static PROGRAMS: LazyLock<[vm::Program; 2]> = LazyLock::new(|| {
    let fixed = SCRIPT.replace("saga(async () => {", "saga(async () => { String();");
    [
        SCRIPT.to_owned(),
        fixed.replace("id.missing.code", "id.missing?.code"),
    ]
    .map(|script| Sources::script("orders.js", &script).program("simulation"))
});
