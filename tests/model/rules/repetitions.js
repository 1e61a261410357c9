import { saga, service, sleep, step, workflow } from "troupe";
import { get, post, soon } from "../client.js";

const charge = () => step("charge", () => post("charges"));
const deadline = () => sleep("5s").then(() => Promise.reject(new Error("late")));

async function loop(work) {
  for (;;) {
    try {
      return await work();
    } catch {
      await sleep("1s");
    }
  }
}

const LOOPS = {
  bareRead: () => loop(() => charge().then(() => get("slow", soon()))),
  racedRead: () => loop(() => charge().then(() => Promise.race([step("look", () => get("slow")), deadline()]))),
  racedWrite: () => loop(() => charge().then(() => Promise.race([step("book", () => post("slow")), deadline()]))),
  innerStep: () => step("all", () => loop(() => charge().then(() => get("slow", soon())))),
};

export const Loop = workflow(form => LOOPS[form]());

export const Fallback = workflow(() => step("pay", async () => {
  const first = fetch("https://forge.example/slow", { method: "POST" });
  return (await Promise.race([first, sleep("5s")])) ?? post("charges");
}));

export const Throttled = workflow(() => saga(() => step("charge", () => post("charges"), { undo: () => post("refunds") })));

export const Mailing = workflow(() => step("all", () => void sleep(100).then(() => post("mails"))));

/** Pays in two batches, and repeats the second if one of its payments is refused. */
export const Batches = workflow(async ([middle, end]) => {
  const pay = async (from, to) => {
    for (let id = from; id < to; id++) await service("Bank").pay(id);
  };
  await service("Bank").pay("first").catch(() => {});
  await pay(0, middle);
  await pay(middle, end).catch(() => pay(middle, end));
});
