// One order, from payment to shipment. It runs inside Troupe, which stores its state at every `await`.

import { FinalError, allMethodsFinished, emit, saga, step, until, workflow } from "troupe";
import { Payment } from "../services/payment.ts"; // its methods send requests to the service's process

export interface Purchase { id: string; item: string; cents: number }
export interface Parcel { tracking: string }
export interface Receipt { item: string; cents: number; charge: string; tracking: string }

export const Order = workflow(class {
  parcel?: Parcel;

  async run({ id, item, cents }: Purchase): Promise<Receipt> {
    emit({ status: "placed" });
    const receipt = await saga(async () => {
      // Failed requests are retried, so an order outlasts an outage of the service.
      const charge = await step("charge", () => Payment.charge({ order: id, cents }), {
        // Runs if the order fails or is cancelled after it has been charged.
        async undo(paid) {
          if (await Payment.refund(paid.id)) emit({ status: "refunded" });
        },
      });
      emit({ status: "paid" });

      await until(() => this.parcel, { timeout: "2d", otherwise: null });
      if (!this.parcel) throw new FinalError("not shipped within two days");
      emit({ status: "shipped" });
      return { item, cents, charge: charge.id, tracking: this.parcel.tracking };
    });
    // Returning ends the run, and would cut off a method that still waits.
    await until(allMethodsFinished);
    return receipt;
  }

  ship(parcel: Parcel): Parcel {
    return this.parcel ??= parcel;
  }
});
