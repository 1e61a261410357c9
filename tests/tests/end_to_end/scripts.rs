//! Scripts shared by several tests, each as file name and source.

/// An actor that keeps one sum per `name`: `add` adds to it, and `say` emits it. A negative amount throws after it has
/// changed the fields, so the turn must be rolled back.
pub(crate) const COUNTER: (&str, &str) = (
    "counter.js",
    r#"
import { actor, emit } from "troupe";

export const Counter = actor(class {
  sum = 0;
  seen = [];

  add({ amount }) {
    if (!(amount >= 0)) throw new RangeError(`cannot add ${amount}`);
    this.sum += amount;
    this.seen.push(amount);
  }

  say({ topic = "say" } = {}) { emit({ asked: topic, sum: this.sum }); }
}, { key: m => m.name });
"#,
);

/// A workflow that completes after `go` and fails after `break`.
pub(crate) const ERRAND: (&str, &str) = (
    "errand.js",
    r#"
import { emit, FinalError, step, until, workflow } from "troupe";

export const Errand = workflow(class {
  order = null;

  async run(input) {
    await until(() => this.order);
    await step("report", () => emit({ type: "went", with: input }));
    if (this.order.breaks) throw new FinalError(`broken by ${this.order.by}`);
    return { done: this.order.by };
  }

  go({ by }) { this.order = { by }; }
  break({ by }) { this.order = { by, breaks: true }; }
});
"#,
);

/// Like [`COUNTER`], as a command tree. Any message other than `add` emits the sum.
pub(crate) const TREE_COUNTER: (&str, &str) = (
    "counter.js",
    r#"
export const Counter = act((self, { outbox }) =>
  withState(() => ({ sum: 0, seen: [] }), total =>
    whileLoop(() =>
      when(m => m.type === "add",
        add => modifyState(total, computeState([add], m => t => {
          if (!(m.amount >= 0)) throw `cannot add ${m.amount}`;
          return { sum: t.sum + m.amount, seen: [...t.seen, m.amount] };
        })),
        other => send(outbox, computeState([total, other], (t, m) => ({ asked: m.type, sum: t.sum }))),
      ),
    ), { as: "total" },
  ), { daemon: true, key: m => m.name });
"#,
);

/// Like [`ERRAND`], as a command tree. A message to its name starts a run.
pub(crate) const TREE_ERRAND: (&str, &str) = (
    "errand.js",
    r#"
export const Errand = act((self, { config, outbox, complete, fail }) =>
  waitFor(m => m.type === "go" || m.type === "break", order => sequence(() => [
    send(outbox, { type: "went", with: config }),
    whenState(
      readState(order, m => m.type === "break"),
      fail(readState(order, m => `broken by ${m.by}`)),
      complete(readState(order, m => ({ done: m.by }))),
    ),
  ])));
"#,
);
