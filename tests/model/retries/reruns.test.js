// Functions that do other work when they run again, and steps that only resemble users of a shared queue.

import { SILENT, allowChanges, effects, endOf, paths, run } from "../runs.js";
import { Invitations, Paging, Profiles, Quote, Themed } from "./reruns.js";

describe("a read that has timed out", () => {
  test("is reported if a rerun leaves it out", async () => {
    const { worker } = await run(Profiles, true, [SILENT]);
    await allowChanges(worker);
    expect(worker.unresolved).toEqual([expect.stringContaining("profiles?name=ann had no answer")]);
  });

  test.each([["repeats it", Profiles], ["gives it a new time", Quote]])("is not reported if a rerun %s", async (_, Workflow) => {
    const { worker } = await run(Workflow, false, [SILENT]);
    expect([endOf(worker), worker.unresolved]).toEqual(["completed", []]);
  });

  test("does not let a rerun leave out the write after it", async () => {
    const { worker, requests } = await run(Themed, undefined, [SILENT, SILENT]);
    await allowChanges(worker);
    expect(endOf(worker)).toMatch(/^suspended: E0364 .* without repeating POST/);
    await worker.resume({ resend: true });
    expect([endOf(worker), paths(requests).at(-1), effects(requests, "mails")]).toEqual(["completed", "mails", 1]);
  });
});

test.each([
  ["stops the run if a rerun forgets it", true, /^suspended: E0364 .* another step has cancelled/, 0],
  ["does not stop the run if a rerun repeats it", false, /^completed/, 1],
])("a cancelled task of a step that has already written %s", async (_, isDrained, end, mails) => {
  const { worker, requests } = await run(Invitations, isDrained, [200, SILENT], "3s");
  await worker.reply("Http", { status: 402, body: "{}" });
  await worker.advance("1h");
  await allowChanges(worker);
  expect([endOf(worker), effects(requests, "mails")]).toEqual([expect.stringMatching(end), mails]);
});

test("a step that begins just after another has given up can send and resend a write that it does not await", async () => {
  const { worker, requests } = await run(Paging, undefined, [503]);
  expect([endOf(worker), paths(requests)]).toEqual(["completed", ["pages", "pages"]]);
});
