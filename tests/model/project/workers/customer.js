import { actor, start } from "troupe";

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
});
