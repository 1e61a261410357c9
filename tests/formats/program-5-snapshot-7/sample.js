"use edition 2";

const bank = remote("Bank"), retry = { attempts: 3, backoff: 10 };

export const Order = act(async () => {
  for (;;) {
    await receive();
    let tries = 0;
    await saga(async () => {
      await step("hold", () => 1, { key: 1, undo() {} });
      throw new Error("renews the key");
    }).catch(() => {});
    await attempt(() => saga(async () => {
      await Promise.all([
        step("charge", () => bank.charge(uuid()), { undo: receipt => bank.refund(receipt) }),
        step("mail", () => call(Http, { method: "POST", url: "https://mail.example/", headers: { "Idempotency-Key": uuid() } })),
        bank.audit(),
      ]);
      await step("hold", () => bank.hold(), { key: 1 });
      if (++tries < 2) throw new Error("retries");
    }), { retry });
  }
});
