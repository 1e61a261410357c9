"use edition 2";

const retry = { attempts: 4, unless: error => error.status === 402 };

export const Charge = act(async () => call(Bank, { type: "charge" }, { timeout: 1000, retry }));
