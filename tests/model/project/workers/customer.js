import { actor, call, start } from "troupe";

const OWN_HEADERS = { key: { secret: "sms", prefix: "Bearer " } };

export const Customer = actor(class {
  purchases = 0;

  async webhook({ id, body }) {
    this.purchases += 1;
    await start("Purchase", id, body.cart);
  }

  async notify(authorization = process.env.SIGNING_SECRET) {
    const headers = Object.fromEntries(new Headers({ authorization }));
    return (await fetch("https://sms.example/", { headers })).status;
  }

  copy() {
    return this.notify(new Headers(OWN_HEADERS).get("key"));
  }

  merge(client, options) {
    return this.forward(client, { key: Object.assign({ secret: "sms" }, options) });
  }

  async forward(client, headers = OWN_HEADERS) {
    const url = "https://sms.example/";
    return (await (client === "fetch" ? fetch(url, { headers }) : call("Http", { url, headers }))).status;
  }
});
