// One of many instances to list. Its input sets its labels, and whether the run fails, completes or waits.
import { FinalError, until, workflow } from "troupe";

export const Parcel = workflow(class {
  depot = "";
  customer = "";
  isDelivered = false;

  async run({ depot, customer, outcome }) {
    this.depot = depot;
    this.customer = customer;
    if (outcome === "lost") throw new FinalError("the parcel is lost");
    this.isDelivered = outcome === "delivered";
    await until(() => this.isDelivered);
  }

  deliver() {
    this.isDelivered = true;
  }
}, { labels: parcel => ({ depot: parcel.depot, customer: parcel.customer }) });
