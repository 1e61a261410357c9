import { actor, start } from "troupe";

export const Customer = actor(class {
  purchases = 0;

  async webhook({ id, body }) {
    this.purchases += 1;
    await start("Purchase", id, body.cart);
  }
});
