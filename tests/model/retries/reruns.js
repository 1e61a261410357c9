import { sleep, step, until, workflow } from "troupe";
import { get, post, soon } from "../client.js";

const ignore = () => null;

export const Profiles = workflow(isDrained => {
  const names = ["ann", "bob"];
  return step("flush", async () => {
    for (const pending = isDrained ? names : [...names]; pending.length > 0; ) {
      const name = pending.shift();
      await get(`profiles?name=${name}`, soon());
      await post("mails", { name });
    }
  });
});

export const Quote = workflow(() => step("quote", () => get(`quotes?at=${Date.now()}`, soon())));

export const Themed = workflow(() => {
  const names = ["ann"];
  return step("flush", async () => {
    await get("theme", soon()).catch(ignore);
    for (const name of names.splice(0)) await post("mails", { name }, soon());
  });
});

export const Invitations = workflow(isDrained => {
  const tasks = [];
  const startNext = () => {
    tasks.shift();
    tasks[0]?.();
  };
  const enqueue = task => new Promise((resolve, reject) => {
    if (tasks.push(() => task().then(resolve, reject).finally(startNext)) === 1) tasks[0]();
  });
  const guests = ["ann"];
  return Promise.allSettled([
    step("charge", () => sleep("1s").then(() => enqueue(() => post("charges")))),
    step("invite", async () => {
      await post("events");
      await sleep("2s");
      if (!isDrained) await enqueue(() => get("attendees"));
      for (const guest of guests.splice(0)) await enqueue(() => post("mails", { guest }));
    }),
  ]);
});

export const Paging = workflow(async () => {
  await step("approval", () => until(() => false), { timeout: "1m", retry: false, otherwise: ignore });
  await Promise.all([
    step("page", async () => {
      post("pages").catch(ignore);
      await sleep("1m");
    }),
    step("wait", () => sleep("1m")),
  ]);
});
