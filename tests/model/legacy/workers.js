import { actor, step, workflow } from "troupe";
import { bearer, get, post, request } from "../client.js";

export const Login = workflow(() => step("charge", async () => {
  const { token } = await post("tokens", { grant_type: "client_credentials" });
  await post("charges", {}, bearer(token));
}));

export const Stars = workflow(() => step("stars", () => get("stars")).catch(error => error.status));
export const Remove = workflow(() => step("remove", () => request("DELETE", "file")).catch(error => error.status));

export const Ledger = actor(class {
  async book() {
    const { rate } = await get("rate");
    await post("entries", { cents: rate.cents });
  }
});

export const Changing = workflow(part => {
  let tries = 0;
  return step("send", () => {
    const changed = String(++tries);
    const padding = ".".repeat(9000);
    const bodies = { time: { at: Date.now() }, middle: { text: padding + changed + padding } };
    const options = { account: { headers: { account: changed } }, token: bearer(changed), attempt: { headers: { "x-attempt": changed } } };
    return post("mails", bodies[part], options[part]);
  });
});

export const Skipping = workflow(async () => {
  await Promise.allSettled(["ann", "bob"].map(async guest => step("invite", () => post("mails", { guest }))));
});
