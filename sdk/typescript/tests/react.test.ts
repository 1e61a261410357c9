// The hooks in real React, on a server and in StrictMode, with fake sockets.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { after, test, type TestContext } from "node:test";
import { Window } from "happy-dom";
import { StrictMode, act, createElement, type ReactNode } from "react";
import { renderToString } from "react-dom/server";
import { FakePage } from "./fake-page.js";

// The package has no React of its own, so the hooks run from a copy beside the dependencies of the tests.
const copy = new URL("sdk/", import.meta.url);
for (const name of ["browser", "react"]) cpSync(`dist/${name}`, new URL(name, copy), { recursive: true });
const hooks: typeof import("@troupe/sdk/react") = await import(`${copy}react/index.js`);
const { useLive, useOutput, usePresence, useStatus } = hooks;

const window = new Window();
Object.assign(globalThis, { window, document: window.document, IS_REACT_ACT_ENVIRONMENT: true });
const { createRoot } = await import("react-dom/client");
after(() => window.happyDOM.close());

/** Runs something that can make React render, and returns its result after the render. */
async function rendered<Value>(action: () => Value | Promise<Value>): Promise<Value> {
  return act(async () => action());
}

function mount(t: TestContext) {
  const container = window.document.createElement("div");
  const root = createRoot(container as any);
  // React reports its warnings here, such as that of a snapshot that is not stable.
  const logged = t.mock.method(console, "error");
  return {
    render: (...children: ReactNode[]) => rendered(() => root.render(createElement(StrictMode, null, ...children))),
    text: () => container.textContent,
    async unmount() {
      await rendered(() => root.unmount());
      const lines = logged.mock.calls.map(call => call.arguments.join(" "));
      assert.deepEqual(lines.filter(line => !line.includes("ExperimentalWarning")), []);
    },
  };
}

test("rendering on a server shows the initial snapshots, and does not connect", async t => {
  const page = new FakePage(t);
  function Board() {
    const board = page.live.actor("Board", 1);
    const { isLoading } = useLive(board.watch("cards"));
    const lengths = [useOutput(board).events.length, usePresence(board, 1).members.length];
    return [isLoading, ...lengths, useStatus(page.live).state].join();
  }
  assert.equal(renderToString(createElement(Board)), "true,0,0,connecting");
  await page.advance(60_000);
  assert.equal(page.sockets.length, 0);
});

test("components share one subscription in StrictMode, and follow their key", async t => {
  const page = new FakePage(t);
  function Cards({ board }: { board: string | null }) {
    const { value, isLoading } = useLive(board === null ? null : page.live.actor("Board", board).watch("cards"));
    return `[${isLoading ? "loading" : value}]`;
  }
  const cards = (board: string | null) => createElement(Cards, { board });
  const view = mount(t);
  await view.render(cards("a"), cards("a"), cards(null));
  assert.equal(view.text(), "[loading][loading][undefined]");
  const [watch, ...others] = await page.accept();
  await rendered(() => page.socket.emit({ type: "value", id: watch.id, value: 1 }));
  await view.render(cards("a"), cards(null), cards("a"));
  assert.deepEqual([view.text(), others, await page.socket.take()], ["[1][undefined][1]", [], []]);

  await view.render(cards("b"));
  const [stop, next] = await page.socket.take();
  assert.deepEqual([view.text(), stop, next.key], ["[loading]", { type: "stop", id: watch.id }, "b"]);
  await view.unmount();
  assert.deepEqual(await page.socket.take(), [{ type: "stop", id: next.id }]);
});

test("output, presence and status render their changes, and a new state does not join again", async t => {
  const page = new FakePage(t);
  function Ticket({ isTyping }: { isTyping: boolean }) {
    const ticket = page.live.workflow("Ticket", 1);
    const { events } = useOutput<string>(ticket, { last: 20, keep: 2 });
    const { members } = usePresence(ticket, { isTyping });
    return [useStatus(page.live).state, ...events.map(({ value }) => value), ...members.map(({ user }) => user)].join();
  }
  const view = mount(t);
  await view.render(createElement(Ticket, { isTyping: false }));
  const [output, join, ...others] = await rendered(() => page.accept());
  assert.deepEqual([output.last, join.state, others], [20, { isTyping: false }, []]);
  await rendered(() => page.socket.emit(
    { type: "events", id: output.id, events: ["a", "b", "c"].map(id => ({ id, value: id, at_ms: 1 })), cursor: "c" },
    { type: "value", id: join.id, value: { members: [{ connection: "c1", user: "ann", state: null }], count: 1 } },
  ));
  await view.render(createElement(Ticket, { isTyping: true }));
  await page.advance(100);
  assert.deepEqual(await page.socket.take(), [{ ...join, state: { isTyping: true } }]);
  assert.equal(view.text(), "connected,b,c,ann");
  await view.unmount();
});

test("renew removes the last user's data from the page, and the next user joins with the rendered state", async t => {
  const page = new FakePage(t);
  function Board() {
    const board = page.live.actor("Board", 1);
    const { value } = useLive(board.watch("cards"));
    return [value, ...usePresence(board, "viewing").members.map(({ user }) => user)].join();
  }
  const joined = (id: number, user: string) => {
    return { type: "value", id, value: { members: [{ connection: user, user, state: null }], count: 1 } };
  };
  const view = mount(t);
  await view.render(createElement(Board));
  const [watch, join] = await rendered(() => page.accept({ connection: "ann" }));
  await rendered(() => page.socket.emit({ type: "value", id: watch.id, value: "private" }, joined(join.id, "ann")));
  assert.equal(view.text(), "private,ann");
  await rendered(() => void page.live.renew());
  assert.equal(view.text(), "");
  const [, joinAgain] = await rendered(() => page.accept({ user: "bob", connection: "bob" }));
  await rendered(() => page.socket.emit(joined(joinAgain.id, "bob")));
  await page.advance(100);
  assert.deepEqual([joinAgain.state, await page.socket.take()], [null, [{ ...joinAgain, state: "viewing" }]]);
  await view.unmount();
});
