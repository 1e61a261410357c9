// Getters as live values, and the user who has called a method.

import { Account, Await, Desk, Inspect, Invitation, Meter, Parcel } from "./live.js";

function open() {
  const bank = deployProject();
  return { bank, a: bank.get(Account, "a"), wait: (source, wanted) => bank.start(Await, "w", { source, wanted }) };
}

test("an actor that has had no message shows its initial fields and its key", () => {
  const { a } = open();
  expect([a.query("balance"), a.query("owner"), a.query("share", 10)]).toEqual([0, "a", 0]);
});

test("a query can use getters, and return a BigInt field as digits", async () => {
  const { bank, a } = open();
  await a.remote.deposit(-7);
  await a.remote.tag("gold");
  expect([a.query("tagged", "gold"), a.query("tagged", "silver")]).toEqual([-7, null]);
  expect(() => a.query("checked")).toThrow("overdrawn");
  expect(bank.get(Meter, "m").query("reading")).toBe("12");
});

test("a value that the first message would draw again is not shown", async () => {
  const invitation = deployProject().get(Invitation, "i");
  expect(invitation.query("owner")).toBe("i");
  expect(() => invitation.query("code")).toThrow("random");
  expect(await invitation.remote.open()).toBe(invitation.query("code"));
});

test("a single read can use the time, and a watched getter cannot", async () => {
  const { bank, a, wait } = open();
  await a.remote.offer(60_000);
  expect(a.query("hasExpired")).toBe(false);
  await bank.advance("2m");
  expect(a.query("hasExpired")).toBe(true);
  expect(wait("time", true).result).toContain("time");
});

for (const [source, wanted] of [["balance", 30], ["share", 3], ["doubled", 60]]) {
  test(`a workflow waits for ${source} of an actor that does not exist yet`, async () => {
    const { a, wait } = open();
    const run = wait(source, wanted);
    await a.remote.deposit(10);
    expect(run.status).toBe("waiting");
    await a.remote.deposit(20);
    expect(run.result).toBe(wanted);
  });
}

test("a wait ends with its timeout", async () => {
  const { bank, wait } = open();
  const run = wait("balance", 1);
  await bank.advance("2h");
  expect(run.result).toBe("late");
});

test("a deleted actor has its initial values again, and its readers follow the next object", async () => {
  const { bank, a, wait } = open();
  await a.remote.deposit(5);
  const [reset, next] = [wait("balance", 0), bank.start(Await, "next", { source: "balance", wanted: 2 })];
  await a.remote.close();
  expect(reset.result).toBe(0);
  await a.remote.deposit(2);
  expect(next.result).toBe(2);
});

test("the error of a getter, and an unknown name, reach the reader", async () => {
  const { bank, a, wait } = open();
  const run = wait("positive", 1);
  await a.remote.deposit(-1);
  expect(run.result).toContain("overdrawn");
  expect(await a.remote.deposit(1)).toBe(0);
  expect(bank.start(Await, "unknown", { source: "unknown" }).result).toContain("nothing");
});

test("a reader sees the last value of a workflow that starts later", async () => {
  const { bank, wait } = open();
  const run = wait("parcel", "delivered");
  await bank.start(Parcel, "p").remote.deliver();
  expect(run.result).toBe("delivered");
});

test("a reactive function compares a deadline with the clock", async () => {
  const { bank, a, wait } = open();
  await a.remote.offer(10 * 60_000);
  const run = wait("over", true);
  await bank.advance("9m");
  expect(run.status).toBe("waiting");
  await bank.advance("3m");
  expect(run.result).toBe(true);
});

test("a Date and a Map reach another worker intact", async () => {
  const { bank, a } = open();
  await a.remote.deposit(7);
  await a.remote.tag("gold");
  expect(bank.start(Inspect, "i").result).toEqual(["1970-01-01T00:00:00.000Z", 7]);
});

test("a method knows its user, and no other caller has one", async () => {
  const desk = deployProject().get(Desk, "d");
  expect(await desk.remoteAs("ann", { role: "editor" }).who()).toEqual({ id: "ann", claims: { role: "editor" } });
  expect(await desk.remote.who()).toBe(null);
  expect(await desk.remoteAs("ann").forward()).toEqual([null]);
});

test("a message cannot name a user", async () => {
  const desk = new Desk();
  const user = JSON.stringify({ id: "ann", claims: {} });
  for (const forged of [{ "#user": user }, { user: { id: "ann" } }]) {
    expect(await desk.call({ type: "who", args: [], ...forged })).toBe(null);
  }
});

test("the user lasts through waits and steps", async () => {
  const desk = new Desk();
  await desk.remoteAs("ann").later();
  await desk.advance("1m");
  expect(desk.getState().seen).toEqual(["ann", "ann"]);
  await desk.remote.later();
  await desk.advance("1m");
  expect(desk.getState().seen).toEqual([null, null]);
});

test("a test of one workflow sets the getters that it reads", async () => {
  const waiting = new Await({ input: { source: "balance", wanted: 5 } });
  await waiting.setSource(queryOf(Account, "a", "balance"), 4);
  expect(waiting.status).toBe("waiting");
  await waiting.setSource(queryOf(Account, "a", "balance"), 5);
  expect(waiting.result).toBe(5);
});

test("a getter has no value until the test sets it", async () => {
  const waiting = new Await({ input: { source: "balance" } });
  await waiting.advance("1m");
  expect(waiting.status).toBe("waiting");
});
