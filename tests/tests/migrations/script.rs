//! The model of an order's script, and its text. Every operation has the id of its part, so a ledger shows what ran.

use crate::migrations::random::Random;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind {
    Charge,
    Sleep,
    Receive,
    Batches,
    Parallel,
    Retry,
    Package,
    Mail,
    /// These continue at the end of the order.
    Sum,
    Status,
    Threshold,
    Deposit,
}

/// Where the code of a part is written.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Place {
    Inline,
    Closure,
    Helper,
    OtherFile,
    Method,
}

pub(crate) const PLACES: [Place; 6] = [
    Place::Inline,
    Place::Inline,
    Place::Closure,
    Place::Helper,
    Place::OtherFile,
    Place::Method,
];

#[derive(Clone, Debug)]
pub(crate) struct Part {
    pub id: u64,
    pub kind: Kind,
    /// From 1 to 3. It determines the amount, the size of a batch, or a duration.
    pub size: u64,
    pub has_undo: bool,
    pub has_currency: bool,
    pub place: Place,
    /// These select between equivalent texts.
    pub name: u64,
    pub is_restyled: bool,
    pub has_constant: bool,
}

/// The kind of worker that runs the order.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Form {
    /// A stored async worker.
    Act,
    Workflow,
    /// A workflow with a method, for which it can wait.
    WorkflowClass,
    /// An actor that runs each order in a method, and keeps the results in a field.
    Actor,
}

#[derive(Clone, Debug)]
pub(crate) struct Script {
    pub form: Form,
    /// Whether the actor has renamed its field, and gained another.
    pub has_new_fields: bool,
    /// Only [`Form::Act`] has one.
    pub edition: u32,
    pub parts: Vec<Part>,
    pub result: u64,
    /// The versions of the names of the stub, the tally and the class.
    pub names: [u64; 3],
    /// The number of members that precede `Paid` in the enum.
    pub members: u64,
    pub destructures: bool,
    pub returns_saga: bool,
}

const API_IMPORT: &str = "import { actor, emit, FinalError, saga, service, sleep, step, until, workflow } from 'troupe';\n";

pub(crate) const PACKAGE: &str = "export async function each(items, work) { for (const item of items) if (/\\d/.test(item)) await work(item) }\n";

impl Part {
    pub(crate) fn generate(random: &mut Random, id: u64) -> Part {
        use Kind::*;
        Part {
            id,
            kind: random.pick(&[
                Charge, Charge, Charge, Sleep, Receive, Batches, Parallel, Retry, Package, Mail,
                Sum, Status, Threshold, Deposit,
            ]),
            size: 1 + random.below(3),
            has_undo: random.one_in(2),
            has_currency: false,
            place: random.pick(&PLACES),
            name: 0,
            is_restyled: random.one_in(2),
            has_constant: random.one_in(2),
        }
    }

    /// Returns its statements in a workflow or actor, if they differ from those of [`Part::templates`].
    fn workflow_template(&self, form: Form) -> Option<&'static str> {
        Some(match (self.kind, self.is_restyled) {
            _ if form == Form::Act => return None,
            (Kind::Charge, true) if self.has_undo => {
                "const @ = await step('pay$', () => BANK.charge(ID, $, SIZE UNIT), { undo: paid => BANK.refund(ID, $, paid) }); TALLY.sum += @;"
            }
            (Kind::Charge, false) if self.has_undo => {
                "const @ = paid => BANK.refund(ID, $, paid); TALLY.sum += await step('pay$', () => BANK.charge(ID, $, SIZE UNIT), { undo: @ });"
            }
            (Kind::Charge, true) => {
                "TALLY.sum += await step('pay$', () => BANK.charge(ID, $, SIZE UNIT));"
            }
            (Kind::Charge, false) => {
                "await step('pay$', () => BANK.charge(ID, $, SIZE UNIT)).then(@ => TALLY.sum += @);"
            }
            (Kind::Receive, _) if form == Form::Workflow => {
                "await until(() => TALLY.sum < 0, { timeout: 10, otherwise: false }); TALLY.sum += SIZE;"
            }
            (Kind::Receive, _) => {
                "const @ = order.tips; await until(() => order.tips > @); TALLY.sum += SIZE;"
            }
            (Kind::Batches, false) => {
                "for (let @ = 0; @ < LINES.length; @ += SIZE) await step('batch$', () => BANK.pay(ID, $, LINES.slice(@, @ + SIZE)), { repeat: true });"
            }
            (Kind::Batches, true) => {
                "const @left = [...LINES]; while (@left.length) { const @ = @left.splice(0, SIZE); \
                 await step('batch$', () => BANK.pay(ID, $, @), { repeat: true }); }"
            }
            (Kind::Retry, _) => {
                "await step('bill$', async () => { await BANK.bill(ID, $, SIZE UNIT); await BANK.verify(ID, $, 1); }, { retry: { backoff: 10 } });"
            }
            (Kind::Package, false) => {
                "await each([7, 8], @ => step('line$', () => BANK.pay(ID, $, [@]), { key: ID + '-' + @ }));"
            }
            (Kind::Package, true) => {
                "for (const @ of [7, 8]) await step('line$', () => BANK.pay(ID, $, [@]), { key: ID + '-' + @ });"
            }
            (Kind::Mail, _) => "service('Bank', { wait: false }).mail(ID, $, SIZE UNIT);",
            _ => return None,
        })
    }

    /// Returns its statements, and those at the end of the order. `$` stands for its id, and `@` for its variable.
    fn templates(&self, edition: u32) -> [&'static str; 2] {
        let first = match (self.kind, self.is_restyled) {
            (Kind::Charge, true) if edition == 2 && self.has_undo => {
                "const @ = await step('pay$', () => BANK.charge(ID, $, SIZE UNIT), { undo: () => BANK.refund(ID, $, SIZE) }); TALLY.sum += @;"
            }
            (Kind::Charge, true) if edition == 2 => {
                "TALLY.sum += await step('pay$', () => BANK.charge(ID, $, SIZE UNIT));"
            }
            (Kind::Charge, _) if self.has_undo => {
                "const @ = SIZE; undo(() => BANK.refund(ID, $, @)); TALLY.sum += await BANK.charge(ID, $, @ UNIT);"
            }
            (Kind::Charge, _) => "await BANK.charge(ID, $, SIZE UNIT).then(@ => TALLY.sum += @);",
            (Kind::Sleep, false) => "await sleep(10 * SIZE);",
            (Kind::Sleep, true) => "await new Promise(@ => setTimeout(@, 10 * SIZE));",
            (Kind::Receive, false) => "const @ = await receive(); TALLY.sum += @.tip * SIZE;",
            (Kind::Receive, true) => "TALLY.sum += (await receive(@ => @.tip > 0)).tip * SIZE;",
            (Kind::Batches, false) => {
                "for (let @ = 0; @ < LINES.length; @ += SIZE) await BANK.pay(ID, $, LINES.slice(@, @ + SIZE));"
            }
            (Kind::Batches, true) => {
                "const @left = [...LINES]; while (@left.length) await BANK.pay(ID, $, @left.splice(0, SIZE));"
            }
            (Kind::Parallel, false) => {
                "await Promise.all([BANK.hold(ID, $, SIZE UNIT), BANK.book(ID, $, 1)]);"
            }
            (Kind::Parallel, true) => {
                "const @ = BANK.book(ID, $, 1); await BANK.hold(ID, $, SIZE UNIT); await @;"
            }
            (Kind::Retry, _) => {
                "let @ = 0; await attempt(async () => { await BANK.bill(ID, $, SIZE UNIT); await sleep(10); \
                 if (@++ === 0) throw new Error('again'); }, { retry: { attempts: 2, backoff: 10 } });"
            }
            (Kind::Package, false) => "await each([7, 8], @ => BANK.pay(ID, $, [@]));",
            (Kind::Package, true) => "for (const @ of [7, 8]) await BANK.pay(ID, $, [@]);",
            (Kind::Mail, _) => "send(worker('Bank'), { type: 'mail', args: [ID, $, SIZE UNIT] });",
            (Kind::Sum, false) => {
                return [
                    "",
                    "await BANK.settle(ID, $, LINES.reduce((a, b) => a + b) * SIZE);",
                ];
            }
            (Kind::Sum, true) => {
                return [
                    "let @ = 0; for (const line of LINES) @ += line * SIZE;",
                    "await BANK.settle(ID, $, @);",
                ];
            }
            (Kind::Status, _) => {
                return [
                    "let @ = Status.Open; await BANK.collect(ID, $, SIZE); @ = Status.Paid;",
                    "if (@ !== Status.Paid) await BANK.collect(ID, $, SIZE);",
                ];
            }
            (Kind::Threshold, _) => {
                return [
                    "if (config.rank > SIZE) await BANK.debit(ID, $, 5);",
                    "if (config.rank <= SIZE) await BANK.debit(ID, $, 5);",
                ];
            }
            (Kind::Deposit, _) => {
                return [
                    "await BANK.pay(ID, $, LINES.slice(0, SIZE));",
                    "await BANK.clear(ID, $, LINES.slice(SIZE));",
                ];
            }
        };
        [first, ""]
    }
}

impl Script {
    pub(crate) fn generate(random: &mut Random, form: Form) -> Script {
        Script {
            form,
            has_new_fields: false,
            edition: match form {
                Form::Act => random.pick(&[1, 2]),
                _ => 0,
            },
            parts: (0..2 + random.below(5))
                .map(|id| Part::generate(random, id))
                .collect(),
            result: 0,
            names: [0; 3],
            members: 1,
            destructures: random.one_in(2),
            returns_saga: random.one_in(2),
        }
    }

    fn fill(&self, template: &str, part: &Part, is_local: bool) -> String {
        let config = if self.destructures && is_local {
            ""
        } else {
            "config."
        };
        let size = if part.has_constant {
            "LIMIT$".to_owned()
        } else {
            part.size.to_string()
        };
        let text = template
            .replace("SIZE", &size)
            .replace(" UNIT", if part.has_currency { ", 'EUR'" } else { "" });
        let text = text
            .replace("ID", &format!("{config}id"))
            .replace("LINES", &format!("{config}lines"));
        text.replace('@', &format!("v$_{}", part.name))
            .replace('$', &part.id.to_string())
    }

    /// Returns the texts of `parts.ts` and `order.ts`.
    pub(crate) fn files(&self) -> [String; 2] {
        let [mut other, mut top, mut methods, mut body, mut end] = [const { String::new() }; 5];
        let mut imports = vec!["BANK".to_owned()];
        for part in &self.parts {
            let [first, last] = part.templates(self.edition);
            let first = part.workflow_template(self.form).unwrap_or(first);
            let place = if last.is_empty() {
                part.place
            } else {
                Place::Inline
            };
            let code = self.fill(first, part, matches!(place, Place::Inline | Place::Closure));
            let name = format!("part{}_{}", part.id, part.name);
            let call = format!("{name}({})", self.parameters());
            if part.has_constant {
                other += &format!("export const LIMIT{} = {};\n", part.id, part.size);
                imports.push(format!("LIMIT{}", part.id));
            }
            match place {
                Place::Helper => top += &format!("async function {call} {{ {code} }}\n"),
                Place::OtherFile => {
                    other += &format!("export async function {call} {{ {code} }}\n");
                }
                Place::Method => methods += &format!(" async {call} {{ {code} }}"),
                Place::Inline | Place::Closure => {}
            }
            body += &match place {
                Place::Inline => format!("    {code}\n"),
                Place::Closure => {
                    format!("    const {name} = async () => {{ {code} }}; await {name}();\n")
                }
                Place::Helper | Place::OtherFile => format!("    await {call};\n"),
                Place::Method => format!("    await checkout.{call};\n"),
            };
            imports.extend((place == Place::OtherFile).then_some(name));
            end += &self.fill(last, part, true);
        }
        let members: String = (1..self.members)
            .map(|member| format!("Review{member}, "))
            .collect();
        let (api, stub) = match self.form {
            Form::Act => ("", "remote"),
            _ => (API_IMPORT, "service"),
        };
        let directive = match self.form {
            Form::Act => format!("'use edition {}';", self.edition),
            _ => String::new(),
        };
        let main = format!(
            "{directive}\n{api}import {{ each }} from 'each'; import {{ {} }} from './parts.ts';\n\
             enum Status {{ Open, {members}Paid }}\n{top}class CLASS {{{methods} }}\nexport const Order = {};\n",
            imports.join(", "),
            self.worker(&self.run_body(&format!("{body}    {end}")))
        );
        let parts = format!(
            "{api}import {{ each }} from 'each';\nexport const BANK = {stub}('Bank');\n{other}"
        );
        [parts, main].map(|text| self.with_names(&text))
    }

    /// Returns the parameters of a part that has a function of its own.
    fn parameters(&self) -> &'static str {
        match self.form {
            Form::Act => "config, TALLY, undo",
            Form::Workflow => "config, TALLY",
            Form::WorkflowClass | Form::Actor => "config, TALLY, order",
        }
    }

    /// Returns the body of the function that runs the statements of the parts in a saga.
    fn run_body(&self, statements: &str) -> String {
        let locals = if self.destructures {
            "const { id, lines } = config; "
        } else {
            ""
        };
        let [open, close] = if self.returns_saga {
            ["return", ""]
        } else {
            ["const result = await", " return result;"]
        };
        let [parameter, refusal] = match self.form {
            Form::Act => ["undo", "Error"],
            _ => ["()", "FinalError"],
        };
        format!(
            "\n  {locals}const TALLY = {{ sum: 0 }}, checkout = new CLASS(); {open} saga(async {parameter} => {{\n\
             {statements} if (config.fails) throw new {refusal}('declined'); return TALLY.sum + {};\n  }});{close}\n",
            self.result
        )
    }

    fn worker(&self, body: &str) -> String {
        // If an enum changes, a deploy refuses an actor with a field that equals one of its old values.
        let members = format!(
            "tips = 100; tip() {{ this.tips++; }}\nasync run(config) {{ const order = this;{body}}}"
        );
        match self.form {
            Form::Act => format!("act(async (self, {{ config }}) => {{{body}}})"),
            Form::Workflow => format!("workflow(async config => {{{body}}})"),
            Form::WorkflowClass => format!("workflow(class {{ {members} }})"),
            Form::Actor => {
                let results = self.results_field();
                let [added, decision] = if self.has_new_fields {
                    ["notes = [];", "formerly: { outcomes: 'results' }"]
                } else {
                    ["", ""]
                };
                format!(
                    "actor(class {{ {results} = []; {added} {members}\n\
                     async place(config) {{ const result = await this.run(config).catch(String); \
                     this.{results}.push(String(result)); emit('placed'); }}\n\
                     }}, {{ concurrent: ['tip'], {decision} }})"
                )
            }
        }
    }

    /// Returns the name of the field in which the actor keeps the results of its orders.
    pub(crate) fn results_field(&self) -> &'static str {
        if self.has_new_fields {
            "outcomes"
        } else {
            "results"
        }
    }

    fn with_names(&self, text: &str) -> String {
        let [bank, tally, class] = self.names;
        text.replace("BANK", &format!("bank{bank}"))
            .replace("TALLY", &format!("tally{tally}"))
            .replace("CLASS", &format!("Checkout{class}"))
    }
}
