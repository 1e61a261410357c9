// The hotel reports an expired key as status 400, which must not refund the flight.

import { Desk, Trip } from "./guesses.js";

async function book(form) {
  const project = deployProject();
  const bank = { paths: [], isRepaired: false };
  await project.answer("Http", ({ url }) => {
    const path = new URL(url).pathname.slice(1);
    bank.paths.push(path);
    return { status: path === "hotels" && !bank.isRepaired ? 400 : 200, body: "{}" };
  });
  const trip = project.start(Trip, "1", form);
  await project.advance("1m");
  const stopped = [trip, ...trip.children, project.get(Desk, "a")].find(it => it.status === "suspended");
  return { project, bank, trip, stopped };
}

test.each(["childBeforeEffect", "bareWithFinally", "bareWithRetries", "besideSaga", "otherItem", "otherSaga"])("stops: %s", async form => {
  const { bank, stopped } = await book(form);
  expect([stopped?.status, bank.paths.includes("refunds")]).toEqual(["suspended", false]);
});

describe.each(["methodBeforeEffect", "methodWithFinally", "stepWithFinally", "stepWithRetries"])("%s", form => {
  test("completes after the repair and a resume", async () => {
    const { project, bank, trip, stopped } = await book(form);
    bank.isRepaired = true;
    await stopped.resume();
    await project.advance("1m");
    expect([trip.status, bank.paths.includes("refunds")]).toEqual(["completed", false]);
    expect(bank.paths.filter(it => it === "unlock").length).toBeLessThan(2);
  });

  test("is undone after `--fail`", async () => {
    const { project, bank, trip, stopped } = await book(form);
    await stopped.resume({ fail: "sold out" });
    await project.advance("1m");
    expect([trip.status, bank.paths.at(-1)]).toEqual(["failed", "refunds"]);
  });
});
