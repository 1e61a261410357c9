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
