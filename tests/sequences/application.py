"""Writes the source of the shop after any list of commits, as its author would."""

import json
from dataclasses import dataclass

from commits import CONVERSIONS, KINDS, PARAMETER_CHANGES, PAYMENT_CHANGES, Commit, Version, kinds_of

MANIFEST = "troupe.project.json"
DEFAULTS = {"discount": " = 0", "memo": ' = ""'}
# For each conversion, the fields that `migrate` and `revert` return.
CONVERTED_FIELDS = {
    "convert-field": ("mills: old.cents * 10", "cents: later.mills / 10"),
    "reshape-field": ("tips: { total: old.tips }", "tips: later.tips.total"),
    "remove-field": ("", 'currency: "EUR"'),
}


@dataclass(frozen=True)
class Signature:
    method: str
    parameters: tuple[str, ...]

    def arguments(self, id: object, quantity: object, tip: object) -> list[object]:
        values = {"id": id, "discount": 0, "quantity": quantity, "units": quantity, "tip": tip}
        return [values[name] for name in self.parameters if name != "memo"]

    def call(self, id: str, quantity: str, tip: str) -> str:
        return f"{self.method}({', '.join(map(str, self.arguments(id, quantity, tip)))})"

    def __str__(self) -> str:
        return f"{self.method}({', '.join(self.parameters)})"


def signature_of(version: Version) -> Signature:
    """Returns the signature of the method that takes payments."""
    kinds = kinds_of(version)
    parameters = ["units" if "rename-parameter" in kinds else "quantity", "tip"]
    if "reorder-parameters" in kinds:
        parameters.reverse()
    if "insert-parameter" in kinds:
        parameters.insert(0, "discount")
    if "optional-parameter" in kinds:
        parameters.append("memo")
    return Signature("charge" if "rename-method" in kinds else "pay", ("id", *parameters))


@dataclass(frozen=True)
class Application:
    version: Version
    ledger_url: str
    # Whether each commit also changes the price, by which the ledger recognises the code that runs.
    always_reprices: bool
    # Whether the first release has the worker that a commit removes.
    has_newsletter: bool

    def has(self, kind: str) -> bool:
        return kind in kinds_of(self.version)

    def after(self, kind: str, text: str, otherwise: str = "") -> str:
        return text if self.has(kind) else otherwise

    @property
    def price(self) -> int:
        kinds = [kind for kind in kinds_of(self.version) if self.always_reprices or kind == "price"]
        return 1000 + sum((KINDS.index(kind) + 1) ** 2 for kind in kinds)

    @property
    def account(self) -> str:
        return self.after("rename-worker", "Wallet", "Account")

    @property
    def account_file(self) -> str:
        return self.after("move-file", "billing/customers.js", "account.js")

    @property
    def scheduled_method(self) -> str:
        return self.after("rename-scheduled", "invoice", "bill")

    @property
    def entries(self) -> list[str]:
        return ["shop.js", self.account_file] if self.has("split-entry") else ["shop.js"]

    def files(self) -> dict[str, str]:
        manifest = {"name": "shop", "entries": self.entries}
        files = {
            MANIFEST: json.dumps(manifest),
            "books.js": self.books_source(),
            "shop.js": self.shop_source() + self.scheduled_workers(),
            self.account_file: self.account_source(),
        }
        # Without the blank lines of absent parts, a commit shifts the lines below it.
        return {name: "\n".join(filter(str.strip, text.splitlines())) for name, text in files.items()}

    def books_source(self) -> str:
        return f"""
import {{ call }} from "troupe";
export const PRICE = {self.price};
export const hoursSince = (start, due) => Math.round((due.getTime() - start) / 3600000);
export async function book(entry) {{
  await call("Http", {{ url: "{self.ledger_url}", method: "POST", body: entry, ok: true }});
}}
"""

    def shop_source(self) -> str:
        signature = signature_of(self.version)
        period = self.after("rename-variable", "cycle", "period")
        prefix = self.after("computed-variable", "prefix", 'name + "-"')
        return f"""
import {{ actor, remote, saga, schedule, sleep, step, until, upgrade, workflow }} from "troupe";
import {{ PRICE, book, hoursSince }} from "./books.js";
import {{ {self.account} }} from "./{self.account_file}";
{self.after("split-entry", "", f"export {{ {self.account} }};")}
export const Order = workflow(class {{
  isShipped = false;
  async run({{ id, customer }}) {{
    await saga(async () => {{
      await step("deposit", () => book({{ id: "deposit-" + id, price: PRICE }}), {{
        undo: () => book({{ id: "refund-" + id }}),
      }});
      await until(() => this.isShipped);
      {self.after("add-method", f'await step("check", () => remote({self.account}, customer).isOpen());')}
      await step("pay", () => remote({self.account}, customer).{signature.call("id", "2", "7")});
    }});
  }}
  ship() {{ this.isShipped = true; }}
}});
export const Plan = workflow(async name => {{
  {self.after("computed-variable", 'const prefix = name + "-";')}
  let {period} = 0;
  for (;;) {{
    await upgrade();
    const id = {prefix} + {period};
    await step("fee", () => book({{ id: "fee-" + id, price: PRICE, name }}), {{ repeat: true }});
    await step("pay", () => remote({self.account}, "ann").{signature.call("id", "2", "7")}, {{ repeat: true }});
    {period} += 1;
    await sleep("1h");
  }}
}});
"""

    def scheduled_workers(self) -> str:
        newsletter = """
export const Newsletter = actor(class {
  subscribe() { schedule.set("publish", { every: "1h", args: [Date.now()] }); }
  async publish(due, start) { await book({ id: "newsletter-" + hoursSince(start, due), price: PRICE }); }
});
"""
        report = """
export const Report = workflow(async () => {
  await book({ id: "report", price: PRICE });
}, { schedule: "0 * * * *", formerNames: [] });
"""
        keeps_newsletter = self.has_newsletter and not self.has("remove-worker")
        return (newsletter if keeps_newsletter else "") + self.after("add-worker", report)

    def account_source(self) -> str:
        signature = signature_of(self.version)
        receipt = self.after("rename-class", "Voucher", "Receipt")
        payments = self.after("rename-field", "count", "payments")
        quantity = self.after("rename-parameter", "units", "quantity")
        tips = self.after("reshape-field", "this.tips.total", "this.tips")
        former_step = ', formerly: "book"' if Commit("rename-step") in self.version else ""
        former_calls, adapters = self.former_calls()
        return f"""
import {{ actor, {self.after("self-deletion", "deleteSelf, ")}instanceKey, schedule, step }} from "troupe";
import {{ PRICE, book, hoursSince }} from "{self.after("move-file", "..", ".")}/books.js";
class {receipt} {{
  constructor(id) {{ this.id = id; }}
  describe() {{ return this.id; }}
}}
export const {self.account} = actor(class {self.after("rename-class", "Client", "Customer")} {{
  {self.after("convert-field", "mills", "cents")} = 0;
  {payments} = 0;
  tips = {self.after("reshape-field", "{ total: 0 }", "0")};
  last = new {receipt}("");
  {self.after("remove-field", "", 'currency = "EUR";')}
  {self.after("date-field", "since = new Date();")}
  {self.after("key-field", "owner = instanceKey();")}
  {self.after("counter-field", "visits = 0;")}
  async {signature.method}({", ".join(name + DEFAULTS.get(name, "") for name in signature.parameters)}) {{
    {self.after("log-line", 'console.log("payment", id);')}
    const amount = {quantity} * PRICE + tip{self.after("insert-parameter", " - discount")};
    await step("{self.after("rename-step", "record", "book")}", async () => {{
      await book({{
        id, amount, tip, quantity: {quantity}, price: PRICE,
        customer: {self.after("key-field", "this.owner", "instanceKey()")},
        {self.after("date-field", "age: Date.now() - this.since.getTime(),")}
        {self.after("counter-field", "visits: this.visits,")}
        state: {{
          cents: {self.after("convert-field", "this.mills / 10", "this.cents")},
          payments: this.{payments},
          tips: {tips},
          last: this.last instanceof {receipt} && this.last.describe(),
          currency: {self.after("remove-field", '"EUR"', "this.currency")},
        }},
      }});
      {self.after("convert-field", "this.mills += amount * 10;", "this.cents += amount;")}
      this.{payments} += 1;
      {tips} += tip;
      this.last = new {receipt}(id);
      {self.after("counter-field", "this.visits += 1;")}
    }}, {{ key: id, retry: {{ backoff: "45m", most: "45m" }}{former_step} }});
  }}
  async gift(id) {{ await book({{ id, price: PRICE }}); }}
  subscribe() {{ schedule.set("hourly", {{ every: "1h", method: "{self.scheduled_method}", args: [Date.now()] }}); }}
  async {self.scheduled_method}(due, start) {{ await book({{ id: "bill-" + hoursSince(start, due), price: PRICE }}); }}
  {self.after("add-method", "isOpen() { return true; }")}
  {self.after("self-deletion", "close() { deleteSelf(); }")}
  {" ".join(adapters)}
}}, {{
  {self.former_names(former_calls)}
  {self.conversions()}
}});
"""

    def former_calls(self) -> tuple[dict[str, list[str]], list[str]]:
        """Returns the entries of `formerly` for the earlier signatures, and the methods that these need."""
        present = signature_of(self.version)
        entries: dict[str, list[str]] = {}
        adapters: list[str] = []
        for index in range(len(self.version)):
            later = self.version[index:]
            if not any(commit.kind in PAYMENT_CHANGES and commit.is_decided for commit in later):
                break
            former = signature_of(self.version[:index])
            keeps_positions = kinds_of(later).isdisjoint(PARAMETER_CHANGES)
            entry = former.method if keeps_positions else str(former)
            if any(entry in known for known in entries.values()):
                continue
            method = present.method
            if not keeps_positions and not set(former.parameters) <= set(present.parameters):
                method = f"payAsBefore{len(adapters)}"
                call = present.call("id", "quantity", "tip")
                adapters.append(f"{Signature(method, former.parameters)} {{ return this.{call}; }}")
            entries.setdefault(method, []).append(entry)
        return entries, adapters

    def former_names(self, former_calls: dict[str, list[str]]) -> str:
        formerly: dict[str, object] = {**former_calls}
        if Commit("rename-field") in self.version:
            formerly["count"] = "payments"
        if Commit("rename-scheduled") in self.version:
            formerly["invoice"] = "bill"
        worker = 'formerNames: ["Account"], ' if Commit("rename-worker") in self.version else ""
        return worker + (f"formerly: {json.dumps(formerly)}," if formerly else "")

    def conversions(self) -> str:
        commits = [commit for commit in self.version if commit.kind in CONVERSIONS and commit.is_decided]
        if not commits:
            return ""
        forward = []
        backward = []
        for number, commit in enumerate(commits, start=1):
            migrated, reverted = CONVERTED_FIELDS[commit.kind]
            forward.append(f"...(from <= {number} && {{ {migrated} }})")
            if commit.omission != "no-revert":
                backward.append(f"{number}: later => ({{ {reverted} }})")
            else:
                # `revert` must lead back from the latest version without a gap.
                backward.clear()
        revert = f"revert: {{ {', '.join(backward)} }}," if backward else ""
        return f"version: {len(commits) + 1}, migrate: (old, from) => ({{ {', '.join(forward)} }}), {revert}"
