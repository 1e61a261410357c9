// Deploys the workers in `shop` to a namespace, and fills it with orders in every status.

import { readFileSync } from "node:fs";
import path from "node:path";
import { Api, instancePath } from "./api.ts";
import { CARDS } from "./payments.ts";
import { REPOSITORY } from "./processes.ts";

/** How far an order gets. `stuck` retries its charge, and `bug` fails with a dead letter because it has no address. */
export type Scenario =
  "completed" | "shipping" | "stuck" | "paused" | "declined" | "soldOut" | "bug" | "cancelled" | "killed";

/** The scenarios of the seeded orders 1 to 20. Later orders repeat them. */
const SCENARIOS: Scenario[] = [
  "completed",
  "completed",
  "shipping",
  "completed",
  "declined",
  "completed",
  "bug",
  "shipping",
  "completed",
  "cancelled",
  "completed",
  "paused",
  "shipping",
  "soldOut",
  "completed",
  "killed",
  "stuck",
  "completed",
  "bug",
  "shipping",
];

const PRICES = { mug: 1400, lamp: 5900, notebook: 850, backpack: 8900, "gift-card": 2500 };
const CITIES = ["Lyon FR", "Berlin DE", "Madrid ES", "Vienna AT", "Hamburg DE", "Milan IT", "Utrecht NL"];

function pick<T>(values: readonly T[], index: number): T {
  return values[index % values.length] as T;
}

export function shopSource(file: "order.ts" | "stock.ts" | "supplier.ts" | "account.ts" | "report.ts"): string {
  const directory = file === "report.ts" ? "examples/shop" : "node/console/tests/support/shop";
  return readFileSync(path.join(REPOSITORY, directory, file), "utf8");
}

/** Returns `order.ts` with one passage replaced. */
export function editOrderSource(passage: string | RegExp, replacement: string): string {
  const source = shopSource("order.ts");
  const edited = source.replace(passage, replacement);
  if (edited === source) throw new Error(`order.ts does not contain ${String(passage)}`);
  return edited;
}

/** Returns `order.ts` without its deliberate bug. */
export function fixedOrderSource(): string {
  return editOrderSource(/\/\/ BUG[^]*?order\.address!/, "return !order.address || order.address");
}

function itemsOf(number: number, scenario: Scenario): { sku: string; quantity: number; cents: number }[] {
  if (scenario === "bug") return [{ sku: "gift-card", quantity: 1 + (number % 2), cents: PRICES["gift-card"] }];
  const items = Array.from({ length: 1 + (number % 3) }, (_, index) => {
    const sku = pick(["mug", "lamp", "notebook", "backpack"] as const, number + index);
    return { sku, quantity: 1 + ((number + index) % 2), cents: PRICES[sku] };
  });
  return scenario === "soldOut" ? [...items, { sku: "poster", quantity: 1, cents: 1900 }] : items;
}

/** Returns the message that places an order. */
export function placeMessage(id: string, scenario: Scenario): Record<string, unknown> {
  const number = Number.parseInt(id, 10) || 0;
  const [city, country] = pick(CITIES, number).split(" ");
  return {
    type: "place",
    id,
    customer: `customer-${2 + (number % 23)}`,
    card: scenario === "declined" ? CARDS.declined : scenario === "stuck" ? CARDS.unavailable : CARDS.valid,
    items: itemsOf(number, scenario),
    address: scenario === "bug" ? undefined : { city, country },
  };
}

/** An administrator's client for a namespace that runs the shop. */
export class Shop extends Api {
  /** Deploys the shop, and stocks every SKU except `poster`. */
  async open(orderSource: string = shopSource("order.ts")): Promise<void> {
    const others = (["stock.ts", "supplier.ts", "account.ts", "report.ts"] as const).map(
      (file) => [file, shopSource(file)] as const,
    );
    await this.deploy({ "order.ts": orderSource, ...Object.fromEntries(others) });
    await Promise.all(Object.keys(PRICES).map((sku) => this.send(`Stock/${sku}`, { type: "restock", args: [1000] })));
  }

  /** Places an order, and waits until it has played out its scenario. Returns the id of the `place` message. */
  async order(id: string, scenario: Scenario): Promise<string> {
    const address = `Order/${id}`;
    const { message } = await this.send(address, placeMessage(id, scenario));
    if (scenario === "declined" || scenario === "soldOut" || scenario === "bug") {
      await this.waitFor(address, "failed");
    } else if (scenario === "stuck") {
      await this.waitFor(address, (order) => order.calls?.some((call) => call.last_error));
    } else {
      await this.waitFor(address, (order) => order.labels?.phase === "shipping");
      await this.#afterPayment(id, scenario);
    }
    return message;
  }

  ship(id: string, wait: "commit" | "outcome" = "outcome"): Promise<unknown> {
    return this.send(`Order/${id}`, { type: "shipped", id, carrier: "post" }, wait);
  }

  /** Makes the daemon `Supplier/ceramics` back off. */
  async breakSupplier(): Promise<void> {
    await this.send("Supplier", { supplier: "ceramics", inMs: 1, manifest: "mug,40\nlamp;12" });
    await this.waitFor("Supplier/ceramics", "backing-off");
  }

  /** Opens the shop with two versions of `Order`. The first 20 orders use the older one. */
  async seed(orders: number, purchases: number): Promise<void> {
    await this.open(editOrderSource('timeout: "3d"', 'timeout: "7d"'));
    for (let first = 1; first <= orders; first += SCENARIOS.length) {
      await Promise.all(SCENARIOS.map((scenario, index) => this.order(String(first + index), scenario)));
      if (first === 1) await this.deploy({ "order.ts": shopSource("order.ts") });
    }
    await Promise.all([
      this.#seedAccount("customer-1", purchases),
      this.breakSupplier(),
      this.send("Supplier", { supplier: "paper", inMs: 1, manifest: "notebook,200" }),
      this.send("Stock/lamp", { type: "recount" }),
      this.post("/schedules/StockReport/trigger"),
    ]);
  }

  async #afterPayment(id: string, scenario: Scenario): Promise<void> {
    const order = instancePath(`Order/${id}`);
    if (scenario === "completed") await this.ship(id);
    if (scenario === "cancelled") await this.delete(`${order}?undo=true&wait=outcome`);
    if (scenario === "killed") await this.delete(`${order}?wait=outcome`);
    if (scenario === "paused") {
      await this.post(`${order}/pause`);
      await this.ship(id, "commit");
    }
  }

  /** Every tenth message redeems points. The last one redeems too many, and becomes a dead letter. */
  async #seedAccount(customer: string, messages: number): Promise<void> {
    for (let first = 0; first < messages; first += 10) {
      const purchases = Array.from({ length: 9 }, (_, index) => first + index).map((number) => ({
        type: "purchase",
        customer,
        order: `store-${number + 1}`,
        cents: 1000 + ((number * 3700) % 9000),
      }));
      await Promise.all(purchases.map((purchase) => this.send("Account", purchase, "commit")));
      await this.send("Account", { type: "redeem", customer, points: first % 50 === 40 ? 900 : 80 }, "commit");
    }
    await this.send("Account", { type: "redeem", customer, points: 1_000_000 });
  }
}
