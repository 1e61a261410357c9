// Mistakes with stubs, waits and web APIs that the type declarations must reject.

import { act, actor, forEach, race, remote, saga, service, sleep, spawn, state, until, workflow } from "troupe";
import { Counter, Order, type Bank } from "./calls.ts";

const counter = remote(Counter, "a");
const bank = service<Bank>("Bank");

workflow(async () => {
  // @ts-expect-error: a misspelled method
  await counter.ad(1);
  // @ts-expect-error: an argument has the wrong type
  await counter.add("1");
  // @ts-expect-error: an argument is missing
  await counter.add();
  // @ts-expect-error: a misspelled property of an argument
  await counter.pay({ cent: 1 });
  // @ts-expect-error: a misspelled property of the reply
  console.log((await counter.reach(5)).reachd);
  // @ts-expect-error: callers cannot reach a private method
  await counter.report();
  // @ts-expect-error: callers cannot reach a protected method
  await counter.audit();
  // @ts-expect-error: a getter is not a method
  console.log(counter.doubled);
  // @ts-expect-error: a getter that returns a function is not a method
  await counter.formatter();
  // @ts-expect-error: a field is not a method
  console.log(counter.total);
  // @ts-expect-error: a stub that does not wait returns no reply
  console.log((await remote(Counter, "a", { wait: false }).add(1)).toFixed());
  // @ts-expect-error: a fallback is an option of a step
  remote(Counter, "a", { otherwise: null });
  // @ts-expect-error: a misspelled option
  service("Bank", { timeOut: 5 });

  // @ts-expect-error: a misspelled method of a service
  await bank.charg("o-1", 5);
  // @ts-expect-error: a misspelled property of a service's reply
  console.log((await bank.charge("o-1", 5)).reciept);

  // @ts-expect-error: the wait may resolve to the fallback
  const _isDone: true = await until(() => false, { timeout: 5, otherwise: null });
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
  // @ts-expect-error: an undo is an option of a step
  await saga(async (undo: Function) => undo(() => bank.refund("o-1")));

  // @ts-expect-error: a misspelled property of a child's result
  console.log((await spawn(Order, { id: "o-1", cents: 1 })).reciept);
  // @ts-expect-error: the child's input is missing
  await spawn(Order);

  // @ts-expect-error: a misspelled option of `fetch`
  await fetch("https://a.example", { timeOut: 5 });
  // @ts-expect-error: `retry` is an option of a step
  await fetch("https://a.example", { retry: { attempts: 5 } });
  // @ts-expect-error: `key` is an option of a step
  await fetch("https://a.example", { key: "rates" });
  // @ts-expect-error: a misspelled property of a response
  console.log((await fetch("https://a.example")).staus);
});

// @ts-expect-error: `concurrent` names a method that does not exist
actor(class { poll(): void {} }, { concurrent: ["pol"] });
// @ts-expect-error: `concurrent` names a private method
actor(class { add(): void { this.poll(); } private poll(): void {} }, { concurrent: ["poll"] });
// @ts-expect-error: only an actor has concurrent methods
workflow(async () => {}, { concurrent: ["poll"] });
// @ts-expect-error: labels read a field that does not exist
actor(class { total = 0; }, { labels: fields => ({ total: fields.totl }) });

// @ts-expect-error: an async function is a workflow
act(async () => {});
// @ts-expect-error: a class is an actor
act(class { total = 0; });
// @ts-expect-error: a command tree contains no async code
act(() => whileLoop(async () => {}));
