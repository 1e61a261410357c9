//! Prints a generated script as async functions and a class.

use super::{Block, Form, Id, Node, Printer, Route, Script, Step, Text};

/// The retry loops that a user might write, and a class whose handler uses one.
const PRELUDE: &str = r#"const isFinal = (error, tries) => tries === 3 || error.passing === false;
async function loop(request) {
  for (let tries = 1; ; tries++) {
    try { return await request(); } catch (error) { if (isFinal(error, tries)) throw error; await sleep(150); }
  }
}
const raceLoop = request => loop(async () => {
  if (!await Promise.race([request(), sleep(400)])) throw new Error("too slow");
});
export const Teller = act(class {
  #served = new Set();
  async pay(request) {
    await loop(() => call(Bank, request, { timeout: 500 }));
    return this.#served.add(request.step).size;
  }
});"#;

impl Script {
    pub(super) fn async_text(&self) -> Text {
        let mut printer = Printer::default();
        PRELUDE.lines().for_each(|line| printer.line(line));
        printer.line("export const Root = act(async (self, { outbox }) => {");
        printer.line("const teller = remote(Teller, crypto.randomUUID());");
        printer.statements(self.form, &self.body);
        printer.line(&format!(
            "return \"done\"; }}, {{ key: m => m.key, reuse: \"reject\"{} }});",
            self.options
        ));
        printer.is_in_child = true;
        while let Some((id, body)) = printer.children.pop() {
            printer.line(&format!(
                "const Child{id} = act(async (self, {{ outbox }}) => {{"
            ));
            printer.statements(self.form, &body);
            printer.line("});");
        }
        printer.text
    }
}

/// Converts the options of a tree's wait to those of an async worker's.
fn async_options(options: &str) -> String {
    options
        .replace(", otherwise: error => fail(error)", "")
        .replace("noop()", "null")
        .replace("debounce: 200", "")
}

impl Printer {
    fn statements(&mut self, form: Form, nodes: &[Node]) {
        for node in nodes {
            match node {
                Node::Step(step) => self.async_step(form, step),
                Node::Wait(id, options) => {
                    self.text.waits.push(*id);
                    let options = async_options(options);
                    self.line(&format!(
                        "await receive(m => m === \"w{id}\", {{ {options} }});"
                    ));
                }
                Node::Delay(ms) => self.line(&format!("await sleep({ms});")),
                Node::Fail => self.line("if (self) throw new Error(\"no\");"),
                Node::Block(id, kind, body) => self.async_block(form, *id, *kind, body),
            }
        }
    }

    /// Prints a step and its undo on one line, because reports name lines.
    fn async_step(&mut self, form: Form, step: &Step) {
        let has_undo = step.has_undo && self.is_inside(Block::Saga);
        let (id, items) = (step.id, self.items());
        let request = format!("{{ step: \"s{id}\", {items}{} }}", step.field_text());
        let mut location = self.location(has_undo);
        // A call to a worker is a new request each time, and its handler outlives a cancellation.
        let is_repeatable = self.is_inside(Block::Saga) || self.is_inside(Block::Retry);
        if step.route == Route::Class && !is_repeatable {
            location.is_in_root = false;
            self.text.steps.insert(id, location);
            return self.line(&format!("await teller.pay({request});"));
        }
        self.text.steps.insert(id, location);
        // A saga that begins with a step to a target is taken to register the undos for that target afterwards.
        let target = if form == Form::UndoFirst && !has_undo {
            "Mail"
        } else {
            "Bank"
        };
        let command = |request: &str| match step.call.map(async_options) {
            Some(options) => format!("call({target}, {request}, {{ {options} }})"),
            None => format!("send({target}, {request})"),
        };
        let action = match (step.call, step.route) {
            (None, _) => command(&request),
            (_, Route::Loop) => format!("await loop(() => {})", command(&request)),
            (_, Route::RaceLoop) => format!("await raceLoop(() => {})", command(&request)),
            _ => format!("await {}", command(&request)),
        };
        let action = format!("{action}; send(outbox, {{ succeeded: \"s{id}\", {items} }});");
        let undo = command(&format!("{{ undo: \"u{id}\", {items} }}"));
        self.line(&match (has_undo, form) {
            (false, _) => action,
            (true, Form::UndoFirst) => format!("undo(() => {undo}); {action}"),
            (true, _) => format!("{action} undo(() => {undo});"),
        });
    }

    fn async_block(&mut self, form: Form, id: Id, kind: Block, body: &[Node]) {
        let owned = |open: &str, close: &str| (open.to_owned(), close.to_owned());
        let (open, close) = match kind {
            Block::Child(options) => {
                self.text.children.insert(id, self.location(false));
                self.children.push((id, body.to_vec()));
                let options = async_options(options);
                return self.line(&format!(
                    "await spawn(Child{id}, null, {{ result: true, {options} }});"
                ));
            }
            Block::Retry => owned(
                "await attempt(async () => {",
                "}, { retry: { attempts: 3, backoff: 300, unless: () => false } });",
            ),
            // Unlike `try`, `attempt` cancels the branches that a failed `Promise.all` leaves running.
            Block::Catch => owned("try { await attempt(async () => {", "}); } catch {}"),
            Block::Saga => (
                "await saga(async undo => {".to_owned(),
                format!(
                    "send(outbox, {{ committed: \"c{id}\", {} }}); }});",
                    self.items()
                ),
            ),
            Block::Each(count, 1) if id.is_multiple_of(2) => (
                format!("for (const item{id} of Array({count}).keys()) {{"),
                "}".to_owned(),
            ),
            Block::Each(count, at_once) => (
                format!("await forEach(Array({count}).keys(), async item{id} => {{"),
                format!("}}, {{ concurrency: {at_once} }});"),
            ),
            Block::Race => owned("await race([", "]);"),
            Block::Parallel => owned("await Promise.all([", "].map(branch => branch()));"),
            Block::Branch => owned("async () => {", "},"),
        };
        self.line(&open);
        let first = self.lines;
        self.blocks.push((id, kind));
        self.statements(form, body);
        self.blocks.pop();
        self.line(&close);
        if kind == Block::Saga {
            self.text.sagas.insert(id, (first, self.lines));
        }
    }
}
