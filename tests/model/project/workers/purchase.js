import { emit, remote, saga, service, step, until, workflow } from "troupe";
import { Bank } from "../bank.js";
import { Stock } from "./stock.js";

export const PRICE = 100;

const Cart = { "~standard": { validate: value => (value.count !== 0 ? { value } : { issues: [{ message: "the cart is empty" }] }) } };

export const Purchase = workflow(class {
  shipped = false;

  async run({ item, count }) {
    const stock = remote(Stock, item.toLowerCase());
    return saga(async () => {
      const left = await step("reserve", () => stock.add(-count), { undo: () => stock.add(count) });
      await step("charge", () => service(Bank, { priority: "high" }).charge(count * PRICE), { undo: () => Bank.charge(-count * PRICE) });
      emit("paid");
      await until(() => this.shipped, { timeout: "2d" });
      return left;
    });
  }

  ship() { this.shipped = true; }
}, { input: Cart });
