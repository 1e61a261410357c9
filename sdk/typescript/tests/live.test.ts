// Watches, user tokens, the browser client and label lists, on one real node.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, test, type TestContext } from "node:test";
import { WebSocket } from "ws";
import type { UserGrant } from "@troupe/sdk";
import { connect, type ConnectOptions, type Store } from "@troupe/sdk/browser";
import { startTroupe } from "@troupe/sdk/testing";
import { collect, eventually } from "./support.js";
import type * as workers from "./workers/board.js";

const env = await startTroupe<typeof workers>({ scripts: ["tests/workers/board.ts"] });
const troupe = env.client;
after(() => env.close());

type Grant = UserGrant<typeof workers>;

function openPage(t: TestContext, token: ConnectOptions["token"]) {
  const live = connect<typeof workers>({ url: env.url, token, WebSocket });
  t.after(() => live.close());
  return live;
}

/** Each token has the grants that `allow` has at that time. */
function signIn(t: TestContext, user: string, allow: Grant[]) {
  return openPage(t, async () => (await troupe.issueUserToken({ user, claims: { role: "editor" }, allow })).token);
}

function listening<Given extends Store<unknown>>(store: Given): Given {
  store.subscribe(() => {});
  return store;
}

async function next<Value>(values: AsyncIterator<Value, void>): Promise<Value> {
  const result = await values.next();
  return result.done ? assert.fail("the watch has ended") : result.value;
}

test("a watch yields the current value and its changes, and a slow reader skips to the newest", async () => {
  const board = troupe.actor("Board", "watch/é");
  const cards = board.watch("cards");
  assert.deepEqual(await next(cards), []);
  const [changed] = await Promise.all([next(cards), board.remote.add("a")]);
  assert.deepEqual(changed, ["a"]);
  for (const text of ["b", "c"]) await board.remote.add(text);
  assert.deepEqual(await next(cards), ["a", "b", "c"]);
  assert.deepEqual(await next(troupe.worker("Board", board.key).watch("from", 2)), ["c"]);
});

test("a workflow has no value before its start, and a getter that throws ends a watch", async () => {
  const ticket = troupe.workflow("Ticket", "watched");
  const phases = ticket.watch("phase");
  assert.equal(await next(phases), undefined);
  await ticket.start({ status: "open", priority: 1 });
  for await (const phase of phases) if (phase === "open") break;

  const board = troupe.actor("Board", "fragile");
  const fragile = board.watch("fragile");
  assert.equal(await next(fragile), 0);
  await Promise.all([assert.rejects(fragile.next(), { code: "E-query-failed", status: 422 }), board.remote.add("a")]);
});

test("a reactive function has a value and changes", async () => {
  await troupe.actor("Board", "sum-1").remote.add("a");
  const count = troupe.reactive("CardCount", ["sum-1", "sum-2"]);
  const counts = count.watch();
  assert.deepEqual([await count.get(), await next(counts)], [1, 1]);
  await troupe.actor("Board", "sum-2").remote.add("b");
  assert.equal(await next(counts), 2);
});

test("a reactive function of many sources has no value until it has read them all", async () => {
  const boards = Array.from({ length: 110 }, (_, index) => `many-${index}`);
  await troupe.actor("Board", "many-109").remote.add("a");
  assert.equal(await troupe.reactive("CardCount", boards).get(), 1);
});

test("a page calls methods as its user, and its values show a call when that resolves", async t => {
  const live = signIn(t, "ann", [
    {
      worker: "Board",
      key: 7,
      methods: ["add", "caller", "refuse"],
      values: ["cards", { name: "from", moreArgs: true }],
    },
    { worker: "Ticket", keyPrefix: "ann/", values: ["phase"] },
    { reactive: "CardCount", args: [["7"]] },
  ]);
  const board = live.actor("Board", 7);
  const [cards, rest] = [listening(board.watch("cards")), listening(board.watch("from", 1))];
  const count = listening(live.reactive("CardCount", ["7"]));
  const phase = listening(live.workflow("Ticket", "ann/1").watch("phase"));
  await eventually(() => [cards, rest, count, phase].every(store => !store.get().isLoading));
  assert.deepEqual(phase.get(), { value: undefined, error: undefined, isLoading: false });

  assert.deepEqual(await Promise.all(["a", "b", "c"].map(text => board.remote.add(text))), [1, 2, 3]);
  assert.deepEqual([cards.get().value, rest.get().value], [["a", "b", "c"], ["b", "c"]]);
  await eventually(() => count.get().value === 3);
  assert.deepEqual(await board.remote.caller(), { id: "ann", claims: { role: "editor" } });
  assert.equal(await troupe.actor("Board", 7).remote.caller(), null);
  await assert.rejects(board.remote.refuse(), (error: any) => {
    assert.equal(error.code, "E-handler-failed");
    assert.deepEqual(error.data, { name: "FinalError", code: "E0301", data: { reason: "closed" } });
    return true;
  });
  const once = board.remoteWith({ idempotencyKey: "once" });
  assert.deepEqual([await once.add("d"), await once.add("d")], [4, 4]);
});

test("what a token does not list is refused, and renew applies new permissions", async t => {
  const allow: Grant[] = [{ worker: "Board", key: "guarded", values: [{ name: "from", args: [1] }] }];
  const live = signIn(t, "bob", allow);
  const board = live.actor("Board", "guarded");
  await assert.rejects(board.remote.add("a"), { code: "E-not-allowed" });
  const [granted, other] = [listening(board.watch("from", 1)), listening(board.watch("from", 0))];
  const foreign = live.actor("Board", "other").watch("from", 1);
  const refused = [other, foreign, board.output(), board.presence()].map(listening);
  await eventually(() => granted.get().value && refused.every(store => store.get().error?.code === "E-not-allowed"));

  allow[0] = { worker: "Board", key: "guarded", values: [{ name: "from", args: [0] }] };
  await live.renew();
  await eventually(() => other.get().value && granted.get().error?.code === "E-not-allowed");
  assert.equal(granted.get().value, undefined);
});

test("a call that follows renew is made as the next user, who does not inherit the last one's presence", async t => {
  const allow: Grant[] = [{ worker: "Board", key: "shared", methods: ["caller"], presence: true }];
  let user = "ann";
  const live = openPage(t, async () => (await troupe.issueUserToken({ user, allow })).token);
  const board = live.actor("Board", "shared");
  const presence = listening(board.presence("Ann's draft"));
  assert.equal((await board.remote.caller())?.id, "ann");
  user = "bob";
  void live.renew();
  assert.equal((await board.remote.caller())?.id, "bob");
  await eventually(() => presence.get().members.map(it => `${it.user}: ${it.state}`).join() === "bob: null");
});

test("a page behind a proxy needs a token, and sees the text of no bug", async t => {
  class Proxied extends WebSocket {
    constructor(url: string) {
      super(url, { headers: { "x-forwarded-for": "192.0.2.7" } });
    }
  }
  const allow: Grant[] = [{ worker: "Board", key: "proxied", methods: ["add", "crash"] }];
  const { token } = await troupe.issueUserToken({ user: "ann", allow });
  const open = (token: string) => {
    const live = connect<typeof workers>({ url: env.url, token: () => token, WebSocket: Proxied });
    t.after(() => live.close());
    return live;
  };
  const board = open(token).actor("Board", "proxied");
  assert.equal(await board.remote.add("a"), 1);
  await assert.rejects(board.remote.crash(), { message: /^internal error in the method/ });
  const status = listening(open("none").status);
  await eventually(() => status.get().error?.code === "E-unknown-client");
});

test("members see each other's states, and disappear with their connection", async t => {
  const allow: Grant[] = [{ worker: "Board", key: "room", presence: true }];
  const [ann, bob] = [signIn(t, "ann", allow), signIn(t, "bob", allow)];
  const own = listening(ann.actor("Board", "room").presence({ x: 0 }));
  const other = listening(bob.actor("Board", "room").presence({ x: 0 }));
  await eventually(() => own.get().count === 2);
  assert.deepEqual(own.get().members.filter(({ isSelf }) => isSelf).map(({ user }) => user), ["ann"]);
  for (const x of [1, 2, 3]) other.update({ x });
  await eventually(() => own.get().members.some(({ user, state }) => user === "bob" && state.x === 3));
  bob.close();
  await eventually(() => own.get().count === 1);
});

test("a member that leaves and joins again at once gets the list", async t => {
  const board = signIn(t, "ann", [{ worker: "Board", key: "rejoined", presence: true }]).actor("Board", "rejoined");
  await new Promise<void>(resolve => {
    const leave = board.presence({ x: 0 }).subscribe(({ count }) => {
      if (count === 0) return;
      leave();
      setTimeout(resolve);
    });
  });
  const again = listening(board.presence({ x: 0 }));
  await eventually(() => again.get().count === 1);
});

test("output reports a gap, and starts again, after its instance was erased", async t => {
  const backend = troupe.actor("Board", "erased");
  await backend.remote.add("old");
  const allow: Grant[] = [{ worker: "Board", key: "erased", output: true }];
  const connected = listening(signIn(t, "ann", allow).actor("Board", "erased").output<string>({ last: 1 }));
  await eventually(() => connected.get().events.length === 1);
  const cursor = connected.get().events[0]?.id;
  await backend.kill();
  execFileSync(process.env.TROUPE_BINARY ?? "troupe", ["erase", "Board/erased", "--url", env.url]);
  for (const text of ["a", "b"]) await backend.remote.add(text);

  const resumed = listening(signIn(t, "ann", allow).actor("Board", "erased").output<string>({ after: cursor }));
  const outputs = [connected, resumed];
  await eventually(() => outputs.every(output => output.get().events.at(-1)?.value === "b"));
  const seen = outputs.map(output => [output.get().events.map(({ value }) => value).join(), output.get().hasGap]);
  assert.deepEqual(seen, [["old,a,b", true], ["a,b", true]]);
});

test("a short token is renewed, and a connection ends with a token that is not", async t => {
  const allow: Grant[] = [{ worker: "Board", key: "short", methods: ["add"] }];
  const issue = () => troupe.issueUserToken({ user: "ann", allow, expiresInMs: 2000 });
  const { token, expiresAt } = await issue();
  // A JWT expires at a whole second.
  assert.ok(Number(expiresAt) <= Date.now() + 3000);
  const stale = openPage(t, () => token);
  let renewals = -1;
  const fresh = openPage(t, async () => {
    renewals++;
    return (await issue()).token;
  });
  listening(stale.status);
  await fresh.actor("Board", "short").remote.add("a");
  await eventually(() => renewals > 0 && stale.status.get().error?.code === "E-unknown-client");
  assert.equal(await fresh.actor("Board", "short").remote.add("b"), 2);
});

test("lists select labels by values and ranges, and sort numbers as numbers", async () => {
  const tickets = [["open", 10], ["waiting", 9], ["open", 2], ["spam", 5], ["open", 0], ["waiting", 3]] as const;
  for (const [key, [status, priority]] of tickets.entries()) {
    await troupe.workflow("Ticket", `list-${key}`).start({ status, priority });
  }
  await env.advance(0);
  const base = { worker: "Ticket", keyPrefix: "list-" } as const;
  const keys = (instances: { key: string }[]) => instances.map(({ key }) => key.slice("list-".length)).join("");
  assert.equal(keys(await collect(troupe.list({ ...base, sort: "priority", pageSize: 2 }))), "25310");
  assert.equal(keys(await collect(troupe.list({ ...base, labels: { status: "open", priority: { lt: 10 } } }))), "2");

  const labels = { status: ["open", "waiting"], priority: { gte: 3 } };
  const options = { ...base, labels, sort: "-priority", pageSize: 2 };
  const first = await troupe.page(options);
  const second = await troupe.page({ ...options, cursor: first.next });
  assert.deepEqual([keys(first.instances), keys(second.instances), second.next], ["01", "5", undefined]);
});

test("a watch, and the calls, values and output of a page, continue after a crash of the node", async t => {
  const backend = troupe.actor("Board", "crash");
  for (const text of ["a", "b"]) await backend.remote.add(text);
  const watch = backend.watch("cards");
  assert.deepEqual(await next(watch), ["a", "b"]);
  const live = signIn(t, "ann", [{ worker: "Board", key: "crash", methods: ["add"], values: ["cards"], output: true }]);
  const board = live.actor("Board", "crash");
  const [cards, output] = [listening(board.watch("cards")), listening(board.output<string>({ last: 1 }))];
  await eventually(() => output.get().events.length === 1);

  const changed = next(watch);
  const crashed = env.crash();
  const added = Promise.all(["c", "d"].map(text => board.remote.add(text)));
  await crashed;
  assert.deepEqual([await added, await backend.remote.add("e")], [[3, 4], 5]);
  assert.deepEqual((await changed).slice(0, 3), ["a", "b", "c"]);
  await eventually(() => cards.get().value?.length === 5 && output.get().events.at(-1)?.value === "e");
  const { events, hasGap } = output.get();
  assert.deepEqual([events.map(({ value }) => value), hasGap], [["b", "c", "d", "e"], false]);

  const resumed = listening(board.output<string>({ after: events[2]?.id }));
  await eventually(() => resumed.get().events.length > 0);
  assert.deepEqual(resumed.get().events, events.slice(3));
});

test("a reactive function outlasts a lost reader only for a while, and is computed again for the next", async () => {
  const count = troupe.reactive("CardCount", ["lease"]);
  const running = () => collect(troupe.list({ keyPrefix: '[["lease"', status: "waiting" }));
  assert.deepEqual([await count.get(), (await running()).length], [0, 1]);
  await env.crash();
  await env.advance("2h");
  assert.deepEqual(await running(), []);

  assert.equal(await count.get(), 0);
  await env.advance("2h");
  await troupe.actor("Board", "lease").remote.add("a");
  await env.advance(0);
  assert.equal(await count.get(), 1);
});
