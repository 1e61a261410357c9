import { actor, schedule, sleep, step, workflow } from "troupe";
import { bearer, get, post } from "../client.js";

export const Order = workflow(class {
  isPaid = false;

  paid() { return this.isPaid; }

  async run() {
    await step("pay", async () => {
      const { token } = await post("login");
      await post("charges", {}, bearer(token));
      this.isPaid = true;
      await post("receipts", {}, bearer(token));
    });
  }
});

export const Plan = actor(class {
  async subscribe() {
    await step("subscribe", async () => {
      schedule.set("bill", { every: "1h" });
      await post("welcome", {}, bearer("a"));
    });
  }

  async bill() { await post("charges"); }
  cancel() { schedule.delete("bill"); }
}, { concurrent: ["cancel"] });

export const Page = workflow(class {
  version = 1;

  edit() { this.version++; }

  read() { return this.version; }

  async editLater() {
    await sleep("100ms");
    this.edit();
  }

  run(editor) {
    if (editor === "branch") void this.editLater();
    if (editor === "step") void step("edit", () => this.editLater());
    return step("publish", async () => {
      const { version } = this;
      await post("publish");
      await get("status", bearer("a"));
      return version;
    });
  }
});
