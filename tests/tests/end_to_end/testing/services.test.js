// Tests mock services that return errors, report progress or do not respond.

import { Payment } from "./payment.js";
import { ITEM, Quote } from "./quotes.js";

describe("services", () => {
  test("the service of a stub is a global", async () => {
    const quote = new Quote();
    await quote.answer(Prices, { quote: item => ({ item }) });
    expect(quote.result).toEqual({ item: ITEM });
  });

  test("a retryable error is retried with the same key", async () => {
    const payment = new Payment();
    const seen = [];
    await payment.answer("Bank", (request, { attempt }) => {
      seen.push(attempt);
      return attempt < 3 ? refuse(503) : { paid: request.cents };
    });
    await payment.processMessage({ cents: 100 });
    expect(seen).toEqual([1]);
    await payment.advance(1000);
    expect(seen).toEqual([1, 2, 3]);
    expect(payment.result).toEqual({ paid: 100 });
    expect(payment.emitted[0].key).toMatch(/^[0-9a-f]{32}$/);
    expect(payment.emitted[0].attempt).toBe(1);
  });

  test("a final error ends the call at once", async () => {
    const payment = new Payment();
    await payment.answer("Bank", () => refuse(402, "no money", { owed: 5 }));
    await payment.processMessage({ cents: 100 });
    expect(payment.result).toMatchObject({ status: 402, message: "no money", passing: false, body: { owed: 5 } });
  });

  test("work in progress is not retried before its deadline", async () => {
    const payment = new Payment();
    const seen = [];
    await payment.answer("Bank", (request, { attempt }) => {
      seen.push(attempt);
      return attempt === 1 ? working("2m") : undefined;
    });
    await payment.processMessage({ cents: 100 });
    await payment.advance(119_000);
    expect(seen).toEqual([1]);
    await payment.advance(32_000);
    expect(seen).toEqual([1, 2, 3]);
    expect(payment.status).toBe("waiting");
  });

  test("a service reports progress", async () => {
    const film = new Film();
    await film.answer("Encoder", (request, { attempt }) => (attempt < 3 ? working("30s", { percent: 40 * attempt }) : "done"));
    await film.processMessage({ name: "a" });
    await film.advance(60_000);
    expect(film.emittedMessages.filter(message => message.percent)).toEqual([{ percent: 40 }, { percent: 80 }]);
    expect(film.result).toBe("done");
  });

  test("a step that an attempt repeats reuses its key", async () => {
    const order = new PaymentTwice();
    let requests = 0;
    await order.answer("Bank", () => ({ paid: true }));
    await order.answer("Stock", () => ({ left: (requests += 1) > 2 }));
    await order.processMessage({ cents: 100 });
    await order.advance(1000);
    expect(order.result).toBe("sent");
    const keys = name => order.emitted.filter(each => each.to === name).map(each => each.key);
    expect(keys("Bank")).toHaveLength(3);
    expect(new Set(keys("Bank"))).toEqual(new Set([keys("Bank")[0]]));
    expect(keys("Stock")[0]).not.toBe(keys("Bank")[0]);
  });

  test("`refuse` requires a status code", () => {
    expect(() => refuse("no")).toThrow("a code such as 404");
  });
});
