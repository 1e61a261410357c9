// The worker of `upgrade.py` that the release has already compiled with the rules that resend requests.

import { instanceKey, saga, service, step, workflow } from "troupe";

const bank = service("Bank");

export const Patient = workflow(async () => {
  // A replay of the next build differs from the run, which can then move only with its own heap.
  if (process.env.BUILD === "next") await step("quote", () => bank.quote(instanceKey()));
  const send = () => step("send", () => bank.send(instanceKey()), { key: "march", retry: { backoff: "10h", most: "10h" } });
  await saga(() => step("order", send, { undo: () => bank.refund(instanceKey()) }));
  return process.env.BUILD;
});
