// Mistakes in async and class workers that the type declarations must reject.

import { Annotated, Counter, Declared, Order, type Bank, type Event } from "./async.ts";

declare const Rates: Troupe.Address<{ pair: string; day?: string }, { rate: number }>;

const counter = remote(Counter, "a");
const bank = remote<Bank>("Bank");

act(async () => {
  // @ts-expect-error: a misspelled handler
  await counter.ad(1);
  // @ts-expect-error: an argument has the wrong type
  await counter.add("1");
  // @ts-expect-error: an argument is missing
  await counter.add();
  // @ts-expect-error: a misspelled property of an argument
  await counter.pay({ cent: 1 });
  // @ts-expect-error: a misspelled property of the reply
  console.log((await counter.reach(5)).reachd);
  // @ts-expect-error: a private method is not a handler
  await counter.report();
  // @ts-expect-error: a protected method is not a handler
  await counter.audit();
  // @ts-expect-error: a getter is not a handler
  console.log(counter.doubled);
  // @ts-expect-error: a getter that returns a function is not a handler
  await counter.formatter();
  // @ts-expect-error: a field is not a handler
  console.log(counter.total);
  // @ts-expect-error: a stub that does not wait returns no reply
  console.log((await remote(Counter, "a", { wait: false }).add(1)).toFixed());
  // @ts-expect-error: the reply may be the fallback
  console.log((await remote(Counter, "a", { timeout: 5, otherwise: null }).add(1)).toFixed());
  // @ts-expect-error: a misspelled option
  remote(Counter, "a", { timeOut: 5 });
  // @ts-expect-error: the class does not implement the interface
  remote<Bank>(Counter);

  // @ts-expect-error: a misspelled method of a service
  await bank.charg("o-1", 5);
  // @ts-expect-error: a misspelled property of a service's reply
  console.log((await bank.charge("o-1", 5)).reciept);

  // @ts-expect-error: a misspelled handler in a message
  await call(Counter, { type: "ad", args: [1] });
  // @ts-expect-error: the arguments in a message have the wrong type
  send(Counter, { type: "add", args: ["1"] });
  // @ts-expect-error: the handler replies with a number
  console.log((await call(Counter, { type: "add", args: [1] })).total);
  // @ts-expect-error: a misspelled optional property of a request
  await call(Rates, { pair: "EURUSD", dai: "Monday" });
  // @ts-expect-error: a misspelled property of the reply
  console.log((await call(Rates, { pair: "EURUSD" })).rat);
  // @ts-expect-error: the reply may be the fallback
  console.log((await call(Rates, { pair: "EURUSD" }, { timeout: 5, otherwise: undefined })).rate);
  // @ts-expect-error: without `ok`, the reply may be an error
  console.log((await call(Http, { url: "https://a.example" })).status);

  // @ts-expect-error: the predicate narrows the message to a payment
  console.log((await receive((m: Event) => m.type === "paid")).carrier);
  // @ts-expect-error: the wait may resolve to the fallback
  console.log((await receive((m: Event) => m.type === "paid", { timeout: 5, otherwise: null })).cents);
  // @ts-expect-error: only command trees debounce
  await receive(m => m.text, { debounce: "2s" });
  // @ts-expect-error: a duration needs a unit
  await sleep("soon");
  // @ts-expect-error: a state is an object
  state(0);
  // @ts-expect-error: a misspelled property of a state
  state({ count: 0 }).cuont++;
  // @ts-expect-error: a misspelled property of an item
  await forEach([{ id: 1 }], async item => item.di);
  // @ts-expect-error: `race` takes functions, so that it can cancel them
  await race([sleep(1), sleep(2)]);
  // @ts-expect-error: an undo is a function
  await saga(async undo => undo(bank.refund("o-1")));

  // @ts-expect-error: a misspelled property of a child's result
  console.log((await spawn(Order, {}, { result: true })).reciept);
  // @ts-expect-error: the child's config has the wrong type
  await spawn(Annotated, { cents: "1" }, { result: true });
  // @ts-expect-error: the child does not accept this message
  send(spawn(Declared, { items: [] }), { type: "lost" });

  // @ts-expect-error: a misspelled option of `fetch`
  await fetch("https://a.example", { retries: 5 });
  // @ts-expect-error: a misspelled property of a response
  console.log((await fetch("https://a.example")).staus);
});

// @ts-expect-error: `concurrent` names a method that does not exist
act(class { poll(): void {} }, { concurrent: ["pol"] });
// @ts-expect-error: `concurrent` names a private method
act(class { add(): void { this.poll(); } private poll(): void {} }, { concurrent: ["poll"] });
// @ts-expect-error: only a class has handlers
act(async () => {}, { concurrent: ["poll"] });
// @ts-expect-error: labels read a field that does not exist
act(class { total = 0; }, { labels: fields => ({ total: fields.totl }) });
// @ts-expect-error: the result has the wrong type
act<Event, unknown, number>(async () => "1");
// @ts-expect-error: a misspelled property of the config
act<Event, { cents: number }>(async (_self, { config }) => config.cent);
// @ts-expect-error: a command tree contains no async code
act(() => whileLoop(async () => {}));
